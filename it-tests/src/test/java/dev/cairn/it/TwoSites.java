package dev.cairn.it;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.linux.Libc;
import dev.cairn.linux.MountTable;
import dev.cairn.proto.MirrorPulled;
import dev.cairn.transaction.client.MountClient;
import dev.cairn.trees.mirror.MirrorServer;
import dev.cairn.trees.mirror.MirrorTarget;
import dev.cairn.trees.mirror.MirrorVolume;
import dev.cairn.trees.mirror.Pull;
import dev.cairn.trees.mirror.PullObserver;
import dev.cairn.trees.mirror.SourceAddress;
import dev.cairn.trees.mirror.SourceLink;
import dev.cairn.util.Threads;
import java.io.FilterInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;

/// Two volumes in this JVM, and a port on loopback at which a mirror's server answers in place of sshd.
final class TwoSites implements AutoCloseable {
    final Path dir;
    final Path source;
    final Path target;
    /// The directory that the port serves.
    volatile Path served;
    private final List<TwoMounts> volumes = new ArrayList<>();
    private final ServerSocket port = new ServerSocket(0, 10, InetAddress.getLoopbackAddress());
    private final Thread server;

    TwoSites(Path dir) throws Exception {
        assumeTrue(Libc.effectiveUid() == 0 && Files.isWritable(Path.of("/dev/fuse")), "needs root and /dev/fuse");
        this.dir = dir;
        source = addVolume("source");
        target = addVolume("target");
        served = source;
        Files.writeString(dir.resolve("ssh"), "exec 3<>/dev/tcp/127.0.0.1/%d 4<&0; cat <&4 >&3 2>&- & cat <&3; kill $!"
                .formatted(port.getLocalPort()));
        server = Threads.start("mirror-server", this::serve);
    }

    /// The volume is also mounted at NAME-too.
    Path addVolume(String name) throws Exception {
        var mount = Files.createDirectories(dir.resolve(name));
        volumes.add(new TwoMounts(mount, Files.createDirectories(dir.resolve(name + "-too")), 8192, volumes.size() + 1L));
        volumes.getLast().volume.hasRealDate = true;
        return mount;
    }

    /// A pull then does not wait for the leases on the snapshots that it deletes. [MirrorHistoryTest] pulls with leases.
    void grantNoSnapshotLeases() {
        volumes.forEach(mounts -> mounts.volume.grantsSnapshotLeases = false);
    }

    TwoMounts sourceMounts() {
        return volumes.getFirst();
    }

    TwoMounts targetMounts() {
        return volumes.get(1);
    }

    /// What programs have read at both sites. The kernel's cache hides a second reading of a file that was not written.
    long readBytes() {
        return volumes.stream().mapToLong(mounts -> (long) mounts.a.meters.get("cairn_fuse_read_bytes").meter().measure().iterator().next()
                .getValue()).sum();
    }

    MountClient sourceClient() {
        return volumes.getFirst().a.client;
    }

    private void serve() {
        while (!port.isClosed()) {
            try (var socket = port.accept(); var volume = new MirrorVolume(servedRoot())) {
                socket.setTcpNoDelay(true);
                new MirrorServer(volume, servedRoot().relativize(served).toString(), socket.getInputStream(), socket.getOutputStream())
                        .serve(served.toString(), message -> message);
            } catch (IOException e) {
                System.out.println("the server's connection has ended: " + e);
            }
        }
    }

    private Path servedRoot() {
        return MountTable.read().containing(served).orElseThrow().dir();
    }

    record Link(InputStream input, OutputStream output, Socket socket) implements SourceLink {
        @Override
        public void close() throws IOException {
            socket.close();
        }
    }

    /// @param wire what becomes of the source's bytes
    Link connect(UnaryOperator<InputStream> wire) throws IOException {
        var socket = new Socket(port.getInetAddress(), port.getLocalPort());
        socket.setTcpNoDelay(true);
        return new Link(wire.apply(socket.getInputStream()), socket.getOutputStream(), socket);
    }

    static UnaryOperator<InputStream> cutAfter(int bytes) {
        return in -> new FilterInputStream(in) {
            private int left = bytes;

            @Override
            public int read(byte[] into, int offset, int length) throws IOException {
                int count = left == 0 ? -1 : super.read(into, offset, Math.min(left, length));
                left -= Math.max(0, count);
                return count;
            }
        };
    }

    /// Like kill -9, it lets the pull write nothing more.
    static final class Killed extends Error {
        private static final long serialVersionUID = 1;
    }

    static PullObserver killAt(PullObserver.Step fatal, int count) {
        return runAt(fatal, count, () -> {
            throw new Killed();
        });
    }

    static PullObserver runAt(PullObserver.Step chosen, int count, Runnable action) {
        return new PullObserver() {
            private int left = count;

            @Override
            public void progress(PullObserver.Step step, long done, long total) {
                if (step == chosen && left-- == 0) {
                    action.run();
                }
            }

            @Override
            public void note(String what) {
                System.out.println(what);
            }
        };
    }

    static PullObserver noKill() {
        return killAt(null, 0);
    }

    /// Pulls without the command, so that the link can fail and the pull can be killed.
    MirrorPulled pull(Path mirror, PullObserver observer, SourceLink.Dialer dialer) throws IOException {
        Files.createDirectories(mirror);
        try (var volume = new MirrorVolume(target); var locked = MirrorTarget.lock(volume, target.relativize(mirror).toString())) {
            var options = new Pull.Options(new SourceAddress("host", served), null, false, false, Duration.ofDays(1), 2, 0);
            return new Pull(locked, options, observer).run(dialer);
        }
    }

    TestVolume.Ran cairn(Object... words) {
        return OnTwoMounts.cairn(dir, Stream.of(words).map(Object::toString).toArray(String[]::new));
    }

    TestVolume.Ran overSsh(Object... words) {
        return cairn(Stream.concat(Stream.of(words), Stream.of("--ssh", "bash " + dir.resolve("ssh"))).toArray());
    }

    /// In the script, `mib COUNT DEVICE` prints so many MiB of a device. It needs few writes, whereas `head` makes hundreds for each MiB.
    String shell(String script) {
        return TestVolume.run(Duration.ofMinutes(1), Map.of(), "bash", "-euc", """
                mib() { dd if=/dev/$2 bs=1M count=$1 iflag=fullblock status=none; }
                cd "$0"
                """ + script, dir.toString()).orFail().out().strip();
    }

    /// Oldest first.
    static List<Path> snapshots(Path mount, String prefix) throws IOException {
        if (!Files.exists(mount.resolve(".snapshots"))) {
            return List.of();
        }
        try (var all = Files.list(mount.resolve(".snapshots"))) {
            return all.filter(snapshot -> snapshot.getFileName().toString().startsWith(prefix)).toList();
        }
    }

    static void change(Path tree, int seed, int count) {
        TestVolume.python(Duration.ofMinutes(2), "mirror.py", "change", tree, seed, count).orFail();
    }

    static List<String> describe(Path tree) {
        return TestVolume.python(Duration.ofMinutes(2), "mirror.py", "describe", tree).orFail().out().lines().toList();
    }

    @Override
    public void close() throws IOException {
        port.close();
        try {
            server.join();
            for (var volume : volumes) {
                volume.close();
            }
        } catch (Exception e) {
            throw new IOException(e);
        }
    }
}
