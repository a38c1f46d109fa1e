package dev.cairn.transaction.mount;

import dev.cairn.proto.ClaimMerge;
import dev.cairn.proto.GetManifest;
import dev.cairn.proto.Manifest;
import dev.cairn.proto.ManifestDelta;
import dev.cairn.proto.MergeJob;
import dev.cairn.proto.ServerRequest;
import dev.cairn.transaction.run.RunSet;
import dev.cairn.transaction.run.Substitutes.Damage;
import dev.cairn.transaction.state.Transactions;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;

/// Keeps the mount's copy of the manifest up to date, and claims the jobs that merge its runs, one at a time.
final class Manifests {
    private final CoordinatorMeters meters;
    private final Effects effects;
    private final ServerSession session;
    private final Transactions transactions;

    private boolean asked;
    /// The server has not sent this version, because the mount was idle.
    private long withheldVersion;
    /// From the claim of a job until its end.
    private boolean merging;
    /// Damaged blocks that the manifest still uses, and the runs among theirs that the server has not been told of.
    private final Set<Damage> damaged = new LinkedHashSet<>();
    private final Set<Long> toRewrite = new LinkedHashSet<>();
    private long versionCounted = -1, lostItems;

    Manifests(CoordinatorMeters meters, Effects effects, ServerSession session, Transactions transactions) {
        this.meters = meters;
        this.effects = effects;
        this.session = session;
        this.transactions = transactions;
    }

    void ask() {
        if (asked) return;
        asked = true;
        session.send(ServerRequest.newBuilder().setGetManifest(GetManifest.getDefaultInstance()));
    }

    /// No operation may begin then: it would read without a lock what is long out of date, or read blocks that have other contents now.
    boolean isWithheld() {
        return withheldVersion > transactions.runs().version();
    }

    /// @param manifest of version 0 if a delta has come instead
    void fetched(Manifest manifest) {
        asked = false;
        if (manifest.getVersion() >= transactions.runs().version()) transactions.follow(RunSet.of(manifest));
    }

    /// @return whether a newer manifest is in hand now
    boolean follow(ManifestDelta delta) {
        withheldVersion = Math.max(withheldVersion, delta.getWithheldVersion());
        if (delta.getToVersion() <= transactions.runs().version()) return false;
        if (!transactions.runs().canApply(delta)) {
            // The delta may have come instead of a whole manifest, which the waiting operations then ask for again.
            if (asked) withheldVersion = Math.max(withheldVersion, delta.getToVersion());
            ask();
            return false;
        }
        transactions.follow(transactions.runs().apply(delta));
        if (delta.getRemovedRunIdsCount() > 0) transactions.cache.retain(transactions.runs());
        return true;
    }

    /// Has the runs rewritten in which readers have met damage. That mends a filter or an index, and records lost items for good.
    void reportDamage() {
        var runs = transactions.runs();
        if (runs.version() != versionCounted) {
            versionCounted = runs.version();
            lostItems = runs.lostItems();
            damaged.removeIf(block -> !runs.uses(block.runId(), block.ordinal()));
        }
        for (var block : transactions.cache.substitutes.takeDamage()) {
            if (!runs.uses(block.runId(), block.ordinal()) || !damaged.add(block)) continue;
            meters.damaged(List.of(block.description()));
            toRewrite.add(block.runId());
        }
        meters.lost(lostItems + damaged.stream().filter(Damage::losesItems).count());
        if (transactions.isReader) toRewrite.clear();
        if (!toRewrite.isEmpty()) claimMerge();
    }

    void claimMerge() {
        if (merging) return;
        merging = true;
        session.send(ServerRequest.newBuilder().setClaimMerge(ClaimMerge.newBuilder().addAllDamagedRunIds(toRewrite)));
        toRewrite.clear();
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
