package dev.cairn.node.cli.nodes;

import static dev.cairn.node.cli.nodes.StatusLines.count;

import dev.cairn.node.cluster.RowStates.MountState;
import dev.cairn.proto.ClientRow;
import dev.cairn.proto.ClusterMount;
import dev.cairn.proto.ClusterReport;
import dev.cairn.proto.NodeReport;
import dev.cairn.transaction.mount.MountStatus;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import org.jspecify.annotations.NullMarked;

/// The lines of `cairn status` about mounts and the keys of read-only clients.
@NullMarked
final class MountText {
    private final NodeReport status;
    private final ClusterReport cluster;
    private final StatusLines lines;

    MountText(NodeReport status, ClusterReport cluster, StatusLines lines) {
        this.status = status;
        this.cluster = cluster;
        this.lines = lines;
    }

    void addAll() {
        addOwnMounts();
        lines.addSome(listedMounts(), this::addMount);
        lines.addSome("client", cluster.getClientsList().stream().filter(key -> lines.form == StatusLines.Form.FULL || isRestrained(key))
                .map(ClientCommand::line).toList());
    }

    private void addOwnMounts() {
        if (status.getMountsCount() == 0) {
            lines.add("mount", "none");
        }
        for (var mount : status.getMountsList()) {
            lines.add("mount", "%s, %s over %s (rid %s)"
                    .formatted(mount.getDir(), mount.getServing() ? "serving" : "not serving", mount.getTransport(), mount.getRid()));
        }
    }

    /// The brief form has room for only a few mounts, and dozens of clients may be asleep. The operator may need the id of a mount that is
    /// given up for `cairn fence`, so the silent mounts come last.
    private List<ClusterMount> listedMounts() {
        return switch (lines.form) {
            case FULL -> cluster.getMountsList();
            case BRIEF -> cluster.getMountsList().stream().filter(MountText::needsAttention)
                    .sorted(Comparator.comparing(MountState.SILENT::matches)).toList();
        };
    }

    private static boolean needsAttention(ClusterMount mount) {
        return !MountState.SERVING.matches(mount) || mount.getWaitsCount() > 0;
    }

    private static boolean isRestrained(ClientRow key) {
        return key.getPaced() || key.getSuspendedSeconds() > 0;
    }

    private void addMount(ClusterMount mount) {
        if (!isOnlyMountAndOwn(mount)) {
            lines.add("mounted by", mount(mount));
        }
        for (var wait : mount.getWaitsList()) {
            var lasts = Duration.ofMillis(wait.getWaitedMillis());
            lines.add("", new MountStatus.Wait(wait.getOperation(), wait.getWaitsFor(), wait.getCount(), lasts).text());
        }
    }

    /// On a single machine, the line about the node's own mount has said it all.
    private boolean isOnlyMountAndOwn(ClusterMount mount) {
        return cluster.getMountsCount() <= 1 && status.getMountsList().stream().anyMatch(own -> own.getRid().equals(mount.getRid()));
    }

    private static String mount(ClusterMount mount) {
        var locks = mount.hasLocks() ? ", " + count(mount.getLocks(), "lock") : "";
        var lockWaits = mount.getLockWaits() > 0 ? ", waits for %d more".formatted(mount.getLockWaits()) : "";
        var contentsWaits = mount.getContentsWaits() > 0 ? ", " + count(mount.getContentsWaits(), "call") + " waiting for contents" : "";
        var dir = mount.getDir().isEmpty() ? "" : ", at " + mount.getDir();
        return "%s (rid %s)".formatted(mount.getNode(), mount.getRid()) + locks + lockWaits + stateClause(mount) + contentsWaits + dir;
    }

    private static String stateClause(ClusterMount mount) {
        if (MountState.SERVING.matches(mount)) {
            return "";
        }
        if (MountState.SILENT.matches(mount)) {
            return ", silent for %d s".formatted(mount.getSilentMillis() / 1_000);
        }
        return MountState.UNKNOWN.matches(mount) ? ", state unknown" : ", " + mount.getState().replace('-', ' ');
    }
}
