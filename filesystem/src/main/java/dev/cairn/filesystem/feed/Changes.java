package dev.cairn.filesystem.feed;

import com.google.protobuf.ByteString;
import dev.cairn.filesystem.Directories;
import dev.cairn.filesystem.Entry;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.Paths;
import dev.cairn.filesystem.names.RemovedNames;
import dev.cairn.filesystem.values.Page;
import dev.cairn.proto.ChangesPlace;
import dev.cairn.proto.ListChanges;
import dev.cairn.proto.ListChangesReply;
import dev.cairn.proto.ListChangesReply.Row;
import dev.cairn.proto.ListChangesReply.What;
import dev.cairn.transaction.items.Cursor;
import dev.cairn.transaction.items.Items;
import dev.cairn.transaction.items.Key;

/// What has happened to a volume, for a reader that knows everything up to some seq: meta_seq has what was made and changed,
/// [RemovedNames] what has gone. It looks at what is committed, so nothing that is told is ever taken back.
///
/// A pass is complete up to its horizon, but meta_seq is walked to its end. History that goes wrong otherwise: a file is written, and
/// before the pass gets there it is written again. It stands behind the horizon now; one that is written all the time always does.
/// What is found there is told once more by the next pass.
public final class Changes {
    /// Of a large volume little may be below the directory that is asked about.
    private static final int VISITS_MAX = 20_000;

    private final Items items;
    private final ListChanges asked;
    private final ChangesPlace.Builder at;
    private final ListChangesReply.Builder reply = ListChangesReply.newBuilder();
    private final Paths paths;
    /// Null: everything is asked for.
    private final Paths below;
    private final long top;
    private final Page<Row> page;
    private int visitsLeft = VISITS_MAX;
    private Cursor gone;
    private boolean anyGone;

    private Changes(Items items, ListChanges asked, long horizon, long top, int bytesMax) {
        this.items = items;
        this.asked = asked;
        this.top = top;
        page = new Page<>(bytesMax);
        paths = new Paths(items, Inode.ROOT_INO, _ -> {});
        below = top == Inode.ROOT_INO ? null : new Paths(items, top, _ -> {});
        if (asked.hasAt()) {
            at = asked.getAt().toBuilder();
            return;
        }
        long from = Math.max(asked.getFrom(), asked.getSince() + 1);
        // Who knows nothing need not hear of what has gone.
        var goneFrom = Keys.removedFrom(from == 1 ? horizon + 1 : from);
        at = ChangesPlace.newBuilder().setHorizon(horizon).setSeq(from).setGone(ByteString.copyFrom(goneFrom.toBytes()));
    }

    /// What has happened since the reader last asked, as many rows as fit in `bytesMax`.
    ///
    /// @param horizon for a pass that begins: of the attempt that `items` are from
    /// @param top     the directory that it is asked on
    public static ListChangesReply list(Items items, ListChanges asked, long horizon, long top, int bytesMax) {
        return new Changes(items, asked, horizon, asked.getBelow() ? top : Inode.ROOT_INO, bytesMax).list();
    }

    /// The same question, for only the names that were removed up to `horizon`.
    public static ListChanges removedNamesOnly(ListChanges asked, long horizon) {
        var gone = asked.hasAt() ? asked.getAt().getGone() : ByteString.copyFrom(Keys.removedFrom(asked.getFrom()).toBytes());
        return asked.toBuilder().setAt(ChangesPlace.newBuilder().setHorizon(horizon).setSeq(Long.MAX_VALUE).setGone(gone)).build();
    }

    /// Asks a snapshot for the inodes and the removed names from two seqs on. It has no horizon, since nothing changes there.
    public static ListChanges toTheEnd(long changedFrom, long removedFrom) {
        return ListChanges.newBuilder().setFrom(changedFrom).setAt(ChangesPlace.newBuilder().setHorizon(Long.MAX_VALUE - 2)
                .setSeq(changedFrom).setGone(ByteString.copyFrom(Keys.removedFrom(removedFrom).toBytes()))).build();
    }

