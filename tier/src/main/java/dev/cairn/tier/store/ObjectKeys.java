package dev.cairn.tier.store;

import java.util.regex.Pattern;

/// The keys of objects with file contents: `files/INO/BATCH.N` and `packs/BATCH.N`. No key is ever used twice.
public final class ObjectKeys {
    public static final String PACKS = "packs/";
    public static final String FILES = "files/";
    private static final Pattern KEY = Pattern.compile("(?:packs|files/[0-9]{1,20})/([0-9]{1,18})\\.[0-9]{1,16}");

    private ObjectKeys() {}

    public static boolean isKey(String text) {
        return KEY.matcher(text).matches();
    }

    public static boolean isPack(String key) {
        return key.startsWith(PACKS);
    }

    /// The number of the batch that stored the object.
    public static long batch(String key) {
        var match = KEY.matcher(key);
        if (!match.matches()) {
            throw new IllegalArgumentException("'" + key + "' is not the key of an object with file contents");
        }
        return Long.parseLong(match.group(1));
    }
}
