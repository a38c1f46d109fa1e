package dev.cairn.tier.store;

import com.google.protobuf.ByteString;
import dev.cairn.proto.CatalogueHead;
import dev.cairn.proto.CatalogueInode;
import dev.cairn.text.Json;
import dev.cairn.tier.store.ObjectStore.Contents;
import java.io.BufferedReader;
import java.io.BufferedWriter;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.OutputStreamWriter;
import java.io.Writer;
import java.lang.foreign.MemorySegment;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.LongSummaryStatistics;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import java.util.stream.Gatherers;
import java.util.stream.StreamSupport;
import java.util.zip.GZIPInputStream;
import java.util.zip.GZIPOutputStream;
import org.h2.mvstore.MVMap;

/// The catalogue in a tier's bucket: see `cairn/catalogue.proto`. [CatalogueTree] puts its objects together.
///
/// Nothing refers to these objects, so a missing one would silently give an older tree. In an encrypted bucket each has an empty receipt,
/// `receipts/VOLUME/NAME`, which is stored after it and deleted before it. Other buckets have none, because older agents would leave them.
public final class Catalogue {
    /// Where agents put a catalogue together.
    public static final Path SCRATCH = Path.of(Optional.ofNullable(System.getenv("CAIRN_SCRATCH")).filter(dir -> !dir.isEmpty()).orElse("/var/tmp"));
    static final String PREFIX = "catalogue/";
    static final String RECEIPTS = "receipts/";
    private static final Pattern KEY = Pattern.compile(".*/([0-9a-f]{16})-[0-9a-f-]{36}");
    private static final int DELETED_AT_ONCE = 1000;
    static final int FORMAT = 1;
    private static final int INODES_PER_OBJECT = 50_000, SMALL_BYTES = 1 << 20, SMALL_MANY = 200;
    /// An object that was written down late may have a file that others know as gone.
    private static final Duration GONE_REMEMBERED = Duration.ofDays(1), GONE_REMEMBERED_IN_HISTORY = Duration.ofDays(30);
    private static final Duration REFUSAL_REMEMBERED = Duration.ofDays(7);

    private final ObjectStore store;
    /// How the keys of its objects begin.
    private final String prefix;
    private final InstantSource clock;
    private final Supplier<HistoryPolicy> history;
    private volatile Instant mayDeleteAfter = Instant.MIN;

    /// @param volume its fsid
    public Catalogue(ObjectStore store, String volume) {
        this(store, volume, InstantSource.system(), () -> HistoryPolicy.NONE);
    }

    public Catalogue(ObjectStore store, String volume, InstantSource clock, Supplier<HistoryPolicy> history) {
        this.clock = clock;
        this.history = history;
        this.store = store;
        prefix = PREFIX + volume + "/";
    }

    /// @return the key of the new object
    public String write(List<CatalogueInode> inodes) throws IOException {
        return write(head(), inodes);
    }

    /// Says that states before this time can no longer be restored.
    public String writeHorizon(long horizonMillis) throws IOException {
        return write(head().setHistoryFromMs(horizonMillis), List.of());
    }

    private CatalogueHead.Builder head() {
        var policy = history.get();
        // A clock that has fallen back for years would make the versions that these lines replace look expired.
        long reached = policy.reachedSeconds() * 1000;
        return CatalogueHead.newBuilder().setFormat(FORMAT).setWrittenMs(policy.keeps() ? clock.millis() : 0)
                .setNotBeforeMs(clock.millis() < reached - Duration.ofDays(2).toMillis() ? reached : 0);
    }

    private String write(CatalogueHead.Builder head, List<CatalogueInode> inodes) throws IOException {
        var key = "%s%016x-%s".formatted(prefix, newestSeq(inodes), UUID.randomUUID());
        put(key, head, inodes);
        if (store.isEncrypted()) store.put(receipt(key), Contents.of(new byte[0]));
        return key;
    }

    /// Puts an object without lines in the place of a bad one. Unlike a deletion, that works with credentials that may not delete.
    public void empty(String key) throws IOException {
        if (!KEY.matcher(key).matches()) throw new IOException(store + "/" + key + " is not an object of Cairn's: move it elsewhere");
        put(key, head(), List.of());
    }

    private static long newestSeq(List<CatalogueInode> inodes) {
        return inodes.stream().mapToLong(CatalogueInode::getSeq).max().orElse(0);
    }

