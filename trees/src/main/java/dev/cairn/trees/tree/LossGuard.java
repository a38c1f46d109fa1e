package dev.cairn.trees.tree;

import dev.cairn.fuse.admin.AdminClient;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.StatVolume;
import dev.cairn.proto.SyncMount;
import java.io.IOException;
import org.jspecify.annotations.NullMarked;

/// Tells a command whether its mount may have lost uncommitted changes since the guard was made.
///
/// The report of `cairn sync` cannot tell that. It may be about an earlier loss, and it goes only to the first program that asks.
@NullMarked
public final class LossGuard {
    private final AdminClient mount;
    private final long firstEpoch;

    public LossGuard(AdminClient mount) throws IOException {
        this.mount = mount;
        firstEpoch = epoch();
    }

    /// A node before version 0.9 tells only the rid, which a restart without a loss changes too.
    private long epoch() throws IOException {
        var stat = mount.ask(AdminRequest.newBuilder().setStatVolume(StatVolume.newBuilder().setWithoutSeq(true))).getStatVolume();
        return stat.hasLossCount() ? stat.getLossCount() : stat.getRid();
    }

    public void requireNoLoss() throws IOException {
        if (epoch() != firstEpoch) {
            throw new IOException("the mount has registered anew, and may have lost changes: repeat the command");
        }
    }

    /// Makes all changes since the guard was made durable, or fails.
    public void sync() throws IOException {
        mount.ask(AdminRequest.newBuilder().setSyncMount(SyncMount.newBuilder().setKeepsReport(true)));
        requireNoLoss();
    }
}
