package dev.cairn.node.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SecretFilesTest {
    @TempDir
    Path dir;

    private static VolumeSecret secret(int nr) {
        return new VolumeSecret(7, "%02x".formatted(nr).repeat(32));
    }

    @Test
    void a_node_starts_with_its_latest_secret_unless_the_operator_gives_it_one_that_it_has_never_had() throws IOException {
        var files = new SecretFiles(dir);
        for (int nr = 0; nr < 3; nr++) {
            files.storeCurrent(secret(nr));
        }
        assertThat(files.latest(secret(0))).isEqualTo(secret(2));
        assertThat(files.latest(secret(1))).isEqualTo(secret(2));
        assertThat(files.latest(secret(9))).isEqualTo(secret(9));
    }

    @Test
    void the_next_secret_survives_a_restart_until_it_is_the_current_one() throws IOException {
        var files = new SecretFiles(dir);
        files.storeCurrent(secret(0));
        files.storeNext(secret(1));
        files.storeCurrent(files.latest(secret(0)));
        assertThat(files.next(7)).contains(secret(1));
        assertThat(files.next(8)).isEmpty();
        files.storeCurrent(secret(1));
        assertThat(files.next(7)).isEmpty();
        try (var all = Files.list(dir)) {
            assertThat(all).hasSize(2).allSatisfy(file ->
                    assertThat(Files.getPosixFilePermissions(file)).isEqualTo(PosixFilePermissions.fromString("rw-------")));
        }
    }
}
