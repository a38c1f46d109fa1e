package dev.cairn.fuse.cache;

import static dev.cairn.fuse.cache.InodeTable.ABSENT;
import static dev.cairn.fuse.cache.InodeTable.INO;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedOutputStream;
import dev.cairn.filesystem.Inode;
import dev.cairn.proto.SavedMount;
import dev.cairn.transaction.SnapshotNodes;
import dev.cairn.transaction.Tx;
import java.io.IOException;
import java.util.function.Consumer;
import java.util.function.IntSupplier;
import java.util.function.LongConsumer;
import java.util.stream.LongStream;
import org.agrona.collections.LongArrayList;

/// What the kernel knows: how often each inode was given to it (nlookup), what it may have cached of each, and which of them
/// have lost their last name. The kernel's knowledge of an inode keeps it alive: O_PATH and working directories send no OPEN.
/// The exception is an inode that the kernel may know only by a name that another machine has removed: see [#abandon].
///
/// An unlinked inode is deleted by whoever takes its last knowledge away: exactly one of [#unlinked], [#forget] and [#abandon]
/// answers true. Safe for all threads; striped by inode number, because every LOOKUP and FORGET passes here.
///
/// What is cached is noted on the mount's thread, while the operation holds its locks: so [#takeCached] misses nothing when a
/// lock has no users any more.
public final class KnownInodes {
    private static final int STRIPES = 16;      // readers are as many as cores
    /// Columns: flags and nlookup; the size that the kernel was last told, of regular files; open files that can read, and so map.
    /// The upper half of the last one is the [#period] in which the kernel was given the inode's name.
    private static final int STATE = 1, SIZE = 2, READERS = 3;
    private static final long ATTRIBUTES = 1, NAMES = 2, PAGES = 4;
    /// Pages were read that have no blocks.
    private static final long HOLE_PAGES = 16;
    private static final long CACHED = ATTRIBUTES | NAMES | PAGES | HOLE_PAGES;
    private static final long UNLINKED = 32;
    /// Created here, and no other mount has had its lock since.
    private static final long PRIVATE = 64;
    /// Another machine has cut the file. The kernel may have ignored the reply that said so: see [KernelSizes].
    private static final long CUT = 128;
    /// Another mount may have removed or changed a name under which the kernel keeps the inode.
    private static final long STALE_NAME = 256;
    private static final long ABANDONED = 512;
    /// The count lies above the flags. A restart hands both to a later version: see restart.proto.
    private static final long ONE = 1024;

    private final InodeTable[] tables = new InodeTable[STRIPES];
    private final IntSupplier period;

    /// Inodes of which the kernel may have something cached.
    static final class Cached {
        /// Of these no pages: attributes, or names in them.
        final LongArrayList attributes = new LongArrayList();
        /// Contents or listings, and perhaps the rest.
        final LongArrayList pages = new LongArrayList();

        private void add(InodeTable table, long row) {
            long ino = table.get(row, INO), state = table.get(row, STATE);
            if ((state & CACHED) == 0) return;
            // A file's first READ may be on its way. Dropping pages waits for it, so it is served under the old lock.
            ((state & (PAGES | CUT)) != 0 || table.get(row, SIZE) > 0 ? pages : attributes).addLong(ino);
            // The root has the mode of `.snapshots`.
            if (ino == Inode.ROOT_INO) attributes.addLong(SnapshotNodes.DIRECTORY_NODE);
        }

        boolean isEmpty() {
            return attributes.isEmpty() && pages.isEmpty();
        }
    }

    /// @param period changes before what the kernel is told now expires
    public KnownInodes(IntSupplier period) {
        this.period = period;
        for (int i = 0; i < STRIPES; i++) tables[i] = new InodeTable();
    }

    static long firstOfGroup(long ino) {
        return ino & -Tx.GROUP_INODES;
    }

    private InodeTable table(long ino) {
        return tables[(int) (ino ^ ino >>> 10) & STRIPES - 1];
    }

