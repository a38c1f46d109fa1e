package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.block.LocalDevice;
import dev.cairn.block.VolumeDevices;
import dev.cairn.filesystem.Extents;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.Mapping;
import dev.cairn.filesystem.SummaryRule;
import dev.cairn.maintenance.repair.StoredRuns;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.proto.Manifest;
import dev.cairn.proto.RunRef;
import dev.cairn.quorum.server.persistence.RecordedState;
import dev.cairn.quorum.state.RunTable;
import dev.cairn.quorum.state.Runs;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.io.ChunkIo;
import dev.cairn.transaction.items.Key;
import dev.cairn.transaction.run.RunWriter;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// A real node on a full and fragmented volume of 1 PiB. Nobody can write that much here, so the files' extents are put into the
/// metadata directly, as fallocate would leave them. The devices are in tmpfs, which allows sparse files of that size.
@Tag("slow")
class LargeVolumeTest {
    private static final boolean LONG = System.getProperty("cairn.long") != null;
    private static final int FILES = LONG ? 50_000 : 1000;
    private static final int EXTENTS_EACH = 100;
    private static final long EXTENTS = (long) FILES * EXTENTS_EACH;
    private static final int PRIME = 1_000_003;

    private StateDirectory home;
    private ServerState state;
    private BlockDevice metadata;
    private RunWriter writer;
    private final List<RunRef> runs = new ArrayList<>();

    private static TestVolume.Ran cairn(Object... words) {
        long start = System.nanoTime();
        var ran = TestVolume.run(Duration.ofMinutes(10), LONG ? Map.of() : TestVolume.SHORT_LIVED,
                Stream.concat(Stream.of(TestVolume.launcher()), Stream.of(words).map(Object::toString)).toArray(String[]::new));
        System.out.printf("%s, %d s: %s%n", words[0], (System.nanoTime() - start) / 1_000_000_000, ran.out());
        return ran;
    }

    @Test
    void aFullPetabyteIsCheckedRepairedAndRecounted() throws IOException {
        var devices = Files.createTempDirectory(Path.of("/dev/shm"), "cairn-it-");
        home = new StateDirectory(devices.resolve("state"));
        try (var scratch = new Scratch()) {
            try {
                use(scratch.dir.resolve("mount"));
            } finally {
                cairn("down", "--lazy", "--state", home.dir());
            }
        } finally {
            TestVolume.deleteTree(devices);
        }
    }

    private void use(Path mount) throws IOException {
        cairn("up", "--state", home.dir(), "--data-size", "1P", "--meta-size", "8T", mount).orFail();
        for (int i = 0; i < FILES; i++) {
            Files.createFile(mount.resolve("f" + i));
        }
        cairn("down", "--state", home.dir()).orFail();
        var leaked = fill();
        assertThat(cairn("check", "--repair", "--yes", "--state", home.dir()).orFail().out()).contains(leaked + " are lost", "repaired");
        cairn("up", "--state", home.dir(), mount).orFail();
        assertThat(mount.toFile().getUsableSpace()).isLessThan(mount.toFile().getTotalSpace() / 1000);
        assertThat(cairn("check", mount).orFail().out()).contains(" " + EXTENTS + " extents", "no problems");
        assertThat(cairn("recount", mount).orFail().out()).contains("all totals were right");
        assertThat(Files.writeString(mount.resolve("more"), "more")).hasContent("more");
    }

    /// Leaves a free block behind each extent, and returns the one block that belongs to nobody.
    private Extent fill() throws IOException {
        try (var devices = VolumeDevices.open(home.metaImage(), home.dataImage(), LocalDevice.Mode.READ_WRITE)) {
            state = RecordedState.read(devices.metadata(), devices.data(), devices.label().fsid());
            metadata = ChunkIo.of(state.chunks(), devices.metadata(), devices.data()).device(Role.METADATA);
            var pools = state.pools();
            var leaked = pools.dataFree().takeLowest(1).getFirst();
            copyItemsWithExtents(leaked.end(), pools.dataFree().blocks() / EXTENTS);
            finishRun();
            state.manifest().getRunsList().forEach(run -> Runs.liveBlocks(run).forEach(pools::freeMetadata));
            var next = state.snapshot().toBuilder().setSeqEnd(state.seqEnd() + runs.size())
                    .setManifest(Manifest.newBuilder().setVersion(state.manifest().getVersion() + 1).addAllRuns(runs));
            RecordedState.replace(devices.metadata(), devices.data(), ServerState.restore(next.clearRoundRunIds().build()));
            return leaked;
        }
    }

    private void copyItemsWithExtents(long firstBlock, long stride) throws IOException {
        long made = 0;
        long file = 0;
        for (var all = new StoredRuns(metadata, state.geometry().getFsid()).items(state.manifest()).scan(Key.MIN, Key.MAX); all.next(); ) {
            if (file != 0 && all.key().compareTo(Keys.extent(file, 0)) > 0) {
                for (int i = 0; i < EXTENTS_EACH; i++) {
                    var mapping = new Mapping(i * stride, stride - 1, firstBlock + made++ * PRIME % EXTENTS * stride, Extents.UNWRITTEN);
                    state.pools().dataFree().remove(mapping.blocks());
                    add(Keys.extent(file, mapping.end() - 1), all.seq(), Extents.encode(mapping));
                }
                file = 0;
            }
            var inode = all.key().equals(Keys.inode(all.key().first())) ? Inode.decode(all.key().first(), all.value()) : null;
            if (inode != null && inode.isRegular()) {
                file = inode.ino;
                inode.extents = EXTENTS_EACH;
                inode.unwrittenBlocks = EXTENTS_EACH * (stride - 1);
            }
            add(all.key(), all.seq(), inode == null ? all.value() : inode.encode());
        }
    }

    private void add(Key key, long seq, byte[] value) throws IOException {
        if (writer == null || !writer.fits(value.length)) {
            finishRun();
            writer = new RunWriter(metadata, state.geometry().getFsid(), state.seqEnd() + runs.size(),
                    state.pools().chooseMetadata(state.pools().policy().mergeJobBlocks(), 1), SummaryRule.INSTANCE);
        }
        writer.add(key, seq, value);
    }

    private void finishRun() throws IOException {
        if (writer != null) {
            runs.add(writer.finish(0, RunTable.LEVELS_MAX));
            writer.close();
            Runs.liveBlocks(runs.getLast()).forEach(state.pools().metadataAvail()::remove);
        }
    }
}
