package dev.cairn.node.admin;

import dev.cairn.block.Formats;
import dev.cairn.node.member.OwnDisks;
import dev.cairn.node.volume.LocalVolume;
import dev.cairn.proto.ClusterCopies;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.CopyPolicy;
import dev.cairn.proto.ManageCopies;
import dev.cairn.quorum.QuorumException;
import dev.cairn.replication.map.Removal;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// An operator's orders about devices and copies. Each returns when the server has taken it; copies move afterwards.
public record CopyOrders(LocalVolume volume, Function<CopiesReport, ClusterCopies> view) {
    private static final Logger LOG = LoggerFactory.getLogger(CopyOrders.class);
    private static final Duration ANSWERED_WITHIN = Duration.ofSeconds(20);
    private static final Pattern LACKING_MIB = Pattern.compile("the devices lack (\\d+) MiB");
    /// Every mount commits within this time.
    private static final Duration FREED_WITHIN = Duration.ofSeconds(7);
    private static final Duration ROOM_WITHIN = Duration.ofSeconds(90);
    private static final Duration ASK_EVERY = Duration.ofSeconds(1);

    /// The blocks of deleted files reach the server some seconds later, so a lack of room counts only when it has stopped shrinking.
    private CopiesReport ask(ManageCopies.Builder order) {
        long beganNanos = System.nanoTime();
        long shrunkNanos = beganNanos;
        long leastMib = Long.MAX_VALUE;
        while (true) {
            try {
                return volume.question().manage(order.build(), ANSWERED_WITHIN);
            } catch (QuorumException refusal) {
                var lacking = LACKING_MIB.matcher(String.valueOf(refusal.getMessage()));
                if (!lacking.find() || System.nanoTime() - beganNanos > ROOM_WITHIN.toNanos()) {
                    throw refusal;
                }
                long mib = Long.parseLong(lacking.group(1));
                if (mib < leastMib) {
                    leastMib = mib;
                    shrunkNanos = System.nanoTime();
                } else if (System.nanoTime() - shrunkNanos > FREED_WITHIN.toNanos()) {
                    throw refusal;
                }
                LockSupport.parkNanos(ASK_EVERY.toNanos());
            }
        }
    }

    /// @param where auto, any, or numbers of devices with commas
    static void placeMetadata(CopyPolicy.Builder policy, String where) {
        policy.clearMetadataDevices().setMetadataAnywhere(where.equals("any"));
        if (!where.equals("any") && !where.equals("auto")) {
            Stream.of(where.split(",")).map(Integer::valueOf).distinct().forEach(policy::addMetadataDevices);
        }
    }

    static int percent(String text) {
        if (!text.matches("100|[0-9]{1,2}")) {
            throw new IllegalArgumentException(text + " is no percentage: want a number from 0 to 100");
        }
        return Integer.parseInt(text);
    }

    static boolean isRepairFirst(String priority) {
        if (!priority.matches("programs|repair")) {
            throw new IllegalArgumentException("want priority=programs or repair");
        }
        return priority.equals("repair");
    }

    ClusterCopies list(boolean withUsage) {
        return view.apply(ask(ManageCopies.newBuilder().setWantsUsage(withUsage)));
    }

    ClusterCopies setPolicy(UnaryOperator<CopyPolicy.Builder> change, boolean force, boolean dryRun) throws IOException {
        var present = ask(ManageCopies.newBuilder());
        var before = present.getPolicy();
        var policy = change.apply(before.toBuilder());
        if (policy.getReservedDisks() > before.getReservedDisks() && !present.hasForecast()) {
            throw new QuorumException("a reserve needs several disks and a server of Cairn 0.6; "
                    + "run 'cairn device add PATH DIR', or upgrade all machines");
        }
        if (policy.getDataK() != 0 && before.getDataK() == 0) {
            // An older server would read 4+2 as three replicas.
            RunningUpgrade.requireNewSlots(volume.devices().label(), volume.keyring(), Formats.V5);
        }
        return view.apply(ask(ManageCopies.newBuilder().setPolicy(policy).setForce(force).setDryRun(dryRun)));
    }

    ClusterCopies remove(List<Integer> numbers, boolean force, boolean dryRun) {
        var report = ask(ManageCopies.newBuilder().addAllRemove(numbers).setForce(force).setDryRun(dryRun));
        if (!dryRun) {
            LOG.info("the operator removes the devices {}{}", numbers, force ? " by force" : "");
        }
        return view.apply(report).toBuilder().addAllRemoved(numbers).build();
    }

    /// A dry run of a removal after the node has got one more disk.
    ClusterCopies tryReplace(List<Integer> numbers, String node, long diskBytes, boolean force) {
        return view.apply(ask(OwnDisks.dryRunWith(node, List.of(diskBytes)).addAllRemove(numbers).setForce(force)));
    }

    /// The size that the volume is heading for, if the node gets these disks and those removals are cancelled.
    ClusterCopies trySize(String node, List<Long> disksBytes, List<Integer> cancelled) {
        return view.apply(ask(OwnDisks.dryRunWith(node, disksBytes).addAllCancel(cancelled)));
    }

    ClusterCopies cancel(List<Integer> numbers) {
        var report = ask(ManageCopies.newBuilder().addAllCancel(numbers));
        if (report.getDevicesList().stream().map(CopiesReport.Device::getDevice)
                .anyMatch(device -> Removal.of(device).movesCopies() && numbers.contains(device.getNr()))) {
            throw new QuorumException("the server's version cannot cancel a removal; upgrade all machines, and repeat this command");
        }
        LOG.info("the operator cancels the removal of the devices {}", numbers);
        return view.apply(report);
    }
}
