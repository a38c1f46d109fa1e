package dev.cairn.tier.store;

import java.util.regex.Pattern;

/// What a store can tell from the key of an object.
final class KeyKinds {
    private static final String CONTENTS = "(packs|files/[0-9]+)/[0-9]+\\.[0-9]+";
    private static final Pattern HAS_CONTENTS = Pattern.compile(CONTENTS + "(\\.zst)?");
    private static final Pattern SIDECAR = Pattern.compile("files/[0-9]+/[0-9]+\\.[0-9]+\\.(sums|map|seek)");
    private static final Pattern CATALOGUE = Pattern.compile("catalogue/[0-9a-f]{1,16}/[0-9a-f]{16}-[0-9a-f-]{36}");
    private static final Pattern OF_COPY = Pattern.compile("(" + CONTENTS + ")(\\.[a-z]+)?");
    private static final Pattern LITTER = Pattern.compile("(^|/)([.@#]|(Thumbs\\.db|lost\\+found)($|/))");

    private KeyKinds() {}

    /// Whether the object holds the contents of files.
    static boolean hasContents(String key) {
        return HAS_CONTENTS.matcher(key).matches();
    }

    /// Whether the object describes a large one, which was stored just before it and is useless without it.
    static boolean isSidecar(String key) {
        return SIDECAR.matcher(key).matches();
    }

    /// Whether a tier could have uploaded this object in parts. Other programs may use the same bucket.
    static boolean isOwn(String key) {
        return OF_COPY.matcher(key).matches() || isCatalogue(key) || (key.startsWith(RestorePoints.PREFIX) && RestorePoints.isPart(key));
    }

    static boolean isCatalogue(String key) {
        return CATALOGUE.matcher(key).matches();
    }

    /// How the keys of all objects of the same copy begin. Empty if the object is no part of a copy.
    static String stem(String key) {
        var match = OF_COPY.matcher(key);
        return match.matches() ? match.group(1) : "";
    }

    /// File servers and their clients leave such files everywhere, and a directory that is copied into a bucket takes them along.
    static boolean isLitter(String key) {
        return LITTER.matcher(key).find();
    }
}
