package dev.cairn.node.cli.nodes;

import static dev.cairn.node.cli.nodes.StatusLines.count;
import static dev.cairn.node.cli.nodes.StatusLines.few;

import dev.cairn.node.status.ReturningText;
import dev.cairn.proto.ClusterReport;
import dev.cairn.proto.MountsSeen;
import dev.cairn.proto.NodeReport;
import dev.cairn.proto.Space;
import dev.cairn.text.Ages;
import dev.cairn.text.Bytes;
import java.time.Duration;
import org.jspecify.annotations.NullMarked;

/// The lines of `cairn status` about free space, and about the files that keep space or programs waiting.
@NullMarked
final class SpaceText {
    private final NodeReport status;
    private final ClusterReport cluster;
    private final StatusLines lines;

    SpaceText(NodeReport status, ClusterReport cluster, StatusLines lines) {
        this.status = status;
        this.cluster = cluster;
        this.lines = lines;
    }

    void addAll() {
        if (status.hasSpace()) {
            lines.add("metadata", space(status.getSpace().getMetadata()));
            lines.add("data", space(status.getSpace().getData()));
            ReturningText.clauses(status.getSpace()).forEach(clause -> lines.add("returning", clause));
        }
        addContentsWaits();
        addDeletedFiles();
        addLockWaits();
    }

    private static String space(Space space) {
        long block = space.getBlockBytes();
        return "%s free of %s (used %s, reserved %s, held by mounts %s)".formatted(Bytes.human(space.getFree() * block),
                Bytes.human(space.getTotal() * block), Bytes.human(space.getUsed() * block), Bytes.human(space.getReserved() * block),
                Bytes.human(space.getHeld() * block));
    }

    private void addContentsWaits() {
        long waits = status.getVolumeMountsList().stream().mapToLong(MountsSeen.Mount::getContentsWaits).sum();
        long longestMillis = status.getVolumeMountsList().stream().mapToLong(MountsSeen.Mount::getContentsWaitsMillis).max().orElse(0);
        if (waits > 0) {
            lines.add("archive", "%s wait%s for contents, the first for %d s: see 'cairn data-waiting DIR'"
                    .formatted(count(waits, "call"), waits == 1 ? "s" : "", longestMillis / 1000));
        }
    }

    private void addDeletedFiles() {
        var kept = cluster.getFilesInUse().getDeletedList().stream()
                .map(held -> Bytes.human(held.getBytes()) + (held.getUnconfirmed() ? " perhaps on " : " on ") + held.getNode()).toList();
        if (!kept.isEmpty()) {
            lines.add("deleted", "files that are still open keep " + few(kept) + ": see 'cairn top DIR'");
        }
    }

    private void addLockWaits() {
        for (var wait : cluster.getFilesInUse().getLockWaitsList()) {
            var holders = wait.getHoldingNodesCount() == 0 ? "" : ", which is locked on " + few(wait.getHoldingNodesList());
            lines.add("file lock", "programs on %s have waited up to %s for inode %s%s: see 'cairn top DIR'".formatted(
                    few(wait.getWaitingNodesList()), Ages.text(Duration.ofMillis(wait.getWaitedMillis())),
                    Long.toUnsignedString(wait.getIno()), holders));
        }
    }
}
