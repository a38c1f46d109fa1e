package dev.cairn.fuse.calls;

import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.client.VolumeClient;
import dev.cairn.filesystem.data.StandIns;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.filesystem.values.Time;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.mount.Operation.Hold;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.LongConsumer;

/// Finds or makes the live file into which agents stage the offline contents of a snapshot. That is the file itself while it is
/// unchanged. Otherwise it is a nameless stand-in ([StandIns]), which is deleted soon after its last read.
final class RecallFiles {
    private static final long IDLE_SECONDS = 10;
    /// Agents cannot release stand-ins, so the copy of a large tree must not leave many behind.
    private static final int IDLE_MAX = 4;
    /// A reader that leaves files offline gets a new stand-in for each window, so a file may exceed the free space. A window consists of
    /// the parts that agents stage, and takes a small share of that space.
    private static final long PART_BLOCKS = (8 << 20) / Sizes.BLOCK_BYTES;
    private static final long WINDOW_PARTS_MAX = 256;
    private static final long WINDOWS_IN_FREE_SPACE = 64;

    /// A live file that has the wanted contents for as long as it has this version.
    record Source(long ino, long dataVersion) {}

    private static final class StandIn {
        final long original;
        final Source source;
        final long windowEndBlock;
        int readers = 1;
        long lastUse;

        StandIn(long original, Source source, long windowEndBlock) {
            this.original = original;
            this.source = source;
            this.windowEndBlock = windowEndBlock;
        }
    }

    private final VolumeClient client;
    private final LongConsumer delete;
    /// By inode number, the least recently used first.
    private final LinkedHashMap<Long, StandIn> standIns = new LinkedHashMap<>();
    private long uses;

    RecallFiles(VolumeClient client, LongConsumer delete) {
        this.client = client;
        this.delete = delete;
    }

    /// `file` is of the snapshot `view`, and its blocks from `first` up to `end` have contents of `version`. [#close] must follow.
    ///
    /// @param staysOffline take a stand-in also for an unchanged file, if a tier has its contents
    synchronized Source open(ReadTx view, Inode file, long version, long first, long end, boolean staysOffline) {
        if (!(staysOffline && !client.isReader() && StandIns.hasCopy(view, file, version))
                && client.run("snapshot", Hold.READ, null, tx -> StandIns.isUnchanged(tx, file, first, end)))
            return new Source(file.ino, file.dataVersion);
        // A stand-in is a new file.
        if (client.isReader()) throw Errno.ENODATA.failure();
        var contents = StandIns.contents(view, file, version);
        for (var standIn : List.copyOf(standIns.values()))
            if (standIn.original == file.ino && standIn.source.dataVersion == contents.version()) {
                if (first < standIn.windowEndBlock) {
                    standIn.readers++;
                    return standIn.source;
                }
                expire(standIn, standIn.lastUse);
            }
        long windowEndBlock = staysOffline ? windowEndBlock(first) : Long.MAX_VALUE;
        var now = Time.now();
        var source = new Source(client.run("snapshot", Hold.ALLOCATE, null, tx -> StandIns.create(tx, contents, now)), contents.version());
        standIns.put(source.ino, new StandIn(file.ino, source, windowEndBlock));
        return source;
    }

    private long windowEndBlock(long first) {
        long freeParts = client.run("snapshot", Hold.READ, null, tx -> tx.space()).getData().getFree() / PART_BLOCKS;
        return (first / PART_BLOCKS + Math.clamp(freeParts / WINDOWS_IN_FREE_SPACE, 1, WINDOW_PARTS_MAX)) * PART_BLOCKS;
    }

    /// `gone`: a mount has taken the stand-in for the orphan of a dead one.
    synchronized void close(Source source, boolean gone) {
        var standIn = standIns.remove(source.ino);
        if (standIn == null || gone) return;
        standIns.put(source.ino, standIn);
        standIn.readers--;
        long use = ++uses;
        standIn.lastUse = use;
        var idle = standIns.values().stream().filter(each -> each.readers == 0).toList();
        if (idle.size() > IDLE_MAX) expire(idle.getFirst(), idle.getFirst().lastUse);
        CompletableFuture.delayedExecutor(IDLE_SECONDS, TimeUnit.SECONDS).execute(() -> expire(standIn, use));
    }

    private synchronized void expire(StandIn standIn, long use) {
        if (standIn.readers == 0 && standIn.lastUse == use && standIns.remove(standIn.source.ino) != null)
            delete.accept(standIn.source.ino);
    }

    /// The mount ends, and has answered all requests.
    synchronized void deleteAll() {
        standIns.keySet().forEach(delete::accept);
        standIns.clear();
    }
}
