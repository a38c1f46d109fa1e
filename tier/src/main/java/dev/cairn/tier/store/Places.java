package dev.cairn.tier.store;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Locale;

/// Tells whether two tiers would lose their copies together.
public final class Places {
    private Places() {}

    /// Equal for two policies that name one store. It asks no store, so it does not know two host names of one server.
    public static String of(Bucket bucket) {
        return bucket.id().isEmpty() ? server(bucket) + " " + bucket.url() : bucket.id();
    }

    private static String server(Bucket bucket) {
        var host = bucket.endpoint().toLowerCase(Locale.ROOT).replaceAll("^https?://|(:80|:443)?/?$", "");
        return host.endsWith(".amazonaws.com") ? "" : host;
    }

    /// @param wanted has no policy yet, so its marker is asked
    public static boolean isSameStore(Bucket wanted, Bucket used) throws IOException {
        if (!isMounted(wanted)) {
            return of(wanted).equals(of(used.withId("")));
        }
        var dir = Path.of(wanted.name());
        return DirectoryStore.markedId(dir).filter(used.id()::equals).isPresent()
                || (isMounted(used) && Files.isSameFile(dir, Path.of(used.name())));
    }

    /// Whether both are in one bucket, or on one file system.
    public static boolean isSameMedium(Bucket wanted, Bucket other) throws IOException {
        var one = wanted.isDirectory() && !isMounted(wanted) ? Bucket.directory(Path.of(wanted.name()).getParent()) : wanted;
        if (isMounted(one) && isMounted(other)) {
            return Files.getAttribute(Path.of(one.name()), "unix:dev").equals(Files.getAttribute(Path.of(other.name()), "unix:dev"));
        }
        return one.name().equals(other.name()) && server(one).equals(server(other));
    }

    private static boolean isMounted(Bucket bucket) {
        return bucket.isDirectory() && Files.isDirectory(Path.of(bucket.name()));
    }
}
