package dev.cairn.filesystem.feed;

import static dev.cairn.transaction.Errno.ESTALE;

import com.google.protobuf.ByteString;
import dev.cairn.filesystem.Entry;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Inodes;
import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.Paths;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.values.Page;
import dev.cairn.proto.Find;
import dev.cairn.proto.FindReply;
import dev.cairn.proto.FindTest;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.items.Cursor;
import dev.cairn.transaction.items.Items;
import dev.cairn.transaction.items.Key;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.function.Predicate;

/// Looks for files as find(1) does, in what is committed. It takes the shortest of three ways, a part of it for each question:
///
/// * by meta_seq, when only what has changed since a seq is wanted,
/// * through all items in their order, when all of the volume is,
/// * from directory to directory otherwise.
///
/// Paths are put together only of what has passed every other test.
public final class Finding {
    private static final int VISITS_MAX = 50_000;
    private static final byte[] TIERS_HOME = Namespace.TIERS_HOME.getBytes(StandardCharsets.UTF_8);
    /// Directories of the way that questions and answers have room for.
    private static final int WAY_MAX = 250;

    /// One name of one inode.
    final class Found {
        Inode inode;
        private long dir;
        /// Within its directory; of the one where the search begins, what the user has called it.
        byte[] name;

        /// The root's listing leaves these out, and so must a search whose results go to `xargs rm`.
        boolean belongsToTiers(byte[] path) {
            int from = start[start.length - 1] == '/' ? start.length : start.length + 1;
            int to = from + TIERS_HOME.length;
            return top == Inode.ROOT_INO && to <= path.length && Arrays.equals(path, from, to, TIERS_HOME, 0, TIERS_HOME.length)
                    && (to == path.length || path[to] == '/');
        }

        /// As it is printed; null when it is not below the start.
        byte[] path() {
            if (inode.ino == top) return start;
            byte[] path = paths.of(dir, name);
            if (path == null) return null;
            return start[start.length - 1] != '/' ? Paths.join(start, List.of(path))
                    : ByteString.copyFrom(start).concat(ByteString.copyFrom(path)).toByteArray();
        }
    }

    private final Items items;
    private final Find asked;
    private final long top;
    private final byte[] start;
    private final Predicate<Found> test;
    private final Paths paths;
    private final Found found = new Found();
    private final Page<FindReply.Row> page;
    private int visitsLeft = VISITS_MAX;
    /// Where the next answer goes on.
    private List<Long> place;
    /// Damage has kept a file from being tested.
    private boolean incomplete;

    private Finding(Items items, Find asked, long top, int bytesMax) {
        this.items = items;
        this.asked = asked;
        this.top = top;
        page = new Page<>(bytesMax);
        place = new ArrayList<>(asked.getPlaceList());
        start = asked.getStart().isEmpty() ? new byte[] {'.'} : asked.getStart().toByteArray();
        test = FindTests.of(asked.getTest());
        paths = new Paths(items, top, _ -> {});
    }

    /// Files as find(1) finds them, as many as fit in `bytesMax`, and at least one. EINVAL for a pattern that is none.
    ///
    /// @param top where the search begins
    public static FindReply find(Items items, Find asked, long top, int bytesMax) {
        var find = new Finding(items, asked, top, bytesMax);
        long since = asked.hasDepthMax() ? 0 : changedSince(asked.getTest());
        boolean done = since > 0 ? find.amongChanged(since) : top == Inode.ROOT_INO && !asked.hasDepthMax() ? find.amongAll() : find.fromDirectoryToDirectory();
        return FindReply.newBuilder().addAllRows(find.page.rows()).addAllPlace(done ? List.of() : find.place)
                .setIncomplete(find.incomplete).build();
    }

    /// What has not changed after this seq does not pass the test.
    private static long changedSince(FindTest test) {
        return switch (test.getTestCase()) {
            case CHANGED_SINCE -> test.getChangedSince();
            case ALL -> test.getAll().getTestsList().stream().mapToLong(Finding::changedSince).max().orElse(0);
            default -> 0;
        };
    }

    private boolean amongChanged(long since) {
        boolean begins = place.isEmpty();
        return Indexes.changed(items, begins ? since + 1 : place.get(0), begins ? 0 : place.get(1), begins ? 0 : place.get(2), begins ? 0 : place.get(3),
                (seq, inode, dir, pos, name) -> {
                    if (!passes(inode, dir, name)) return false;
                    place = List.of(seq, inode.ino, dir, pos);
                    return true;
                });
    }

