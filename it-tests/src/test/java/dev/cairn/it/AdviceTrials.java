package dev.cairn.it;

import static dev.cairn.it.TrialVolume.Kind.CLUSTER;
import static dev.cairn.it.TrialVolume.Kind.OWN_DISKS;
import static dev.cairn.it.TrialVolume.Kind.PAIR;

import dev.cairn.it.TrialVolume.Kind;
import dev.cairn.node.status.Condition.Name;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;

/// The trials that [ConditionAdviceTest] runs. Each list runs in its order, on a volume of each kind. A cluster is slow, so it is new for
/// each list.
///
/// A trial raises its conditions, follows their advice as `status` prints it, and sees them end. It leaves the volume mounted, with
/// all machines running and with room for the next trial.
final class AdviceTrials {
    interface Steps {
        void run(TrialVolume volume) throws Exception;
    }

    record Trial(Set<Kind> kinds, Steps steps, List<Name> conditions) {}

    static final Set<Kind> EVERY_KIND = Set.of(PAIR, OWN_DISKS, CLUSTER);
    static final Set<Kind> WITH_DISKS = Set.of(OWN_DISKS, CLUSTER);
    static final Set<Kind> ONE_MACHINE = Set.of(PAIR, OWN_DISKS);

    static final List<Trial> OF_FILES = List.of(
            trial(EVERY_KIND, SpaceTrials::softQuota, Name.LIMIT_EXCEEDED),
            trial(EVERY_KIND, ArchiveTrials::interruptedRestore, Name.RESTORE_INTERRUPTED),
            trial(EVERY_KIND, ArchiveTrials::lateTier, Name.TIER_BEHIND, Name.VERIFY_OVERDUE, Name.TIER_POINT_OVERDUE,
                    Name.TIER_UNPROTECTED, Name.HISTORY_EXPIRY),
            trial(EVERY_KIND, ArchiveTrials::unlockedHistory, Name.LOCKS_EXPIRING),
            trial(EVERY_KIND, ArchiveTrials::brokenTier, Name.NO_AGENT, Name.COPY_DAMAGED, Name.TIER_TROUBLE, Name.TIER_MISSING));

    static final List<Trial> OF_CHANGES = List.of(
            trial(EVERY_KIND, ArchiveTrials::mirror, Name.MIRROR_BEHIND, Name.MIRROR_UNCOMPARED, Name.MIRROR_BROKEN),
            trial(EVERY_KIND, TimeTrials::manyCommits, Name.MERGE_BEHIND));

    /// These need a new volume. On such small disks, the metadata of the trials above leaves too little data space to fill by percents.
    static final List<Trial> OF_SPACE = List.of(
            trial(EVERY_KIND, SpaceTrials::fullData, Name.NEARLY_FULL, Name.DATA_LOW),
            trial(EVERY_KIND, SpaceTrials::fullMetadata, Name.METADATA_LOW, Name.SNAPSHOT_MISSED),
            trial(WITH_DISKS, SpaceTrials::noRoomToRebuild, Name.REBUILD_ROOM_LOW, Name.RESERVE_MISSING),
            trial(EVERY_KIND, SpaceTrials::moreRoom, Name.NEARLY_FULL),
            trial(WITH_DISKS, SpaceTrials::noRoomToConvert, Name.CONVERSION_STALLED));

    static final List<Trial> OF_NODES = List.of(
            trial(EVERY_KIND, NodeTrials::failingMail, Name.NOTIFY_FAILED),
            trial(EVERY_KIND, NodeTrials::hiddenFiles, Name.FILES_HIDDEN),
            trial(EVERY_KIND, NodeTrials::fullStateDisk, Name.STATE_DISK_FULL),
            trial(WITH_DISKS, NodeTrials::hangingJournal, Name.SLOT_BEHIND),
            trial(EVERY_KIND, NodeTrials::unsafeGateway, Name.GATEWAY_UNSAFE),
            trial(EVERY_KIND, NodeTrials::unmounted, Name.MOUNT_ENDED, Name.NOT_MOUNTED),
            trial(ONE_MACHINE, NodeTrials::slowStart, Name.STARTING),
            trial(EVERY_KIND, NodeTrials::binds, Name.DEAD_BINDS, Name.BARE_BINDS, Name.RESTRICTIONS_LOST),
            trial(EVERY_KIND, NodeTrials::crashes, Name.NOT_RUNNING, Name.NOT_ANSWERING, Name.NODE_CRASHED, Name.CRASH_LOOP),
            trial(WITH_DISKS, NodeTrials::restartingClient, Name.GRACE_PERIOD),
            trial(WITH_DISKS, NodeTrials::clonedClient, Name.MOUNT_FAILED),
            trial(WITH_DISKS, NodeTrials::client, Name.SECRET_REFUSED, Name.NODE_SILENT),
            trial(Set.of(OWN_DISKS), NodeTrials::foreignHistory, Name.HISTORY_CONFLICT));

