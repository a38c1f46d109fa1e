package dev.cairn.fuse.transport;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(60)
@Tag("slow")
public class CpuLatencyTest {
    @TempDir
    Path directory;

    private void guest(String driver, String governor, int pollNanos) throws IOException {
        write("devices/system/cpu/cpuidle/current_driver", driver);
        write("devices/system/cpu/cpuidle/current_governor", governor);
        write("module/haltpoll/parameters/guest_halt_poll_ns", String.valueOf(pollNanos));
    }

    private void write(String file, String text) throws IOException {
        var path = directory.resolve(file);
        Files.createDirectories(path.getParent());
        Files.writeString(path, text + "\n");
    }

    public static boolean isOpen(Path file) {
        try (var fds = Files.list(Path.of("/proc/self/fd"))) {
            return fds.anyMatch(fd -> {
                try {
                    return Files.readSymbolicLink(fd).equals(file);
                } catch (IOException e) {
                    return false;       // closed meanwhile
                }
            });
        } catch (IOException e) {
            throw new AssertionError(e);
        }
    }

    @Test
    void what_is_written_reads_back() {
        for (var label : new String[] {"auto", "off", "0us", "20us", "999999us"}) assertThat(CpuLatency.of(label).label()).isEqualTo(label);
        assertThat(CpuLatency.of("20 us")).isEqualTo(CpuLatency.of("20us"));
        for (var label : new String[] {"", "on", "20", "-1us", "1000000us", "1ms"})
            assertThatThrownBy(() -> CpuLatency.of(label)).as(label).isInstanceOf(IllegalArgumentException.class)
                    .hasMessageContaining("'" + label + "'").hasMessageContaining("0us");
    }

    @Test
    void what_is_told_is_done_on_any_machine() {
        assertThat(CpuLatency.of("20us").micros(directory)).hasValue(20);
        assertThat(CpuLatency.OFF.micros(directory)).isEmpty();
    }

    /// On a machine of few CPUs, as this test needs.
    @Test
    void by_itself_only_a_guest_that_halts_at_once_polls() throws IOException {
        org.junit.jupiter.api.Assumptions.assumeTrue(Runtime.getRuntime().availableProcessors() <= 8, "needs a machine of few CPUs");
        assertThat(CpuLatency.AUTO.micros(directory)).isEmpty();
        guest("haltpoll", "haltpoll", 0);
        assertThat(CpuLatency.AUTO.micros(directory)).hasValue(0);
        guest("haltpoll", "menu", 200_000);
        assertThat(CpuLatency.AUTO.micros(directory)).hasValue(0);
        guest("haltpoll", "haltpoll", 200_000);
        assertThat(CpuLatency.AUTO.micros(directory)).as("it polls before it halts").isEmpty();
        guest("intel_idle", "menu", 0);
        assertThat(CpuLatency.AUTO.micros(directory)).as("no guest").isEmpty();
    }

    @Test
    void the_kernel_is_asked_while_a_stream_lasts_each_time_there_is_one() throws Exception {
        var device = Files.createFile(directory.toRealPath().resolve("latency"));
        var asking = new CpuLatency.Asking(7, device);
        asking.start();
        for (int round = 0; round < 2; round++) {
            streamUntilAsked(asking, device);
            await().until(() -> Files.size(device) > 0);
            assertThat(ByteBuffer.wrap(Files.readAllBytes(device)).order(ByteOrder.nativeOrder()).getInt()).isEqualTo(7);
            await().until(() -> !isOpen(device));
        }
        assertThat(asking.askedSeconds()).isBetween(0.05, 60.0);
        streamUntilAsked(asking, device);
        asking.stop();
        await().until(() -> !isOpen(device));
    }

    /// On a thread of its own: a look at many descriptors takes so long that one request for each look would be no stream.
    private static void streamUntilAsked(CpuLatency.Asking asking, Path device) throws InterruptedException {
        var stream = Thread.ofPlatform().daemon().start(() -> {
            while (!Thread.interrupted()) asking.requestCame();
        });
        try {
            await().until(() -> isOpen(device));
        } finally {
            stream.interrupt();
            stream.join();
        }
    }
}
