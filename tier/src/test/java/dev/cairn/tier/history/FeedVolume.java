package dev.cairn.tier.history;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;

import com.google.protobuf.ByteString;
import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.Inodes;
import dev.cairn.filesystem.MemoryVolume;
import dev.cairn.filesystem.Xattrs;
import dev.cairn.filesystem.data.Archive;
import dev.cairn.filesystem.feed.Changes;
import dev.cairn.filesystem.feed.Indexes;
import dev.cairn.filesystem.feed.Listing;
import dev.cairn.filesystem.names.DeletedFiles;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.names.Orphans;
import dev.cairn.filesystem.names.RemovedNames;
import dev.cairn.filesystem.values.Creator;
import dev.cairn.filesystem.values.Outcome;
import dev.cairn.filesystem.values.SetAttr;
import dev.cairn.filesystem.values.Time;
import dev.cairn.proto.CatalogueInode;
import dev.cairn.proto.ListChanges;
import dev.cairn.proto.ListChangesReply;
import dev.cairn.proto.ListChangesReply.Row;
import dev.cairn.proto.ListDeleted;
import dev.cairn.proto.ListDeletedReply;
import dev.cairn.proto.Note;
import dev.cairn.proto.ReturningSpace;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SnapshotList;
import dev.cairn.proto.SnapshotSchedule;
import dev.cairn.proto.SpaceReport;
import dev.cairn.proto.WalkInodesReply;
import dev.cairn.proto.WriteNotes;
import dev.cairn.proto.XattrPosition;
import dev.cairn.tier.Ranges;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierFile;
import dev.cairn.tier.Volume;
import dev.cairn.tier.health.CommittedTier;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.LockMode;
import dev.cairn.transaction.SnapshotKind;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.items.Items;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.time.Instant;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.LongConsumer;
import java.util.function.Predicate;
import java.util.stream.Stream;

/// The real file system in memory, with its names, notes, deleted files and change feed. Only the blocks are modelled: every byte of a
/// file follows from its inode and version. The calls about readers are those of an empty [ModelVolume].
final class FeedVolume extends ModelVolume {
    private static final int PAGE_BYTES = 1000;

    /// The number of changes that programs have made.
    long changes;
    /// Hears the inode that an agent is in the middle of reading.
    LongConsumer whileRead = _ -> {};
    /// Hears each inode that gets new contents.
    LongConsumer written = _ -> {};
    /// Runs when an agent has made a snapshot.
    Consumer<SnapshotInfo> snapshotMade = _ -> {};
    long freePercent = 100;
    long heldPercent;
    long snapshotsPercent = 100;
    ReturningSpace returning = ReturningSpace.getDefaultInstance();
    SnapshotSchedule schedule = SnapshotSchedule.getDefaultInstance();

    private final MemoryVolume memory;
    private final Items items;
    private final Map<SnapshotInfo, FeedVolume> frozen = new TreeMap<>(Comparator.comparingInt(SnapshotInfo::getNr));
    private final Map<Long, Long> releasedVersions = new HashMap<>();
    private long committedSeq;
    private boolean dirty = true;

    FeedVolume(Turns turns, InstantSource clock) {
        this(turns, clock, new MemoryVolume(8, 1));
    }

    private FeedVolume(Turns turns, InstantSource clock, MemoryVolume memory) {
        super(turns, clock, null);
        this.memory = memory;
        items = memory.present();
    }

    static byte byteOf(long ino, long version) {
        return (byte) (31 * ino + version);
    }

    private Time now() {
        return new Time(nowSeconds(), 0);
    }

    private void change(Consumer<Tx> operation) {
        memory.doing(operation);
        dirty = true;
    }

    // ---- what programs do

    /// 0 if nothing has the path.
    long find(String path) {
        return path.isEmpty() ? ROOT : lookUp(parent(path), ByteString.copyFrom(last(path)));
    }

    private long parent(String path) {
        return find(path.substring(0, Math.max(0, path.lastIndexOf('/'))));
    }

