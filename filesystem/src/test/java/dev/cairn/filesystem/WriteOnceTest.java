package dev.cairn.filesystem;

import static java.lang.foreign.ValueLayout.JAVA_BYTE;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;

import dev.cairn.block.Formats;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.values.ChecksumException;
import dev.cairn.filesystem.values.Creator;
import dev.cairn.filesystem.values.Flags;
import dev.cairn.filesystem.values.SetAttr;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import java.util.Arrays;
import java.util.Set;
import java.util.SplittableRandom;
import org.junit.jupiter.api.Test;

/// No change reaches a byte that the last commit refers to, and no damaged byte gets a valid checksum.
class WriteOnceTest {
    private static final int BLOCK = Sizes.BLOCK_BYTES;
    private static final int FILE_BYTES = 5 * BLOCK;

    private final SplittableRandom random = new SplittableRandom(1);
    private final MemoryVolume volume = new MemoryVolume(2000, 1);
    private final long file = volume.calling(tx -> Namespace.create(tx, 1, CallsTest.n("f"), 0644, Creator.ROOT, volume.now())).ino;
    private byte[] model = {};

    private void write(int offset, int length, Runnable beforeFinish) {
        var bytes = new byte[length];
        random.nextBytes(bytes);
        assertThat(volume.writeHooked(file, offset, bytes, beforeFinish)).isEqualTo(length);
        model = Arrays.copyOf(model, Math.max(model.length, offset + length));
        System.arraycopy(bytes, 0, model, offset, length);
    }

    private void truncate(int size) {
        volume.setattr(file, SetAttr.NONE.size(size));
        model = Arrays.copyOf(model, size);
    }

    private void change() {
        int offset = random.nextInt(FILE_BYTES);
        int length = 1 + random.nextInt(random.nextBoolean() ? 200 : 3 * BLOCK);
        switch (random.nextInt(7)) {
            case 0 -> write(offset, length, () -> {});
            case 1 -> write(model.length + random.nextInt(2) * 50, length, () -> {});
            case 2 -> truncate(offset);
            case 3 -> truncate(Math.max(0, model.length + random.nextInt(-100, 100)));
            case 4 -> {
                // A truncation overtakes a write within one block.
                int at = random.nextBoolean() ? offset : model.length;
                int size = Math.max(0, model.length + random.nextInt(-length, length));
                write(at, Math.min(length, BLOCK - at % BLOCK), () -> {
                    if (model.length != size) truncate(size);
                });
            }
            default -> {
                int mode = random.nextBoolean() ? Flags.FALLOC_PUNCH_HOLE : Flags.FALLOC_ZERO_RANGE;
                volume.fallocate(file, mode | Flags.FALLOC_KEEP_SIZE, offset, length);
                Arrays.fill(model, Math.min(offset, model.length), Math.min(offset + length, model.length), (byte) 0);
            }
        }
    }

    @Test
    void a_crash_brings_back_the_committed_contents_with_their_version_in_both_formats() {
        for (int round = 0; round < 6000; round++) {
            if (round % 20 == 0) truncate(0);
            volume.format = round % 20 < 8 ? Formats.V2 : Formats.V3;
            volume.commit();
            byte[] committed = model.clone();
            long version = volume.inode(file).dataVersion;
            var snapshot = volume.format == Formats.V3 ? FileDiffTest.view(volume, Set.of()) : null;
            for (int n = random.nextInt(1, 5); n > 0; n--) change();
            assertArrayEquals(model, volume.read(file, 0, 1 << 20), "round " + round);
            if (!Arrays.equals(model, committed)) assertThat(volume.inode(file).dataVersion).isGreaterThan(version);
            if (snapshot != null) assertArrayEquals(model, patched(committed, snapshot), "the changed ranges of round " + round);
            if (random.nextBoolean()) continue;
            volume.crash();
            model = committed;
            assertThat(volume.inode(file).dataVersion).isEqualTo(version);
            assertArrayEquals(model, volume.read(file, 0, 1 << 20), "after the crash of round " + round);
        }
    }

    /// The former contents with the ranges that have changed since, as a mirror would have them.
    private byte[] patched(byte[] former, ReadTx snapshot) {
        byte[] copy = Arrays.copyOf(former, model.length);
        for (var range : FileDiffTest.ranges(snapshot, FileDiffTest.view(volume, Set.of()), file)) {
            int from = (int) range.getFirstBlock() * BLOCK, to = Math.min(model.length, (int) range.getEndBlock() * BLOCK);
            System.arraycopy(range.getHole() ? new byte[to] : model, from, copy, from, to - from);
        }
        return copy;
    }

    private void flip(long offset) {
        long at = offset % BLOCK + BLOCK * volume.calling(tx ->
                Extents.at(tx, Attributes.get(tx, file), offset / BLOCK).physicalAt(offset / BLOCK));
        volume.bytes.set(JAVA_BYTE, at, (byte) (volume.bytes.get(JAVA_BYTE, at) ^ 4));
    }

    @Test
    void a_damaged_block_stays_an_error_until_all_of_it_is_overwritten() {
        write(0, BLOCK + 100, () -> {});
        flip(BLOCK + 7);
        assertArrayEquals(Arrays.copyOf(model, BLOCK), volume.read(file, 0, BLOCK));
        assertThatThrownBy(() -> write(BLOCK + 50, 1, () -> {})).hasCauseInstanceOf(ChecksumException.class);
        assertThatThrownBy(() -> write(BLOCK + 100, 100, () -> {})).hasCauseInstanceOf(ChecksumException.class);
        assertThat(volume.inode(file).size).isEqualTo(BLOCK + 100);
        write(BLOCK, 200, () -> {});
        assertArrayEquals(model, volume.read(file, 0, FILE_BYTES));
        Checker.check(volume);
    }

    @Test
    void checksums_move_with_their_blocks() {
        write(0, 400 * BLOCK + 9, () -> {});
        long version = volume.inode(file).dataVersion;
        volume.release(file, version, 77 * BLOCK, model.length);
        volume.stage(file, version, 77 * BLOCK, Arrays.copyOfRange(model, 77 * BLOCK, model.length));
        assertArrayEquals(model, volume.read(file, 0, model.length));
        Checker.check(volume);
        flip(300 * BLOCK);
        assertThatThrownBy(() -> volume.read(file, 0, model.length)).hasCauseInstanceOf(ChecksumException.class);
    }

    @Test
    void an_item_tells_a_crc_of_zero_from_no_checksum_and_refuses_nonsense() {
        var group = new long[Checksums.GROUP_BLOCKS];
        group[0] = Checksums.sum(BLOCK, 0);
        group[5] = Checksums.sum(1, -1);
        group[127] = Checksums.sum(BLOCK, -7);
        byte[] value = Checksums.encode(group);
        assertArrayEquals(group, Checksums.decode(file, value));
        assertThatThrownBy(() -> Checksums.decode(file, Arrays.copyOf(value, 100))).isSameAs(Errno.EIO.failure());
    }
}