    /// The kernel is told of `ino` once more, attributes included. Before the reply is sent: a FORGET may follow it at once.
    ///
    /// @param size of a regular file, otherwise 0
    public void given(long ino, long size, boolean created) {
        var table = table(ino);
        synchronized (table) {
            long row = table.add(ino);
            table.set(row, STATE, (table.get(row, STATE) & ~ABANDONED) + ONE | ATTRIBUTES | (created ? PRIVATE : 0) | resized(table, row, size));
            table.set(row, READERS, (long) period.getAsInt() << Integer.SIZE | (int) table.get(row, READERS));
        }
    }

    /// Whether the kernel probably has a valid name and valid attributes of this inode. A wrong guess costs only a request.
    public boolean isLikelyCached(long ino) {
        var table = table(ino);
        synchronized (table) {
            long row = table.find(ino);
            // Reading and writing end the kernel's trust in the attributes.
            return row != ABSENT && (table.get(row, STATE) & CACHED) == ATTRIBUTES
                    && (int) (table.get(row, READERS) >> Integer.SIZE) == period.getAsInt();
        }
    }

    /// @return the flags to set
    private static long resized(InodeTable table, long row, long size) {
        long before = table.get(row, SIZE);
        table.set(row, SIZE, size);
        return size < before ? CUT : 0;
    }

    /// The kernel is told the attributes of an inode that it knows.
    public void attributesGiven(long ino, long size) {
        cached(ino, ATTRIBUTES, size);
    }

    /// The kernel is told of a name in a directory, or that it is not there.
    public void namesGiven(long dir) {
        cached(dir, NAMES, -1);
    }

    /// The kernel is told of names in a directory by a listing.
    public void listingGiven(long dir) {
        cached(dir, PAGES | NAMES, -1);
    }

    /// The kernel keeps what it reads of a file or a directory, or writes.
    public void pagesGiven(long ino) {
        cached(ino, PAGES, -1);
    }

    /// The kernel reads pages of a file that has this size.
    public void pagesRead(long ino, long size, boolean hole) {
        cached(ino, hole ? PAGES | HOLE_PAGES : PAGES, size);
    }

    /// @param size negative: not known
    private void cached(long ino, long what, long size) {
        var table = table(ino);
        synchronized (table) {
            long row = table.find(ino);
            if (row == ABSENT) {
                // The root it knows without having been told.
                if (ino == Inode.ROOT_INO) table.set(table.add(ino), STATE, ONE | what);
                return;
            }
            table.set(row, STATE, table.get(row, STATE) | what | (size < 0 ? 0 : resized(table, row, size)));
        }
    }

    /// This kernel has set the size itself.
    public void truncated(long ino, long size) {
        var table = table(ino);
        synchronized (table) {
            long row = table.find(ino);
            if (row != ABSENT) table.set(row, SIZE, size);
        }
    }

    /// The kernel learns that a file has at least this size.
    ///
    /// @return whether another machine may have the file open
    public boolean grew(long ino, long size) {
        var table = table(ino);
        synchronized (table) {
            long row = table.find(ino);
            if (row == ABSENT) return true;
            table.set(row, SIZE, Math.max(size, table.get(row, SIZE)));
            return (table.get(row, STATE) & PRIVATE) == 0;
        }
    }

    /// Whether the kernel may believe the file to be longer than it is.
    public boolean mayBeBelievedLonger(long ino) {
        return (get(ino, STATE) & CUT) != 0;
    }

    /// The kernel's size of the file has been seen to be at most this.
    public void sizeConfirmed(long ino, long size) {
        var table = table(ino);
        synchronized (table) {
            long row = table.find(ino);
            if (row != ABSENT && table.get(row, SIZE) == size) table.set(row, STATE, table.get(row, STATE) & ~CUT);
        }
    }

    public void addReaders(long ino, int more) {
        var table = table(ino);
        synchronized (table) {
            long row = table.find(ino);
            if (row != ABSENT) table.set(row, READERS, table.get(row, READERS) + more);
        }
    }