    private static byte[] last(String path) {
        return path.substring(path.lastIndexOf('/') + 1).getBytes(UTF_8);
    }

    List<String> names(String dir) {
        return Listing.first(items, find(dir), Integer.MAX_VALUE).stream().map(name -> new String(name.bytes(), UTF_8)).toList();
    }

    void mkdir(String path) {
        changeName(0, tx -> Namespace.mkdir(tx, parent(path), last(path), 0755, Creator.ROOT, now()));
    }

    /// Creates the file if it is missing.
    void write(String path) {
        if (find(path) == 0) {
            change(tx -> Namespace.create(tx, parent(path), last(path), 0644, Creator.ROOT, now()));
        }
        long ino = find(path);
        var resized = new SetAttr(null, null, null, 2 + file(ino).size() % 50, null, now(), null, null, false);
        change(tx -> Attributes.set(tx, ino, resized, now()));
        changes++;
        written.accept(ino);
    }

    void link(String from, String to) {
        changeName(0, tx -> Namespace.link(tx, find(from), parent(to), last(to), now()));
    }

    void rename(String from, String to, int flags) {
        changeName(find(to), tx -> Namespace.rename(tx, parent(from), last(from), parent(to), last(to), flags, Creator.ROOT, now()));
    }

    /// As `rm -rf`.
    void remove(String path) {
        long ino = find(path);
        if (ino != 0 && file(ino).regular()) {
            changeName(ino, tx -> Namespace.unlink(tx, parent(path), last(path), now()));
        } else if (ino != 0) {
            names(path).forEach(name -> remove(path + "/" + name));
            changeName(ino, tx -> Namespace.rmdir(tx, parent(path), last(path), now()));
        }
    }

    private void changeName(long loser, Consumer<Tx> operation) {
        change(operation);
        changes++;
        long step = loser != 0 && file(loser) != null && file(loser).links() == 0 ? 0 : Outcome.STEPS_DONE;
        while (step != Outcome.STEPS_DONE) {
            long from = step;
            step = memory.calling(tx -> Orphans.deleteStep(tx, loser, from));
        }
    }

    void forgetRemovedNames() {
        long through = commit();
        change(tx -> RemovedNames.forget(tx, through));
    }

    void deleteSnapshot(String name) {
        frozen.keySet().removeIf(snapshot -> snapshot.getName().equals(name));
    }

    boolean snapshotHasBlockOf(TierFile file) {
        return frozen.values().stream().map(snapshot -> snapshot.file(file.ino()))
                .anyMatch(then -> then != null && then.version() == file.version() && !then.hasOffline());
    }

    // ---- what agents do

    @Override
    public Space space() {
        var data = dev.cairn.proto.Space.newBuilder().setBlockBytes(BLOCK).setTotal(100).setFree(freePercent).setHeld(heldPercent)
                .setSnapshots(snapshotsPercent);
        return Space.of(SpaceReport.newBuilder().setData(data).setMetadata(data.clone().setFree(1)).setReturning(returning).build());
    }

    @Override
    public SnapshotInfo createSnapshot(String name) throws IOException {
        if (frozen.keySet().stream().anyMatch(other -> other.getName().equals(name))) {
            throw new IOException("snapshot " + name + " exists already");
        }
        // A real snapshot may have changes behind its seq too.
        long lagging = Math.max(1, committedSeq);
        long exact = commit();
        var made = SnapshotInfo.newBuilder().setNr((int) ++lastNumber).setName(name).setSeq(exact % 2 == 0 ? exact : lagging)
                .setCreatedSeconds(nowSeconds()).setScheduled(schedule.getDaily() > 0 && name.startsWith("daily"));
        var info = made.setInSeries(SnapshotKind.formsSeries(made, List.copyOf(frozen.keySet()))).build();
        var snapshot = new FeedVolume(new Turns(), InstantSource.fixed(Instant.ofEpochSecond(nowSeconds())), memory.copyOfItems());
        snapshot.releasedVersions.putAll(releasedVersions);
        frozen.put(info, snapshot);
        snapshotMade.accept(info);
        return info;
    }

