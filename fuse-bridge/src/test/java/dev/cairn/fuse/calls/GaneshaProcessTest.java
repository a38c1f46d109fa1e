package dev.cairn.fuse.calls;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A directory stands for the process in /proc. SharedAddressTest has the real Ganeshas of Debian 12 and 13.
class GaneshaProcessTest {
    private static final String UNCACHED = "EXPORT_DEFAULTS {\n    Attr_Expiration_Time = 0;\n}\n";

    @TempDir
    Path process;
    private volatile long nowNanos;

    @BeforeEach
    void startAsOnDebian13() throws IOException {
        Files.createDirectories(process.resolve("map_files"));
        Files.createDirectories(process.resolve("root/etc"));
        Files.writeString(process.resolve("cmdline"), "ganesha.nfsd\0-F\0-f\0/etc/main.conf\0");
        load(1, "libganesha_nfsd.so.6.5", "");
        load(2, "libfsalvfs.so (deleted)", "\0posix_acl_2_fsal_acl\0");
        configure("main.conf", UNCACHED);
    }

    private void load(int mapping, String library, String contents) throws IOException {
        var link = process.resolve("map_files/" + mapping);
        Files.deleteIfExists(link);
        Files.createSymbolicLink(link, Files.writeString(process.resolve(library), contents));
    }

    private void configure(String file, String text) throws IOException {
        Files.writeString(process.resolve("root/etc/" + file), text);
    }

    private boolean readsAcls() {
        return new GaneshaProcess(process, () -> nowNanos).readsAcls(() -> {});
    }

    @Test
    void only_the_known_version_is_trusted() throws IOException {
        assertThat(readsAcls()).isTrue();
        for (var version : List.of("4.3", "6.50", "7.0")) {
            load(1, "libganesha_nfsd.so." + version, "");
            assertThat(readsAcls()).as(version).isFalse();
        }
    }

    @Test
    void a_corrected_configuration_counts_only_for_the_next_process() throws IOException {
        configure("main.conf", "");
        var running = new GaneshaProcess(process, () -> nowNanos);
        assertThat(running.readsAcls(() -> {})).isFalse();
        configure("main.conf", UNCACHED);
        nowNanos = Duration.ofMinutes(1).toNanos();
        assertThat(running.readsAcls(() -> {})).isFalse();
        assertThat(readsAcls()).isTrue();
    }

    @Test
    void a_build_without_acls_is_not_trusted() throws IOException {
        load(2, "libfsalvfs.so", "\0nfs4_acl_release_entry\0");
        assertThat(readsAcls()).isFalse();
    }

    @Test
    void a_configuration_that_may_cache_attributes_is_not_trusted() throws IOException {
        configure("defaults.conf", UNCACHED);
        configure("export.conf", "EXPORT { Path = \"/archive/#1\"; attr_expiration_time = 05; }");
        configure("main.conf", "%include \"defaults.conf\" # Attr_Expiration_Time = 60;\n");
        assertThat(readsAcls()).isTrue();
        for (var text : List.of("", UNCACHED.replace("Attr", "# Attr"), UNCACHED.replace("_DEFAULTS", ""), UNCACHED.replace("0", "60"),
                UNCACHED + "%include /etc/export.conf", UNCACHED + "%include missing.conf", UNCACHED + "%include main.conf",
                UNCACHED + "%dir /etc")) {
            configure("main.conf", text);
            assertThat(readsAcls()).as(text).isFalse();
        }
    }
}