    boolean hasReaders(long ino) {
        return (int) get(ino, READERS) > 0;
    }

    /// The files in the group of `ino` that are open for reading.
    long[] openInGroup(long ino) {
        return LongStream.range(firstOfGroup(ino), firstOfGroup(ino) + Tx.GROUP_INODES).filter(this::hasReaders).toArray();
    }

    /// Who has seen that there are none goes on without telling the kernel. That is right when what it has changed was on the
    /// device before it asked: whoever reads into the cache says so here first, and then reads what is on the device.
    public boolean mayHavePages(long ino) {
        return (get(ino, STATE) & PAGES) != 0;
    }

    /// Whether a program may have stored into a hole through a mapping.
    public boolean mayHaveHolePages(long ino) {
        return (get(ino, STATE) & HOLE_PAGES) != 0;
    }

    public boolean known(long ino) {
        return get(ino, STATE) != 0;
    }

    private long get(long ino, int column) {
        var table = table(ino);
        synchronized (table) {
            long row = table.find(ino);
            return row == ABSENT ? 0 : table.get(row, column);
        }
    }

    private void clear(long ino, long flags) {
        var table = table(ino);
        synchronized (table) {
            long row = table.find(ino);
            if (row != ABSENT) table.set(row, STATE, table.get(row, STATE) & ~flags);
        }
    }

    /// Another mount may open the inodes from `first` to `last`, both included.
    void shared(long first, long last) {
        for (long ino = first; ino <= last; ino++) clear(ino, PRIVATE);
    }

    /// What may be cached of the inodes from `first` to `last`, both included. The caller has the kernel drop it: the next call
    /// names only what has been cached since.
    Cached takeCached(long first, long last) {
        var cached = new Cached();
        for (long ino = first; ino <= last; ino++) {
            var table = table(ino);
            synchronized (table) {
                long row = table.find(ino);
                if (row == ABSENT) continue;
                cached.add(table, row);
                table.set(row, STATE, table.get(row, STATE) & ~(CACHED | PRIVATE) | STALE_NAME);
            }
        }
        return cached;
    }

    /// Other mounts may get every lock. Delivers what may be cached of any inode, in parts to keep the heap small.
    void allShared(Consumer<Cached> each) {
        for (var table : tables) {
            var cached = new Cached();
            synchronized (table) {
                table.forEachRow(row -> {
                    cached.add(table, row);
                    table.set(row, STATE, table.get(row, STATE) & ~PRIVATE | STALE_NAME);
                });
            }
            each.accept(cached);
        }
    }

    /// Delivers the inodes of the groups whose number is `part` modulo `parts`.
    void forEachInPart(int part, int parts, LongConsumer each) {
        for (var table : tables) {
            var inos = new LongArrayList();
            synchronized (table) {
                table.forEachRow(row -> {
                    if (table.get(row, INO) / Tx.GROUP_INODES % parts == part) inos.addLong(table.get(row, INO));
                });
            }
            inos.forEachOrderedLong(each);
        }
    }

    /// Whether the inode was created here and lost its last name before another mount had its lock.
    boolean isPrivateOrphan(long ino) {
        return (get(ino, STATE) & (PRIVATE | UNLINKED)) == (PRIVATE | UNLINKED);
    }

    /// @return whether the inode was unlinked and nobody knows it any more: the caller deletes it
    public boolean forget(long ino, long times) {
        var table = table(ino);
        synchronized (table) {
            long row = table.find(ino);
            if (row == ABSENT) return false;
            long left = table.get(row, STATE) - times * ONE;
            if (left >= ONE) {
                table.set(row, STATE, left);
                return false;
            }
            // Below zero would be the kernel's mistake; nothing better than "unknown" can be made of it.
            table.remove(row);
            return (left & UNLINKED) != 0;
        }
    }

