package dev.cairn.node.host;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.linux.MountNamespaces;
import dev.cairn.linux.MountNamespaces.Namespace;
import dev.cairn.linux.MountTable;
import dev.cairn.linux.MountTable.Entry;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class BindTest {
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
    private static List<Bind> visible(String table) {
        var namespace = new Namespace("nginx (800)", Path.of("/proc/800"), "", "", MountTable.parse(table));
        return Bind.find(new MountNamespaces(List.of(namespace, namespace)), DEAD).stream().filter(Bind::isVisible).toList();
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

    private static MountNamespaces namespaces(String... tables) {
        return new MountNamespaces(Stream.of(tables).map(table -> new Namespace("", Path.of("/proc/1"), "", "", MountTable.parse(table)))
                .toList());
    }

    /// What is replaced together with the host's bind, if a service has these mounts.
    private static Optional<List<Integer>> copies(String ofService) {
        var all = namespaces(ROOT.replace("rw -", "rw shared:7 -") + cairn(2, 1, "0:50", "/srv/a"),
                "11 11 8:1 / / ro master:7 - ext4 /dev/sda1 rw\n12 11 8:1 /etc /etc ro master:7 - ext4 /dev/sda1 rw\n" + ofService);
        return Bind.find(all, DEAD).getFirst().copies(all).map(copies -> copies.stream().map(copy -> copy.mount().id()).toList());
    }

    @Test
    void a_replacement_may_propagate_only_to_copies_and_to_hidden_places() {
        assertThat(copies(cairn(13, 11, "0:50", "/srv/a"))).contains(List.of(13));
        assertThat(copies(tmpfs(13, 11, "/srv"))).contains(List.of());
        assertThat(copies("")).isEmpty();
        assertThat(copies(tmpfs(13, 11, "/srv/a"))).isEmpty();
        assertThat(copies(cairn(13, 11, "0:50", "/srv/a").replace("/media", "/media/part"))).isEmpty();
        assertThat(copies(cairn(13, 11, "0:50", "/srv/a") + tmpfs(14, 13, "/srv/a"))).isEmpty();
    }

    @Test
    void nothing_goes_beneath_a_mount_that_covers_its_parent() {
        var all = namespaces(ROOT + cairn(2, 1, "0:50", "/a") + tmpfs(5, 1, "/c") + cairn(6, 5, "0:50", "/c"));
        assertThat(Bind.find(all, DEAD)).map(bind -> bind.copies(all).isPresent()).containsExactly(true, false);
    }

    @Test
    void a_bind_of_the_bare_mount_point_counts_unless_the_volume_has_propagated_to_it() {
        var all = namespaces(ROOT + cairn(99, 1, "0:60", "/archive"), """
                11 11 0:30 / / rw - overlay overlay rw
                12 11 8:1 /archive /whole rw - ext4 /dev/sda1 rw
                13 11 8:1 /archive/app /part rw - ext4 /dev/sda1 rw
                14 11 8:1 /archive2 /neighbour rw - ext4 /dev/sda1 rw
                15 11 8:2 /archive /other-disk rw - ext4 /dev/sda2 rw
                16 11 8:1 /archive /slave rw - ext4 /dev/sda1 rw
                """ + cairn(17, 16, "0:60", "/slave"));
        assertThat(Bind.ofBareMountPoint(all, LIVE)).map(Bind::place).containsExactly("/whole", "/part");
    }
}
