package dev.cairn.fuse.calls;

import static dev.cairn.fuse.wire.FuseProtocol.CLOSE_BYTES;
import static dev.cairn.fuse.wire.FuseProtocol.CLOSE_HANDLE;
import static dev.cairn.fuse.wire.FuseProtocol.ENTRY_BYTES;
import static dev.cairn.fuse.wire.FuseProtocol.FOPEN_CACHE_DIR;
import static dev.cairn.fuse.wire.FuseProtocol.FOPEN_KEEP_CACHE;
import static dev.cairn.fuse.wire.FuseProtocol.IO_BYTES;
import static dev.cairn.fuse.wire.FuseProtocol.IO_HANDLE;
import static dev.cairn.fuse.wire.FuseProtocol.IO_OFFSET;
import static dev.cairn.fuse.wire.FuseProtocol.IO_OPEN_FLAGS;
import static dev.cairn.fuse.wire.FuseProtocol.IO_SIZE;
import static dev.cairn.fuse.wire.FuseProtocol.OPEN_BYTES;
import static dev.cairn.fuse.wire.FuseProtocol.OPEN_FLAGS;
import static dev.cairn.fuse.wire.FuseProtocol.READDIRPLUS;

import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.Directories;
import dev.cairn.filesystem.DirectorySink;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.OperationKind;
import dev.cairn.fuse.cache.Listings;
import dev.cairn.fuse.wire.RequestBuffer;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.SnapshotNodes;
import java.util.ArrayList;
import java.util.List;

/// Serves READDIR and READDIRPLUS, and opens and releases directories. [Listings] has the rules.
final class ListingCall implements Call, DirectorySink {
    /// A guess that is too large costs only fetching ahead.
    private static final int DIRENT_BYTES_USUAL = 40;

    private final Request request;
    private final Calls calls;
    private final RequestBuffer buffer;
    private final boolean plus;
    private final long handle;
    private final long afterCookie;
    private final int bytesMax;
    // What the last attempt has done.
    private Listings.Listing listing;
    private boolean atEnd;
    private boolean tracksNames;
    /// One for each inode in the reply, or none.
    private final List<byte[]> trackedNames = new ArrayList<>();
    private boolean dropsCache;
    /// The inodes in the reply are counted as known to the kernel.
    private boolean counted;

    ListingCall(Request request) {
        this.request = request;
        calls = request.calls;
        buffer = request.buffer;
        if (!buffer.has(IO_BYTES)) throw request.malformed(Errno.EINVAL).failure();
        plus = buffer.opcode() == READDIRPLUS;
        handle = buffer.argU64(IO_HANDLE);
        calls.coherence.listingReplies.read(handle);
        afterCookie = buffer.argU64(IO_OFFSET);
        bytesMax = Math.min(buffer.argU32(IO_SIZE), RequestBuffer.BODY_BYTES_MAX);
        if (bytesMax < 0) throw Errno.EINVAL.failure();
    }

    /// No lock says when the directory of snapshots changes, so the kernel does not cache its listing. Nor does it cache any on a
    /// shared volume: a listing would outlast its names, and each of those would then cost a LOOKUP.
    static void open(Request request) {
        var buffer = request.buffer;
        NfsRights.checkOpenDirectory(request);
        request.calls.handles.directoryOpened(buffer.unique(), buffer.node());
        boolean searches = buffer.has(OPEN_BYTES) && searchesRoot(buffer, buffer.argU32(OPEN_FLAGS));
        boolean cached = !searches && !request.calls.settings.cache().shared();
        buffer.replyOpened(buffer.isAboutSnapshotsDirectory() ? 0 : FOPEN_KEEP_CACHE | (cached ? FOPEN_CACHE_DIR : 0));
    }

    /// To open the file handle of a directory, the kernel looks for its name in a listing of its parent. So this listing of the root
    /// needs `.snapshots`, and must not be cached. It alone has no flags: programs have O_LARGEFILE or O_DIRECTORY.
    private static boolean searchesRoot(RequestBuffer buffer, int openFlags) {
        return buffer.node() == Inode.ROOT_INO && openFlags == 0;
    }