    private boolean amongAll() {
        var passed = place.isEmpty() ? Keys.inode(0) : new Key(Keys.ZONE_FS, place.get(0), place.get(1).byteValue(), place.get(2), place.get(3));
        Inode inode = null;
        boolean goesOn = true;
        var all = items.scan(passed.next(), new Key(Keys.ZONE_FS, -1, (byte) -1, -1, -1)).withLost();
        while (goesOn && next(all)) {
            var key = all.key();
            incomplete |= all.lost() && (key.type() == Keys.INODE || key.type() == Keys.BACKREF);
            switch (all.lost() ? 0 : key.type()) {
                case Keys.INODE -> {
                    inode = Inode.decode(key.first(), all.value());
                    goesOn = inode.ino != top || passes(inode, 0, null);
                }
                case Keys.BACKREF -> {
                    if (inode == null || inode.ino != key.first()) inode = inodeUnlessLost(key.first());
                    goesOn = inode == null || passes(inode, key.second(), Entry.decode(key.first(), all.value(), -1).name());
                }
                default -> goesOn = visitsLeft-- > 0;
            }
            if (goesOn) passed = key;
        }
        place = List.of(passed.first(), (long) passed.type(), passed.second(), passed.third());
        return goesOn;
    }

    private boolean next(Cursor cursor) {
        boolean more = cursor.next();
        incomplete |= cursor.gapBefore();
        return more;
    }

    /// Of an inode that has a name.
    private Inode inodeUnlessLost(long ino) {
        Inode inode;
        try {
            inode = Inodes.stored(items, ino);
        } catch (Errno.Failure lost) {
            incomplete = true;
            return null;
        }
        if (inode == null) throw Inode.damaged(ino, "has a name, and is not there");
        return inode;
    }

    /// The place is the way down: how many directories it leads through, and of the last of them each one's number and the position in it
    /// that has been passed.
    private boolean fromDirectoryToDirectory() {
        if (place.isEmpty()) {
            var inode = Inode.decode(top, items.get(Keys.inode(top)));
            if (!passes(inode, 0, null)) return false;
            if (!inode.isDirectory() || asked.hasDepthMax() && asked.getDepthMax() == 0) return true;
            place.addAll(List.of(1L, top, 0L));
        }
        while (place.getFirst() > 0) if (!directory(place.getFirst(), place.get(place.size() - 2))) return false;
        return true;
    }

    /// Goes on in the directory at the end of the way, until it leads into another one.
    private boolean directory(long depth, long dir) {
        for (var names = items.scan(Keys.readdir(dir, place.getLast() + 1), Keys.readdir(dir, -1)); names.next(); ) {
            var entry = Entry.decode(dir, names.value(), -1);
            var inode = inodeUnlessLost(entry.ino());
            if (inode != null && !passes(inode, dir, entry.name())) return false;
            place.set(place.size() - 1, entry.pos());
            if (inode == null || !inode.isDirectory() || asked.hasDepthMax() && depth >= asked.getDepthMax()) continue;
            place.set(0, depth + 1);
            if (place.size() > 2 * WAY_MAX) place.subList(1, 3).clear();
            place.addAll(List.of(inode.ino, 0L));
            return true;
        }
        place.set(0, depth - 1);
        place.subList(place.size() - 2, place.size()).clear();
        if (depth == 1 || place.size() > 1) return true;
        // The way was too long to be kept. What has been moved or deleted since does not lead back.
        var up = items.scan(Keys.backref(dir, 0, 0), Keys.backref(dir, -1, -1));
        if (!up.next()) throw ESTALE.failure();
        place.addAll(List.of(up.key().second(), up.key().third()));
        return true;
    }

    /// Tests it, and answers with it when it passes.
    ///
    /// @return false when this answer is full, or has taken long enough
    private boolean passes(Inode inode, long dir, byte[] name) {
        if (visitsLeft-- <= 0) return false;
        found.inode = inode;
        found.dir = dir;
        found.name = inode.ino == top ? lastOf(start) : name;
        if (!test.test(found)) return true;
        byte[] path = found.path();
        if (path == null || found.belongsToTiers(path)) return true;
        var row = FindReply.Row.newBuilder().setPath(ByteString.copyFrom(path)).setIno(inode.ino).setType(String.valueOf(FindTests.letter(inode.mode))).setSize(inode.size).build();
        return page.add(row, row.getSerializedSize());
    }

    private static byte[] lastOf(byte[] path) {
        int end = path.length;
        while (end > 1 && path[end - 1] == '/') end--;
        int from = end - 1;
        while (from > 0 && path[from - 1] != '/') from--;
        return Arrays.copyOfRange(path, from, end);
    }
}
