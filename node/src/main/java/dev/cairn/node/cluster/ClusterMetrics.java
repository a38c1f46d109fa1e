package dev.cairn.node.cluster;

import dev.cairn.gateway.GatewayState;
import dev.cairn.node.cluster.RowStates.MountState;
import dev.cairn.node.cluster.RowStates.SlotState;
import dev.cairn.proto.AgentReport;
import dev.cairn.proto.ClusterCopies;
import dev.cairn.proto.ClusterMount;
import dev.cairn.proto.ClusterReport;
import dev.cairn.proto.ClusterSlot;
import dev.cairn.proto.MountWait;
import dev.cairn.proto.SharedAddress;
import dev.cairn.proto.TierStanding;
import io.prometheus.metrics.model.registry.MultiCollector;
import io.prometheus.metrics.model.snapshots.GaugeSnapshot;
import io.prometheus.metrics.model.snapshots.GaugeSnapshot.GaugeDataPointSnapshot;
import io.prometheus.metrics.model.snapshots.Labels;
import io.prometheus.metrics.model.snapshots.MetricSnapshots;
import java.time.Duration;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;
import java.util.function.Supplier;

/// The series of each slot, mount, node and tier. Every scrape makes them anew from a [ClusterReport], so a series ends with the thing
/// that it describes, and a value that is unknown has no series.
public record ClusterMetrics(Supplier<ClusterReport> cluster) implements MultiCollector {
    @Override
    public MetricSnapshots collect() {
        var report = cluster.get();
        var gauges = new Gauges();
        gauges.add("cairn_server_answers", "1 when the server has answered for this scrape", Labels.EMPTY, report.getServerAnswers());
        report.getSlotsList().stream().filter(slot -> !slot.getState().equals("unknown")).forEach(slot -> add(gauges, slot));
        report.getMountsList().stream().filter(mount -> !mount.getState().equals("unknown")).forEach(mount -> add(gauges, mount));
        for (var node : report.getNodesList()) {
            if (node.hasReportAgeMillis()) {
                gauges.add("cairn_node_report_age_seconds", "Age of the node's last report", Labels.of("node", node.getNode()),
                        node.getReportAgeMillis() / 1e3);
            }
        }
        for (var condition : report.getConditionsList()) {
            condition.getNodesList().forEach(node -> gauges.add("cairn_node_condition", "1 while the node reports the health condition",
                    Labels.of("node", node, "name", condition.getName(), "severity", condition.getSeverity()), true));
        }
        gauges.add("cairn_last_scrub_timestamp_seconds", "When any node last finished a scrub; 0: never", Labels.EMPTY,
                (double) report.getLastScrub().getFinishedSec());
        gauges.add("cairn_unchecked_bytes", "Data that files have received unread, and that is still to be checked", Labels.EMPTY,
                (double) (report.getUncheckedBlocks().getBytes() - report.getUncheckedBlocks().getDoneBytes()));
        if (report.getServerAnswers()) {
            addSnapshotsAndTiers(gauges, report);
        }
        for (var mirror : report.getMirrorsList()) {
            var labels = Labels.of("mirror", mirror.getName(), "role", mirror.getRole());
            gauges.add("cairn_mirror_age_seconds", "Age of the mirror's last complete pull", labels, (double) mirror.getAgeSeconds());
            gauges.add("cairn_mirror_age_limit_seconds", "The age that raises mirror-behind", labels, (double) mirror.getAgeLimitSeconds());
        }
        if (report.hasSharedAddress()) {
            add(gauges, report.getSharedAddress());
        }
        if (report.hasCopies()) {
            add(gauges, report.getCopies());
        }
        return gauges.snapshots();
    }

    private static void add(Gauges gauges, SharedAddress shared) {
        for (var gateway : shared.getGatewaysList()) {
            var labels = Labels.of("address", shared.getAddress(), "node", gateway.getNode());
            gauges.add("cairn_address_holder", "1 for the gateway that has the shared address", labels,
                    gateway.getState().equals(GatewayState.HOLDER));
            gauges.add("cairn_address_standby", "1 for a gateway that could take the shared address", labels,
                    gateway.getState().equals(GatewayState.STANDBY));
        }
    }

