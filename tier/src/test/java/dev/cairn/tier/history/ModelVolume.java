package dev.cairn.tier.history;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import dev.cairn.proto.BlockRange;
import dev.cairn.proto.CatalogueInode;
import dev.cairn.proto.ContentsWait;
import dev.cairn.proto.FailWaits;
import dev.cairn.proto.ListChanges;
import dev.cairn.proto.ListChangesReply;
import dev.cairn.proto.ListDeletedReply;
import dev.cairn.proto.Note;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SnapshotList;
import dev.cairn.proto.TakeWaits;
import dev.cairn.proto.TotalCounts;
import dev.cairn.proto.WaitsTaken;
import dev.cairn.proto.WalkInodesReply;
import dev.cairn.proto.WriteNotes;
import dev.cairn.proto.XattrPosition;
import dev.cairn.tier.Ranges;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierFile;
import dev.cairn.tier.Volume;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.time.InstantSource;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// A volume in memory, with one directory. It refuses what a real one refuses, and knows the true contents of every block.
class ModelVolume implements Volume {
    private static final Logger LOG = LoggerFactory.getLogger(ModelVolume.class);
    static final int BLOCK = 4096;
    static final int DEVICE_BLOCKS = 48;

    /// @param byteValue every byte of the block has it
    /// @param place     on the device; 0 while it is offline
    record Block(int byteValue, long place, long releasedVersion) {
        boolean offline() {
            return place == 0;
        }
    }

    static final class File {
        final long ino;
        /// By their number. The others are holes.
        final NavigableMap<Integer, Block> blocks = new TreeMap<>();
        final Map<String, String> notes = new TreeMap<>();
        int sizeBlocks;
        long version;
        long metaSeq;
        long dataSeq;
        long changedSeconds;
        long retainedUntil;
        boolean deleted;

        File(long ino) {
            this.ino = ino;
        }

        File copy(long asIno) {
            var copy = new File(asIno);
            copy.blocks.putAll(blocks);
            copy.notes.putAll(notes);
            copy.sizeBlocks = sizeBlocks;
            copy.version = version;
            copy.dataSeq = dataSeq;
            return copy;
        }

        TierFile seen() {
            long offline = blocks.values().stream().filter(Block::offline).count();
            return new TierFile(ino, true, 1, version, (long) sizeBlocks * BLOCK, blocks.size() - offline, offline, 0, changedSeconds, 0,
                    retainedUntil, retainedUntil > 0, new TreeMap<>(notes));
        }
    }

    /// What the history has to judge.
    interface Judge {
        void releases(File file);

        void readerFails(File file);
    }

    /// With the deleted ones. One without notes is gone for good, and only stays in the feed of changes.
    final NavigableMap<Long, File> files = new TreeMap<>();
    final NavigableMap<Integer, ModelVolume> snapshots = new TreeMap<>();
    final Map<Tier, ModelState> states = new LinkedHashMap<>();
    /// The tier of each living agent.
    final Map<Long, String> agents = new TreeMap<>();
    long lastNumber = 1;
    long seq = 1;
    boolean writerWaits;
    private final Map<Long, ContentsWait> waits = new TreeMap<>();
    private final Map<Long, Set<Long>> notOf = new HashMap<>();
    private final Map<Long, Long> postponedUntil = new HashMap<>();
    private final Turns turns;
    private final InstantSource clock;
    private final Judge judge;

    ModelVolume(Turns turns, InstantSource clock, Judge judge) {
        this.turns = turns;
        this.clock = clock;
        this.judge = judge;
    }

    long nowSeconds() {
        return clock.millis() / 1000;
    }

    List<File> live() {
        return files.values().stream().filter(file -> !file.deleted).toList();
    }

    private File live(long ino) {
        return files.containsKey(ino) && !files.get(ino).deleted ? files.get(ino) : null;
    }

    void changed(File file, boolean contents) {
        file.metaSeq = ++seq;
        if (contents) {
            file.version++;
            file.dataSeq = seq;
            file.changedSeconds = nowSeconds();
        }
        waits.values().removeIf(wait -> wait.getRange().getIno() == file.ino && (file.deleted
                || !file.blocks.getOrDefault((int) wait.getRange().getFirst(), new Block(0, 1, 0)).offline()));
    }

    void makeSnapshot() {
        var snapshot = new ModelVolume(turns, clock, judge);
        live().forEach(file -> snapshot.files.put(file.ino, file.copy(file.ino)));
        snapshots.put((int) ++lastNumber, snapshot);
    }

