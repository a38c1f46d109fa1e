package dev.cairn.it;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.linux.Libc;
import dev.cairn.tier.SteppedAgent;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;

/// A volume with a tier in a [MemoryBucket], beside a plain directory that gets the same changes. Whatever may wait for offline
/// contents runs in a child process with a time limit.
final class TieredVolume implements AutoCloseable {
    final Path mount;
    final Path plain;
    final SteppedAgent agent;
    private final TwoMounts mounts;
    private final List<SteppedAgent> agents = new ArrayList<>();

    TieredVolume(Path dir, long fsid, MemoryBucket bucket) throws Exception {
        this(dir, fsid, bucket, 4096);
    }

    TieredVolume(Path dir, long fsid, MemoryBucket bucket, long metadataBlocks) throws Exception {
        assumeTrue(Libc.effectiveUid() == 0 && Files.isWritable(Path.of("/dev/fuse")), "needs root and /dev/fuse");
        mount = Files.createDirectories(dir.resolve(fsid + "/a"));
        plain = Files.createDirectory(mount.resolveSibling("plain"));
        var noise = new byte[1 << 20];
        new SplittableRandom(fsid).nextBytes(noise);
        Files.write(mount.resolveSibling("noise"), noise);
        mounts = new TwoMounts(mount, Files.createDirectory(mount.resolveSibling("b")), metadataBlocks, fsid);
        try {
            agent = agent("cold", bucket).serveReaders();
        } catch (IOException | RuntimeException e) {
            mounts.close();
            throw e;
        }
    }

    /// Another agent. All work on the second mount.
    SteppedAgent agent(String tier, MemoryBucket bucket) throws IOException {
        agents.add(new SteppedAgent(mounts.b.at, tier, bucket));
        return agents.getLast();
    }

    /// Runs a script in the mount. `noise BYTES [SEED]` prints repeatable contents, `get FILE` reads past the kernel's cache.
    TestVolume.Ran run(String script) {
        return TestVolume.run(Duration.ofSeconds(60), Map.of("LC_ALL", "C"), "bash", "-euc", """
                noise() { while tail -c +$((${2-0} + 2)) ../noise 2>/dev/null; do :; done | head -c $1; }
                get() { dd if=$1 bs=1M iflag=direct status=none; }
                cd "$0"
                """ + script, mount.toString());
    }

    void change(String script) {
        run(script + "\ncd ../plain\n" + script).orFail();
    }

    /// Agents then take the snapshots for recent ones.
    void useRealDate() {
        mounts.volume.hasRealDate = true;
    }

    void archive() throws IOException {
        agent.copy();
        agent.release();
    }

    void restore(TieredVolume origin) throws IOException {
        agent.restore(origin.agent.id(), mount.getParent());
        run("cp -r '" + origin.plain + "/.' ../plain").orFail();
    }

    List<String> names() throws IOException {
        try (var files = Files.list(plain)) {
            return files.map(file -> file.getFileName().toString()).sorted().toList();
        }
    }

    void isComplete() {
        run("diff <(ls) <(ls ../plain); for f in $(ls); do get $f | cmp - ../plain/$f; done").orFail();
    }

    @Override
    public void close() {
        try {
            mounts.close();
        } catch (Exception e) {
            throw new AssertionError("the mounts did not end", e);
        }
        agents.forEach(SteppedAgent::close);
    }
}
