package dev.cairn.node.host;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class UpdatedbTest {
    @TempDir
    Path dir;

    @ParameterizedTest
    @ValueSource(strings = {"# PRUNEFS=\"old\"\nPRUNEFS=\"NFS afs\"\n", "PRUNEFS = \"NFS afs\"\nPRUNEPATHS = \"/tmp\"\n"})
    void theTypeIsAddedOnceAndAllElseStays(String text) throws IOException {
        var mode = PosixFilePermissions.fromString("rw-r--r--");
        var config = Files.setPosixFilePermissions(Files.writeString(dir.resolve("updatedb.conf"), text), mode);
        assertThat(Updatedb.pruneCairn(config)).isTrue();
        assertThat(Updatedb.pruneCairn(config)).isFalse();
        assertThat(config).hasContent(text.replace("NFS", "fuse.cairn NFS"));
        assertThat(Files.getPosixFilePermissions(config)).isEqualTo(mode);
    }

    @Test
    void aMachineWithoutUpdatedbGetsNoFile() throws IOException {
        assertThat(Updatedb.pruneCairn(dir.resolve("updatedb.conf"))).isFalse();
        assertThat(dir).isEmptyDirectory();
    }
}
