package dev.cairn.trees.mirror;

import dev.cairn.proto.MirrorMoment;
import dev.cairn.proto.MirrorRecord;
import dev.cairn.proto.MirrorRecord.Phase;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Makes every change of a target's phase, and says what a pull or a promotion does in each phase.
///
///     IDLE -all is fetched-> DETACHING -> ATTACHING -snapshot-> IDLE -> PROMOTING -> PROMOTED
///                                '------------'-the plan cannot be finished-> ABANDONED
///
/// | phase | the directory has | `pending` is |
/// | --- | --- | --- |
/// | IDLE | the held moment | absent |
/// | DETACHING, ATTACHING | a part of the stored plan | the plan's moment |
/// | ABANDONED | a part of a plan that is gone | that plan's moment |
/// | PROMOTING | the held moment, or a part of a restore | absent, or the moment to restore |
/// | PROMOTED | whatever its users have written | absent |
///
/// A new plan and a promotion can begin in every phase, so no failure ends a mirror. Older versions read the record too, and know no
/// other phases.
@NullMarked
public final class MirrorPhases {
    enum PullStart {
        /// The directory must be empty.
        FIRST,
        /// The directory must equal the held moment.
        INCREMENTAL,
        /// If the stored plan cannot be finished, the pull goes on as a repair.
        FINISH_PLAN,
        /// The source lists all its names.
        REPAIR,
        RESYNC,
        REFUSE_PROMOTING,
        REFUSE_PROMOTED
    }

    enum PromotionStart {
        /// The directory must equal the held moment.
        KEEP,
        /// If the stored plan cannot be finished, the promotion restores the held moment.
        FINISH_PLAN,
        RESTORE_CHOSEN,
        RESTORE_HELD,
        RESTORE_PENDING,
        REFUSE_EMPTY,
        REFUSE_PROMOTED
    }

    private MirrorPhases() {}

    static PullStart pullStart(MirrorRecord record, boolean resync) {
        return resync ? PullStart.RESYNC : switch (record.getPhase()) {
            case IDLE -> record.hasHeld() ? PullStart.INCREMENTAL : PullStart.FIRST;
            case DETACHING, ATTACHING -> PullStart.FINISH_PLAN;
            case ABANDONED, UNRECOGNIZED -> PullStart.REPAIR;
            case PROMOTING -> PullStart.REFUSE_PROMOTING;
            case PROMOTED -> PullStart.REFUSE_PROMOTED;
        };
    }

    static PromotionStart promotionStart(MirrorRecord record, boolean hasChosenSnapshot) {
        var start = switch (record.getPhase()) {
            case IDLE -> record.hasHeld() ? PromotionStart.KEEP : PromotionStart.REFUSE_EMPTY;
            case DETACHING, ATTACHING -> PromotionStart.FINISH_PLAN;
            case ABANDONED, UNRECOGNIZED -> record.hasHeld() ? PromotionStart.RESTORE_HELD : PromotionStart.REFUSE_EMPTY;
            case PROMOTING -> record.hasPending() ? PromotionStart.RESTORE_PENDING : PromotionStart.KEEP;
            case PROMOTED -> PromotionStart.REFUSE_PROMOTED;
        };
        return hasChosenSnapshot && start != PromotionStart.REFUSE_PROMOTED ? PromotionStart.RESTORE_CHOSEN : start;
    }

    static boolean isIdle(MirrorRecord record) {
        return record.getPhase() == Phase.IDLE;
    }

    static boolean isDetaching(MirrorRecord record) {
        return record.getPhase() == Phase.DETACHING;
    }

    static boolean hasPlan(MirrorRecord record) {
        return isDetaching(record) || record.getPhase() == Phase.ATTACHING;
    }

    static boolean isPromoting(MirrorRecord record) {
        return record.getPhase() == Phase.PROMOTING;
    }

    public static boolean isPromoted(MirrorRecord record) {
        return record.getPhase() == Phase.PROMOTED;
    }

    /// All contents of the plan have been fetched.
    static MirrorRecord beginPlan(MirrorRecord record, MirrorMoment moment, boolean listsAll) {
        require(!hasPlan(record), record);
        return record.toBuilder().setPhase(Phase.DETACHING).setPending(moment).setListsAll(listsAll).clearPlanFailed().build();
    }

    static MirrorRecord endDetaching(MirrorRecord record) {
        require(isDetaching(record), record);
        return record.toBuilder().setPhase(Phase.ATTACHING).build();
    }

    /// The plan stays, because the operator may remove the cause.
    static MirrorRecord failPlan(MirrorRecord record) {
        require(hasPlan(record), record);
        return record.toBuilder().setPlanFailed(true).build();
    }

    static MirrorRecord abandonPlan(MirrorRecord record) {
        require(hasPlan(record), record);
        return record.toBuilder().setPhase(Phase.ABANDONED).clearPlanFailed().build();
    }

    static MirrorRecord endPlan(MirrorRecord record, int snapshotNr) {
        require(hasPlan(record), record);
        return MirrorRules.hold(record.toBuilder(), record.getPending().toBuilder().setLocalNr(snapshotNr).build())
                .setPhase(Phase.IDLE).clearPending().clearPlanFailed().clearObstacle().build();
    }

    /// @param restored the moment that has to be restored first, or null if the directory has the held one
    static MirrorRecord beginPromotion(MirrorRecord record, @Nullable MirrorMoment restored) {
        require(restored != null ? !isPromoted(record) : promotionStart(record, false) == PromotionStart.KEEP, record);
        var next = record.toBuilder().setPhase(Phase.PROMOTING).clearPlanFailed();
        return (restored == null ? next : next.setPending(restored)).build();
    }

    static MirrorRecord endRestore(MirrorRecord record, int snapshotNr) {
        require(isPromoting(record) && record.hasPending(), record);
        return record.toBuilder().setHeld(record.getPending().toBuilder().setLocalNr(snapshotNr)).clearPending().build();
    }

    static MirrorRecord endPromotion(MirrorRecord record) {
        require(isPromoting(record) && !record.hasPending(), record);
        return record.toBuilder().setPhase(Phase.PROMOTED).build();
    }

    private static void require(boolean isLegal, MirrorRecord record) {
        if (!isLegal) {
            throw new IllegalStateException("mirror " + record.getName() + " cannot take this step in the phase " + record.getPhase());
        }
    }
}
