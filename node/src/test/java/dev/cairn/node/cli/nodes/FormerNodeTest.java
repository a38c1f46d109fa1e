package dev.cairn.node.cli.nodes;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.linux.MountTable;
import dev.cairn.node.config.MountPoints;
import dev.cairn.node.config.StateDirectory;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class FormerNodeTest {
    @Test
    void a_missing_volume_is_replaced_only_on_purpose(@TempDir Path home) throws IOException {
        var dir = Files.createDirectory(home.resolve("archive"));
        var state = new StateDirectory(Files.createDirectory(home.resolve("state")));
        var mountPoints = new MountPoints(home.resolve("mounts"));
        mountPoints.remember(dir, state);
        Files.delete(state.dir());
        var former = new FormerNode(mountPoints, MountTable.read());

        for (var next : List.of(state, new StateDirectory(home.resolve("mistyped")))) {
            assertThatThrownBy(() -> former.checkNewVolume(dir, next, false))
                    .hasMessageContaining("'cairn up --new --state " + state.dir());
            former.checkNewVolume(dir, next, true);
        }

        // A script that removes and makes the mount point too starts afresh.
        Files.delete(dir);
        former.checkNewVolume(dir, state, false);
        Files.createDirectory(dir);
        var record = records(mountPoints).filter(file -> !file.toString().endsWith(".disk")).findFirst().orElseThrow();
        Files.setLastModifiedTime(record, FileTime.from(Instant.now().minusSeconds(3600)));
        former.checkNewVolume(dir, state, false);

        // Both were on a disk that is not mounted.
        Files.writeString(Path.of(record + ".disk"), home.toString());
        Files.delete(dir);
        mountPoints.remember(Files.createDirectory(home.resolve("other")), new StateDirectory(home));
        assertThatThrownBy(() -> former.checkNewVolume(dir, state, false)).hasMessageContaining("is not there");
    }

    private static Stream<Path> records(MountPoints mountPoints) throws IOException {
        try (var files = Files.list(mountPoints.dir())) {
            return files.toList().stream();
        }
    }

    @Test
    void a_recovered_node_keeps_its_directory_until_it_mounts_another_one(@TempDir Path home) throws IOException {
        var dir = home.resolve("archive");
        var state = new StateDirectory(home.resolve("state"));
        var usual = new StateDirectory(home.resolve("usual"));
        var mountPoints = new MountPoints(home.resolve("mounts"));
        state.create();
        mountPoints.remember(dir, state);
        var former = new FormerNode(mountPoints, MountTable.read());

        state.configure(NewVolume.configuration(state, dir).withMounts(List.of()).asMember());
        assertThat(former.of(dir, usual)).contains(new MountPoints.Entry(dir, state));

        state.configure(NewVolume.configuration(state, home.resolve("other")).asMember());
        assertThat(former.of(dir, usual)).isEmpty();
    }
}
