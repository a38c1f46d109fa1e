package dev.cairn.tier.store;

import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// An empty object, `locks/VOLUME/MADE-UNTIL`, which says that the volume's catalogue, its restore points and their contents are locked
/// until that second or until they expire, and that agents lock what they add. UNTIL is 0 when they stop doing so.
public record Seal(String volume, long madeMillis, long untilSeconds) {
    static final String PREFIX = "locks/";
    private static final Pattern KEY = Pattern.compile(PREFIX + "([0-9a-f]{1,16})/([1-9][0-9]{0,14})-(0|[1-9][0-9]{0,11})");

    static Optional<Seal> of(String key) {
        return Optional.of(KEY.matcher(key)).filter(Matcher::matches)
                .map(match -> new Seal(match.group(1), Long.parseLong(match.group(2)), Long.parseLong(match.group(3))));
    }

    /// Whether a restore of the state at `atMillis` goes by this seal instead of an earlier one. A seal also guards the kept history
    /// from before it. That counts where the earlier locks have ended too soon: `history.keep` was raised, or locking was off for a time.
    ///
    /// @param earlier null if this is the first seal
    boolean supersedes(Seal earlier, long storedMillis, long atMillis, long nowMillis) {
        // Locks last for at least five quarters of the kept time.
        long keptMillis = (untilSeconds * 1000 - storedMillis) / 5 * 4;
        return earlier == null || storedMillis <= atMillis
                || (earlier.untilSeconds * 1000 < nowMillis && nowMillis - atMillis < keptMillis);
    }

    private String key() {
        return PREFIX + volume + "/" + madeMillis + "-" + untilSeconds;
    }

    public void write(ObjectStore store, boolean compliance) throws IOException {
        store.put(key(), ObjectStore.Contents.of(new byte[0]));
        if (untilSeconds != 0) {
            store.retain(key(), Instant.ofEpochSecond(untilSeconds), compliance);
        }
    }

    /// The keys of the seals that may be deleted. A seal outlives all earlier ones, because it ends what they say.
    public static List<String> expired(ObjectStore store, String volume, long nowSeconds) throws StoreException {
        var seals = new ArrayList<Seal>();
        store.list(PREFIX + volume + "/", object -> of(object.key()).ifPresent(seals::add));
        return seals.stream().sorted(Comparator.comparingLong(Seal::madeMillis)).takeWhile(seal -> seal.untilSeconds < nowSeconds)
                .map(Seal::key).toList();
    }
}
