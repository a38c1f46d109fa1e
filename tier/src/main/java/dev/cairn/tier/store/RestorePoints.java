package dev.cairn.tier.store;

import static java.nio.charset.StandardCharsets.UTF_8;

import dev.cairn.filesystem.CopyNote;
import dev.cairn.proto.CatalogueHead;
import dev.cairn.proto.CatalogueInode;
import dev.cairn.proto.InodeSample;
import dev.cairn.proto.PointState;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.text.Reason;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.regex.Pattern;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// The restore points of one volume in a store. Their objects have the format of the [Catalogue].
///
///     points/VOLUME/parts/ID-PARENT     lines of inodes as a snapshot had them. They override those of the parent and its ancestors
///     points/VOLUME/at/SECONDS-NR-ID    the marker: the chain that ends with part ID is the volume as snapshot NR saw it
///
/// Each head names its parent's key, and a restore follows only that. The keys repeat the chain, so that expiry needs only a listing.
@NullMarked
public final class RestorePoints {
    static final String PREFIX = "points/";
    private static final Pattern PART = Pattern.compile(".*/parts/([0-9a-f]{32})-([0-9a-f]{32}|0)");
    private static final Pattern MARKER = Pattern.compile(".*/at/([0-9]{1,12})-([0-9]{1,9})-([0-9a-f]{32})");
    private static final String NO_PARENT = "0";

    /// @param moment when the snapshot was made, by the volume's clock
    public record Marker(String key, Instant moment, int snapshotNr, Instant stored) {
        /// Contents that ended at the horizon itself are deleted too.
        public boolean hasExpired(long horizonMillis) {
            return moment.toEpochMilli() <= horizonMillis;
        }
    }

    /// A point has expired, or one of its objects is missing or damaged. Other points may be sound.
    public static final class Unusable extends IOException {
        private static final long serialVersionUID = 1;

        Unusable(String message, @Nullable Throwable cause) {
            super(message, cause);
        }
    }

    private final ObjectStore store;
    private final Catalogue catalogue;
    private final String prefix;

    public RestorePoints(ObjectStore store, String volume) {
        this.store = store;
        catalogue = new Catalogue(store, volume);
        prefix = PREFIX + volume + "/";
    }

    static boolean isPart(String key) {
        return PART.matcher(key).matches();
    }

    private static String group(Pattern pattern, String key, int group) {
        var match = pattern.matcher(key);
        return match.matches() ? match.group(group) : NO_PARENT;
    }

    /// Returns the new part's key.
    ///
    /// @param parent empty for the first part of a chain
    public String addPart(String parent, List<CatalogueInode> lines) throws IOException {
        var key = prefix + "parts/" + UUID.randomUUID().toString().replace("-", "") + "-" + group(PART, parent, 1);
        catalogue.put(key, head(key, parent), lines);
        return key;
    }

    /// Returns the marker's key.
    ///
    /// @param flaw why the point is not the whole volume at one moment; empty if it is
    public String addMarker(PointState.Chain chain, SnapshotInfo snapshot, String flaw) throws IOException {
        var lastPart = chain.getLastPart();
        var key = prefix + "at/" + snapshot.getCreatedSeconds() + "-" + snapshot.getNr() + "-" + group(PART, lastPart, 1);
        var head = head(key, lastPart).setFlaw(flaw);
        if (snapshot.getCaveat().isEmpty()) {
            head.setUncopied(CatalogueHead.Uncopied.newBuilder().addAllInos(chain.getUncopiedList()))
                    .setMissingContents(chain.getMissingContents());
        }
        catalogue.put(key, head, List.of());
        return key;
    }

    private static CatalogueHead.Builder head(String key, String parent) {
        return CatalogueHead.newBuilder().setFormat(Catalogue.FORMAT).setKey(key).setParent(parent);
    }