    private ListChangesReply list() {
        long horizon = at.getHorizon();
        var goneAt = Key.of(at.getGone().toByteArray());
        if (goneAt.first() <= horizon)
            for (var gaps = items.scan(Keys.gap(goneAt.first()), Keys.gap(-1)); gaps.next(); ) reply.setGap(gaps.key().first());
        if (reply.getGap() != 0) return reply.build();
        // Behind the horizon an inode may also go back. Only who sees all of that at one moment has missed nothing.
        boolean atOnce = at.getSeq() <= horizon || at.getSeq() == horizon + 1 && at.getIno() == 0;
        gone = items.scan(goneAt.next(), Keys.removedFrom(horizon + 1));
        anyGone = gone.next();
        boolean done = Indexes.changed(items, at.getSeq(), at.getIno(), at.getDir(), at.getPos(), this::tell) && tellGone(horizon);
        reply.addAllRows(page.rows());
        if (!done) return reply.setMore(at).build();
        // A reader never goes back.
        long reached = Math.max(horizon, Math.max(asked.getSince(), asked.getFrom() - 1));
        return reply.setNextSince(atOnce ? reached : asked.getSince()).setNextFrom(reached + 1).build();
    }

    private boolean tell(long seq, Inode inode, long dir, long pos, byte[] name) {
        if (!tellGone(Math.min(seq, at.getHorizon())) || visitsLeft-- == 0) return false;
        if (below == null || inode.ino == top || below.of(dir) != null) {
            long since = asked.getSince();
            var row = Row.newBuilder().setSeq(Math.min(seq, at.getHorizon() + 1)).setIno(inode.ino).setDir(dir)
                    .setWhat(inode.createdSeq > since ? What.CREATED : inode.dataSeq > since ? What.CONTENTS : What.ATTRIBUTES);
            byte[] path = name.length == 0 ? name : paths.of(dir, name);
            if (path != null) row.setPath(ByteString.copyFrom(path));
            if (!add(row)) return false;
        }
        at.setSeq(seq).setIno(inode.ino).setDir(dir).setPos(pos);
        return true;
    }

    /// Tells of the names that have gone up to a seq.
    private boolean tellGone(long through) {
        for (; anyGone && gone.key().first() <= through; anyGone = gone.next()) {
            if (visitsLeft-- == 0 || !tellGone(gone.key(), gone.value())) return false;
            at.setGone(ByteString.copyFrom(gone.key().toBytes()));
        }
        return true;
    }

    private boolean tellGone(Key key, byte[] value) {
        boolean directory = key.type() == Keys.DIRECTORY;
        if (directory) value = items.get(Keys.former(key.second()));
        if (value == null) return true;
        var entry = Entry.decode(key.second(), value, -1);
        long ino = directory ? key.second() : entry.ino(), dir = directory ? entry.ino() : key.second();
        byte[] path = paths.of(dir, entry.name());
        // In a directory that came and went between two commits.
        if (path == null) return true;
        // The inode has its name again. Who gave it back may have written with an older seq, and that has been told.
        var now = Directories.find(items, dir, entry.name());
        if (now != null && now.ino() == ino) return true;
        boolean inside = below == null || below.of(dir) != null;
        var row = Row.newBuilder().setSeq(key.first()).setWhat(What.DELETED).setIno(ino).setOldDir(dir).setOldPath(ByteString.copyFrom(path));
        if ((entry.type() & RemovedNames.MOVED) != 0) {
            var names = items.scan(Keys.backref(ino, 0, 0), Keys.backref(ino, -1, -1));
            if (names.next()) {
                long newDir = names.key().second();
                byte[] newPath = paths.of(newDir, Entry.decode(ino, names.value(), -1).name());
                row.setWhat(What.RENAMED).setDir(newDir);
                if (newPath != null) row.setPath(ByteString.copyFrom(newPath));
                inside |= below != null && below.of(newDir) != null;
            }
        }
        return !inside || add(row);
    }

    private boolean add(Row.Builder row) {
        var built = row.build();
        return page.add(built, built.getSerializedSize());
    }
}
