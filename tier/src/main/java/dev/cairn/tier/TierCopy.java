package dev.cairn.tier;

import dev.cairn.filesystem.CopyNote;
import dev.cairn.proto.CatalogueInode;
import dev.cairn.tier.store.ObjectKeys;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;

/// Where a tier has the contents of a file: a [CopyNote] whose location this module can use.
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
    public boolean covers(long releasedVersion) {
        return releasedVersion <= version;
    }

    public boolean hasHoles() {
        return !mapSum.isEmpty();
    }

    public boolean hasSumsObject() {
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

    /// The copy that a restore gives to this inode; null without one. Throws as [#parse] does.
    public static TierCopy of(CatalogueInode line) {
        var text = line.getCopy().isEmpty() ? line.getOlderCopy() : line.getCopy();
        return text.isEmpty() ? null : parse(text);
    }

    /// Throws IllegalArgumentException. Root can write such a line, and so can who has changed the bucket that a volume is restored from.
    public static TierCopy parse(String text) {
        var bytes = text.getBytes(StandardCharsets.UTF_8);
        var contents = CopyNote.of(bytes);
        var at = CopyNote.location(bytes);
        if (at == null) throw new IllegalArgumentException("'" + text + "' does not say where a copy is");
        var copy = new TierCopy(contents.version(), contents.size(), at.object(), at.offset(), at.sum(), at.storedBytes(), at.mapSum());
        if (copy.size <= 0 || copy.size > PartSums.FILE_BYTES_MAX || !ObjectKeys.isKey(copy.object)) throw new IllegalArgumentException("'" + text + "' is not a valid location of a copy");
        return copy;
    }

    @Override
    public String toString() {
        return version + " " + size + " " + object + " " + offset + " " + sum + (hasHoles() ? " " + storedBytes + " " + mapSum : "");
    }
}
