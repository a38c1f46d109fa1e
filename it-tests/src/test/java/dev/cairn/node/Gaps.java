package dev.cairn.node;

import com.google.protobuf.ByteString;
import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.LocalDevice;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.member.ClusterDisks;
import dev.cairn.quorum.journal.JournalArea;
import dev.cairn.quorum.server.persistence.RecordedState;
import dev.cairn.quorum.state.ServerState;
import java.nio.file.Path;
import java.util.List;
import java.util.SplittableRandom;

/// `Gaps STATE EXTENTS`, for `gaps.py`: leaves 15 % of a stopped volume's free data, in so many extents. Half of that space is in one
/// piece at the end. No file owns the other blocks, so the volume is good for nothing but measuring.
final class Gaps {
    private Gaps() {}

    public static void main(String[] arguments) throws Exception {
        var directory = Path.of(arguments[0]);
        try (var disks = ClusterDisks.open(new StateDirectory(directory), List.of(), LocalDevice.Mode.READ_WRITE)) {
            var state = disks.replace(disks.state());
            for (var device : state.chunks().devices()) {
                JournalArea.of(device).erase(disks.devices().get(device.getNr()), disks.label().fsid());
            }
            var gaps = gapsIn(state.pools().dataFree(), Long.parseLong(arguments[1]));
            var aged = state.snapshot().toBuilder().setDataFree(ByteString.copyFrom(gaps.encode())).build();
            System.out.printf("%d free extents, %d chunks, %d MB of state%n", gaps.extents(), state.chunks().chunkCount(),
                    aged.getSerializedSize() / 1_000_000);
            RecordedState.found(directory.resolve("journal"), ServerState.restore(aged));
        }
        System.exit(0);
    }

    private static ExtentSet gapsIn(ExtentSet free, long extents) {
        var gaps = new ExtentSet();
        var random = new SplittableRandom(1);
        long period = free.blocks() * 925 / 1000 / extents;
        free.forEach((start, count) -> {
            long at = start;
            for (; at + period < start + count && gaps.extents() < extents; at += period) {
                gaps.add(at, 1 + random.nextLong(period * 150 / 925));
            }
            gaps.add(at, start + count - at);
        });
        return gaps;
    }
}
