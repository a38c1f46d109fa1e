package dev.cairn.quorum.journal;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.proto.JournalImage;
import dev.cairn.util.Crc;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SnapshotFileTest {
    private SnapshotFile file;
    private byte[] sound;

    @BeforeEach
    void write(@TempDir Path dir) throws IOException {
        var image = JournalImage.newBuilder().setCarriedOverId(12345).build();
        SnapshotFile.write(dir, 1, 2, image);
        file = SnapshotFile.in(dir, 1, 2);
        assertThat(file.read()).isEqualTo(image);
        sound = Files.readAllBytes(file.path());
    }

    private void requireDamaged(byte[] bytes) throws IOException {
        Files.write(file.path(), bytes);
        assertThatThrownBy(file::read).isInstanceOf(JournalException.Damaged.class).hasMessageContaining(file.path().toString());
    }

    @Test
    void a_change_of_any_byte_or_of_the_length_is_damage() throws IOException {
        for (int at = 0; at < sound.length; at++) {
            byte[] changed = sound.clone();
            changed[at] ^= 1;
            requireDamaged(changed);
            requireDamaged(Arrays.copyOf(sound, at));
        }
        requireDamaged(Arrays.copyOf(sound, sound.length + 1));
    }

    @Test
    void a_newer_format_is_refused_and_not_taken_for_damage() throws IOException {
        ByteBuffer.wrap(sound).putInt(4, 2).putInt(20, Crc.of(sound, 0, 20));
        Files.write(file.path(), sound);
        assertThatThrownBy(file::read).isNotInstanceOf(JournalException.Damaged.class).hasMessageContaining("use a newer Cairn");
    }
}
