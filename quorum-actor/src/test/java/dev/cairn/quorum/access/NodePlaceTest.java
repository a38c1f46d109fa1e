package dev.cairn.quorum.access;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.linux.MountTable;
import dev.cairn.quorum.server.decision.Incarnations;
import dev.cairn.util.Container;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class NodePlaceTest {
    private static final String BOOT = "proc/sys/kernel/random/boot_id";

    @TempDir
    Path root;
    private Optional<Container> container = Optional.empty();

    private long with(String file, String text) throws IOException {
        Files.createDirectories(root.resolve(file).getParent());
        Files.writeString(root.resolve(file), text);
        return NodePlace.hash(root, root, "node", container);
    }

    @Test
    void the_host_name_counts_only_outside_a_container() throws IOException {
        var name = "proc/sys/kernel/hostname";
        assertThat(with(name, "a")).isNotEqualTo(with(name, "b"));
        container = Optional.of(new Container(MountTable.read()));
        assertThat(with(name, "a")).isEqualTo(with(name, "b"));
    }

    @Test
    void a_reboot_keeps_the_place_only_where_hardware_tells_it_from_a_clone() throws IOException {
        assertThat(with(BOOT, "1")).isNotEqualTo(with(BOOT, "2"));
        assertThat(with("sys/class/dmi/id/product_uuid", "a")).isEqualTo(with(BOOT, "3"))
                .isNotEqualTo(with("sys/class/dmi/id/product_uuid", "b"));
        with("sys/class/net/eth0/device", "");
        with("sys/class/net/eth0/addr_assign_type", "0");
        assertThat(with("sys/class/net/eth0/address", "a")).isEqualTo(with("sys/class/net/veth1/address", "x"))
                .isNotEqualTo(with("sys/class/net/eth0/address", "b"));
    }

    private long start(String state) throws IOException {
        try (var identity = NodeIdentity.take(root.resolve(state))) {
            return identity.incarnation();
        }
    }

    @Test
    void a_restart_replaces_a_node_and_a_copy_does_not() throws IOException {
        long first = start("a");
        Files.copy(root.resolve("a/node_id"), Files.createDirectory(root.resolve("b")).resolve("node_id"));
        assertThat(Incarnations.replaces(start("a"), first)).isTrue();
        assertThat(Incarnations.replaces(start("b"), first)).isFalse();
    }
}
