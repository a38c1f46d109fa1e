package dev.cairn.it.stress;

import static dev.cairn.it.posix.Linux.O_CREAT;
import static dev.cairn.it.posix.Linux.O_DIRECT;
import static dev.cairn.it.posix.Linux.O_WRONLY;
import static dev.cairn.it.posix.Posix.SELF;
import static dev.cairn.it.stress.Answers.ok;
import static dev.cairn.it.stress.Run.BLOCK;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.stream.IntStream;

/// Fills the data device and makes room again. The steps in between meet ENOSPC.
final class SpaceSteps {
    private static final int MIB = 1 << 20, PIECES = 500, PIECE_BYTES = 5000;
    private static final int OVERWRITES = 200, LARGE_BYTES = 16 * MIB, LARGE_EXTENTS_MAX = 32;

    private SpaceSteps() {}

    /// Each mount uses up the blocks that it has in hand.
    static void fill(Run run) {
        run.full = true;
        var data = run.anyBytes(run.anyOf(List.of(MIB, 100_000)));
        for (int node = 0; node < run.nodes.count(); node++) {
            int flags = run.oneIn(2) ? O_DIRECT : 0;
            try (var file = Descriptor.open(run.side(node).resolve("filler" + node), O_CREAT | O_WRONLY | flags)) {
                // Reserving most of the space is much faster than writing it.
                long most = ok("statfs", SELF.freeBytes(run.side(node).toString())) - 2 * MIB;
                if (most > 0) run.lacksSpace("fallocate", SELF.fallocate(file.fd(), 0, SELF.fstat(file.fd()).size(), most));
                long size = SELF.fstat(file.fd()).size();
                while (true) {
                    long answer = file.write(size, data);
                    if (run.lacksSpace(flags == 0 ? "write" : "direct write", answer)) break;
                    size += answer;
                }
                assertThat(SELF.fstat(file.fd()).size()).as("size after ENOSPC").isEqualTo(size);
            }
        }
    }

    /// About so much stays free, until [#makeRoom]. Only ENOSPC brings all shares back, and the first freed blocks refill the reserve.
    static void fillAllBut(Run run, int node, long freeBytes) {
        fill(run);
        var filler = run.side(node).resolve("filler0").toString();
        Run.awaiting("some free blocks").pollInterval(Duration.ofMillis(500)).until(() -> {
            run.commit();
            long missing = freeBytes - ok("statfs", SELF.freeBytes(filler));
            if (missing > 0) ok("truncate", SELF.truncate(filler, SELF.stat(filler).size() - missing));
            return missing <= 0;
        });
        run.note(SELF.freeBytes(filler) / BLOCK + " blocks free");
    }

    /// A step that needs blocks for certain begins with this.
    static void makeRoom(Run run) {
        if (!run.full) return;
        run.note("(makes room)");
        for (var name : List.copyOf(run.snapshots.keySet())) if (run.snapshots.get(name).full()) SnapshotSteps.delete(run, name);
        // A machine may have left or come since.
        for (int node = 0; node <= run.nodes.count(); node++) {
            var filler = run.side(node % run.nodes.count()).resolve("filler" + node);
            if (Files.exists(filler)) Run.unlink(filler);
        }
        for (int each = 0; each < run.nodes.count(); each++) {
            var mount = run.nodes.mount(each).toString();
            Run.await("free space on " + mount, () -> {
                run.commit();
                return SELF.freeBytes(mount) > Nodes.DATA_BYTES / 4;
            });
        }
        run.full = false;
    }

    /// A snapshot keeps the old blocks, so an overwrite of cached pages runs out of space in its middle.
    static void overwriteFull(Run run) throws IOException {
        makeRoom(run);
        var target = run.anyChangeableFile();
        ContentSteps.write(run, target, 0, 0, ContentSteps.LENGTH_MAX);
        SnapshotSteps.create(run);
        ReadSteps.compare(run, target);
        fill(run);
        var ways = new ArrayList<>(List.of("cached", "direct", "mapped"));
        Collections.shuffle(ways, run.random);
        for (var way : ways) {
            run.note(way);
            int offset = run.random.nextInt(2 * BLOCK), length = ContentSteps.LENGTH_MAX - offset;
            if (way.equals("mapped")) ContentSteps.mappedWrite(run, target, offset, length);
            else ContentSteps.write(run, target, way.equals("direct") ? O_DIRECT : 0, offset, length);
        }
    }

    /// The first write of each preallocated byte succeeds, also after a snapshot and on a full device.
    static void preallocate(Run run) throws IOException {
        makeRoom(run);
        var path = run.side(run.anyNode()).resolve(run.newName());
        var expected = run.anyBytes(PIECES * PIECE_BYTES);
        try (var file = Descriptor.open(path, O_CREAT | O_WRONLY)) {
            ok("fallocate", SELF.fallocate(file.fd(), 0, 0, expected.length));
            SnapshotSteps.create(run);
            fill(run);
            var pieces = new ArrayList<>(IntStream.range(0, PIECES).boxed().toList());
            Collections.shuffle(pieces, run.random);
            for (int piece : pieces) {
                int offset = piece * PIECE_BYTES;
                file.writeAll(offset, Arrays.copyOfRange(expected, offset, offset + PIECE_BYTES));
            }
        }
        ReadSteps.compareContents(path, expected);
        Run.unlink(path);
    }

    /// A file that is written in one go lies in few extents, although random overwrites have just freed many single blocks.
    static void largeFile(Run run) throws IOException {
        makeRoom(run);
        var side = run.side(run.anyNode());
        Path overwritten = side.resolve(run.newName()), large = side.resolve(run.newName());
        Descriptor.create(overwritten, new byte[LARGE_BYTES]);
        try (var file = Descriptor.open(overwritten, O_WRONLY)) {
            ok("fsync", file.fsync());
            for (int i = 0; i < OVERWRITES; i++) file.writeAll(run.random.nextLong(LARGE_BYTES / BLOCK) * BLOCK, run.anyBytes(BLOCK));
            ok("fsync", file.fsync());
        }
        Descriptor.create(large, new byte[LARGE_BYTES]);
        assertThat(ScrubSteps.extents(large).stream().map(extent -> extent.getCount())).as("blocks in the extents of the large file")
                .hasSizeLessThanOrEqualTo(LARGE_EXTENTS_MAX);
        Run.unlink(overwritten);
        Run.unlink(large);
    }

    /// Every block comes back.
    static void deleteAll(Run run) throws IOException {
        ReadSteps.closeHeld(run);
        // Its staging files keep some blocks.
        if (run.agent != null) run.agent.stopStaging();
        for (var name : List.copyOf(run.snapshots.keySet())) SnapshotSteps.delete(run, name);
        run.nodes.cairn(0, "retain", "--end", "-r", "tree").orFail();
        for (var name : run.model.files.keySet()) Files.delete(run.tree(run.anyNode()).resolve(name));
        run.model.files.clear();
        assertThat(run.side(0)).isEmptyDirectory();
        Run.awaiting("all blocks").untilAsserted(() -> {
            run.commit();
            var space = run.dataSpace(0);
            assertThat(space.getUsed()).as("used data blocks").isEqualTo(run.usedBlocksWhenEmpty);
            assertThat(space.getUsed() + space.getFree() + space.getReserved() + space.getHeld()).isEqualTo(space.getTotal());
        });
        ScrubSteps.check(run);
    }
}
