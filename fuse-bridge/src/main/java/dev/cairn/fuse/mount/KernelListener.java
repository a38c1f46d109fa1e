package dev.cairn.fuse.mount;

import dev.cairn.fuse.cache.Coherence;
import dev.cairn.fuse.calls.Losses;
import dev.cairn.transaction.mount.Loss;
import dev.cairn.transaction.mount.MountListener;
import java.util.function.Consumer;

/// What a mount says of its locks and lease, passed on to the kernel that it serves. Made before both: as long as no session has
/// begun the kernel remembers nothing.
public abstract class KernelListener implements MountListener {
    private static final long[] NONE = {};

    private volatile Coherence kernel;
    private volatile Losses losses;

    /// Before the first request is served.
    final void serves(Coherence kernel, Losses losses) {
        this.losses = losses;
        this.kernel = kernel;
    }

    @Override
    public final void revoked(long first, long last, boolean keepsReading, Runnable then) {
        if (kernel == null) then.run();
        else kernel.revoked(first, last, keepsReading, then);
    }

    @Override
    public final void lost(Loss loss) {
        if (kernel == null) return;
        // First: dropping pages writes back what a mapping has stored under a lock that is lost.
        losses.record(loss);
        kernel.lost();
    }

    @Override
    public final void leaseOver() {
        if (kernel != null) kernel.leaseOver();
    }

    @Override
    public final long[] inUse(long[] inos) {
        return kernel == null ? NONE : kernel.inUse(inos);
    }

    @Override
    public final void grew(long ino, long size, Consumer<long[]> then) {
        if (kernel == null) then.accept(NONE);
        else kernel.grew(ino, size, then);
    }

    @Override
    public final void writeBackMappings(Runnable then) {
        if (kernel == null) then.run();
        else kernel.writeBackMappings(then);
    }

    @Override
    public final void reapOrphans() {
        if (kernel != null) kernel.reapOrphans();
    }
}