    /// An abandoned listing leaves an incomplete cache, which a later listing must not complete.
    static void release(Request request) {
        request.buffer.need(CLOSE_BYTES);
        long handle = request.buffer.argU64(CLOSE_HANDLE);
        request.calls.handles.directoryReleased(handle);
        request.calls.losses.released(handle);
        request.calls.coherence.listingReplies.read(handle);
        if (!request.calls.listings.isUnfinished(handle)) return;
        request.mayWait();
        request.calls.kernelCache.listingChanged(request.buffer.node());
        request.calls.listings.end(handle);
    }

    @Override
    public void serve() {
        calls.accessTimes.read(request, OperationKind.READDIR, this::attempt, _ -> done());
        if (dropsCache) calls.kernelCache.listingChanged(buffer.node());
        if (atEnd) calls.listings.end(handle);
    }

    private Listings.Listing attempt(ReadTx tx) {
        listing = calls.listings.resume(handle, Attributes.get(tx, buffer.node()), afterCookie);
        atEnd = true;
        tracksNames = plus && request.trackNames();
        trackedNames.clear();
        buffer.beginListing(plus, bytesMax);
        Directories.readdir(tx, buffer.node(), afterCookie, plus, bytesMax / (DIRENT_BYTES_USUAL + (plus ? ENTRY_BYTES : 0)) + 1, this);
        if (atEnd && listing.lacksNames) throw Errno.EIO.failure();
        // The empty reply completes the kernel's cache. A snapshot's directory loses no names, so any cache of it is right.
        dropsCache = atEnd && !request.isInSnapshot() && !listing.mayStayCached();
        if (dropsCache) request.mayWait();
        return listing;
    }

    @Override
    public boolean entry(long ino, int type, long cookie, byte[] name, Inode inode) {
        if (!listing.includes(cookie)) return false;
        if (RootNames.isUnlisted(buffer.node(), name)) return true;
        atEnd = false;
        if (Directories.isDot(name) && !request.isInSnapshot() && searchesRoot(buffer, buffer.argU32(IO_OPEN_FLAGS))) {
            return buffer.entry(SnapshotNodes.DIRECTORY_ST_INO, type, cookie, SnapshotCall.DIRECTORY, null);
        }
        boolean leavesSnapshot = request.isInSnapshot() && buffer.node() == Inode.ROOT_INO && Directories.isDotDot(name);
        if (!buffer.entry(leavesSnapshot ? SnapshotNodes.DIRECTORY_ST_INO : ino, type, cookie, name, inode)) return false;
        if (tracksNames && inode != null) trackedNames.add(name);
        listing.add(cookie, name.length);
        return true;
    }

    /// An entry with attributes costs the kernel ten times as much as one without.
    @Override
    public boolean wantsInode(long ino) {
        return request.isInSnapshot() || !calls.settings.cache().names() || !calls.known.isLikelyCached(ino);
    }

    @Override
    public void namesLost() {
        listing.lacksNames = true;
    }

    private void done() {
        counted = true;
        for (int i = 0; i < buffer.given().size(); i++) calls.known.given(buffer.given().getLong(i), buffer.sizeGiven(i), false);
        for (int i = 0; i < trackedNames.size(); i++) {
            calls.coherence.names.given(buffer.node(), trackedNames.get(i), buffer.given().getLong(i));
        }
        if (plus) calls.known.listingGiven(buffer.node());
        else calls.known.pagesGiven(buffer.node());
        if (!buffer.given().isEmpty()) calls.coherence.listingReplies.sent(handle, buffer.node(), buffer.pid());
        calls.listings.replied(handle, listing);
    }

    @Override
    public void takeBack() {
        if (counted) request.takeBackInodes();
        calls.coherence.listingReplies.read(handle);
    }
}