    /// A program reads the file's offline blocks.
    void read(File file) {
        file.blocks.forEach((nr, block) -> {
            if (block.offline() && waits.size() < 100) {
                waits.put(++lastNumber, ContentsWait.newBuilder().setNr(lastNumber).setDataVersion(block.releasedVersion)
                        .setRange(BlockRange.newBuilder().setIno(file.ino).setFirst(nr).setCount(1)).build());
            }
        });
    }

    boolean readersWait() {
        return !waits.isEmpty();
    }

    void agentEnded(long agent) {
        agents.remove(agent);
        waits.replaceAll((_, wait) -> wait.getAgent() == agent ? wait.toBuilder().clearAgent().build() : wait);
    }

    private Stream<Long> places() {
        return live().stream().flatMap(file -> file.blocks.values().stream()).map(Block::place).filter(place -> place != 0);
    }

    private Set<Long> placesOfSnapshots() {
        return snapshots.values().stream().flatMap(ModelVolume::places).collect(Collectors.toSet());
    }

    @Override
    public Space space() {
        long free = Math.max(0, DEVICE_BLOCKS - Stream.concat(places(), placesOfSnapshots().stream()).distinct().count()) * BLOCK;
        return new Space((long) DEVICE_BLOCKS * BLOCK, free, free);
    }

    @Override
    public String id() {
        return "1";
    }

    @Override
    public boolean hasFormat(int format) {
        return true;
    }

    @Override
    public boolean isCompliance() {
        return false;
    }

    @Override
    public long commit() {
        return seq;
    }

    @Override
    public List<Tier> tiers() {
        return List.copyOf(states.keySet());
    }

    @Override
    public ModelState state(String tier) {
        return states.get(tiers().stream().filter(one -> one.name().equals(tier)).findFirst().orElseThrow());
    }

    @Override
    public TierFile file(long ino) {
        return live(ino) == null ? null : live(ino).seen();
    }

    @Override
    public Name name(long ino, boolean wholePath) {
        return live(ino) == null ? null : new Name(ROOT, "f" + ino);
    }

    @Override
    public long lookUp(long dir, ByteString name) {
        long ino = Long.parseLong(name.substring(1).toStringUtf8());
        return live(ino) == null ? 0 : ino;
    }

    @Override
    public CatalogueInode describe(long ino, long atSeq, Tier tier) {
        var line = CatalogueInode.newBuilder().setIno(ino).setSeq(atSeq);
        if (live(ino) != null) {
            tier.describe(file(ino), line.setMode(0100644));
            line.addNamesBuilder().setDir(ROOT).setName("f" + ino);
        }
        return line.build();
    }

    @Override
    public List<Extent> extents(long ino, long from, long to, boolean askSnapshots) {
        var shared = askSnapshots ? placesOfSnapshots() : Set.of();
        return Stream.ofNullable(live(ino)).flatMap(file -> file.blocks.entrySet().stream())
                .filter(block -> (long) block.getKey() * BLOCK >= from && (long) block.getKey() * BLOCK < to)
                .map(block -> new Extent((long) block.getKey() * BLOCK, (block.getKey() + 1L) * BLOCK, block.getValue().offline(),
                        block.getValue().releasedVersion, shared.contains(block.getValue().place))).toList();
    }

    @Override
    public boolean note(long ino, WriteNotes write) {
        var file = live(ino);
        if (write.getNotesCount() == 0) {
            return true;
        }
        if (file == null || file.version != write.getDataVersion()
                || (write.getWhileExists() != 0 && states.values().stream().noneMatch(state -> state.has(write.getWhileExists())))
                || !write.getExpectedList().stream()
                        .allMatch(note -> Objects.equals(file.notes.get(note.getName().toStringUtf8()), value(note)))) {
            return false;
        }
        write.getNotesList().forEach(note -> file.notes.compute(note.getName().toStringUtf8(), (_, _) -> value(note)));
        LOG.info("inode {} has {}", ino, file.notes);
        seq++;
        return true;
    }

    private static String value(Note note) {
        return note.hasValue() ? note.getValue().toStringUtf8() : null;
    }

    @Override
    public boolean release(TierFile seen, Ranges.Range range) {
        var file = live(seen.ino());
        if (file == null || file.version != seen.version()) {
            return false;
        }
        judge.releases(file);
        file.blocks.subMap((int) (range.from() / BLOCK), (int) (range.to() / BLOCK))
                .replaceAll((_, block) -> block.offline() ? block : new Block(block.byteValue, 0, file.version));
        changed(file, false);
        return true;
    }

