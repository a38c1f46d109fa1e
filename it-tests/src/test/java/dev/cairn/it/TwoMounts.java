package dev.cairn.it;

import dev.cairn.fuse.mount.FuseSession;
import dev.cairn.fuse.mount.KernelListener;
import dev.cairn.fuse.mount.MountFlag;
import dev.cairn.fuse.mount.MountOptions;
import dev.cairn.fuse.transport.CpuLatency;
import dev.cairn.fuse.transport.Transport;
import dev.cairn.transaction.client.MountClient;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/// One volume, mounted twice by the real kernel, as on two machines: each mount has its own client of the server, and the kernel
/// caches for each. The devices are in memory, so nothing but the bridge brings the two views together.
final class TwoMounts implements AutoCloseable {
    private static final Duration ENDS_WITHIN = Duration.ofSeconds(60);

    /// One of them.
    static final class Side extends KernelListener {
        final SimpleMeterRegistry meters = new SimpleMeterRegistry();
        private final CompletableFuture<Void> registered = new CompletableFuture<>();
        final Path at;
        MountClient client;
        FuseSession session;

        Side(Path at) {
            this.at = at;
        }

        void unmount() throws Exception {
            if (!session.stop(ENDS_WITHIN)) throw new AssertionError(at + " did not end");
            client.stop().toCompletableFuture().get(ENDS_WITHIN.toSeconds(), TimeUnit.SECONDS);
        }

        @Override
        public void registered() {
            registered.complete(null);
        }

        @Override
        public void failed(String why) {
            registered.completeExceptionally(new IOException(why));
        }
    }

    final SimulatedVolume volume;
    final Side a, b;
    private final long fsid;

    TwoMounts(Path a, Path b) throws Exception {
        this(a, b, 4096);
    }

    TwoMounts(Path a, Path b, long metadataBlocks) throws Exception {
        this(a, b, metadataBlocks, SimulatedVolume.FSID);
    }

    /// @param fsid what the mounts tell agents
    TwoMounts(Path a, Path b, long metadataBlocks, long fsid) throws Exception {
        this.fsid = fsid;
        volume = SimulatedVolume.fresh(metadataBlocks, 65_536);
        this.a = mount(a, false);
        this.b = mount(b, false);
    }

    /// @param exclusive the mount caches as if it had the volume for itself
    Side mount(Path at, boolean exclusive, MountFlag... flags) throws Exception {
        return mount(at, exclusive, Transport.DEV_FUSE, flags);
    }

    Side mount(Path at, boolean exclusive, Transport transport, MountFlag... flags) throws Exception {
        var side = new Side(at);
        side.client = volume.mount(side);
        side.registered.get(60, TimeUnit.SECONDS);
        side.session = FuseSession.start(new FuseSession.Settings(at, MountOptions.of("two-mounts", flags), transport, CpuLatency.OFF,
                fsid, () -> side.client.status().rid(), new FuseSession.Locks(side, side.client::leaseEndNanos, exclusive)),
                side.client, side.meters, _ -> {});
        return side;
    }

    @Override
    public void close() throws Exception {
        a.unmount();
        b.unmount();
        volume.close();
    }

    /// Mounts at two directories until a line comes on standard input: for `views`, and for looking by hand.
    public static void main(String[] directories) throws Exception {
        try (var mounts = new TwoMounts(Path.of(directories[0]), Path.of(directories[1]))) {
            System.out.println("mounted");
            while (System.in.read() != '\n') {}
            for (var side : new Side[] {mounts.a, mounts.b}) System.out.println(side.at + ": " + side.session.requests() + " requests");
        }
    }
}
