package dev.cairn.node.cli.nodes;

import dev.cairn.node.cli.DryRun;
import dev.cairn.proto.ClusterCopies;
import dev.cairn.text.Bytes;
import java.io.IOException;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import org.jspecify.annotations.NullMarked;

/// Tells the size in `df` that will result from a command. Each result is empty if the node or the server is too old to know it.
@NullMarked
final class SizeOutlook {
    private SizeOutlook() {}

    /// The size that the present disks and policy lead to.
    static Optional<ClusterCopies.Outlook> ofPresent(NodeClient node) throws IOException {
        return ask(node, "");
    }

    static Optional<ClusterCopies.Outlook> withDisks(NodeClient node, List<Long> disksBytes) throws IOException {
        return ask(node, "&node=%s&bytes=%s".formatted(
                URLEncoder.encode(node.status().report().getCluster().getNode(), StandardCharsets.UTF_8),
                disksBytes.stream().map(String::valueOf).collect(Collectors.joining(","))));
    }

    static Optional<ClusterCopies.Outlook> keeping(NodeClient node, List<Integer> removing) throws IOException {
        return ask(node, "&cancel=" + CopiesText.argument(removing));
    }

    private static Optional<ClusterCopies.Outlook> ask(NodeClient node, String settings) throws IOException {
        return CopiesCommand.tryOrder(node, "do=try-size" + settings, new DryRun()).flatMap(SizeOutlook::in);
    }

    static Optional<ClusterCopies.Outlook> in(ClusterCopies answer) {
        return Optional.of(answer).filter(ClusterCopies::hasOutlook).map(ClusterCopies::getOutlook);
    }

    /// The text may suggest a command for `DIR`.
    static String text(ClusterCopies.Outlook outlook) {
        var free = !outlook.hasUsedBytes() ? "" : ", with %s free".formatted(Bytes.human(outlook.getDataBytes() - outlook.getUsedBytes()));
        var size = "The size in df will be about %s%s. It is %s now.".formatted(Bytes.human(outlook.getDataBytes()), free,
                Bytes.human(outlook.getDataBytesBefore()));
        if (!outlook.hasUsedBytes() || outlook.getDataBytes() <= outlook.getDataLimitBytes()) {
            return size;
        }
        var limit = Bytes.human(outlook.getDataLimitBytes());
        return size + (outlook.getUsedBytes() >= outlook.getDataBytes()
                ? " Only %s can get all copies, so deleting frees nothing until the files fit into that. Add a disk.".formatted(limit)
                : (" The reserve allows only %s, so only about 3 %% can become free until the files fit into that. "
                + "Add a disk, or give the reserve up with 'cairn copies --reserve 0 DIR'.").formatted(limit));
    }
}