    void put(String key, CatalogueHead.Builder head, List<CatalogueInode> inodes) throws IOException {
        var bytes = new ByteArrayOutputStream();
        try (var out = new BufferedWriter(new OutputStreamWriter(new GZIPOutputStream(bytes), StandardCharsets.UTF_8))) {
            out.append(Json.sparse(head)).append('\n');
            for (var inode : inodes) out.append(Json.sparse(inode)).append('\n');
        }
        store.put(key, Contents.of(bytes.toByteArray()));
    }

    private static String receipt(String key) {
        return RECEIPTS + key.substring(PREFIX.length());
    }

    /// Hears of an object that is missing or damaged. It throws to end the reading.
    public interface Unreadable {
        Unreadable FAIL = (_, why) -> {
            throw why;
        };

        void found(String key, IOException why) throws IOException;
    }

    /// An object that may be sound, but that this process cannot read.
    public static final class Unsupported extends IOException {
        private static final long serialVersionUID = 1;

        Unsupported(String message) {
            super(message);
        }
    }

    /// Adds no line to the tree before the whole object has matched gzip's sum.
    private CatalogueHead read(String key, long size, ObjectTimes times, CatalogueTree tree) throws IOException {
        var parsed = parse(key, size);
        tree.add(parsed.head, parsed.inodes, times.of(key, parsed.head));
        return parsed.head;
    }

    record Parsed(CatalogueHead head, List<CatalogueInode> inodes) {}

    Parsed parse(String key, long size) throws IOException {
        if (size > Runtime.getRuntime().maxMemory() / 2) throw new Unsupported(store + "/" + key + " is too large for a catalogue");
        var bytes = new byte[Math.toIntExact(size)];
        store.read(key, 0, MemorySegment.ofArray(bytes));
        try (var in = new BufferedReader(new InputStreamReader(new GZIPInputStream(new ByteArrayInputStream(bytes), 1 << 16), StandardCharsets.UTF_8))) {
            var first = in.readLine();
            if (first == null) throw new IOException("it is empty");
            var head = Json.read(first, CatalogueHead.newBuilder()).build();
            if (head.getFormat() != FORMAT) {
                // Damage can look like another format, until the sum at the end shows it.
                in.transferTo(Writer.nullWriter());
                throw new Unsupported("%s/%s cannot be read: it has format %d, and this version of Cairn reads %d: use a newer one"
                        .formatted(store, key, head.getFormat(), FORMAT));
            }
            var inodes = new ArrayList<CatalogueInode>();
            for (String line; (line = in.readLine()) != null; ) inodes.add(checked(Json.read(line, CatalogueInode.newBuilder()).build()));
            var name = KEY.matcher(key);
            if (!inodes.isEmpty() && name.matches() && HexFormat.fromHexDigitsToLong(name.group(1)) != newestSeq(inodes))
                throw new IOException("it has the lines of another object: somebody has swapped it");
            return new Parsed(head, inodes);
        } catch (Unsupported e) {
            throw e;
        } catch (IOException e) {
            throw new IOException(store + "/" + key + " cannot be read: " + (e instanceof EOFException ? "it ends too early" : e.getMessage()), e);
        }
    }

    /// Who restores a volume makes files of these names, as root. Whoever can write to the bucket shall not choose where.
    private static CatalogueInode checked(CatalogueInode inode) throws IOException {
        for (var name : inode.getNamesList()) {
            var text = new String(bytes(name.getName()), StandardCharsets.ISO_8859_1);
            if (text.isEmpty() || text.equals(".") || text.equals("..") || text.contains("/") || text.contains("\0"))
                throw new IOException("inode " + inode.getIno() + " is called '" + text + "' there, which is not a valid file name");
        }
        return inode;
    }

    /// Reads all objects into a tree. Their keys are kept in the tree's file, so the memory does not depend on their number.
    /// A second call with the same tree reads the objects that have come since.
    ///
    /// @param thaws whether cold objects are asked for
    /// @return the keys of the objects, and whether each may be deleted once its lines are stored elsewhere
    public MVMap<String, Boolean> readAll(CatalogueTree tree, boolean thaws, BiConsumer<Integer, Integer> progress, Unreadable unreadable) throws IOException {
        return readAll(tree, thaws, false, progress, unreadable);
    }