    private static void add(Gauges gauges, ClusterCopies copies) {
        var survives = "How many may fail together while the volume goes on";
        gauges.add("cairn_survives", survives, Labels.of("kind", "machines"), copies.getSurvivesMachines());
        gauges.add("cairn_survives", survives, Labels.of("kind", "devices"), copies.getSurvivesDevices());
        var kept = "Copies that the policy and the devices allow";
        gauges.add("cairn_copies", kept, Labels.of("kind", "data"), copies.getDataCopies());
        gauges.add("cairn_copies", kept, Labels.of("kind", "metadata"), copies.getMetadataCopies());
        var fragments = "Fragments of each block of data; 0 without parity";
        gauges.add("cairn_fragments", fragments, Labels.of("kind", "data"), copies.getParity().getDataFragments());
        gauges.add("cairn_fragments", fragments, Labels.of("kind", "parity"), copies.getParity().getParityFragments());
        gauges.add("cairn_conversion_left_bytes", "Data that has yet to get its new form", Labels.EMPTY,
                (double) copies.getConversion().getBytesLeft());
        gauges.add("cairn_rebuild_excess_bytes", "Data beyond what a disk's rebuild has room for", Labels.EMPTY,
                (double) copies.getRebuildExcessBytes());
        gauges.add("cairn_compaction_left_bytes", "What compaction has yet to move", Labels.EMPTY,
                (double) copies.getCompactionBytesLeft());
        gauges.add("cairn_underprotected_bytes", "In use, with too few copies", Labels.EMPTY, (double) copies.getUnderprotectedBytes());
        gauges.add("cairn_unreachable_bytes", "In use, and only on devices that are out", Labels.EMPTY,
                (double) copies.getUnreachableBytes());
        var repair = copies.getRepair();
        gauges.add("cairn_repair_left_bytes", "What repair has yet to copy", Labels.EMPTY, (double) repair.getBytesLeft());
        gauges.add("cairn_repair_bytes_per_second", "What repair has copied lately", Labels.EMPTY, (double) repair.getBytesPerSecond());
        if (repair.hasSecondsLeft() || !copies.hasRepair()) {
            gauges.add("cairn_repair_left_seconds", "Estimated time until repair ends", Labels.EMPTY, (double) repair.getSecondsLeft());
        }
        if (copies.hasProtection()
                || (!copies.hasRepair() && copies.getUnderprotectedBytes() == 0 && copies.getUnverifiedDevicesCount() == 0)) {
            gauges.add("cairn_protection_left_seconds", "Estimated time until full protection, with compaction and verification",
                    Labels.EMPTY, (double) copies.getProtection().getSecondsLeft());
        }
        for (var device : copies.getDevicesList()) {
            var labels = Labels.of("nr", Integer.toString(device.getNr()), "node", device.getNode());
            gauges.add("cairn_volume_device_in", "1 while the device is in", labels, device.getWhyOut().isEmpty());
            gauges.add("cairn_volume_device_size_bytes", "Room for copies", labels, (double) device.getSizeBytes());
            gauges.add("cairn_volume_device_placed_bytes", "Room that chunks take", labels, (double) device.getPlacedBytes());
            gauges.add("cairn_volume_device_missing_bytes", "What the device has yet to get", labels, (double) device.getMissingBytes());
            gauges.add("cairn_volume_device_bad_blocks", "Blocks that were found bad, ever", labels, (double) device.getBadBlocks());
            if (device.hasUsedBytes()) {
                gauges.add("cairn_volume_device_used_bytes", "The part of its chunks that is not free", labels,
                        (double) device.getUsedBytes());
            }
            if (device.hasDisk()) {
                var disk = device.getDisk();
                var named = labels.add("model", disk.getModel()).add("serial", disk.getSerial());
                gauges.add("cairn_volume_device_errors", "Calls that have failed since its node started", named, (double) disk.getErrors());
                gauges.add("cairn_volume_device_latency_seconds", "Mean of its latest reads and flushes", named,
                        disk.getLatencyMicros() / 1e6);
            }
        }
    }

    private static void add(Gauges gauges, ClusterSlot slot) {
        var labels = Labels.of("slot", Integer.toString(slot.getNr()), "address", slot.getAddress());
        gauges.add("cairn_slot_up", "1 while the quorum slot runs", labels, !SlotState.DOWN.matches(slot));
        gauges.add("cairn_slot_votes", "1 while the slot runs and counts towards a majority", labels, SlotState.UP.matches(slot));
        gauges.add("cairn_slot_has_server", "1 for the slot that hosts the server", labels, slot.getHasServer());
        gauges.add("cairn_slot_leads_journal", "1 for the slot that leads the journal", labels, slot.getLeadsJournal());
        if (!SlotState.DOWN.matches(slot)) {
            gauges.add("cairn_slot_behind_entries", "Journal entries that the slot has not heard of", labels, (double) slot.getBehind());
        }
    }

    private static void add(Gauges gauges, ClusterMount mount) {
        var labels = Labels.of("node", mount.getNode(), "rid", mount.getRid());
        gauges.add("cairn_mount_serving", "1 while the mount serves", labels, MountState.SERVING.matches(mount));
        gauges.add("cairn_mount_wait_longest_seconds", "The longest wait that the mount reports; 0 below a second", labels,
                mount.getWaitsList().stream().mapToLong(MountWait::getWaitedMillis).max().orElse(0) / 1e3);
        if (!mount.hasLocks()) {
            return;
        }
        gauges.add("cairn_mount_given_up", "1 while the mount is given up and not yet fenced", labels, MountState.GIVEN_UP.matches(mount));
        gauges.add("cairn_mount_silent_seconds", "Time since the server last heard of the mount", labels, mount.getSilentMillis() / 1e3);
        gauges.add("cairn_mount_locks", "Cluster locks that the mount holds", labels, (double) mount.getLocks());
        gauges.add("cairn_mount_lock_waits", "Cluster locks that the mount waits for", labels, (double) mount.getLockWaits());
        gauges.add("cairn_mount_contents_waits", "Calls that wait for contents from an archive", labels, (double) mount.getContentsWaits());
    }

