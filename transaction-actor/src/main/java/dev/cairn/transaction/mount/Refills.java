package dev.cairn.transaction.mount;

import dev.cairn.proto.GetSpaceReport;
import dev.cairn.proto.Refill;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.SpaceGrant;
import dev.cairn.proto.SpaceReport;
import dev.cairn.transaction.state.Transaction;
import dev.cairn.transaction.state.Transactions;
import java.time.Duration;

/// Asks the server for space between commits, and for the figures that `df` shows.
final class Refills {
    private static final Duration REFILL_WHILE_LOW = Duration.ofSeconds(1);

    private final CoordinatorMeters meters;
    private final Effects effects;
    private final ServerSession session;
    private final Transactions transactions;

    private boolean refillAsked;
    private long refilledAtNanos;
    /// The transaction in which a refill has brought nothing although the volume has room.
    private Transaction askedInVain;
    private boolean reportOld;
    private boolean reportAsked;

    Refills(CoordinatorMeters meters, Effects effects, ServerSession session, Transactions transactions) {
        this.meters = meters;
        this.effects = effects;
        this.session = session;
        this.transactions = transactions;
    }

    void tick() {
        // Space comes back by merging and by what other mounts delete: while it is low, somebody has to ask. Not for a report
        // alone: df would say that there is some while operations are still refused.
        boolean low = transactions.share.metadataLow() || transactions.share.dataLow();
        if (low && effects.nowNanos - refilledAtNanos > REFILL_WHILE_LOW.toNanos()) ask();
        else if (!low && reportOld && !reportAsked && transactions.frozen == null) askReport();
    }

    /// After a change. The server counts uncommitted and undiscarded blocks as this mount's, so it may find the share full while little is
    /// in hand. Only a commit changes its answer.
    void askIfShort() {
        if (transactions.share.wantsRefill() && transactions.frozen == null && askedInVain != transactions.open) ask();
    }

    void ask() {
        if (refillAsked) return;
        refillAsked = true;
        refilledAtNanos = effects.nowNanos;
        meters.refills.increment();
        var share = transactions.share;
        session.send(ServerRequest.newBuilder().setRefill(Refill.newBuilder()
                .setMetadata(share.wantsMetadata() || share.metadataLow()).setData(share.wantsData() || share.dataLow())));
    }

    void granted(SpaceGrant grant) {
        refillAsked = false;
        transactions.share.granted(grant);
        boolean inVain = grant.getMetadataCount() + grant.getDataCount() == 0 && !grant.getMetadataLow() && !grant.getDataLow();
        askedInVain = inVain ? transactions.open : null;
    }

    /// A merge may have brought blocks back, or another mount may have used some.
    void reportIsOld() {
        reportOld = true;
    }

    // Costs no journal. On an idle mount nothing else would tell what df has to say after a merge.
    private void askReport() {
        reportAsked = true;
        reportOld = false;
        session.send(ServerRequest.newBuilder().setGetSpaceReport(GetSpaceReport.getDefaultInstance()));
    }

    void reported(SpaceReport report) {
        reportAsked = false;
        // A commit that is on its way may be counted in it or not; its own answer brings a report.
        if (transactions.frozen != null) return;
        transactions.share.reported(report);
        transactions.counted(report.getInodeCount());
    }
}
