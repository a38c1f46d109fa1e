package dev.cairn.node.status;

import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.NodeSummary;
import dev.cairn.quorum.access.NodeSummaries;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import org.jspecify.annotations.NullMarked;

/// What moves in the whole volume, for the samples of a [History]. It has no clock and does no I/O.
@NullMarked
final class VolumeActivity {
    /// The first two count the file data that programs on all nodes have read and written since this node started.
    long readBytes;
    long writtenBytes;
    long repairBytesLeft;
    long scrubBytesLeft;
    private Map<String, NodeSummary> previous = Map.of();

    /// @param copies empty while the server is silent, which must not look like the end of a rebuild
    void observe(List<NodeSummary> nodes, Optional<CopiesReport> copies) {
        for (var node : nodes) {
            // A sum of the counters would jump when a node is first heard, or starts again.
            var before = previous.get(node.getNode());
            if (before != null && before.getIncarnation() == node.getIncarnation()) {
                readBytes += Math.max(0, node.getReadBytes() - before.getReadBytes());
                writtenBytes += Math.max(0, node.getWrittenBytes() - before.getWrittenBytes());
            }
        }
        previous = nodes.stream().collect(Collectors.toMap(NodeSummary::getNode, node -> node));
        copies.ifPresent(report -> repairBytesLeft = report.getRepairBytesLeft());
        scrubBytesLeft = nodes.stream().filter(NodeSummaries::isCurrent).map(NodeSummary::getScrub)
                .filter(scrub -> scrub.getState().equals("running"))
                .mapToLong(scrub -> Math.max(0, scrub.getTotalBytes() - scrub.getDoneBytes())).sum();
    }
}