    private static void addSnapshotsAndTiers(Gauges gauges, ClusterReport report) {
        if (report.hasSnapshots()) {
            gauges.add("cairn_snapshots", "Snapshots of the volume", Labels.EMPTY, report.getSnapshots().getCount());
            gauges.add("cairn_last_snapshot_timestamp_seconds", "When the newest snapshot was made; 0: there is none", Labels.EMPTY,
                    (double) report.getSnapshots().getNewest().getCreatedSeconds());
            var guard = report.getSnapshots().getGuard();
            gauges.add("cairn_snapshot_guard_seconds", "The period of the snapshots' guard; 0: it is off", Labels.EMPTY,
                    (double) Duration.ofDays(guard.getDays()).toSeconds());
            gauges.add("cairn_guarded_snapshots", "Snapshots that no command can delete at once", Labels.EMPTY,
                    guard.getGuardedSnapshots());
            gauges.add("cairn_guard_loosenings", "Requests that wait for the guard's period", Labels.EMPTY, guard.getLooseningCount());
            gauges.add("cairn_mass_change_files", "Old files that the users with an alarm have overwritten or deleted", Labels.EMPTY,
                    (double) guard.getAlarmsList().stream().mapToLong(alarm -> alarm.getChanged().getFiles()).sum());
        }
        for (var tier : report.getTiersList()) {
            var labels = Labels.of("tier", tier.getName());
            gauges.add("cairn_tier_running_agents", "Agents that run for the tier", labels, tier.getAgentsCount());
            tier.getAgentsList().stream().mapToLong(AgentReport::getDamagedFiles).max().ifPresent(files ->
                    gauges.add("cairn_tier_damaged_files", "Files that need a bad copy in the tier", labels, (double) files));
            var verified = tier.hasStanding() ? OptionalLong.of(tier.getStanding().getVerifiedSec())
                    : tier.getAgentsList().stream().mapToLong(AgentReport::getVerifiedSec).max();
            verified.ifPresent(seconds -> gauges.add(
                    "cairn_tier_verified_timestamp_seconds", "When the tier was last verified; 0: never", labels, (double) seconds));
            if (tier.hasStanding()) {
                add(gauges, labels, tier.getStanding());
            }
            if (tier.hasCopiedBytes()) {
                gauges.add("cairn_tier_copied_bytes", "Size of the files with a copy in the tier", labels, (double) tier.getCopiedBytes());
            }
        }
    }

    private static void add(Gauges gauges, Labels labels, TierStanding tier) {
        gauges.add("cairn_tier_lag_seconds", "For how long the oldest uncopied change has been due", labels, (double) tier.getLagSeconds());
        gauges.add("cairn_tier_lag_limit_seconds", "The lag that raises tier-behind", labels, (double) tier.getLagLimitSeconds());
        gauges.add("cairn_tier_unprotected_files", "Files that change during every attempt to copy them", labels,
                (double) tier.getUnprotectedFiles());
        gauges.add("cairn_tier_history_bytes", "Size of the earlier versions that the tier keeps", labels, (double) tier.getHistoryBytes());
        if (tier.getHistoryLockedUntilSec() != 0) {
            gauges.add("cairn_tier_history_locked_until_timestamp_seconds", "When the locks of the history end", labels,
                    (double) tier.getHistoryLockedUntilSec());
        }
    }

    private static final class Gauges {
        private final Map<String, GaugeSnapshot.Builder> byName = new LinkedHashMap<>();
        private final Set<List<Object>> added = new HashSet<>();

        void add(String name, String help, Labels labels, boolean value) {
            add(name, help, labels, value ? 1 : 0);
        }

        void add(String name, String help, Labels labels, double value) {
            // A node can have two conditions of one name, and a repeated series would fail the whole scrape.
            if (added.add(List.of(name, labels))) {
                byName.computeIfAbsent(name, _ -> GaugeSnapshot.builder().name(name).help(help))
                        .dataPoint(GaugeDataPointSnapshot.builder().labels(labels).value(value).build());
            }
        }

        MetricSnapshots snapshots() {
            var snapshots = MetricSnapshots.builder();
            byName.values().forEach(gauge -> snapshots.metricSnapshot(gauge.build()));
            return snapshots.build();
        }
    }
}
