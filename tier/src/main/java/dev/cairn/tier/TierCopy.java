package dev.cairn.tier;

import java.util.ArrayList;
import java.util.List;

/// Where a tier has the contents of a file. The file itself knows it, by the attribute `cairn.hide.copy.TIER`, as a line that an operator can read:
///
///     VERSION SIZE OBJECT OFFSET SUM
///     VERSION SIZE OBJECT OFFSET SUM STORED MAPSUM      with holes, from format 3 on
///
/// @param version the data_version of these contents
/// @param object  the key of an object in the tier's bucket
/// @param offset  where they begin in it
/// @param sum     see [PartSums]
/// @param storedBytes the size without the holes
/// @param mapSum  the SHA-256 of its [Layout]; empty without holes
public record TierCopy(long version, long size, String object, long offset, String sum, long storedBytes, String mapSum) {
    public TierCopy(long version, long size, String object, long offset, String sum) {
        this(version, size, object, offset, sum, size, "");
    }

    /// Whether this copy has the contents of blocks that were released at that data_version. Blocks that are still offline have not
    /// changed since, so every later copy has them too.
    boolean covers(long releasedVersion) {
        return releasedVersion <= version;
    }

    boolean hasHoles() {
        return !mapSum.isEmpty();
    }

    boolean hasSumsObject() {
        return sum.contains("-") && storedBytes > 0;
    }

    /// The keys of all objects that a reader needs.
    public List<String> keys() {
        var keys = new ArrayList<>(List.of(object));
        if (hasSumsObject()) keys.add(PartSums.besides(object));
        if (hasHoles()) keys.add(Layout.besides(object));
        return keys;
    }

    public static String attribute(String tier) {
        return "cairn.hide.copy." + tier;
    }

    /// Throws IllegalArgumentException. Root can write such a line, and so can who has changed the bucket that a volume is restored from.
    public static TierCopy parse(String text) {
        var words = text.split(" ", -1);
        if (words.length != 5 && words.length != 7) throw new IllegalArgumentException("'" + text + "' does not say where a copy is");
        var copy = new TierCopy(Long.parseLong(words[0]), Long.parseLong(words[1]), words[2], Long.parseLong(words[3]), words[4],
                Long.parseLong(words[words.length == 5 ? 1 : 5]), words.length == 5 ? "" : words[6]);
        if (copy.size <= 0 || copy.size > PartSums.FILE_BYTES_MAX || copy.offset < 0 || !Upload.isKey(copy.object)) throw new IllegalArgumentException("'" + text + "' is not a valid location of a copy");
        return copy;
    }

    @Override
    public String toString() {
        return version + " " + size + " " + object + " " + offset + " " + sum + (hasHoles() ? " " + storedBytes + " " + mapSum : "");
    }
}
