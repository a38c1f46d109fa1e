package dev.cairn.tier.store;

import com.google.protobuf.ByteString;
import dev.cairn.proto.CatalogueHead;
import dev.cairn.proto.CatalogueInode;
import dev.cairn.text.Json;
import dev.cairn.tier.store.ObjectStore.Contents;
import dev.cairn.tier.store.ObjectStore.StoredObject;
import java.io.BufferedReader;
import java.io.BufferedWriter;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.OutputStreamWriter;
import java.lang.foreign.MemorySegment;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.UUID;
import java.util.stream.LongStream;
import java.util.zip.GZIPInputStream;
import java.util.zip.GZIPOutputStream;

/// The catalogue in a tier's bucket: see `cairn/catalogue.proto`. [CatalogueTree] puts its objects together.
public final class Catalogue {
    static final String PREFIX = "catalogue/";
    private static final int FORMAT = 1, INODES_PER_OBJECT = 50_000, SMALL_BYTES = 1 << 20, SMALL_MANY = 200;
    /// An object that was written down late may have a file that others know as gone.
    private static final Duration GONE_REMEMBERED = Duration.ofDays(1);

    private final ObjectStore store;
    /// How the keys of its objects begin.
    private final String prefix;

    /// @param volume its fsid
    public Catalogue(ObjectStore store, String volume) {
        this.store = store;
        prefix = PREFIX + volume + "/";
    }

    public void write(List<CatalogueInode> inodes) throws IOException {
        var bytes = new ByteArrayOutputStream();
        try (var out = new BufferedWriter(new OutputStreamWriter(new GZIPOutputStream(bytes), StandardCharsets.UTF_8))) {
            out.append(Json.sparse(CatalogueHead.newBuilder().setFormat(FORMAT))).append('\n');
            for (var inode : inodes) out.append(Json.sparse(inode)).append('\n');
        }
        long seq = inodes.stream().mapToLong(CatalogueInode::getSeq).max().orElse(0);
        store.put("%s%016x-%s".formatted(prefix, seq, UUID.randomUUID()), Contents.of(bytes.toByteArray()));
    }

    interface Reader {
        void inode(CatalogueInode inode) throws IOException;
    }

    void read(StoredObject object, Reader reader) throws IOException {
        var bytes = new byte[Math.toIntExact(object.size())];
        store.read(object.key(), 0, MemorySegment.ofArray(bytes));
        // gzip has a sum of its own.
        try (var in = new BufferedReader(new InputStreamReader(new GZIPInputStream(new ByteArrayInputStream(bytes), 1 << 16), StandardCharsets.UTF_8))) {
            var first = in.readLine();
            if (first == null) throw new IOException("it is empty");
            var head = Json.read(first, CatalogueHead.newBuilder());
            if (head.getFormat() != FORMAT) throw new IOException("it has format " + head.getFormat() + ", and this version of Cairn reads " + FORMAT + ": use a newer one");
            for (String line; (line = in.readLine()) != null; ) reader.inode(checked(Json.read(line, CatalogueInode.newBuilder()).build()));
        } catch (StoreException e) {
            throw e;
        } catch (IOException e) {
            throw new IOException(store + "/" + object.key() + " cannot be read: " + e.getMessage(), e);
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

    /// Asks for all cold objects at once.
    ///
    /// @throws StoreException when some cannot be read yet
    void thaw(List<StoredObject> objects) throws StoreException {
        int coming = 0;
        for (var object : objects) if (store.thaw(object.key()) == ObjectStore.Thaw.COMING) coming++;
        if (coming > 0) throw new StoreException(StoreException.Kind.COLD, coming + " objects of the catalogue in " + store
                + " are thawing from a cold storage class: run this command again in some hours, and within three days", null);
    }

    List<StoredObject> objects() throws StoreException {
        var objects = new ArrayList<StoredObject>();
        store.list(prefix, objects::add);
        return objects;
    }

    /// The volumes that a bucket has a catalogue of, and when it was last written to. There is more than one when a volume has been rebuilt: the
    /// new one goes on in the same place.
    public static SortedMap<String, Instant> volumes(ObjectStore store) throws StoreException {
        var volumes = new TreeMap<String, Instant>();
        store.list(PREFIX, object -> volumes.merge(object.key().split("/")[1], object.stored(), (a, b) -> a.isAfter(b) ? a : b));
        return volumes;
    }

    /// Puts the objects together when there are many small ones: as much again has been written since the last time.
    ///
    /// @param scratch as for [#compact]
    public void compactIfMany(Path scratch) throws IOException {
        var objects = objects();
        var small = objects.stream().mapToLong(StoredObject::size).filter(bytes -> bytes < SMALL_BYTES).toArray();
        long all = objects.stream().mapToLong(StoredObject::size).sum();
        if (small.length < SMALL_MANY || LongStream.of(small).sum() < all / 2) return;
        try {
            compact(scratch);
        } catch (StoreException e) {
            // Another agent has just done it, and deleted what this one was about to read. Or a lifecycle rule has made
            // objects cold: a thaw costs more than compacting saves.
            if (e.kind() != StoreException.Kind.GONE && e.kind() != StoreException.Kind.COLD) throw e;
        }
    }

    /// Puts all that there is by now together, so that a reader has less to do. Others may write meanwhile, and may do the same.
    ///
    /// @param scratch a directory with room for all of it
    public void compact(Path scratch) throws IOException {
        var objects = objects();
        try (var tree = new CatalogueTree(scratch)) {
            for (var object : objects) read(object, tree::add);
            long forgotten = Instant.now().minus(GONE_REMEMBERED).getEpochSecond();
            var some = new ArrayList<CatalogueInode>();
            for (var inodes = tree.inodes(); inodes.hasNext(); ) {
                var inode = inodes.next();
                if (inode.getMode() != 0 || inode.getCtimeSec() > forgotten) some.add(inode);
                if (some.size() == INODES_PER_OBJECT || !inodes.hasNext()) {
                    write(some);
                    some.clear();
                }
            }
        }
        store.delete(objects.stream().map(StoredObject::key).toList());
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
