package dev.cairn.node.host;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.linux.MountNamespaces;
import dev.cairn.linux.MountNamespaces.Namespace;
import dev.cairn.linux.MountTable;
import dev.cairn.linux.MountTable.Entry;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

class DeadBindTest {
    private static final Set<String> DEAD = Set.of("0:50", "0:51");
    private static final String ROOT = "1 1 8:1 / / rw - ext4 /dev/sda1 rw\n";
    private static final Entry LIVE = MountTable.parse(cairn(99, 1, "0:60", "/archive")).entries().getFirst();

    private static String cairn(int id, int parent, String device, String dir) {
        return "%d %d %s /media %s rw - fuse.cairn cluster rw,allow_other\n".formatted(id, parent, device, dir);
    }

    private static String tmpfs(int id, int parent, String dir) {
        return "%d %d 0:20 / %s rw - tmpfs none rw\n".formatted(id, parent, dir);
    }

    /// Both processes have the same table, as when /proc hides their namespace.
    private static List<DeadBind> visible(String table) {
        var namespace = new Namespace("nginx (800)", Path.of("/proc/800"), MountTable.parse(table));
        return DeadBind.find(new MountNamespaces(List.of(namespace, namespace)), DEAD).stream().filter(DeadBind::isVisible).toList();
    }

    private static List<String> verdicts(String table) {
        return visible(table).stream().map(bind -> bind.mount().id() + ": " + bind.obstacle(DEAD, LIVE).orElse("replace")).toList();
    }

    @Test
    void only_the_top_mount_of_a_dead_superblock_of_this_node_counts() {
        assertThat(verdicts(ROOT + cairn(2, 1, "0:50", "/a") + cairn(3, 2, "0:51", "/a") + cairn(4, 1, "0:50", "/b")
                + cairn(5, 4, "0:60", "/b") + cairn(6, 1, "0:52", "/other"))).containsExactly("3: replace");
    }

    @Test
    void a_mount_is_hidden_by_one_on_a_directory_above_it() {
        assertThat(verdicts(ROOT + cairn(2, 1, "0:50", "/srv/a") + tmpfs(3, 1, "/srv") + cairn(4, 3, "0:50", "/srv/b")
                + tmpfs(5, 1, "/mnt") + cairn(6, 5, "0:50", "/mnt/c") + tmpfs(7, 5, "/mnt") + cairn(8, 1, "0:50", "/srv2")))
                .containsExactly("4: replace", "8: replace");
    }

    @Test
    void nested_mounts_stay_dead() {
        assertThat(verdicts(ROOT + cairn(2, 1, "0:50", "/a") + cairn(3, 2, "0:50", "/a/b")))
                .containsExactly("2: a new mount would hide the one at /a/b", "3: it is inside the dead mount at /a");
    }

    @Test
    void a_mount_stays_dead_if_its_replacement_would_let_other_users_in() {
        assertThat(verdicts(ROOT + cairn(2, 1, "0:50", "/a").replace(",allow_other", "")
                + cairn(3, 1, "0:50", "/b").replace("rw -", "rw,idmapped -")))
                .containsExactly("2: it was closed to other users, and the new mount is not", "3: it maps user ids");
    }

    @Test
    void a_root_directory_cannot_be_replaced() {
        assertThat(verdicts(cairn(2, 1, "0:50", "/"))).containsExactly("2: it is the root directory");
    }

    @Test
    void nothing_goes_beneath_a_mount_whose_parent_would_propagate_it_or_is_covered_by_it() {
        var table = ROOT + cairn(2, 1, "0:50", "/a") + tmpfs(3, 1, "/shared").replace("rw -", "rw shared:7 -")
                + cairn(4, 3, "0:50", "/shared/b") + tmpfs(5, 1, "/c") + cairn(6, 5, "0:50", "/c");
        assertThat(visible(table)).map(bind -> bind.unsharedParent().map(Entry::id).orElse(0)).containsExactly(1, 0, 0);
    }
}
