package dev.cairn.fuse.cache;

import dev.cairn.filesystem.Inode;
import dev.cairn.fuse.wire.FuseProtocol;
import dev.cairn.proto.SavedMount;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/// The directory listings that have begun and not ended, by file handle. It decides where a listing ends, and whether the kernel may
/// keep what it has cached of it.
///
/// The kernel fills one cache for each directory from the listings of all its descriptors, and that cache has two defects:
///
/// * If a complete cache fills whole pages and lacks the cookie that a descriptor has reached, the kernel reports the end of the directory.
/// * An incomplete cache is never compared with the directory, so a later listing completes it with removed names in it.
///
/// So a cache stays only if one descriptor has read all of an unchanged directory, and its last page is partly filled.
public final class Listings {
    /// Differs after every change of a directory's names.
    private record Version(long ctimeSec, int ctimeNsec, long nextPosition, long entries) {
        static Version of(Inode directory) {
            return new Version(directory.ctimeSec, directory.ctimeNsec, directory.nextPosition, directory.entries);
        }
    }

    /// One pass through a directory, as of one reply.
    public final class Listing {
        private final long dir;
        private final Version version;
        private final long lastCookie;
        private long reachedCookie;
        /// How much of its last page the kernel's cache of this pass fills.
        private int usedPageBytes;
        private boolean cacheable;
        /// Damage may have cost names. The pass then ends with an error, after all names that can be read.
        public boolean lacksNames;

        private Listing(long dir, Version version, long lastCookie) {
            this.dir = dir;
            this.version = version;
            this.lastCookie = lastCookie;
        }

        /// Whether an entry belongs to the pass. Names that were made after the pass began do not, or a program that makes each
        /// file anew would never reach the end.
        public boolean includes(long cookie) {
            return cookie <= lastCookie;
        }

        /// Counts an entry of the reply. The kernel asks again for what did not fit the program's buffer, but caches it once.
        public void add(long cookie, int nameBytes) {
            if (cookie <= reachedCookie) return;
            reachedCookie = cookie;
            int bytes = FuseProtocol.direntBytes(nameBytes);
            usedPageBytes = usedPageBytes + bytes > pageBytes ? bytes : usedPageBytes + bytes;
        }

        /// Whether the kernel may keep its cache when this pass ends now.
        ///
        /// A complete cache also hides a rewinddir(3) from us. So no cache is completed while a descriptor has an older end.
        public boolean mayStayCached() {
            return cacheable && usedPageBytes != pageBytes
                    && unfinished.values().stream().allMatch(other -> other.dir != dir || other.matches(version));
        }

        private boolean matches(Version current) {
            return cacheable && version.equals(current);
        }
    }

    private final int pageBytes;
    private final Map<Long, Listing> unfinished = new ConcurrentHashMap<>();

    public Listings(int pageBytes) {
        this.pageBytes = pageBytes;
    }

    /// Returns the listing that a request for the entries after a cookie belongs to. Nothing changes before [#replied].
    public Listing resume(long handle, Inode directory, long afterCookie) {
        Version version = Version.of(directory);
        Listing before = unfinished.get(handle);
        if (before == null || afterCookie == 0) {
            var fresh = new Listing(directory.ino, version, directory.nextPosition - 1);
            fresh.cacheable = afterCookie == 0 && (before == null || before.matches(version));
            return fresh;
        }
        var next = new Listing(before.dir, before.version, before.lastCookie);
        next.lacksNames = before.lacksNames;
        next.reachedCookie = before.reachedCookie;
        next.usedPageBytes = before.usedPageBytes;
        next.cacheable = before.matches(version) && afterCookie <= before.reachedCookie;
        return next;
    }

    public void replied(long handle, Listing listing) {
        unfinished.put(handle, listing);
    }

    public boolean isUnfinished(long handle) {
        return unfinished.containsKey(handle);
    }

    public void end(long handle) {
        unfinished.remove(handle);
    }

    public void save(SavedMount.Builder saved) {
        unfinished.forEach((handle, listing) -> saved.addListingsBuilder().setHandle(handle).setDir(listing.dir)
                .setLastCookie(listing.lastCookie).setLacksNames(listing.lacksNames));
    }

    /// The kernel keeps no cache of these passes, so their versions do not matter.
    public void restore(SavedMount saved) {
        for (var was : saved.getListingsList()) {
            var listing = new Listing(was.getDir(), new Version(0, 0, 0, 0), was.getLastCookie());
            listing.lacksNames = was.getLacksNames();
            unfinished.put(was.getHandle(), listing);
        }
    }
}
