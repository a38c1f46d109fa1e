package dev.cairn.it;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.linux.Libc;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;

/// What tests have that play two machines: one new volume, mounted at `a` and at `b`.
@Tag("slow")
@Tag("embedded")
public abstract class OnTwoMounts {
    @TempDir
    Path directory;
    TwoMounts mounts;
    Path a, b;

    @BeforeEach
    final void mount() throws Exception {
        assumeTrue(Libc.effectiveUid() == 0 && Files.isWritable(Path.of("/dev/fuse")), "needs root and /dev/fuse");
        a = Files.createDirectory(directory.resolve("a"));
        b = Files.createDirectory(directory.resolve("b"));
        mounts = new TwoMounts(a, b, metadataBlocks());
    }

    /// Of 64 KiB.
    long metadataBlocks() {
        return 4096;
    }

    @AfterEach
    final void unmount() throws Exception {
        if (mounts != null) mounts.close();
        endAgentThreads();
    }

    /// An agent's threads end with its process. Here they would keep their buffers for all later tests.
    static void endAgentThreads() {
        Thread.getAllStackTraces().keySet().stream().filter(thread -> thread.getName().startsWith("tier-")).forEach(Thread::interrupt);
    }

    /// A command in this JVM, which starts much faster than a launcher.
    public static TestVolume.Ran cairn(Path cwd, String... words) {
        return ResidentCommands.run(cwd, Map.of(), List.of(words));
    }
}
