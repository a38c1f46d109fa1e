package dev.cairn.node.cli.nodes;

import dev.cairn.fuse.mount.MountFlag;
import dev.cairn.node.cli.Environment;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.StateDirectory;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

/// What `cairn up -o` makes of the options that a node has had.
class UpOptionsTest {
    private static final NodeConfig PLAIN = NewVolume.configuration(new StateDirectory(Path.of("/state")), Path.of("/mnt")).asMember();

    private static NodeConfig with(NodeConfig config, String options) {
        return MountArguments.amend(config, List.of(options), new Environment(System.out, System.err, Map.of(), Path.of("/"), null));
    }

    @Test
    void optionsStayUntilOthersUndoThem() {
        var first = with(PLAIN, "noexec,noatime,local_locks,http=9100");
        var mount = with(first, "exec,ro").mounts().getFirst();
        assertThat(mount.flags()).containsExactly(MountFlag.NOATIME);
        assertThat(mount.localLocks() && mount.readOnly()).isTrue();
        assertThat(with(first, "noexec")).isEqualTo(first);
        assertThat(with(first, "defaults")).isEqualTo(with(PLAIN, "http=9100"));
    }

    @Test
    void noOptionReplacesWhatTheStateDirectoryKnows() {
        for (var option : List.of("state=/other", "quorum_slot_nr=-1", "metadev_path=/meta", "secret=/secret", "rescue")) {
            assertThatThrownBy(() -> with(PLAIN, option)).hasMessageContaining("only for the command mount");
        }
    }
}
