package dev.cairn.fuse.calls;

import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.client.VolumeClient;
import dev.cairn.filesystem.data.StandIns.Window;
import dev.cairn.filesystem.data.StandIns;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.filesystem.values.Time;
import dev.cairn.fuse.cache.Reclaimer;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.mount.Operation.Hold;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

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

    /// A live file that has the wanted contents in the window's blocks, for as long as it has this version.
    record Source(long ino, long dataVersion, Window window) {}

    private static final class StandIn {
        final long original;
        final Source source;
        int readers = 1;
        long lastUse;

        StandIn(long original, Source source) {
            this.original = original;
            this.source = source;
        }
    }

    private final VolumeClient client;
    private final Reclaimer reclaimer;
    /// By inode number, the least recently used first.
    private final LinkedHashMap<Long, StandIn> standIns = new LinkedHashMap<>();
    private long uses;

    RecallFiles(VolumeClient client, Reclaimer reclaimer) {
        this.client = client;
        this.reclaimer = reclaimer;
    }

    /// `file` is of the snapshot `view`, and its blocks from `first` up to `end` have contents of `version`. The result has the first of
    /// these blocks at least. [#close] must follow.
    ///
    /// @param staysOffline take a stand-in also for an unchanged file, if a tier has its contents
    /// @param borrow       waits for a stand-in from a writer ([LentStandIns]), for a mount that has a client key
    Source open(ReadTx view, Inode file, long version, long first, long end, boolean staysOffline, Supplier<Source> borrow) {
        if (!(staysOffline && StandIns.hasCopy(view, file, version))
                && client.run("snapshot", Hold.READ, null, tx -> StandIns.isUnchanged(tx, file, first, end)))
            return new Source(file.ino, file.dataVersion, Window.WHOLE);
        var contents = StandIns.contents(view, file, version);
        if (!client.isReader()) return reuse(file, contents, first, () -> create(contents, first, staysOffline));
        var known = reuse(file, contents, first, () -> null);
        if (known != null) return known;
        // The wait may be long, so it holds no lock. If another read has been quicker, the lender takes this stand-in back.
        var borrowed = borrow.get();
        return reuse(file, contents, first, () -> borrowed);
    }

    /// @param otherwise gives a new stand-in, or null
    private synchronized Source reuse(Inode file, StandIns.Contents contents, long first, Supplier<Source> otherwise) {
        for (var standIn : List.copyOf(standIns.values()))
            if (standIn.original == file.ino && standIn.source.dataVersion == contents.version()) {
                if (standIn.source.window.contains(first)) {
                    standIn.readers++;
                    return standIn.source;
                }
                if (first >= standIn.source.window.endBlock()) expire(standIn, standIn.lastUse);
            }
        var source = otherwise.get();
        if (source != null) {
            reclaimer.keep(source.ino);
            standIns.put(source.ino, new StandIn(file.ino, source));
        }
        return source;
    }

    private Source create(StandIns.Contents contents, long first, boolean staysOffline) {
        var window = staysOffline ? new Window(0, window(first, freeBlocks(client) / WINDOWS_IN_FREE_SPACE).endBlock()) : Window.WHOLE;
        var now = Time.now();
        long ino = client.run("snapshot", Hold.ALLOCATE, null, tx -> StandIns.create(tx, contents, Window.WHOLE, now));
        return new Source(ino, contents.version(), window);
    }

    static long freeBlocks(VolumeClient client) {
        return client.run("snapshot", Hold.READ, null, tx -> tx.space()).getData().getFree();
    }

    /// The window that begins with this block's part.
    static Window window(long block, long wantedBlocks) {
        long part = block / PART_BLOCKS;
        return new Window(part * PART_BLOCKS, (part + Math.clamp(wantedBlocks / PART_BLOCKS, 1, WINDOW_PARTS_MAX)) * PART_BLOCKS);
    }

    /// `gone`: a mount has taken the stand-in for the orphan of a dead one.
    synchronized void close(Source source, boolean gone) {
        var standIn = standIns.remove(source.ino);
        if (standIn == null) return;
        if (gone) {
            reclaimer.delete(source.ino);
            return;
        }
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
            reclaimer.delete(standIn.source.ino);
    }

    /// The mount ends, and has answered all requests.
    synchronized void deleteAll() {
        standIns.keySet().forEach(reclaimer::delete);
        standIns.clear();
    }
}
