package dev.cairn.it;

import static java.nio.file.StandardOpenOption.READ;
import static java.nio.file.StandardOpenOption.WRITE;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.Map;

/// The wall clock of all processes that start with its [#environment], and of a tier's directory. See `moved-clock.c`.
public final class MovedClock implements InstantSource {
    private final Map<String, String> environment;
    private final MemorySegment aheadSeconds;

    public MovedClock(Scratch scratch, Path store) throws IOException {
        var library = scratch.dir.resolve("moved-clock.so");
        TestVolume.program(Duration.ofMinutes(2), "gcc", "moved-clock.c", "-std=gnu23", "-shared", "-fPIC", "-o", library, "-ldl").orFail();
        var file = scratch.file("moved-clock", 2 * Long.BYTES);
        try (var channel = FileChannel.open(file, READ, WRITE)) {
            aheadSeconds = channel.map(FileChannel.MapMode.READ_WRITE, 0, 2 * Long.BYTES, Arena.ofAuto());
        }
        environment = Map.of("LD_PRELOAD", library.toString(), "MOVED_CLOCK", file.toString(), "MOVED_CLOCK_STORE", store + "/");
    }

    public Map<String, String> environment() {
        return environment;
    }

    public void advance(Duration time) {
        aheadSeconds.set(ValueLayout.JAVA_LONG, 0, aheadSeconds.get(ValueLayout.JAVA_LONG, 0) + time.toSeconds());
    }

    /// Also moves the monotonic clock, as if all processes had been stopped for that time. Leases and timeouts end.
    void skip(Duration time) {
        advance(time);
        aheadSeconds.setAtIndex(ValueLayout.JAVA_LONG, 1, aheadSeconds.getAtIndex(ValueLayout.JAVA_LONG, 1) + time.toSeconds());
    }

    @Override
    public Instant instant() {
        return Instant.now().plusSeconds(aheadSeconds.get(ValueLayout.JAVA_LONG, 0));
    }
}
