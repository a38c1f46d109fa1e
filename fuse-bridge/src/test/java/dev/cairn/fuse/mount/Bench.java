package dev.cairn.fuse.mount;

import dev.cairn.fuse.transport.CpuLatency;
import dev.cairn.fuse.transport.Transport;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.nio.file.Path;

/// Mounts a [MemoryMount] and serves it until it is unmounted: for comparing the bridge with `fuseceil`.
public final class Bench {
    private Bench() {}

    public static void main(String[] arguments) throws Exception {
        try (var volume = new MemoryMount(2L << 30)) {
            var settings = new FuseSession.Settings(Path.of(arguments[0]), MountOptions.of("memory"),
                    Transport.of(System.getProperty("cairn.transport", "dev-fuse")), CpuLatency.AUTO, 1, () -> 2, null);
            var session = FuseSession.start(settings, volume, new SimpleMeterRegistry(),
                    end -> {});
            session.ended().get();
        }
    }
}
