package dev.cairn.replication.io;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.DeviceAccess;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceOperation;
import dev.cairn.block.DeviceUser;
import dev.cairn.block.FencedException;
import dev.cairn.block.ForwardingDevice;
import dev.cairn.block.simulated.SimulatedDevice;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.replication.map.ChunkMap;
import java.lang.foreign.MemorySegment;
import java.time.Duration;
import org.junit.jupiter.api.Test;

/// A refusal comes at once, and must not make a slow disk look fast.
class RefusalLatencyTest {
    private static final long SECOND = 1_000_000_000;
    private static final int SLOW = 2;

    @Test
    void refused_writes_bring_a_busy_disk_no_more_stripes() {
        var refusing = DeviceAccess.direct(new ForwardingDevice(SimulatedDevice.create("disk", 4096, 256)) {
            @Override
            public void write(long byteOffset, MemorySegment from) throws DeviceException {
                throw new FencedException("the chunk map is too old");
            }
        });
        var io = new ChunkIo(MountChunks.of(new ChunkMap()), _ -> refusing, new DeviceUser(1, 1), () -> true);
        io.writeLatencies().record(SLOW, 32 * SECOND);
        long beforeNanos = io.writeLatencies().meanNanos(SLOW);
        var write = new DeviceOperation.Write(0, MemorySegment.ofArray(new byte[1 << 20]));

        var reply = io.ask(() -> {}, 1, new ChunkIo.Transfer(VolumeDevice.newBuilder().setNr(SLOW).build(), write), true);

        assertThat(reply).isCompletedExceptionally();
        assertThat(io.writeLatencies().meanNanos(SLOW)).isEqualTo(beforeNanos);
    }

    @Test
    void refused_reads_bring_a_slow_disk_no_more_readers() {
        var latencies = new ReadLatencies(Duration.ofMillis(100));
        latencies.answered(SLOW + 1, ChunkIo.Outcome.Plain.DONE, SECOND / 100, 0);
        latencies.answered(SLOW, ChunkIo.Outcome.Plain.DONE, SECOND, 0);

        for (int read = 0; read < 20; read++) {
            latencies.answered(SLOW, ChunkIo.Outcome.Plain.STALE, 0, 0);
        }

        assertThat(latencies.isSlow(SLOW, 0)).isTrue();
    }
}