    /// The inode lost its last name, or never had one.
    ///
    /// @return whether nobody knows it: the caller deletes it
    public boolean unlinked(long ino) {
        var table = table(ino);
        synchronized (table) {
            long row = table.find(ino);
            if (row != ABSENT) table.set(row, STATE, table.get(row, STATE) | UNLINKED);
            return row == ABSENT;
        }
    }

    public boolean isUnlinked(long ino) {
        return (get(ino, STATE) & UNLINKED) != 0;
    }

    boolean mayHaveStaleName(long ino) {
        return (get(ino, STATE) & STALE_NAME) != 0;
    }

    /// Only a FORGET ends the life of this unlinked inode.
    void keepUntilForgotten(long ino) {
        clear(ino, STALE_NAME);
    }

    /// Stops waiting for the FORGET of an unlinked inode, if a stale name may hold that up for as long as the kernel has memory.
    ///
    /// @return whether it has: the caller deletes the inode, or lets another mount do so
    boolean abandon(long ino) {
        var table = table(ino);
        synchronized (table) {
            if (!isUnlinked(ino) || !mayHaveStaleName(ino)) return false;
            long row = table.find(ino);
            table.set(row, STATE, table.get(row, STATE) & ~UNLINKED | ABANDONED);
            return true;
        }
    }

    /// Whether the inode may be deleted at any moment, or is half deleted, although the kernel knows it.
    public boolean isAbandoned(Inode inode) {
        return inode.nlink == 0 && (get(inode.ino, STATE) & ABANDONED) != 0;
    }

    /// An inode without a name got one.
    public void linked(long ino) {
        clear(ino, UNLINKED | ABANDONED);
    }

    /// All unlinked inodes, and forgets everything: the mount is gone, and with it every user.
    public long[] drainUnlinked() {
        var all = new LongArrayList();
        for (var table : tables)
            synchronized (table) {
                table.forEachRow(row -> {
                    if ((table.get(row, STATE) & UNLINKED) != 0) all.addLong(table.get(row, INO));
                });
                table.clear();
            }
        return all.toLongArray();
    }

    /// Without the root.
    public long size() {
        long size = known(Inode.ROOT_INO) ? -1 : 0;
        for (var table : tables)
            synchronized (table) {
                size += table.size();
            }
        return size;
    }

    /// Delivers the inodes of which the kernel may have something cached.
    void forEachCached(LongConsumer each) {
        forEachInPart(0, 1, ino -> {
            if ((get(ino, STATE) & CACHED) != 0) each.accept(ino);
        });
    }

    /// The size of a regular file that the kernel was last told.
    long fileBytes(long ino) {
        return get(ino, SIZE);
    }

    public void save(SavedMount.Builder saved) throws IOException {
        for (var table : tables) {
            var bytes = ByteString.newOutput();
            var out = CodedOutputStream.newInstance(bytes);
            var rows = new LongArrayList();
            synchronized (table) {
                table.forEachRow(rows::addLong);
                for (int i = 0; i < rows.size(); i++)
                    for (int column = INO; column <= SIZE; column++) out.writeUInt64NoTag(table.get(rows.getLong(i), column));
            }
            out.flush();
            saved.addInodes(bytes.toByteString());
        }
    }

    /// Other mounts may have had every lock meanwhile.
    public void restore(SavedMount saved) throws IOException {
        for (var part : saved.getInodesList()) {
            var values = new LongArrayList();
            for (var in = part.newCodedInput(); !in.isAtEnd(); ) values.addLong(in.readUInt64());
            // They come in the order of their hashes, and would pile up at the start of a table that is still growing.
            int count = values.size() / 3;
            for (int i = 0; i < count; i++) {
                long ino = values.getLong(3 * i), state = values.getLong(3 * i + STATE);
                var table = table(ino);
                synchronized (table) {
                    table.reserve(count);
                    long row = table.add(ino);
                    table.set(row, STATE, state & ~PRIVATE | ((state & UNLINKED) == 0 ? STALE_NAME : 0));
                    table.set(row, SIZE, values.getLong(3 * i + SIZE));
                }
            }
        }
    }
}
