package dev.cairn.node.restart;

import static org.assertj.core.api.Assertions.assertThat;

import com.typesafe.config.ConfigFactory;
import dev.cairn.node.config.NodeConfig;
import java.util.List;
import org.junit.jupiter.api.Test;

class ChangedSettingsTest {
    private static NodeConfig config(String text) {
        return NodeConfig.of(ConfigFactory.parseString("state = /s, volume { meta = /m, data = /d }, mounts.dir = /a\n" + text),
                setting -> setting.key);
    }

    @Test
    void the_nodes_settings_are_taken_and_the_kernels_are_named() {
        var settings = new ChangedSettings(config("cache.items = 1M, mounts.flags = [nosuid, norecall]"),
                config("http.port = 9477, volume.data = /e, mounts { acl = false, flags = [dirsync, dos_offline] }"));
        assertThat(settings.merged()).isEqualTo(config("http.port = 9477, mounts.flags = [nosuid, dos_offline]"));
        assertThat(settings.notes()).containsExactly("changed: http.port = 9477", "changed: cache.items = the default",
                "changed: mounts.flags = [dos_offline, nosuid]", "unchanged until the node is stopped and started: volume.data = /e",
                "unchanged until the node is stopped and started: mounts.acl = false",
                "unchanged until the node is stopped and started: mounts.flags = [dirsync, dos_offline]");
    }

    @Test
    void a_mount_stays_although_the_file_has_lost_it() {
        assertThat(new ChangedSettings(config(""), config("").withMounts(List.of())).merged()).isEqualTo(config(""));
    }
}
