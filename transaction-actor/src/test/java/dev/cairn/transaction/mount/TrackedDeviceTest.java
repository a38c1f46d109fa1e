package dev.cairn.transaction.mount;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceException;
import dev.cairn.block.FencedException;
import dev.cairn.block.ForwardingDevice;
import dev.cairn.block.ShutOutException;
import dev.cairn.block.UnreachableException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class TrackedDeviceTest {
    private final ArrayList<String> calls = new ArrayList<>();
    private final BlockDevice device = (BlockDevice) Proxy.newProxyInstance(BlockDevice.class.getClassLoader(),
            new Class<?>[] {BlockDevice.class}, (_, method, _) -> {
                if (!method.getName().startsWith("write")) calls.add(method.getName());
                return null;
            });
    private final TrackedDevice tracked = new TrackedDevice(device);

    @Test
    void a_commit_flushes_only_after_a_write() throws Exception {
        write(8, 128 << 10);
        tracked.flushIfWritten();
        tracked.flushIfWritten();
        write(1, 128 << 10);
        assertThat(calls).isEqualTo(List.of("flush"));
    }

    @Test
    void a_flush_that_did_not_reach_the_device_fails_the_commit_but_not_the_mount_and_is_still_owed() throws Exception {
        assertTriedAgain(new ShutOutException("reservation conflict"));
        assertTriedAgain(new FencedException("the server does not know the mount"));
        assertTriedAgain(new UnreachableException("no link", null));
    }

    private void assertTriedAgain(DeviceException refusal) throws Exception {
        var shutOut = new TrackedDevice(new ForwardingDevice(device) {
            @Override
            public void flush() throws DeviceException {
                throw refusal;
            }
        });
        shutOut.write(0, MemorySegment.NULL);
        var outcomes = new ArrayList<MountEvent.CommitWritten>();
        var settings = new MountSettings(1, 1, "node", 1, null, device, shutOut, null, null, null, null, Runnable::run, null, 1 << 20, Duration.ofSeconds(5), 1, null, null, _ -> 1);
        for (int n = 0; n < 2; n++) CommitWriter.start(settings, new MountEffect.WriteCommit(1, List.of(), null, true), outcomes::add);
        assertThat(outcomes).hasSize(2).allMatch(one -> one.error() != null && !one.dataLost());
    }

    private void write(int times, int bytes) throws Exception {
        try (var arena = Arena.ofConfined()) {
            var buffer = arena.allocate(bytes, 4096);
            for (int i = 0; i < times; i++) tracked.write((long) i * bytes, buffer);
        }
    }
}
