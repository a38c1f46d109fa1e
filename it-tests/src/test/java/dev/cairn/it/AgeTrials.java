package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.LocalDevice;
import dev.cairn.block.VolumeDevices;
import dev.cairn.it.TrialVolume.Kind;
import dev.cairn.node.member.ClusterDisks;
import dev.cairn.node.status.Condition.Name;
import dev.cairn.node.stopped.DiskSet;
import dev.cairn.node.stopped.StoppedPair;
import dev.cairn.proto.ServerSnapshot;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.transaction.SnapshotNodes;
import dev.cairn.transaction.Tx;
import java.io.IOException;
import java.nio.file.Files;
import java.util.List;
import java.util.Map;
import java.util.function.Function;

/// The [AdviceTrials] of conditions that take years to arise. They write the age into the server's state.
final class AgeTrials {
    /// Enough for a warning with a heap of 192 MiB.
    private static final long EXTENTS = 10_500_000;
    private static final long ROOM_BYTES = 100L << 30;

    private AgeTrials() {}

    /// Replaces the server's state as a repair does, after which the other machines join again.
    private static void age(TrialVolume volume, Function<ServerState, ServerSnapshot.Builder> change) throws IOException {
        volume.stopAll();
        var served = volume.others.stream().map(StoppedClusterTest::serve).toList();
        try (var disks = open(volume)) {
            disks.replace(ServerState.restore(change.apply(disks.state()).build()));
        } finally {
            for (var command : served) {
                command.close();
            }
        }
        volume.main.up().orFail();
        volume.others.forEach(other -> other.join(volume.main.invite()).orFail());
    }

    private static DiskSet open(TrialVolume volume) throws IOException {
        var state = volume.main.state;
        return volume.kind == Kind.PAIR
                ? new StoppedPair(VolumeDevices.open(state.metaImage(), state.dataImage(), LocalDevice.Mode.READ_WRITE), List.of())
                : ClusterDisks.open(state, List.of(), LocalDevice.Mode.READ_WRITE);
    }

    /// The files of the new volume have low numbers again.
    static void fewNumbersLeft(TrialVolume volume) throws IOException {
        age(volume, state -> state.snapshot().toBuilder().setNextInodeGroup(SnapshotNodes.INO_MAX / Tx.GROUP_INODES / 5 * 4));
        assertThat(volume.await(Name.NUMBERS_LOW)).contains("mirror the volume to a new one");
        volume.shell("mkdir late; echo text >late/file");
        assertThat((long) Files.getAttribute(volume.main.mount.resolve("late/file"), "unix:ino")).isGreaterThan(SnapshotNodes.INO_MAX / 2);

        var next = volume.cluster.machine("next");
        next.up("--meta-size", "128M", "--data-size", "128M").orFail();
        volume.program("ssh", "exec %s mirror serve %s".formatted(TestVolume.launcher(), volume.main.mount));
        var copy = next.mount.resolve("archive");
        next.cairn("mirror", "pull", "--name", "next", "-e", volume.dir.resolve("bin/ssh"), "old:" + volume.main.mount, copy).orFail();
        next.cairn("mirror", "promote", copy).orFail();
        assertThat(copy.resolve("late/file")).hasContent("text");
        volume.awaitEnd(next, Name.NUMBERS_LOW);
    }

    static void manyFreeExtents(TrialVolume volume) throws IOException {
        long bytesBefore = Files.getFileStore(volume.main.mount).getTotalSpace();
        var grown = volume.images.reversed().stream().limit(2).toList();
        grown.forEach(image -> volume.shell("truncate -s +%d %s".formatted(ROOM_BYTES, image)));
        volume.machines().forEach(machine -> machine.cairn("resize", machine.mount).orFail());
        Scratch.eventually(() -> assertThat(Files.getFileStore(volume.main.mount).getTotalSpace() - bytesBefore)
                .isGreaterThan(ROOM_BYTES * 9 / 10));
        volume.cluster.addToEnvironment(heapOf("192m"));
        age(volume, state -> state.snapshot().toBuilder().setDataFree(ByteString.copyFrom(scattered(state.pools().dataFree()).encode())));

        var heap = volume.await(Name.HEAP_LOW).replaceFirst(".*CAIRN_HEAP=(\\w+).*", "$1");
        for (var machine : volume.machines()) {
            TestVolume.run(OwnedCluster.COMMAND_WITHIN, heapOf(heap), TestVolume.launcher(), "restart", machine.mount.toString()).orFail();
        }
        volume.awaitEnd(Name.HEAP_LOW);
    }

    private static Map<String, String> heapOf(String size) {
        return Map.of("CAIRN_HEAP", size + " " + TestVolume.QUICK_START);
    }

    /// Every second one of the last free blocks goes to nobody.
    private static ExtentSet scattered(ExtentSet free) {
        var left = new ExtentSet();
        long[] wholeBlocks = {free.blocks() - 2 * EXTENTS};
        free.forEach((start, count) -> {
            long whole = Math.min(count, wholeBlocks[0]);
            wholeBlocks[0] -= whole;
            if (whole > 0) {
                left.add(start, whole);
            }
            for (long at = start + whole + 1; at < start + count; at += 2) {
                left.add(at, 1);
            }
        });
        return left;
    }
}
