package dev.cairn.linux;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.linux.MountNamespaces.Namespace;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class MountNamespacesTest {
    private static final String HOST = """
            22 1 8:1 / / rw shared:1 - ext4 /dev/sda1 rw
            40 22 0:50 / /archive rw shared:9 - fuse.cairn /dev/sdb rw
            41 22 0:51 / /other rw shared:10 - fuse.cairn /dev/sdc rw
            """;
    private static final Namespace SERVICE = namespace("logind (700)", """
            122 100 8:1 / / rw shared:30 master:1 - ext4 /dev/sda1 rw
            140 122 0:50 / /archive rw shared:31 master:9 - fuse.cairn /dev/sdb rw
            """);

    private static Namespace namespace(String process, String table) {
        return new Namespace(process, Path.of("/proc/self"), "", "", MountTable.parse(table));
    }

    private static List<String> outliving(String host, Namespace... others) {
        var all = new ArrayList<>(List.of(others));
        all.addFirst(namespace("", host));
        return new MountNamespaces(all).outliving(all.getFirst().table().at(Path.of("/archive")).orElseThrow());
    }

    @Test
    void copies_that_the_unmount_propagates_to_are_in_nobodys_way() {
        var slaveOfService = namespace("child (701)", """
                222 200 8:1 / / rw master:30 - ext4 /dev/sda1 rw
                240 222 0:50 / /archive rw master:31 - fuse.cairn /dev/sdb rw
                """);
        var hostBelow = namespace("node_exporter (702)", """
                300 299 0:70 / / rw - overlay overlay rw
                322 300 8:1 / /host ro master:1 - ext4 /dev/sda1 rw
                340 322 0:50 / /host/archive rw master:9 - fuse.cairn /dev/sdb rw
                """);
        assertThat(outliving(HOST, SERVICE, slaveOfService, hostBelow)).isEmpty();
    }

    @Test
    void a_bind_mount_is_named_once_for_each_namespace_that_has_it() {
        var bound = HOST + "42 22 0:50 /sub /srv/data rw shared:9 - fuse.cairn /dev/sdb rw\n";
        assertThat(outliving(bound, SERVICE, namespace("another user's (9)", bound))).containsExactly("/srv/data");
    }

    @Test
    void a_container_and_a_private_copy_are_named_by_a_process() {
        var container = namespace("nginx (800)", """
                400 399 0:70 / / rw - overlay overlay rw
                440 400 0:50 /www /data ro - fuse.cairn /dev/sdb rw
                """);
        var copy = namespace("bash (900)", """
                522 500 8:1 / / rw - ext4 /dev/sda1 rw
                540 522 0:50 / /archive rw - fuse.cairn /dev/sdb rw
                """);
        assertThat(outliving(HOST, SERVICE, container, copy))
                .containsExactly("/data in the mount namespace of nginx (800)", "/archive in the mount namespace of bash (900)");
    }
}