    /// The oldest first.
    public List<Marker> markers() throws StoreException {
        var found = new ArrayList<Marker>();
        store.list(prefix + "at/", object -> {
            var match = MARKER.matcher(object.key());
            if (match.matches()) {
                found.add(new Marker(object.key(), Instant.ofEpochSecond(Long.parseLong(match.group(1))), Integer.parseInt(match.group(2)),
                        object.stored()));
            }
        });
        found.sort(Comparator.comparing(Marker::moment).thenComparingInt(Marker::snapshotNr));
        return found;
    }

    public CatalogueHead readHead(Marker marker) throws IOException {
        return read(marker.key).head();
    }

    /// Whether a line of a point's chain has an outdated copy, even if a later line overrides it.
    ///
    /// @param clean the keys whose chains have none. Points share most parts, so the caller keeps this set between its questions
    public boolean mentionsOlderCopy(Marker marker, Set<String> clean) throws IOException {
        var seen = new HashSet<String>();
        for (var key = marker.key; !key.isEmpty() && !clean.contains(key) && seen.add(key); ) {
            var parsed = read(key);
            if (parsed.inodes().stream().anyMatch(line -> !line.getOlderCopy().isEmpty())) {
                return true;
            }
            key = parsed.head().getParent();
        }
        clean.addAll(seen);
        return false;
    }

    /// Reads from the parts what a chain of version 0.6 has not recorded.
    ///
    /// @param known the answers by part, which the caller keeps between its questions
    public InodeSample readMissingContents(String lastPart, Map<String, InodeSample> known) throws IOException {
        var sample = InodeSample.getDefaultInstance();
        for (var key : chain(lastPart).reversed()) {
            sample = known.containsKey(key) ? known.get(key) : MissingContents.after(sample, read(key).inodes());
            known.put(key, sample);
        }
        return sample;
    }

    /// The keys of these markers and their parts, each with the moment of the newest point that needs it.
    ///
    /// @param markers the oldest first
    public Map<String, Instant> objectsOf(List<Marker> markers) throws StoreException {
        var moments = new TreeMap<String, Instant>();
        var parts = markers.isEmpty() ? new HashMap<String, String>() : partsById();
        for (var marker : markers.reversed()) {
            moments.put(marker.key, marker.moment);
            removeChain(parts, group(MARKER, marker.key, 3)).forEach(key -> moments.put(key, marker.moment));
        }
        return moments;
    }

    private Map<String, String> partsById() throws StoreException {
        var parts = new HashMap<String, String>();
        store.list(prefix + "parts/", object -> parts.put(group(PART, object.key(), 1), object.key()));
        parts.remove(NO_PARENT);
        return parts;
    }

    private static List<String> removeChain(Map<String, String> partsById, String lastId) {
        var chain = new ArrayList<String>();
        for (var key = partsById.remove(lastId); key != null; key = partsById.remove(group(PART, key, 2))) {
            chain.add(key);
        }
        return chain;
    }

    /// The keys of a part and its ancestors; none if one of them is missing.
    public List<String> chain(String lastPart) throws StoreException {
        var chain = removeChain(partsById(), group(PART, lastPart, 1));
        return chain.isEmpty() || group(PART, chain.getLast(), 2).equals(NO_PARENT) ? chain : List.of();
    }

    /// Deletes the markers of the points up to a time.
    public void expire(long horizonMillis) throws StoreException {
        delete(markers().stream().filter(marker -> marker.hasExpired(horizonMillis)).map(Marker::key).toList());
    }

    /// Deletes the parts that neither a marker nor the chain of `lastPart` has. No agent may add a part meanwhile.
    public void deleteUnusedParts(String lastPart) throws StoreException {
        var parts = partsById();
        removeChain(parts, group(PART, lastPart, 1));
        markers().forEach(marker -> removeChain(parts, group(MARKER, marker.key, 3)));
        delete(List.copyOf(parts.values()));
    }

    private void delete(List<String> keys) throws StoreException {
        if (!keys.isEmpty()) {
            store.delete(keys);
        }
    }

