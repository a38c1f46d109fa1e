package dev.cairn.it.posix;

import dev.cairn.it.OwnedCluster;
import dev.cairn.it.OwnedCluster.Machine;
import dev.cairn.it.TestVolume;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ExtensionContext.Namespace;

/// The directory that the tests of this package work in: `-Dcairn.posix.dir`, or else the mount of one Cairn volume,
/// started when the first test asks and removed when the whole run is over. With `-Dcairn.posix.cluster` that volume is a cluster of
/// three machines with copies, and the tests use a machine that has joined it. With `-Dcairn.posix.parity` it is one machine with 4+2.
final class VolumeUnderTest implements BeforeAllCallback {
    /// The million names of the long form are some 300 MiB.
    private static final String META_SIZE = System.getProperty("cairn.long") == null ? "256M" : "2G";

    private static String directory;
    private static TestVolume volume;

    /// Kept in the store of the whole run, which closes it after the last test of all classes.
    private record Started(TestVolume volume) implements AutoCloseable {
        static Started now() {
            try {
                var volume = TestVolume.create(META_SIZE, "1G");
                // A temporary directory is its owner's alone; the other users of the tests have to get through it.
                PosixTest.ok(Posix.SELF.chmod(volume.mount.getParent().toString(), 0711));
                return new Started(volume);
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }

        @Override
        public void close() {
            volume.close();
        }
    }

    private record Cluster(OwnedCluster machines, Machine tested) implements AutoCloseable {
        static Cluster now() {
            try {
                var machines = new OwnedCluster();
                try {
                    var tested = machines.machine("c");
                    if (Boolean.getBoolean("cairn.posix.parity")) {
                        tested.foundWithParity(512 << 20);
                    } else {
                        Object[] sizes = {"--meta-size", META_SIZE, "--data-size", "1G"};
                        var first = machines.machine("a");
                        machines.machine("b").join(first.found(sizes), sizes).orFail();
                        tested.join(first.invite(), sizes).orFail();
                        tested.awaitSurvivesOneMachine();
                    }
                    PosixTest.ok(Posix.SELF.chmod(machines.scratch.dir.toString(), 0711));
                    return new Cluster(machines, tested);
                } catch (Throwable e) {
                    machines.close();
                    throw e;
                }
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }

        @Override
        public void close() throws IOException {
            try (machines) {
                tested.cairn("check", tested.mount).orFail();
            }
        }
    }

    /// False when the tests were given a directory, whose file system may lack what Cairn promises.
    static boolean isCairn() {
        return System.getProperty("cairn.posix.dir") == null;
    }

    /// Has the kernel forget what it caches of files that are not in use. Where it can, it spares the mounts of other tests.
    static void dropCaches() throws IOException {
        if (isMount()) PosixTest.ok(Posix.SELF.forgetCached(directory));
        else Files.writeString(Path.of("/proc/sys/vm/drop_caches"), "3");
    }

    static boolean ownsDisks() {
        return Boolean.getBoolean("cairn.posix.cluster") || Boolean.getBoolean("cairn.posix.parity");
    }

    static String directory() {
        return directory;
    }

    /// The volume of one machine that was started for the tests, or null.
    static TestVolume volume() {
        return volume;
    }

    /// Whether the directory is the top of a mounted file system, and so shared with nobody.
    static boolean isMount() {
        var here = Posix.SELF.stat(directory);
        var above = Posix.SELF.stat(directory + "/..");
        return here.devMajor() != above.devMajor() || here.devMinor() != above.devMinor();
    }

    @Override
    public void beforeAll(ExtensionContext context) {
        directory = System.getProperty("cairn.posix.dir");
        if (directory != null) return;
        var store = context.getRoot().getStore(Namespace.create(VolumeUnderTest.class));
        if (ownsDisks()) {
            directory = store.getOrComputeIfAbsent("cluster", _ -> Cluster.now(), Cluster.class).tested().mount.toString();
            return;
        }
        volume = store.getOrComputeIfAbsent("volume", _ -> Started.now(), Started.class).volume();
        directory = volume.mount.toString();
    }
}
