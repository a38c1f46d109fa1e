package dev.cairn.node.cli.nodes;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.linux.MountTable;
import dev.cairn.node.config.MountPoints;
import dev.cairn.node.config.StateDirectory;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class FormerNodeTest {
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
