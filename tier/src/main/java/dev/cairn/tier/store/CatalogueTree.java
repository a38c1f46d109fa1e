package dev.cairn.tier.store;

import com.google.protobuf.InvalidProtocolBufferException;
import dev.cairn.proto.CatalogueHead;
import dev.cairn.proto.CatalogueInode;
import dev.cairn.text.Bytes;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Comparator;
import java.util.HexFormat;
import java.util.Iterator;
import java.util.List;
import java.util.Objects;
import java.util.function.BiConsumer;
import java.util.stream.Stream;
import org.h2.mvstore.MVMap;
import org.h2.mvstore.MVStore;

/// The volume's tree as a [Catalogue] has it. It lies in a file, so it may be larger than the memory.
public final class CatalogueTree implements AutoCloseable {
    public static final long ROOT = 1;
    private static final int CACHE_MIB = 64;
    private static final long LEFT_FREE_BYTES_MAX = 2L << 30;
    /// S3 refuses a client whose clock differs by more.
    public static final long CLOCK_SKEW_MILLIS = 15 * 60_000;

    /// Of the lines that have one name, the greatest gets it.
    public static final Comparator<CatalogueInode> CLAIMS = Comparator.comparing((CatalogueInode line) -> !lacksContents(line))
            .thenComparingLong(CatalogueInode::getSeq).thenComparingLong(CatalogueInode::getIno);

    private final MVStore tree;
    /// The last line of each inode.
    private final MVMap<Long, byte[]> inodes;
    /// Directory and name, and whose name it is.
    private final MVMap<String, Long> names;

    /// Every line, by inode; null unless the versions were asked for.
    private final MVMap<String, byte[]> lines;
    private final long atMillis;
    private final Path scratch;
    private boolean misdated, byWrittenTimes;
    private long horizonMillis, firstMillis = Timeline.NEVER, lateObjects;

    /// The present state.
    public CatalogueTree(Path scratch) throws IOException {
        this(scratch, Timeline.NEVER, false);
    }

    /// A tree that has [#timelines] instead of one state.
    public static CatalogueTree ofVersions(Path scratch) throws IOException {
        return new CatalogueTree(scratch, Timeline.NEVER, true);
    }

    /// The state at a time, by the store's clock.
    public static CatalogueTree at(Path scratch, long atMillis) throws IOException {
        return new CatalogueTree(scratch, atMillis, false);
    }

    private CatalogueTree(Path scratch, long atMillis, boolean hasVersions) throws IOException {
        this.atMillis = atMillis;
        this.scratch = scratch;
        if (!Files.isDirectory(scratch)) throw new IOException("there is no scratch directory " + scratch + ": make it, or set CAIRN_SCRATCH to another");
        var file = Files.createTempFile(scratch, "catalogue", ".tree");
        tree = new MVStore.Builder().fileName(file.toString()).cacheSize(CACHE_MIB).open();
        // It stays open. Without a name it does not outlive a killed process.
        Files.delete(file);
        tree.setVersionsToKeep(0);
        inodes = tree.openMap("inodes");
        names = tree.openMap("names");
        lines = hasVersions ? tree.openMap("lines") : null;
    }

    /// @param scratch  a directory with room for it: some hundred bytes for each file
    /// @param progress is told how many objects of how many have been read
    public static CatalogueTree read(Catalogue catalogue, Path scratch, BiConsumer<Integer, Integer> progress) throws IOException {
        return read(catalogue, scratch, progress, Catalogue.Unreadable.FAIL);
    }

    /// Leaves out the objects that are missing or damaged, if `unreadable` returns.
    public static CatalogueTree read(Catalogue catalogue, Path scratch, BiConsumer<Integer, Integer> progress, Catalogue.Unreadable unreadable) throws IOException {
        return new CatalogueTree(scratch).load(catalogue, progress, unreadable);
    }