    /// @param skipsCovered whether to leave out objects that have been put together. A [PastBucket] still lists them
    MVMap<String, Boolean> readAll(CatalogueTree tree, boolean thaws, boolean skipsCovered, BiConsumer<Integer, Integer> progress, Unreadable unreadable)
            throws IOException {
        MVMap<String, Long> newestFirst = tree.scratchMap("newest-first");
        MVMap<String, Long> sizes = tree.scratchMap("sizes");
        var times = new ObjectTimes(tree.scratchMap("times"), clock);
        MVMap<String, Boolean> read = tree.scratchMap("read");
        MVMap<String, Boolean> settled = tree.scratchMap("settled");
        // The receipt of a young object may be on its way, and would be left without the object.
        var old = store.isEncrypted() ? clock.instant().minus(GONE_REMEMBERED) : Instant.MAX;
        store.list(prefix, object -> {
            sizes.put(object.key(), object.size());
            times.add(object.key(), object.stored());
            newestFirst.put(HexFormat.of().toHexDigits(~object.stored().toEpochMilli()) + object.key(), object.stored().toEpochMilli());
            settled.put(object.key(), object.stored().isBefore(old));
        });
        MVMap<String, Long> unlisted = tree.scratchMap("unlisted");
        if (store.isEncrypted())
            store.list(receipt(prefix), receipt -> {
                var key = PREFIX + receipt.key().substring(RECEIPTS.length());
                if (sizes.containsKey(key)) settled.put(key, true);
                else unlisted.put(key, receipt.stored().toEpochMilli());
            });
        int done = 0;
        long covered = Long.MIN_VALUE;
        for (var entry : CatalogueTree.keys(newestFirst)) {
            var key = entry.substring(16);
            var stored = Instant.ofEpochMilli(newestFirst.get(entry));
            if (stored.toEpochMilli() < covered) break;
            if (read.put(key, true) != null) continue;
            tree.requireRoom();
            progress.accept(done++, sizes.size());
            try {
                try {
                    var head = read(key, sizes.get(key), times, tree);
                    if (skipsCovered && head.getCoversBeforeMs() < stored.toEpochMilli()) covered = Math.max(covered, head.getCoversBeforeMs());
                } catch (StoreException e) {
                    if (!thaws || e.kind() != StoreException.Kind.COLD) throw e;
                    thaw(CatalogueTree.keys(sizes));
                    read(key, sizes.get(key), times, tree);
                }
            } catch (IOException e) {
                if (e instanceof StoreException trouble && (trouble.mayWorkLater() || trouble.kind() == StoreException.Kind.COLD)) throw e;
                // A stray file has no lines to lose, and is not Cairn's to delete.
                if (KeyKinds.isCatalogue(key)) unreadable.found(key, e);
                else settled.remove(key);
            }
        }
        for (var key : CatalogueTree.keys(unlisted))
            // Another agent may have written or deleted both since the first listing.
            if (unlisted.get(key) >= covered && KeyKinds.isCatalogue(key) && isLost(key))
                unreadable.found(key, new StoreException(StoreException.Kind.GONE, store + "/" + key + " is missing: somebody has deleted a part of the catalogue", null));
        return settled;
    }

    /// Whether an object has gone without its receipt. Compacting deletes both.
    public boolean isLost(String key) throws StoreException {
        return store.isEncrypted() && store.size(key) < 0 && store.size(receipt(key)) >= 0;
    }

    /// Asks for all cold objects at once.
    ///
    /// @throws StoreException when some cannot be read yet
    void thaw(Iterable<String> keys) throws StoreException {
        int coming = 0;
        for (var key : keys) if (store.thaw(key) == ObjectStore.Thaw.COMING) coming++;
        if (coming > 0) throw new StoreException(StoreException.Kind.COLD, coming + " objects of the catalogue in " + store
                + " are thawing from a cold storage class: run this command again in some hours, and within three days", null);
    }

    public void list(Consumer<ObjectStore.StoredObject> each) throws StoreException {
        store.list(prefix, each);
    }

    /// The number of objects and their bytes.
    public LongSummaryStatistics sizes() throws StoreException {
        var sizes = new LongSummaryStatistics();
        store.list(prefix, object -> sizes.accept(object.size()));
        return sizes;
    }

    /// The volumes that a bucket has a catalogue of, and when it was last written to. There is more than one when a volume has been rebuilt: the
    /// new one goes on in the same place.
    public static SortedMap<String, Instant> volumes(ObjectStore store) throws StoreException {
        var volumes = new TreeMap<String, Instant>();
        store.list(PREFIX, object -> {
            if (KeyKinds.isCatalogue(object.key())) volumes.merge(object.key().split("/")[1], object.stored(), (a, b) -> a.isAfter(b) ? a : b);
        });
        return volumes;
    }

    /// Lists the objects below `catalogue/` whose names no agent has made.
    public static void strays(ObjectStore store, Consumer<String> each) throws StoreException {
        store.list(PREFIX, object -> {
            if (!KeyKinds.isCatalogue(object.key())) each.accept(object.key());
        });
    }

