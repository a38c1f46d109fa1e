package dev.cairn.filesystem;

import dev.cairn.filesystem.values.Sizes;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// Contents of a file that a tier has, as the attribute `cairn.hide.copy.TIER` says. This is the only parser of its value, a line of text:
///
///     VERSION SIZE OBJECT OFFSET SUM
///     VERSION SIZE OBJECT OFFSET SUM STORED MAPSUM      with holes, from format 3 on
///     VERSION SIZE ANYTHING                             of an archive that is no tier
///
/// @param version the data_version of these contents
public record CopyNote(long version, long size) {
    private static final byte[] PREFIX = "cairn.hide.copy.".getBytes(StandardCharsets.US_ASCII);
    private static final Pattern VALUE = Pattern.compile(
            "([1-9][0-9]{0,17}) ([0-9]{1,18}) (?:(\\S+) ([0-9]{1,18}) (\\S+)(?: ([0-9]{1,18}) (\\S+))?|.*)", Pattern.DOTALL);

    /// @param storedBytes the size without the holes
    /// @param mapSum      empty without holes
    public record Location(String object, long offset, String sum, long storedBytes, String mapSum) {}

    public static boolean isNamed(byte[] attribute) {
        return attribute.length > PREFIX.length && Arrays.equals(attribute, 0, PREFIX.length, PREFIX, 0, PREFIX.length);
    }

    /// Null when it does not say which contents there are.
    public static CopyNote of(byte[] value) {
        return of(VALUE.matcher(new String(value, StandardCharsets.ISO_8859_1)));
    }

    private static CopyNote of(Matcher match) {
        if (!match.matches()) return null;
        var copy = new CopyNote(Long.parseLong(match.group(1)), Long.parseLong(match.group(2)));
        return copy.size <= Sizes.FILE_BYTES_MAX ? copy : null;
    }

    /// Null when the note is not that of a tier.
    public static Location location(byte[] value) {
        var match = VALUE.matcher(new String(value, StandardCharsets.ISO_8859_1));
        if (of(match) == null || match.group(3) == null) {
            return null;
        }
        boolean holes = match.group(6) != null;
        return new Location(match.group(3), Long.parseLong(match.group(4)), match.group(5), Long.parseLong(match.group(holes ? 6 : 2)),
                holes ? match.group(7) : "");
    }

    /// The newest among the notes of a file; null when there is none.
    public static CopyNote newest(Iterable<Xattrs.Tagged> notes) {
        CopyNote newest = null;
        for (var note : notes) {
            var copy = isNamed(note.name()) ? of(note.value()) : null;
            if (copy != null && (newest == null || copy.version > newest.version)) newest = copy;
        }
        return newest;
    }
}
