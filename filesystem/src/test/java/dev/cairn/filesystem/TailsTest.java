package dev.cairn.filesystem;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.cairn.block.CheckedRead;
import dev.cairn.block.DeviceException;
import dev.cairn.block.ForwardingDevice;
import dev.cairn.block.TestSeeds;
import dev.cairn.filesystem.data.DataIo;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.data.Preallocation;
import dev.cairn.filesystem.data.Tails;
import dev.cairn.filesystem.data.Writes;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.values.ChecksumException;
import dev.cairn.filesystem.values.Creator;
import dev.cairn.filesystem.values.Outcome;
import dev.cairn.filesystem.values.SetAttr;
import dev.cairn.filesystem.values.Time;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.SplittableRandom;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

class TailsTest {
    private static final int BLOCK = 4096;

    private final MemoryVolume volume = new MemoryVolume(1000, 1);
    private final Tails tails = new Tails();
    private final long ino =
            volume.calling(tx -> Namespace.create(tx, Inode.ROOT_INO, new byte[] {'f'}, 0644, Creator.ROOT, Time.ZERO)).ino;
    /// Those of the device during the last append.
    private final List<String> calls = new ArrayList<>();
    private SplittableRandom random = new SplittableRandom(1);
    private byte[] expected = {};
    private boolean hasParity;
    private long writtenByteOffset;

    @BeforeEach
    void watchDevice() {
        volume.tenure = new Object();
        volume.device = new ForwardingDevice(volume.device) {
            @Override
            public CheckedRead.Findings readChecked(CheckedRead read) throws DeviceException {
                calls.add("read");
                return super.readChecked(read);
            }

            @Override
            public boolean acceptsPartialWrite(long byteOffset) {
                return !hasParity;
            }

            @Override
            public void write(long byteOffset, MemorySegment from) throws DeviceException {
                calls.add(from.byteSize() % BLOCK == 0 ? "whole block" : "write");
                writtenByteOffset = byteOffset;
                device.write(byteOffset, from);
            }

            @Override
            public void writeBeforeFlush(long byteOffset, MemorySegment from) throws DeviceException {
                calls.add(from.byteSize() % BLOCK == 0 ? "whole block" : "flushed write");
                device.write(byteOffset, from);
            }
        };
    }

    private byte[] expect(int offset, int bytes) {
        var data = new byte[bytes];
        random.nextBytes(data);
        expected = Arrays.copyOf(expected, Math.max(expected.length, offset + bytes));
        System.arraycopy(data, 0, expected, offset, bytes);
        return data;
    }

    private List<String> append(int bytes) throws DeviceException {
        calls.clear();
        var rest = Arena.ofAuto().allocate(bytes).copyFrom(MemorySegment.ofArray(expect(expected.length, bytes)));
        while (rest.byteSize() > 0) {
            var plan = new DataPlan();
            long left = rest.byteSize();
            if (volume.calling(tx -> Writes.planAppend(tx, ino, left, plan, Preallocation.DEFAULT)) == Outcome.DONE) {
                tails.recall(plan);
                DataIo.write(plan, rest);
                assertEquals(Outcome.DONE, volume.calling(tx -> Writes.finish(tx, plan, Time.ZERO, null)));
                tails.finished(plan);
                rest = rest.asSlice(plan.bytes());
            }
            plan.release();
        }
        return List.copyOf(calls);
    }

    private List<String> appendAndSync(int bytes) throws DeviceException {
        var made = append(bytes);
        tails.synced(ino);
        volume.commit();
        return made;
    }

    private void assertWhole() {
        assertArrayEquals(expected, volume.read(ino, 0, expected.length + 1));
    }

    @Test
    void a_log_that_is_synced_after_each_line_takes_one_call_of_the_device() throws DeviceException {
        appendAndSync(100);
        assertEquals(List.of("read", "write"), appendAndSync(100));
        assertEquals(List.of("flushed write"), appendAndSync(100));
        assertEquals(List.of("flushed write"), appendAndSync(100));
        assertWhole();
    }

    @Test
    void several_appends_for_each_fsync_cost_no_further_flush() throws DeviceException {
        appendAndSync(100);
        appendAndSync(100);
        append(100);
        for (int round = 0; round < 3; round++) {
            assertEquals(List.of("write"), appendAndSync(100));
            assertEquals(List.of("write"), append(100));
        }
    }

    @Test
    void with_parity_an_append_moves_its_block_without_a_read() throws DeviceException {
        hasParity = true;
        appendAndSync(100);
        appendAndSync(100);
        assertEquals(List.of("whole block"), appendAndSync(100));
        assertWhole();
    }

    /// A device whose chunk has got fragments since the plan would take a whole block, and so open the write hole.
    @Test
    void the_append_that_fills_a_block_writes_only_its_own_part() throws DeviceException {
        appendAndSync(100);
        appendAndSync(100);
        assertEquals(List.of("read", "flushed write"), appendAndSync(BLOCK - 200));
        assertWhole();
    }

    @Test
    void an_append_to_a_damaged_block_repairs_it_or_fails() throws DeviceException {
        appendAndSync(100);
        var block = volume.bytes.asSlice(writtenByteOffset, BLOCK);
        appendAndSync(100);
        block.fill((byte) 7);
        appendAndSync(100);
        assertWhole();

        block.fill((byte) 7);
        volume.tenure = new Object();
        assertThrows(ChecksumException.class, () -> append(100));
    }

    static IntStream seeds() {
        return TestSeeds.chosenOr(1, 20);
    }

    /// [Tails] hears only of the appends.
    @ParameterizedTest
    @MethodSource("seeds")
    void appends_keep_what_other_calls_have_made_of_the_last_block(int seed) throws DeviceException {
        random = new SplittableRandom(seed);
        for (int step = 0; step < 200; step++) {
            int near = Math.max(0, expected.length - random.nextInt(300));
            switch (random.nextInt(8)) {
                case 0 -> volume.write(ino, near, expect(near, 1 + random.nextInt(300)));
                case 1 -> {
                    expected = Arrays.copyOf(expected, near + random.nextInt(300));
                    volume.setattr(ino, SetAttr.NONE.size(expected.length));
                }
                case 2 -> hasParity = random.nextBoolean();
                case 3 -> appendAndSync(BLOCK - expected.length % BLOCK + random.nextInt(2));
                case 4 -> append(1 + random.nextInt(300));
                default -> appendAndSync(1 + random.nextInt(300));
            }
            assertWhole();
        }
    }
}