    /// Fills this tree for a restore, and closes it if that fails.
    public CatalogueTree load(Catalogue catalogue, BiConsumer<Integer, Integer> progress, Catalogue.Unreadable unreadable) throws IOException {
        try {
            catalogue.readAll(this, true, !byWrittenTimes, progress, unreadable);
            // Without the store's times nothing shows whether an intruder has stored that horizon.
            if (byWrittenTimes && atMillis >= firstMillis && atMillis < horizonMillis)
                unreadable.found("", new IOException("the catalogue says that the states before " + Instant.ofEpochMilli(horizonMillis) + " have expired"));
            else if (atMillis < fromMillis())
                throw new IOException("the tier has no state of %s%s".formatted(Instant.ofEpochMilli(atMillis), firstMillis == Timeline.NEVER ? ": its catalogue is empty"
                        : ": choose a time from " + Instant.ofEpochMilli(fromMillis()) + " on, where the history of this volume begins, or an earlier volume with --volume"));
            nameAll();
            return this;
        } catch (IOException | RuntimeException e) {
            close();
            throw e;
        }
    }

    /// A map in the same file, for what else must not depend on the memory.
    public <K, V> MVMap<K, V> scratchMap(String name) {
        return tree.openMap("scratch-" + name);
    }

    /// A cursor would hold on to pages that the file may give up while other maps are written for hours.
    public static <K> Iterable<K> keys(MVMap<K, ?> map) {
        return () -> Stream.iterate(map.firstKey(), Objects::nonNull, map::higherKey).iterator();
    }

    /// Takes the lines of one object.
    void add(CatalogueHead head, List<CatalogueInode> some, ObjectTimes.Dated dated) {
        long millis = byWrittenTimes && head.getWrittenMs() != 0 ? head.getWrittenMs() : dated.millis();
        if (head.getWrittenMs() <= atMillis && millis - CLOCK_SKEW_MILLIS > atMillis && !some.isEmpty()) lateObjects++;
        // No object can end states that came after it.
        boolean endsAll = head.getWrittenMs() == 0 || head.getHistoryFromMs() > millis + CLOCK_SKEW_MILLIS;
        horizonMillis = Math.max(horizonMillis, endsAll ? millis : head.getHistoryFromMs());
        misdated |= dated.corrected();
        for (var line : some) {
            boolean hasDate = line.getStoredMs() != 0 && line.getStoredMs() <= dated.futureMillis();
            // Misdated lines keep their order, with a millisecond for each second.
            long earlier = line.getStoredMs() == 0 ? 0 : Math.max(0, head.getWrittenMs() - line.getStoredMs()) / 1000;
            add(hasDate ? line : line.toBuilder().setStoredMs(millis - earlier).build());
        }
    }

    /// Whether an object has a date in the future. Only a compaction keeps that date from becoming believable.
    public boolean isMisdated() {
        return misdated;
    }

    /// Has the tree date lines by their writers' clocks, for a store that has lost its own times.
    CatalogueTree byWrittenTimes(boolean on) {
        byWrittenTimes = on;
        return this;
    }

    /// A node's journal may be on the same file system, and must not find it full.
    void requireRoom() throws IOException {
        long free = scratch.toFile().getUsableSpace();
        if (free < Math.min(LEFT_FREE_BYTES_MAX, scratch.toFile().getTotalSpace() / 10))
            throw new IOException("%s has only %s free, too little for the catalogue: make room, or set CAIRN_SCRATCH to a directory on another disk"
                    .formatted(scratch, Bytes.human(free)));
    }

    void addIfAbsent(CatalogueInode line) {
        inodes.putIfAbsent(line.getIno(), line.toByteArray());
    }

    private void add(CatalogueInode line) {
        if (!Pins.isPin(line)) firstMillis = Math.min(firstMillis, line.getStoredMs());
        if (lines != null) {
            lines.put(key(line.getIno(), Long.toString(lines.sizeAsLong())), line.toByteArray());
        } else if (line.getStoredMs() <= atMillis && !Pins.isPin(line)) {
            var known = inodes.get(line.getIno());
            if (known == null || Timeline.ORDER.compare(parse(known), line) < 0) inodes.put(line.getIno(), line.toByteArray());
        }
    }

