package dev.cairn.filesystem;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.cairn.block.DeviceException;
import dev.cairn.block.ForwardingDevice;
import dev.cairn.block.PartialBlockException;
import dev.cairn.filesystem.client.VolumeClient;
import dev.cairn.filesystem.client.VolumeClient.Written;
import dev.cairn.filesystem.client.WriteCaller;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.data.FileData;
import dev.cairn.filesystem.data.Preallocation;
import dev.cairn.filesystem.data.Writes;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.values.Creator;
import dev.cairn.filesystem.values.Outcome;
import dev.cairn.filesystem.values.Time;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.mount.MountEvent;
import dev.cairn.transaction.mount.Operation;
import dev.cairn.transaction.mount.Operation.Hold;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.ArrayList;
import java.util.function.Function;
import org.junit.jupiter.api.Test;

/// However a write ends, the file is whole, and neither a block nor a pin stays behind.
class VolumeClientTest {
    private static final int BYTES = 8192;

    private final MemoryVolume volume = new MemoryVolume(1000, 1);
    private final VolumeClient client = new VolumeClient(this::carryOut);
    private final long ino =
            volume.calling(tx -> Namespace.create(tx, Inode.ROOT_INO, new byte[] {'f'}, 0644, Creator.ROOT, Time.ZERO)).ino;

    private void carryOut(MountEvent event) {
        var operation = (Operation) event;
        try {
            volume.doing(operation::run);
        } catch (Errno.Failure e) {
            operation.failed(e.errno());
            return;
        }
        operation.done();
    }

    private static MemorySegment filled(int value) {
        return Arena.ofAuto().allocate(BYTES).fill((byte) value);
    }

    private Written write(int value, boolean accepted) throws DeviceException {
        return write(0, BYTES, value, accepted);
    }

    private Written write(long offset, int bytes, int value, boolean accepted) throws DeviceException {
        var plan = new DataPlan();
        var caller = new WriteCaller() {
            @Override
            public Outcome run(OperationKind kind, DataPlan planned, Function<Tx, Outcome> attempt) {
                return client.run("write", kind.hold(), planned.pin(), attempt);
            }

            @Override
            public boolean accepts(DataPlan planned) {
                return accepted;
            }

            @Override
            public MemorySegment contents(DataPlan planned) {
                return filled(value);
            }
        };
        return client.write(OperationKind.PLAN_WRITE, plan, tx -> Writes.plan(tx, ino, offset, bytes, plan, Preallocation.DEFAULT), null,
                caller);
    }

    private byte[] read() throws DeviceException {
        var plan = new DataPlan();
        client.run("read", Hold.READ, null, tx -> {
            FileData.planRead(tx, ino, 0, BYTES, plan);
            return null;
        });
        var into = filled(0);
        client.read(plan, into);
        return into.toArray(ValueLayout.JAVA_BYTE);
    }

    @Test
    void a_declined_and_a_failed_write_leave_the_file_and_the_space_as_they_were() throws DeviceException {
        assertEquals(Written.DONE, write(1, true));
        int blocks = volume.blocksInUse();

        assertEquals(Written.DECLINED, write(2, false));
        volume.device = new ForwardingDevice(volume.device) {
            @Override
            public void write(long byteOffset, MemorySegment from) throws DeviceException {
                throw new DeviceException("no write, on purpose");
            }
        };
        assertThrows(DeviceException.class, () -> write(3, true));

        assertArrayEquals(filled(1).toArray(ValueLayout.JAVA_BYTE), read());
        assertEquals(blocks, volume.blocksInUse());
        assertEquals(0, volume.pins);
    }

    @Test
    void an_append_whose_block_gets_fragments_after_the_plan_is_planned_again_and_moves_the_block() throws DeviceException {
        assertEquals(Written.DONE, write(0, 100, 1, true));
        volume.device = new ForwardingDevice(volume.device) {
            private long convertedBlock = -1;

            @Override
            public boolean acceptsPartialWrite(long byteOffset) {
                return convertedBlock < 0;
            }

            @Override
            public void write(long byteOffset, MemorySegment from) throws DeviceException {
                if (from.byteSize() % blockBytes() != 0) {
                    convertedBlock = byteOffset / blockBytes();
                    throw new PartialBlockException("the chunk has fragments by now");
                }
                assertNotEquals(convertedBlock, byteOffset / blockBytes());
                super.write(byteOffset, from);
            }
        };
        assertEquals(Written.AGAIN, write(100, BYTES - 100, 1, true));
        assertEquals(Written.DONE, write(100, BYTES - 100, 1, true));

        assertArrayEquals(filled(1).toArray(ValueLayout.JAVA_BYTE), read());
        assertEquals(0, volume.pins);
    }

    @Test
    void offline_blocks_give_enodata() throws DeviceException {
        write(1, true);
        volume.release(ino, volume.inode(ino).dataVersion, 0, BYTES);
        assertEquals(Errno.ENODATA, assertThrows(Errno.Failure.class, this::read).errno());
    }

    @Test
    void an_operation_that_ends_later_completes_its_future() {
        var parked = new ArrayList<MountEvent>();
        var result = new VolumeClient(parked::add).start("stat", Hold.READ, null, tx -> Attributes.get(tx, ino).ino);
        assertFalse(result.isDone());
        parked.forEach(this::carryOut);
        assertEquals(ino, result.resultNow());
    }
}
