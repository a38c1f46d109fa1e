package dev.cairn.node.restart;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.zip.ZipEntry;
import java.util.zip.ZipFile;
import java.util.zip.ZipOutputStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class JarChecksumsTest {
    @Test
    void a_changed_byte_is_found_unless_it_is_harmless(@TempDir Path dir) throws IOException {
        var jar = dir.resolve("node.jar");
        var names = List.of("A.class", "B.class");
        try (var out = new ZipOutputStream(Files.newOutputStream(jar))) {
            for (var name : names) {
                out.putNextEntry(new ZipEntry(name));
                out.write(name.repeat(9).getBytes(StandardCharsets.UTF_8));
            }
        }
        JarChecksums.verify(jar);
        var sound = Files.readAllBytes(jar);
        for (int at = 0; at < sound.length; at++) {
            var bytes = sound.clone();
            bytes[at] ^= 8;
            var damaged = Files.write(dir.resolve(at + ".jar"), bytes);
            try {
                JarChecksums.verify(damaged);
            } catch (IOException found) {
                assertThat(found).hasMessageContaining("is damaged");
                continue;
            }
            try (var zip = new ZipFile(damaged.toFile())) {
                for (var name : names) {
                    assertThat(zip.getInputStream(zip.getEntry(name))).as("byte %d", at).hasContent(name.repeat(9));
                }
            }
        }
    }
}