    /// The contents and lines of states before this time may have been deleted.
    public long horizonMillis() {
        return horizonMillis;
    }

    /// The time of the oldest state.
    public long fromMillis() {
        return Math.max(horizonMillis, firstMillis);
    }

    /// The number of objects that were written before the tree's time, and that the store dates much later.
    public long lateObjects() {
        return lateObjects;
    }

    /// One for each inode.
    public Iterable<Timeline> timelines(long horizon) {
        return () -> Stream.iterate(lines.firstKey(), Objects::nonNull, key -> lines.higherKey(key.substring(0, 16) + "~"))
                .map(key -> timeline(HexFormat.fromHexDigitsToLong(key, 0, 16), horizon)).iterator();
    }

    public Timeline timeline(long ino, long horizon) {
        var prefix = key(ino, "");
        return Timeline.of(Stream.iterate(lines.ceilingKey(prefix), key -> key != null && key.startsWith(prefix), lines::higherKey)
                .map(lines::get).map(CatalogueTree::parse).toList(), horizon);
    }

    private static CatalogueInode parse(byte[] bytes) {
        try {
            return CatalogueInode.parseFrom(bytes);
        } catch (InvalidProtocolBufferException e) {
            throw new UncheckedIOException("the scratch file of the catalogue is damaged", e);
        }
    }

    /// All of them, also those that are gone.
    public Iterator<CatalogueInode> inodes() {
        return Stream.iterate(inodes.firstKey(), Objects::nonNull, inodes::higherKey).map(inodes::get).map(CatalogueTree::parse).iterator();
    }

    void nameAll() {
        for (var all = inodes(); all.hasNext(); ) {
            var inode = all.next();
            for (var name : inode.getNamesList())
                // The line of a file that has lost its name to another one may come in a later batch.
                names.merge(key(name.getDir(), name.getName()), inode.getIno(), this::winner);
        }
    }

    /// Of two inodes with one name the later line wins, unless only the other has contents. Those count as older then.
    private long winner(long one, long other) {
        var claims = Stream.of(one, other).map(inodes::get).map(CatalogueTree::parse).sorted(CLAIMS).toList();
        var winner = claims.getLast();
        if (lacksContents(claims.getFirst()) && claims.getFirst().getSeq() >= winner.getSeq() && !winner.getCopy().isEmpty())
            inodes.put(winner.getIno(), winner.toBuilder().setOlderCopy(winner.getCopy()).clearCopy().build().toByteArray());
        return winner.getIno();
    }

    /// Whether a restore would have to call this file lost.
    public static boolean lacksContents(CatalogueInode line) {
        return line.getSize() > 0 && line.getCopy().isEmpty() && line.getOlderCopy().isEmpty();
    }

    private static String key(long dir, String name) {
        return HexFormat.of().toHexDigits(dir) + name;
    }

    /// How many inodes have been known, with those that are gone.
    public long size() {
        return inodes.sizeAsLong();
    }

    /// Null when nothing is known of it, or when it is gone.
    public CatalogueInode inode(long ino) {
        var known = inodes.get(ino);
        if (known == null) return null;
        var inode = parse(known);
        return inode.getMode() == 0 ? null : inode;
    }

    public interface Entry {
        void found(String name, CatalogueInode inode) throws IOException;
    }

    /// Null if the directory has no such name.
    public CatalogueInode lookUp(long dir, String name) {
        var ino = names.get(key(dir, name));
        return ino == null ? null : inode(ino);
    }

    public void unlink(long dir, String name) {
        names.remove(key(dir, name));
    }

    /// What is in a directory, by name.
    public void list(long dir, Entry entry) throws IOException {
        var prefix = key(dir, "");
        // No cursor, as in [#keys]: the caller writes to scratch maps meanwhile.
        for (var name = names.ceilingKey(prefix); name != null && name.startsWith(prefix); name = names.higherKey(name))
            entry.found(name.substring(prefix.length()), inode(names.get(name)));
    }

    @Override
    public void close() throws IOException {
        tree.closeImmediately();
    }
}