    @Override
    public Reader open(TierFile seen) {
        var file = live(seen.ino());
        return file == null ? null : new Reader() {
            @Override
            public void read(long offset, MemorySegment into) throws IOException {
                for (long at = 0; at < into.byteSize(); at += BLOCK) {
                    var block = file.blocks.getOrDefault((int) ((offset + at) / BLOCK), new Block(0, 1, 0));
                    if (block.offline() || offset + at >= (long) file.sizeBlocks * BLOCK) {
                        throw new IOException("the block is not there");
                    }
                    into.asSlice(at, BLOCK).fill((byte) block.byteValue);
                }
            }

            @Override
            public long requireNothingLost() {
                return file.version;
            }

            @Override
            public void recordDigest(Runnable progress) {}

            @Override
            public void close() {}
        };
    }

    @Override
    public Staging staging(Tier tier) {
        return new Staging() {
            private MemorySegment written;

            @Override
            public void stage(long ino, long version, long offset, MemorySegment contents) throws IOException {
                var file = live(ino);
                if (space().freeBytes() == 0 && !snapshots.isEmpty()) {
                    writerWaits = true;
                    throw new IOException("there is no space");
                }
                for (long at = 0; file != null && at < contents.byteSize(); at += BLOCK) {
                    int nr = (int) ((offset + at) / BLOCK);
                    var block = file.blocks.get(nr);
                    if (block != null && block.offline() && block.releasedVersion == version) {
                        assertThat(contents.get(ValueLayout.JAVA_BYTE, at + 7)).as("staged block %d of inode %d", nr, ino)
                                .isEqualTo((byte) block.byteValue);
                        file.blocks.put(nr, new Block(block.byteValue, ++lastNumber, 0));
                        changed(file, false);
                    }
                }
            }

            @Override
            public void stageHole(long ino, long version, long offset, long bytes) {
                throw new AssertionError("inode " + ino + " has contents at " + offset);
            }

            @Override
            public long write(MemorySegment contents) {
                written = contents;
                return 0;
            }

            @Override
            public void handOver(long from, long bytes, long ino, long version) throws IOException {
                stage(ino, version, 0, written.asSlice(from, bytes));
            }

            @Override
            public void close() {}
        };
    }

    @Override
    public boolean recall(TierFile seen) {
        var file = files.get(seen.ino());
        read(file);
        long until = nowSeconds() + 20;
        turns.await(() -> file.deleted || !file.seen().hasOffline() || nowSeconds() > until);
        return file.deleted || !file.seen().hasOffline();
    }

    static <T> boolean walk(Stream<T> rows, Visitor<T> visitor) throws IOException {
        for (var row : rows.toList()) {
            if (!visitor.visit(row)) {
                return true;
            }
        }
        return false;
    }

    @Override
    public boolean having(String attribute, Visitor<Long> visitor) throws IOException {
        return walk(files.values().stream().filter(file -> file.notes.containsKey(attribute)).map(file -> file.ino), visitor);
    }

    @Override
    public boolean isInSnapshot(String attribute) {
        return snapshots.values().stream().flatMap(then -> then.live().stream()).anyMatch(file -> file.notes.containsKey(attribute));
    }

    @Override
    public List<TotalCounts> quotas() {
        return List.of();
    }

    @Override
    public SnapshotList snapshots() {
        var list = SnapshotList.newBuilder().setChanges(snapshots.keySet().hashCode());
        snapshots.forEach((nr, then) -> list.addSnapshotsBuilder().setNr(nr).setName("s" + nr).setCreatedSeconds(nowSeconds())
                .setOfflineBlocks(then.live().stream().mapToLong(file -> file.seen().offlineBlocks()).sum()));
        return list.build();
    }

    @Override
    public SnapshotInfo createSnapshot(String name) throws IOException {
        throw new IOException("only a FeedVolume has snapshots with a change feed");
    }

    @Override
    public void deleteTemporarySnapshots(Predicate<SnapshotInfo> test) {}

    @Override
    public Volume snapshot(SnapshotInfo snapshot) {
        return snapshots.get(snapshot.getNr());
    }

    @Override
    public boolean files(long afterSeq, long afterIno, Visitor<WalkInodesReply.Row> visitor) throws IOException {
        return walk(live().stream().filter(file -> file.dataSeq > afterSeq).sorted(Comparator.comparingLong(file -> file.dataSeq))
                .map(file -> WalkInodesReply.Row.newBuilder().setMajor(file.dataSeq).setIno(file.ino).build()), visitor);
    }

