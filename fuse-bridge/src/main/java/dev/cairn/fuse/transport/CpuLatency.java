package dev.cairn.fuse.transport;

import dev.cairn.linux.ProcFiles;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.OptionalInt;
import java.util.concurrent.atomic.LongAdder;
import java.util.concurrent.locks.LockSupport;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// How soon idle CPUs are to wake while requests come in a stream. Each request wakes a thread and each reply another, mostly on
/// a CPU that has just become idle. A virtual machine has given such a CPU back to the host, and needs 40 to 70 µs to have it
/// again: several times what a request costs.
///
/// The kernel's interface for this is /dev/cpu_dma_latency: while a process has it open, no CPU takes longer to wake than the
/// microseconds written to it. With 0 idle CPUs poll, which costs power or the host's time, so it is open only while it helps.
///
/// @param label as in the configuration: `auto`, `off`, or microseconds (`20us`)
public record CpuLatency(String label) {
    public static final CpuLatency AUTO = new CpuLatency("auto"), OFF = new CpuLatency("off");
    public static final Path DEVICE = Path.of("/dev/cpu_dma_latency");
    /// Above this, polling all CPUs costs more than it gives one client.
    private static final int AUTO_CPUS_MAX = 8;

    public CpuLatency {
        label = label.replace(" ", "");
        if (!label.matches("auto|off|\\d{1,6}us"))
            throw new IllegalArgumentException("cpu-latency is '" + label + "'; it is auto, off, or microseconds: 0us to 999999us");
    }

    /// @throws IllegalArgumentException with a message for the user
    public static CpuLatency of(String label) {
        return new CpuLatency(label);
    }

    /// What to ask for on this machine; empty: nothing.
    ///
    /// @param sys the kernel's /sys
    public OptionalInt micros(Path sys) {
        return switch (label) {
            case "off" -> OptionalInt.empty();
            case "auto" -> haltsAtOnce(sys) && Runtime.getRuntime().availableProcessors() <= AUTO_CPUS_MAX ? OptionalInt.of(0) : OptionalInt.empty();
            default -> OptionalInt.of(Integer.parseInt(label.substring(0, label.length() - 2)));
        };
    }

    // A guest that gives idle CPUs back without polling first. Anywhere else waking is cheap enough.
    private static boolean haltsAtOnce(Path sys) {
        return ProcFiles.value(sys.resolve("devices/system/cpu/cpuidle/current_driver")).equals("haltpoll")
                && (!ProcFiles.value(sys.resolve("devices/system/cpu/cpuidle/current_governor")).equals("haltpoll")
                        || ProcFiles.value(sys.resolve("module/haltpoll/parameters/guest_halt_poll_ns")).equals("0"));
    }

    /// Asks the kernel while requests come in a stream. Its thread sleeps while there are none.
    public static final class Asking implements Runnable {
        private static final Logger log = LoggerFactory.getLogger(CpuLatency.class);
        private static final long LOOK_NANOS = 10_000_000;
        /// Requests from one look to the next. With fewer, something else takes the time.
        private static final int STREAM = 20;
        /// Looks without a stream before CPUs may sleep again.
        private static final int PATIENCE = 3;

        private final int micros;
        private final Path device;
        private final LongAdder requests = new LongAdder();
        private final Thread thread = Thread.ofPlatform().daemon().name("cairn-fuse-cpus").unstarted(this);
        private volatile boolean resting, stopped;
        private volatile long askedNanos;

        public Asking(int micros, Path device) {
            this.micros = micros;
            this.device = device;
        }

        public void start() {
            thread.start();
        }

        public void stop() {
            stopped = true;
            LockSupport.unpark(thread);
        }

        /// Somebody waits for a request. Called for each, on its thread.
        public void requestCame() {
            requests.increment();
            if (resting) LockSupport.unpark(thread);
        }

        /// For how long the kernel has been asked, in all.
        public double askedSeconds() {
            return askedNanos / 1e9;
        }

        @Override
        public void run() {
            try {
                while (!stopped) {
                    rest();
                    if (streams()) ask();
                }
            } catch (IOException e) {
                log.warn("CPUs are not asked to wake promptly (cpu-latency) until the volume is mounted again: {}", e.toString());
            }
        }

        private void rest() {
            long seen = requests.sum();
            resting = true;
            while (!stopped && requests.sum() == seen) LockSupport.park(this);
            resting = false;
        }

        private boolean streams() {
            long seen = requests.sum(), until = System.nanoTime() + LOOK_NANOS;
            for (long left = LOOK_NANOS; left > 0 && !stopped; left = until - System.nanoTime()) LockSupport.parkNanos(this, left);
            return requests.sum() - seen >= STREAM;
        }

        private void ask() throws IOException {
            try (var asked = FileChannel.open(device, StandardOpenOption.WRITE)) {
                asked.write(ByteBuffer.allocate(Integer.BYTES).order(ByteOrder.nativeOrder()).putInt(0, micros));
                long since = System.nanoTime(), before = askedNanos;
                for (int quiet = 0; quiet < PATIENCE && !stopped; ) {
                    quiet = streams() ? 0 : quiet + 1;
                    askedNanos = before + System.nanoTime() - since;
                }
            }
        }
    }
}
