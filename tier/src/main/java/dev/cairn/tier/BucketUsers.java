package dev.cairn.tier;

import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.ObjectStore;
import dev.cairn.tier.store.StoreException;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.regex.Pattern;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// The volumes that use a prefix of a bucket. A restored volume shares objects with its origin, and neither can see what the other
/// needs. So **nobody deletes contents while the bucket has another user**.
///
///     volumes/FSID         "cairn-volume 1 ORIGIN": stored before the volume reads a catalogue or stores contents
///     volumes/FSID.gone    an operator has said that the volume no longer exists
///
/// A catalogue counts as a use too, because agents of format 2 store nothing else.
public final class BucketUsers {
    private static final Logger LOG = LoggerFactory.getLogger(BucketUsers.class);
    private static final String PREFIX = "volumes/";
    private static final String GONE = ".gone";
    private static final String HEAD = "cairn-volume 1 ";
    private static final Pattern KEY = Pattern.compile("volumes/([0-9a-f]{1,16})(\\.gone)?");

    private final ObjectStore store;
    private final String own;
    private volatile boolean registered;

    /// `own` is this volume's fsid in hexadecimal.
    public BucketUsers(ObjectStore store, String own) {
        this.store = store;
        this.own = own;
    }

    /// The key by which a volume says that it uses the prefix.
    public static String key(String volume) {
        return PREFIX + volume;
    }

    /// The other volumes that may be alive, and when each last stored something.
    public SortedMap<String, Instant> others() throws StoreException {
        var volumes = new TreeMap<>(Catalogue.volumes(store));
        markers(false).forEach((volume, stored) -> volumes.merge(volume, stored, (a, b) -> a.isAfter(b) ? a : b));
        markers(true).forEach((volume, forgotten) -> volumes.computeIfPresent(volume, (_, last) -> last.isAfter(forgotten) ? last : null));
        volumes.remove(own);
        return volumes;
    }

    /// Changes when a volume registers or is declared gone. Unlike [#others], it does not list the catalogues.
    public List<Map<String, Instant>> markers() throws StoreException {
        return List.of(markers(false), markers(true));
    }

    /// The volumes that an operator has declared gone.
    public Set<String> forgotten() throws StoreException {
        return markers(true).keySet();
    }

    private Map<String, Instant> markers(boolean gone) throws StoreException {
        var found = new TreeMap<String, Instant>();
        store.list(PREFIX, object -> {
            var key = KEY.matcher(object.key());
            if (key.matches() && object.key().endsWith(GONE) == gone) {
                found.put(key.group(1), object.stored());
            }
        });
        return found;
    }

    /// Says that this volume is about to be restored from another one.
    public void registerAsGuestOf(String origin) throws IOException {
        put(own, HEAD + origin);
    }

    /// Says that this volume is alive. Unless `again` is set, only the first call asks the store.
    public void register(boolean again) throws IOException {
        if (registered && !again) {
            return;
        }
        if (!markers(false).containsKey(own)) {
            put(own, HEAD + "-");
        }
        if (forgotten().contains(own)) {
            LOG.error("this volume was declared gone in {}: another volume may have deleted its copies since", store);
            // Credentials may be unable to delete. A marker that is newer than the declaration overrides it, too.
            put(own, HEAD + "-");
            try {
                store.delete(List.of(PREFIX + own + GONE));
            } catch (StoreException e) {
                LOG.warn("the declaration stays: {}", e.getMessage());
            }
        }
        registered = true;
    }

    /// Records that another volume is gone.
    public void forget(String volume, boolean force) throws IOException {
        if (checkForget(volume, force)) {
            put(volume + GONE, HEAD + own);
        }
    }

    /// Without `force` it refuses what looks like a mistake. Returns false if the volume is forgotten already.
    public boolean checkForget(String volume, boolean force) throws IOException {
        var others = others();
        if (!others.containsKey(volume)) {
            if (!volume.equals(own) && forgotten().contains(volume)) {
                return false;
            }
            throw new IOException("%s is not another volume in %s; the others are %s".formatted(volume, store, others.keySet()));
        }
        if (!force && !isRestoredFrom(volume, own)) {
            if (!isRestoredFrom(own, volume)) {
                throw new IOException("the bucket does not show that this volume was restored from " + volume
                        + ", so all of that volume's contents may be deleted: add --force if you want that");
            }
            if (others.get(volume).isAfter(markers(false).get(own))) {
                throw new IOException("volume %s wrote to the bucket at %s, after the restore: add --force if it is really gone"
                        .formatted(volume, others.get(volume)));
            }
        }
        return true;
    }

    public boolean isRestoredFrom(String volume, String origin) throws StoreException {
        return originOf(volume).equals(Optional.of(origin));
    }

    private Optional<String> originOf(String volume) throws StoreException {
        long size = store.size(PREFIX + volume);
        if (size <= HEAD.length() || size > HEAD.length() + 17) {
            return Optional.empty();
        }
        var found = new byte[(int) size];
        store.read(PREFIX + volume, 0, MemorySegment.ofArray(found));
        return Optional.of(new String(found, StandardCharsets.US_ASCII)).filter(line -> line.matches(HEAD + "[0-9a-f]+\n"))
                .map(line -> line.substring(HEAD.length()).strip());
    }

    /// The volumes that this one descends from by restores, the oldest first.
    public List<String> origins() throws StoreException {
        var chain = new ArrayList<>(List.of(own));
        for (var next = originOf(own); next.isPresent() && !chain.contains(next.get()); next = originOf(next.get())) {
            chain.addFirst(next.get());
        }
        return chain.subList(0, chain.size() - 1);
    }

    /// When a volume that is gone may have stored objects, by the store's clock.
    ///
    /// @param from [Instant#MIN] unless it was restored from this volume
    public record Tenure(String volume, Instant from, Instant until) {}

    public List<Tenure> formerTenures() throws StoreException {
        var tenures = new ArrayList<Tenure>();
        for (var gone : markers(true).entrySet()) {
            var from = Instant.MIN;
            try {
                from = isRestoredFrom(gone.getKey(), own) ? markers(false).getOrDefault(gone.getKey(), from) : from;
            } catch (StoreException e) {
                // An intruder may have overwritten the marker. The longest tenure keeps the most.
                if (e.kind() == StoreException.Kind.UNREACHABLE) {
                    throw e;
                }
            }
            tenures.add(new Tenure(gone.getKey(), from, gone.getValue()));
        }
        return tenures;
    }

    private void put(String name, String line) throws IOException {
        store.put(PREFIX + name, ObjectStore.Contents.of(bytes(line)));
    }

    private static byte[] bytes(String line) {
        return (line + "\n").getBytes(StandardCharsets.US_ASCII);
    }
}
