package dev.cairn.transaction.mount;

import dev.cairn.proto.ClaimMerge;
import dev.cairn.proto.GetManifest;
import dev.cairn.proto.Manifest;
import dev.cairn.proto.ManifestDelta;
import dev.cairn.proto.MergeJob;
import dev.cairn.proto.ServerRequest;
import dev.cairn.transaction.run.RunSet;
import dev.cairn.transaction.state.Transactions;

/// Keeps the mount's copy of the manifest up to date, and claims the jobs that merge its runs, one at a time.
final class Manifests {
    private final Effects effects;
    private final ServerSession session;
    private final Transactions transactions;

    private boolean asked;
    /// From the claim of a job until its end.
    private boolean merging;

    Manifests(Effects effects, ServerSession session, Transactions transactions) {
        this.effects = effects;
        this.session = session;
        this.transactions = transactions;
    }

    void ask() {
        if (asked) return;
        asked = true;
        session.send(ServerRequest.newBuilder().setGetManifest(GetManifest.getDefaultInstance()));
    }

    void fetched(Manifest manifest) {
        asked = false;
        if (manifest.getVersion() >= transactions.runs().version()) transactions.follow(RunSet.of(manifest));
    }

    /// @return whether a newer manifest is in hand now
    boolean follow(ManifestDelta delta) {
        if (delta.getToVersion() <= transactions.runs().version()) return false;
        if (!transactions.runs().canApply(delta)) {
            ask();
            return false;
        }
        transactions.follow(transactions.runs().apply(delta));
        if (delta.getRemovedRunIdsCount() > 0) transactions.cache.retain(transactions.runs());
        return true;
    }

    void claimMerge() {
        if (merging) return;
        merging = true;
        session.send(ServerRequest.newBuilder().setClaimMerge(ClaimMerge.getDefaultInstance()));
    }

    void claimed(MergeJob job) {
        merging = job.getJobId() != 0;
        if (merging) effects.add(new MountEffect.Merge(job));
    }

    void mergeEnded(ServerRequest.Builder report) {
        merging = false;
        session.send(report);
    }
}
