package dev.cairn.it;

import static dev.cairn.it.TrialVolume.Kind.CLUSTER;
import static dev.cairn.it.TrialVolume.Kind.OWN_DISKS;
import static dev.cairn.it.TrialVolume.Kind.PAIR;

import dev.cairn.it.TrialVolume.Kind;
import dev.cairn.node.status.Condition.Name;
import java.util.List;
import java.util.Set;

/// The trials that [ConditionAdviceTest] runs, in this order, on one volume of each kind.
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

    static final List<Trial> ALL = List.of(
            trial(EVERY_KIND, SpaceTrials::softQuota, Name.LIMIT_EXCEEDED),
            trial(EVERY_KIND, ArchiveTrials::interruptedRestore, Name.RESTORE_INTERRUPTED),
            trial(EVERY_KIND, NodeTrials::failingMail, Name.NOTIFY_FAILED),
            trial(EVERY_KIND, NodeTrials::hiddenFiles, Name.FILES_HIDDEN),
            trial(EVERY_KIND, NodeTrials::fullStateDisk, Name.STATE_DISK_FULL),
            trial(Set.of(CLUSTER), NodeTrials::fullJournalDisk, Name.SLOT_OUT),
            trial(EVERY_KIND, ArchiveTrials::lateTier, Name.TIER_BEHIND, Name.VERIFY_OVERDUE, Name.TIER_POINT_OVERDUE, Name.HISTORY_EXPIRY),
            trial(EVERY_KIND, ArchiveTrials::brokenTier, Name.NO_AGENT, Name.COPY_DAMAGED, Name.TIER_TROUBLE, Name.TIER_MISSING),
            trial(EVERY_KIND, ArchiveTrials::mirror, Name.MIRROR_BEHIND, Name.MIRROR_BROKEN),
            trial(Set.of(PAIR, OWN_DISKS), DiskTrials::hangingDisks, Name.DEVICE_STALLED, Name.WAITING),
            trial(Set.of(CLUSTER), DiskTrials::hangingDisks, Name.DEVICE_STALLED),
            trial(EVERY_KIND, DiskTrials::rottenFile, Name.DATA_DAMAGED),
            trial(WITH_DISKS, DiskTrials::slowJournal, Name.JOURNAL_SLOW),
            trial(EVERY_KIND, SpaceTrials::fullData, Name.NEARLY_FULL, Name.DATA_LOW),
            trial(EVERY_KIND, SpaceTrials::fullMetadata, Name.METADATA_LOW, Name.SNAPSHOT_MISSED),
            trial(EVERY_KIND, NodeTrials::unsafeGateway, Name.GATEWAY_UNSAFE),
            trial(EVERY_KIND, NodeTrials::unmounted, Name.MOUNT_ENDED, Name.NOT_MOUNTED),
            trial(WITH_DISKS, DiskTrials::smart, Name.DISK_DECAYING, Name.SMART_UNREADABLE, Name.RAID_SIGNATURE),
            trial(EVERY_KIND, NodeTrials::crashes, Name.NOT_RUNNING, Name.NOT_ANSWERING, Name.NODE_CRASHED, Name.CRASH_LOOP),
            trial(WITH_DISKS, NodeTrials::client, Name.SECRET_REFUSED, Name.NODE_SILENT),
            trial(Set.of(CLUSTER), NodeTrials::deadMachines, Name.SLOT_DOWN, Name.SLOTS_MISSING, Name.SERVER_UNREACHABLE, Name.STARTING),
            trial(WITH_DISKS, DiskTrials::absentDisk, Name.COPIES_UNREACHABLE),
            trial(WITH_DISKS, DiskTrials::deadDisk, Name.DEVICE_ERROR, Name.DEVICE_OUT, Name.TOO_FEW_COPIES),
            trial(WITH_DISKS, SpaceTrials::noRoomToRebuild, Name.REBUILD_ROOM_LOW, Name.RESERVE_MISSING),
            trial(Set.of(PAIR, OWN_DISKS), DiskTrials::rottenMetadata, Name.METADATA_DAMAGED),
            // The nodes' clock is ahead from here on.
            trial(WITH_DISKS, DiskTrials::rottenCopy, Name.BAD_BLOCKS),
            trial(EVERY_KIND, DiskTrials::lateScrub, Name.SCRUB_OVERDUE),
            // A pair ends with this one, because it becomes a volume with disks.
            trial(EVERY_KIND, SpaceTrials::moreRoom, Name.NEARLY_FULL),
            trial(WITH_DISKS, SpaceTrials::noRoomToConvert, Name.CONVERSION_STALLED));

    private AdviceTrials() {}

    private static Trial trial(Set<Kind> kinds, Steps steps, Name... conditions) {
        return new Trial(kinds, steps, List.of(conditions));
    }
}