    static final List<Trial> OF_SLOTS = List.of(
            trial(Set.of(CLUSTER), NodeTrials::fullJournalDisk, Name.SLOT_OUT),
            trial(Set.of(CLUSTER), NodeTrials::deadMachines, Name.SLOT_DOWN, Name.SLOTS_MISSING, Name.SERVER_UNREACHABLE, Name.STARTING),
            trial(Set.of(CLUSTER), NodeTrials::lostJournal, Name.SLOT_RECOVERING),
            trial(Set.of(CLUSTER), NodeTrials::removedSlot, Name.SLOT_REMOVED));

    static final List<Trial> OF_DISKS = List.of(
            trial(EVERY_KIND, DiskTrials::hangingDisks, Name.DEVICE_STALLED, Name.WAITING),
            trial(EVERY_KIND, DiskTrials::rottenFile, Name.DATA_DAMAGED),
            trial(EVERY_KIND, DiskTrials::slowJournal, Name.JOURNAL_SLOW),
            trial(WITH_DISKS, DiskTrials::smart, Name.DISK_DECAYING, Name.SMART_UNREADABLE, Name.RAID_SIGNATURE),
            trial(WITH_DISKS, DiskTrials::absentDisk, Name.COPIES_UNREACHABLE),
            trial(WITH_DISKS, DiskTrials::deadDisk, Name.DEVICE_ERROR, Name.DEVICE_OUT, Name.TOO_FEW_COPIES),
            trial(WITH_DISKS, DiskTrials::fullNewDisk, Name.REPAIR_STALLED));

    static final List<Trial> OF_DAMAGE = List.of(
            trial(EVERY_KIND, DiskTrials::rottenMetadata, Name.METADATA_DAMAGED),
            trial(Set.of(PAIR), DiskTrials::refusedRepair, Name.REPAIR_STALLED),
            trial(WITH_DISKS, DiskTrials::unreadableSector, Name.DATA_UNREADABLE),
            // The guard stays on from here.
            trial(EVERY_KIND, ArchiveTrials::massChange, Name.MASS_CHANGE, Name.GUARD_LOOSENING),
            trial(WITH_DISKS, ArchiveTrials::olderSlot, Name.GUARD_IGNORED));

    /// These move the nodes' clocks.
    static final List<Trial> OF_TIME = List.of(
            trial(EVERY_KIND, TimeTrials::inheritedDamage, Name.DAMAGE_UNLISTED),
            trial(EVERY_KIND, TimeTrials::stuckTask, Name.TASK_FAILED, Name.CHECK_OVERDUE),
            trial(EVERY_KIND, TimeTrials::slowCommits, Name.COMMIT_SLOW),
            trial(Set.of(PAIR), TimeTrials::failingServer, Name.SERVER_TROUBLE, Name.SERVER_UNREACHABLE, Name.SERVER_RESTARTING,
                    Name.DEVICE_ERROR),
            trial(WITH_DISKS, TimeTrials::failingServer, Name.SERVER_TROUBLE, Name.SERVER_UNREACHABLE, Name.SERVER_RESTARTING,
                    Name.SLOT_OUT, Name.SLOTS_MISSING),
            trial(WITH_DISKS, TimeTrials::refusingDisks, Name.JOURNAL_UNPROTECTED, Name.DEVICE_RECOVERED),
            trial(WITH_DISKS, TimeTrials::stalledCheck, Name.UNCHECKED_BLOCKS),
            trial(WITH_DISKS, TimeTrials::evictedClient, Name.CHANGES_LOST, Name.LOCKS_LOST),
            trial(EVERY_KIND, TimeTrials::lostMapping, Name.WRITE_BACK_FAILED),
            trial(EVERY_KIND, DiskTrials::rottenCopy, Name.BAD_BLOCKS),
            trial(EVERY_KIND, DiskTrials::lateScrub, Name.SCRUB_OVERDUE));

    /// These leave the volume old.
    static final List<Trial> OF_AGE = List.of(
            trial(EVERY_KIND, AgeTrials::fewNumbersLeft, Name.NUMBERS_LOW),
            trial(EVERY_KIND, AgeTrials::manyFreeExtents, Name.HEAP_LOW));

    static final List<Trial> ALL =
            inTurn(OF_FILES, OF_CHANGES, OF_SPACE, OF_NODES, OF_SLOTS, OF_DISKS, OF_DAMAGE, OF_TIME, OF_AGE);

    private AdviceTrials() {}

    @SafeVarargs
    static List<Trial> inTurn(List<Trial>... lists) {
        var all = new ArrayList<Trial>();
        for (var list : lists) {
            all.addAll(list);
        }
        return all;
    }

    private static Trial trial(Set<Kind> kinds, Steps steps, Name... conditions) {
        return new Trial(kinds, steps, List.of(conditions));
    }
}