    private Catalogue.Parsed read(String key) throws IOException {
        try {
            return parse(key);
        } catch (IOException e) {
            if (e instanceof StoreException trouble && (trouble.mayWorkLater() || trouble.kind() == StoreException.Kind.COLD)) {
                throw e;
            }
            throw new Unusable(Reason.of(e), e);
        }
    }

    private Catalogue.Parsed parse(String key) throws IOException {
        long size = key.startsWith(prefix) && (isPart(key) || MARKER.matcher(key).matches()) ? store.size(key) : -1;
        if (size < 0) {
            throw new IOException(store + "/" + key + " is missing, and a restore point needs it");
        }
        var parsed = catalogue.parse(key, size);
        if (!parsed.head().getKey().equals(key)) {
            throw new IOException(store + "/" + key + " has the lines of another object: somebody has swapped it");
        }
        return parsed;
    }

    /// Hears the lines of one object.
    public interface Lines {
        void accept(List<CatalogueInode> lines) throws IOException;
    }

    /// Reads a marker or a part, and then its ancestors. Throws if one is missing or damaged.
    public void readChain(String last, Lines each) throws IOException {
        var seen = new HashSet<String>();
        for (var key = last; !key.isEmpty(); ) {
            if (!seen.add(key)) {
                throw new Unusable(store + "/" + key + " is its own ancestor: somebody has changed it", null);
            }
            var parsed = read(key);
            each.accept(parsed.inodes());
            key = parsed.head().getParent();
        }
    }

    /// Asks for all objects that a lifecycle rule has made cold, and throws while some cannot be read yet.
    public void thaw() throws StoreException {
        var keys = new ArrayList<String>();
        store.list(prefix, object -> keys.add(object.key()));
        catalogue.thaw(keys);
    }

    /// The tree of a point. The caller closes it.
    ///
    /// @param versions the volume's catalogue, from [CatalogueTree#ofVersions]
    public CatalogueTree tree(Marker marker, CatalogueTree versions, Path scratch) throws IOException {
        if (marker.hasExpired(versions.horizonMillis())) {
            throw new Unusable("the restore point of " + marker.moment + " has expired", null);
        }
        var tree = new CatalogueTree(scratch);
        try {
            readChain(marker.key, lines -> {
                tree.requireRoom();
                lines.forEach(line -> tree.addIfAbsent(relocated(line, versions)));
            });
            tree.nameAll();
            return tree;
        } catch (IOException | RuntimeException e) {
            tree.close();
            throw e;
        }
    }

    /// Repacking and the replacement of a bad copy move contents without a change of the file. Only the catalogue hears of that.
    private static CatalogueInode relocated(CatalogueInode line, CatalogueTree versions) {
        var known = copyOf(line);
        for (var span : versions.timeline(line.getIno(), versions.horizonMillis()).spans().reversed()) {
            var copy = copyOf(span.line());
            byte[] note = copy.getBytes(UTF_8);
            if (copy.isEmpty() || CopyNote.location(note) == null) {
                continue;
            }
            boolean isMoved = !known.isEmpty() && hasSameContents(known.getBytes(UTF_8), note);
            if (line.getCopy().isEmpty() ? CopyNote.of(note).version() == line.getDataVersion() : isMoved) {
                return line.toBuilder().clearOlderCopy().setCopy(copy).build();
            }
            if (isMoved) {
                return line.toBuilder().setOlderCopy(copy).build();
            }
        }
        return line;
    }

    private static String copyOf(CatalogueInode line) {
        return line.getCopy().isEmpty() ? line.getOlderCopy() : line.getCopy();
    }

    /// A volume that was set back to an old image gives a version's number to other contents. Sums show that unless the holes differ.
    private static boolean hasSameContents(byte[] note, byte[] otherNote) {
        var one = CopyNote.location(note);
        var other = CopyNote.location(otherNote);
        return one != null && other != null && CopyNote.of(note).equals(CopyNote.of(otherNote))
                && (one.sum().equals(other.sum()) || !one.mapSum().equals(other.mapSum()));
    }
}
