package dev.cairn.tier.store;

import com.github.luben.zstd.util.Native;
import java.io.File;
import java.util.ArrayList;
import java.util.List;

/// Loads zstd's machine code, which has to be unpacked from the JAR for a moment. Hardened machines mount /tmp with `noexec`.
final class ZstdLibrary {
    private ZstdLibrary() {}

    static void load() throws StoreException {
        if (Native.isLoaded()) {
            return;
        }
        var tried = new ArrayList<String>();
        LinkageError failure = null;
        // The directory of the Java runtime allows programs if any does.
        for (var dir : List.of(System.getProperty("java.io.tmpdir"), "/var/tmp", System.getProperty("user.home"),
                System.getProperty("java.home"))) {
            try {
                Native.load(new File(dir));
                return;
            } catch (LinkageError e) {
                tried.add(dir);
                failure = e;
            }
        }
        throw new StoreException(StoreException.Kind.OTHER, "cannot load the zstd library from " + String.join(", ", tried)
                + ": set JDK_JAVA_OPTIONS=-Djava.io.tmpdir=DIR to a writable directory without noexec", failure);
    }
}
