package dev.cairn.tier.store;

import java.util.regex.Pattern;

/// What a store can tell from the key of an object.
final class KeyKinds {
    private static final String CONTENTS = "(packs|files/[0-9]+)/[0-9]+\\.[0-9]+";
    private static final Pattern HAS_CONTENTS = Pattern.compile(CONTENTS + "(\\.zst)?");
    private static final Pattern SIDECAR = Pattern.compile("files/[0-9]+/[0-9]+\\.[0-9]+\\.(sums|map|seek)");
    private static final Pattern OWN = Pattern.compile(CONTENTS + "(\\.[a-z]+)?|catalogue/[0-9a-f]+/[0-9a-f]{16}-[0-9a-f-]{36}");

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
        return OWN.matcher(key).matches();
    }
}
