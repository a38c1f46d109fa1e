package dev.cairn.util;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.linux.MountTable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ContainerTest {
    @TempDir
    Path volume;

    private Container with(String hostPath, String type) throws IOException {
        return new Container(MountTable.parse("1 0 0:1 / / rw - overlay overlay rw\n2 1 8:1 %s %s rw - %s /dev/sda1 rw"
                .formatted(hostPath, volume.toRealPath(), type)));
    }

    @Test
    void only_host_directories_and_named_volumes_outlive_the_container() throws IOException {
        var state = volume.resolve("not/made/yet");
        assertThat(with("/srv/cairn", "ext4").ephemeralStorageOf(state)).isEmpty();
        assertThat(with("/docker/volumes/cairn/_data", "xfs").ephemeralStorageOf(state)).isEmpty();
        assertThat(with("/docker/volumes/" + "3f".repeat(32) + "/_data", "xfs").ephemeralStorageOf(state)).hasValue("an anonymous volume");
        assertThat(with("/", "tmpfs").ephemeralStorageOf(state)).hasValue("memory");
        var outside = Files.createSymbolicLink(volume.resolve("link"), volume.getParent()).resolve("state");
        assertThat(with("/srv/cairn", "ext4").ephemeralStorageOf(outside)).hasValue("the container's own file system");
    }

    @Test
    void a_copy_of_the_state_directory_has_another_source() throws IOException {
        assertThat(with("/srv/cairn", "ext4").sourceOf(volume)).isNotEqualTo(with("/srv/copy", "ext4").sourceOf(volume));
    }
}