    /// Puts the objects together when there are many small ones: as much again has been written since the last time.
    ///
    /// @param scratch as for [#compact]
    public void compactIfMany(Path scratch) throws IOException {
        if (!mayDelete()) return;
        var all = new LongSummaryStatistics();
        var small = new LongSummaryStatistics();
        store.list(prefix, object -> {
            all.accept(object.size());
            if (object.size() < SMALL_BYTES) small.accept(object.size());
        });
        if (small.getCount() >= SMALL_MANY && small.getSum() >= all.getSum() / 2) compactIfAllowed(scratch);
    }

    private boolean mayDelete() {
        return clock.instant().isAfter(mayDeleteAfter);
    }

    public void compactIfAllowed(Path scratch) throws IOException {
        if (!mayDelete()) return;
        try {
            // Without the right to delete, each compaction would only add another copy of the catalogue.
            delete(List.of(prefix + "none"));
            compact(scratch);
        } catch (StoreException e) {
            // Another agent has just done it, and deleted what this one was about to read. Or a lifecycle rule has made
            // objects cold: a thaw costs more than compacting saves.
            if (e.kind() != StoreException.Kind.GONE && e.kind() != StoreException.Kind.COLD && mayDelete()) throw e;
        }
    }

    private void delete(List<String> keys) throws StoreException {
        boolean hasReceipts = store.isEncrypted();
        try {
            if (hasReceipts) store.delete(keys.stream().map(Catalogue::receipt).toList());
            store.delete(keys);
        } catch (StoreException e) {
            if (e.kind() == StoreException.Kind.DENIED) mayDeleteAfter = clock.instant().plus(REFUSAL_REMEMBERED);
            throw e;
        }
    }

    /// Puts all that there is by now together, so that a reader has less to do. Others may write meanwhile, and may do the same.
    ///
    /// @param scratch a directory with room for all of it
    public void compact(Path scratch) throws IOException {
        // This clock would take all recent lines for misdated, and store that for good.
        if (history.get().isBehind(clock.instant())) return;
        // The store's clock may be behind, and an object may be on its way while the others are listed.
        long covered = clock.millis() - 4 * CatalogueTree.CLOCK_SKEW_MILLIS;
        try (var tree = CatalogueTree.ofVersions(scratch)) {
            var objects = readAll(tree, false, (_, _) -> {}, Unreadable.FAIL);
            var policy = history.get();
            var head = head().setHistoryFromMs(tree.horizonMillis());
            var written = new ArrayList<String>();
            var some = new ArrayList<CatalogueInode>();
            for (var timeline : tree.timelines(head.getWrittenMs() == 0 ? Timeline.NEVER : tree.horizonMillis())) {
                if (some.size() >= INODES_PER_OBJECT) {
                    written.add(write(head, some));
                    some.clear();
                }
                if (!isForgotten(timeline, policy)) timeline.spans().forEach(span -> some.add(span.line()));
            }
            written.add(write(head.setCoversBeforeMs(policy.locks() ? covered : 0), some));
            if (policy.locks()) store.retainAll(written, policy.lockedUntil(clock.instant()), policy.isCompliance());
            var replaced = StreamSupport.stream(CatalogueTree.keys(objects).spliterator(), false).filter(objects::get);
            for (var keys = replaced.gather(Gatherers.windowFixed(DELETED_AT_ONCE)).iterator(); keys.hasNext(); ) delete(keys.next());
        }
    }

    /// Whether the catalogue need no longer say that an inode is gone. With a history that line outlasts the inode's other lines, because
    /// a lock can keep their objects, and the file would be back.
    public boolean isForgotten(Timeline timeline, HistoryPolicy policy) {
        var line = timeline.present();
        if (line.getMode() != 0 || timeline.spans().size() > 1) return false;
        return policy.keeps() ? timeline.expiredMillis() == Timeline.NEVER && line.getStoredMs() < clock.millis() - GONE_REMEMBERED_IN_HISTORY.toMillis()
                : line.getCtimeSec() <= clock.instant().minus(GONE_REMEMBERED).getEpochSecond();
    }

    // ---- names

    /// See `cairn/catalogue.proto`.
    public static String text(ByteString bytes) {
        return bytes.isValidUtf8() ? bytes.toStringUtf8() : "\0" + bytes.toString(StandardCharsets.ISO_8859_1);
    }

    public static byte[] bytes(String text) {
        return text.startsWith("\0") ? text.substring(1).getBytes(StandardCharsets.ISO_8859_1) : text.getBytes(StandardCharsets.UTF_8);
    }
}