    @Override
    public void deleteTemporarySnapshots(Predicate<SnapshotInfo> test) {
        frozen.keySet().removeIf(test.and(SnapshotKind.RESTORE_POINT::includes));
    }

    @Override
    public boolean isInSnapshot(String attribute) {
        return frozen.values().stream().anyMatch(snapshot -> assertDoesNotThrow(() -> snapshot.having(attribute, _ -> false)));
    }

    @Override
    public SnapshotList snapshots() {
        return SnapshotList.newBuilder().addAllSnapshots(frozen.keySet()).setSchedule(schedule).build();
    }

    @Override
    public Volume snapshot(SnapshotInfo snapshot) {
        return frozen.get(snapshot);
    }

    @Override
    public long commit() {
        committedSeq = dirty ? memory.endTransaction() : committedSeq;
        dirty = false;
        return committedSeq;
    }

    @Override
    public ListChangesReply changes(ListChanges question) {
        return Changes.list(items, question, commit(), ROOT, PAGE_BYTES).toBuilder().setManifest(commit()).build();
    }

    @Override
    public TierFile file(long ino) {
        var file = new CommittedTier(items, ROOT).file(ino);
        if (file == null || !file.regular()) {
            return file;
        }
        long offline = releasedVersions.getOrDefault(ino, -1L) == file.version() ? 1 : 0;
        return new TierFile(ino, true, file.links(), file.version(), file.size(), 1 - offline, offline, 0, file.changedSeconds(),
                file.readSeconds(), 0, false, file.notes());
    }

    @Override
    public long lookUp(long dir, ByteString name) {
        return Listing.find(items, dir, name.toByteArray()).orElse(0L);
    }

    private Stream<Name> links(long ino) {
        return Inodes.loadOrNull(items, ino) == null ? Stream.empty()
                : Stream.iterate(memory.calling(tx -> Indexes.path(tx, ino, 0, 0)), Objects::nonNull,
                        (Indexes.Path path) -> memory.calling(tx -> Indexes.path(tx, ino, path.dir(), path.pos())))
                        .map(path -> new Name(path.dir(), new String(path.bytes(), UTF_8)));
    }

    @Override
    public Name name(long ino, boolean wholePath) {
        return links(ino).findFirst().orElse(null);
    }

    @Override
    public CatalogueInode describe(long ino, long atSeq, Tier tier) {
        var line = CatalogueInode.newBuilder().setIno(ino).setSeq(atSeq);
        if (name(ino, false) != null) {
            line.setMode(Inodes.load(items, ino).mode);
            links(ino).filter(_ -> ino != ROOT)
                    .forEach(name -> line.addNamesBuilder().setDir(name.dir()).setName(new String(last(name.path()), UTF_8)));
            if (file(ino).regular()) {
                tier.describe(file(ino), line);
            }
        }
        return line.build();
    }

    @Override
    public List<Extent> extents(long ino, long from, long to, boolean askSnapshots) {
        return Stream.ofNullable(file(ino)).map(file -> new Extent(from, to, file.hasOffline(), file.version(),
                askSnapshots && !file.hasOffline() && snapshotHasBlockOf(file))).toList();
    }

    @Override
    public boolean note(long ino, WriteNotes write) {
        try {
            change(tx -> Archive.note(tx, ino, write.getDataVersion(), 0, notes(write.getExpectedList()), notes(write.getNotesList()),
                    now()));
            return true;
        } catch (Errno.Failure e) {
            if (e.errno() != Errno.ESTALE) {
                throw e;
            }
            return false;
        }
    }

    private static List<Xattrs.Note> notes(List<Note> notes) {
        return notes.stream()
                .map(note -> new Xattrs.Note(note.getName().toByteArray(), note.hasValue() ? note.getValue().toByteArray() : null))
                .toList();
    }

