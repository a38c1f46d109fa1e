package dev.cairn.fuse.mount;

import dev.cairn.filesystem.Keys;
import dev.cairn.fuse.cache.Coherence;
import dev.cairn.fuse.calls.Calls;
import dev.cairn.proto.AskActivity;
import dev.cairn.proto.FileLock;
import dev.cairn.proto.LendStandIn;
import dev.cairn.proto.LockUse;
import dev.cairn.proto.MountActivity;
import dev.cairn.transaction.GroupFilter;
import dev.cairn.transaction.mount.Loss;
import dev.cairn.transaction.mount.MountListener;
import java.util.List;
import java.util.function.Consumer;

/// What a mount says of its locks and lease, passed on to the kernel that it serves. Made before both: as long as no session has
/// begun the kernel remembers nothing.
public abstract class KernelListener implements MountListener {
    private static final long[] NONE = {};

    private volatile Coherence kernel;
    private volatile Calls calls;

    /// Before the first request is served.
    final void serves(Calls calls) {
        this.calls = calls;
        kernel = calls.coherence;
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
        calls.recordLoss(loss);
        // Only a shared volume keeps track of the kernel's names: see docs/design/names.md.
        boolean lostNames = loss.items().stream().anyMatch(key -> key.zone() == Keys.ZONE_FS && key.type() == Keys.ENTRY);
        if (lostNames && !calls.settings.cache().shared()) calls.kernelCache.dropAllNames();
        kernel.lost();
    }

    @Override
    public final void failing(String why) {
        if (calls != null) calls.gateways.fenceForGood(why);
    }

    @Override
    public final void othersWait() {
        if (calls != null) calls.runningReads.unpinAll();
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
    public final void findUsedGroups(Consumer<GroupFilter> then) {
        if (kernel != null) kernel.findUsedGroups(then);
    }

    @Override
    public final boolean mayUseRootFiles() {
        return kernel == null || kernel.usesRootFiles();
    }

    @Override
    public final void fileLocksRevoked(List<FileLock> locks) {
        if (kernel == null) return;
        calls.losses.recordRevoked(locks);
        // Otherwise the kernel would answer reads from its cache.
        locks.forEach(lock -> calls.kernelCache.attributesChanged(lock.getIno()));
    }

    @Override
    public final void readElsewhere(List<Long> inos) {
        if (calls != null) calls.readReports.heard(inos);
    }

    @Override
    public final boolean isOpen(long ino, boolean countsReaders) {
        return calls != null && calls.handles.isOpen(ino, countsReaders);
    }

    @Override
    public final void awaitReleases(long ino, Runnable then) {
        if (calls == null) then.run();
        else calls.pendingReleases.await(ino, then);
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
    public final void writeBackFiles(long[] inos, Consumer<long[]> then) {
        if (kernel == null) then.accept(NONE);
        else kernel.writeBackFiles(inos).thenAccept(then);
    }

    @Override
    public final void describeActivity(AskActivity ask, List<LockUse> locks, Consumer<MountActivity> then) {
        if (calls == null) then.accept(MountActivity.newBuilder().setSurvey(ask.getSurvey()).build());
        else calls.activity.answer(ask, locks, then);
    }

    @Override
    public final void lendStandIn(LendStandIn order) {
        if (calls != null) calls.lentStandIns.lend(order);
    }

    @Override
    public final void reapOrphans() {
        if (kernel != null) kernel.reapOrphans();
    }
}