    @Override
    public void listed(Tier tier, XattrPosition after, Visitor<XattrPosition> visitor) throws IOException {
        var prefix = "cairn.hide.indx.here." + tier.name() + "." + tier.index() + ".";
        var order = Comparator.comparingLong(XattrPosition::getMinor).thenComparingLong(XattrPosition::getIno);
        walk(live().stream().flatMap(file -> file.notes.keySet().stream().filter(note -> note.startsWith(prefix))
                .map(note -> XattrPosition.newBuilder().setMinor(Long.parseLong(note.substring(prefix.length()))).setIno(file.ino).build()))
                .filter(row -> order.compare(row, after) > 0).sorted(order), visitor);
    }

    @Override
    public boolean deleted(long afterSeq, long afterIno, Visitor<ListDeletedReply.Row> visitor) throws IOException {
        return walk(files.values().stream().filter(file -> file.deleted && !file.notes.isEmpty())
                .filter(file -> file.metaSeq > afterSeq || (file.metaSeq == afterSeq && file.ino > afterIno))
                .sorted(Comparator.comparingLong(file -> file.metaSeq)).map(file -> {
                    var row = ListDeletedReply.Row.newBuilder().setSeq(file.metaSeq).setIno(file.ino).setDeletedSec(file.changedSeconds);
                    file.notes.forEach((name, value) ->
                            row.addNotesBuilder().setName(ByteString.copyFromUtf8(name)).setValue(ByteString.copyFromUtf8(value)));
                    return row.build();
                }), visitor);
    }

    @Override
    public void forgetDeleted(long ino, List<ByteString> notes) {
        notes.forEach(note -> files.get(ino).notes.remove(note.toStringUtf8()));
        seq++;
    }

    @Override
    public void filesBelow(long dir, Visitor<ListChangesReply.Row> visitor) throws IOException {
        // The model has only files, and nothing is below a file.
    }

    @Override
    public ListChangesReply changes(ListChanges question) {
        var reply = ListChangesReply.newBuilder().setManifest(seq).setNextSince(seq).setNextFrom(seq + 1);
        files.values().stream().filter(file -> file.metaSeq >= question.getFrom()).sorted(Comparator.comparingLong(file -> file.metaSeq))
                .forEach(file -> reply.addRowsBuilder().setSeq(file.metaSeq).setIno(file.ino).setDir(file.deleted ? 0 : ROOT)
                        .setPath(ByteString.copyFromUtf8("f" + file.ino)));
        return reply.build();
    }

    @Override
    public WaitsTaken takeWaits(TakeWaits request) {
        long agent = request.getAgent();
        request.getNotMineList().forEach(nr -> notOf.computeIfAbsent(nr, _ -> new HashSet<>()).add(agent));
        request.getPostponedList().forEach(nr -> postponedUntil.put(nr, nowSeconds() + 5));
        Stream.concat(request.getNotMineList().stream(), request.getPostponedList().stream())
                .forEach(nr -> waits.computeIfPresent(nr, (_, wait) -> wait.toBuilder().clearAgent().build()));
        Supplier<Stream<ContentsWait>> free = () -> waits.values().stream().filter(wait -> wait.getAgent() == 0
                && !notOf.getOrDefault(wait.getNr(), Set.of()).contains(agent)
                && postponedUntil.getOrDefault(wait.getNr(), 0L) <= nowSeconds());
        if (request.getMore() > 0) {
            turns.await(() -> free.get().findAny().isPresent());
        }
        var taken = WaitsTaken.newBuilder().addAllWaits(free.get().limit(request.getMore()).toList());
        taken.getWaitsList().forEach(wait -> waits.put(wait.getNr(), wait.toBuilder().setAgent(agent).build()));
        waits.values().stream().filter(wait -> wait.getAgent() == agent).forEach(wait -> taken.addHeld(wait.getNr()));
        return taken.build();
    }

    @Override
    public void failWaits(FailWaits request) {
        long ino = request.getRange().getIno();
        if (waits.values().removeIf(wait -> wait.getRange().getIno() == ino && wait.getDataVersion() == request.getDataVersion())) {
            judge.readerFails(files.get(ino));
        }
    }

    @Override
    public boolean hasAgent(List<String> tiers) {
        return agents.values().stream().anyMatch(tiers::contains);
    }

    @Override
    public void awaitFull(boolean roomComes) {
        turns.await(() -> writerWaits);
        writerWaits = false;
    }

    @Override
    public void close() {}
}