    /// A release moves the inode in the feed, and leaves its times alone.
    @Override
    public boolean release(TierFile file, Ranges.Range range) {
        releasedVersions.put(file.ino(), file.version());
        change(tx -> {
            tx.lockInode(file.ino(), LockMode.WRITE);
            Inodes.store(tx, Inodes.load(tx, file.ino()));
        });
        return true;
    }

    @Override
    public Reader open(TierFile seen) {
        return file(seen.ino()) == null ? null : new Reader() {
            private long version = seen.version();

            @Override
            public void read(long offset, MemorySegment into) {
                into.fill(byteOf(seen.ino(), requireNothingLost()));
                whileRead.accept(seen.ino());
                into.asSlice(1).fill(byteOf(seen.ino(), requireNothingLost()));
            }

            @Override
            public long requireNothingLost() {
                version = file(seen.ino()) == null ? version : file(seen.ino()).version();
                return version;
            }

            @Override
            public void recordDigest(Runnable progress) {}

            @Override
            public void close() {}
        };
    }

    private <T> Stream<T> rows(BiConsumer<Tx, List<T>> fill) {
        commit();
        var rows = new ArrayList<T>();
        memory.doing(tx -> fill.accept(tx, rows));
        return rows.stream();
    }

    @Override
    public boolean having(String attribute, Visitor<Long> visitor) throws IOException {
        return walk(this.<Long>rows((tx, rows) -> Indexes.search(tx, attribute.getBytes(UTF_8), 0, rows::add)), visitor);
    }

    @Override
    public boolean files(long afterSeq, long afterIno, Visitor<WalkInodesReply.Row> visitor) throws IOException {
        var first = new Indexes.Change(afterSeq, afterIno + 1);
        return walk(this.<Indexes.Change>rows((tx, rows) -> Indexes.walk(tx, true, first, new Indexes.Change(-1, -1), rows::add))
                .map(row -> WalkInodesReply.Row.newBuilder().setMajor(row.seq()).setIno(row.ino()).build()), visitor);
    }

    @Override
    public void listed(Tier tier, XattrPosition after, Visitor<XattrPosition> visitor) throws IOException {
        var first = new Indexes.Position(tier.index(), after.getMinor(), after.getIno() + 1);
        walk(this.<Indexes.Position>rows((tx, rows) -> Indexes.positions(tx, first, new Indexes.Position(tier.index(), -1, -1), rows::add))
                .map(row -> XattrPosition.newBuilder().setMinor(row.minor()).setIno(row.ino()).build()), visitor);
    }

    @Override
    public void filesBelow(long dir, Visitor<Row> visitor) throws IOException {
        visitBelow(dir, visitor);
    }

    private boolean visitBelow(long dir, Visitor<Row> visitor) throws IOException {
        var above = path(dir) + "/";
        for (var name : Listing.first(items, dir, Integer.MAX_VALUE)) {
            var path = ByteString.copyFromUtf8(above + new String(name.bytes(), UTF_8));
            var row = Row.newBuilder().setIno(name.ino()).setDir(dir).setPath(path).build();
            if (!(file(name.ino()).regular() ? visitor.visit(row) : visitBelow(name.ino(), visitor))) {
                return false;
            }
        }
        return true;
    }

    @Override
    public boolean deleted(long afterSeq, long afterIno, Visitor<ListDeletedReply.Row> visitor) throws IOException {
        var page = ListDeletedReply.newBuilder().setSeq(afterSeq).setIno(afterIno).setMore(true).build();
        while (page.getMore()) {
            page = DeletedFiles.list(items, ListDeleted.newBuilder().setSeq(page.getSeq()).setIno(page.getIno()).build(), ROOT, PAGE_BYTES);
            if (walk(page.getRowsList().stream(), visitor)) {
                return true;
            }
        }
        return false;
    }

    @Override
    public void forgetDeleted(long ino, List<ByteString> notes) {
        change(tx -> DeletedFiles.forget(tx, ino, notes.stream().map(ByteString::toByteArray).toList(), false));
    }
}
