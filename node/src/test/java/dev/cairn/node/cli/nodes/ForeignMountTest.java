package dev.cairn.node.cli.nodes;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.linux.MountTable;
import org.junit.jupiter.api.Test;

/// What a user is told who finds a mount, but not its node.
class ForeignMountTest {
    private static String hint(int ownerUid, int uid) {
        var table = MountTable.parse("40 1 0:50 / /archive rw - fuse.cairn cairn rw,user_id=%d,group_id=0".formatted(ownerUid));
        return NodeClient.howToReach(table.entries().getFirst(), uid);
    }

    @Test
    void another_users_mount_names_its_owner_and_no_container() {
        assertThat(hint(0, 1000)).startsWith("/archive is mounted by root").endsWith("with sudo");
        assertThat(hint(1000, 0)).startsWith("/archive is mounted by user 1000").endsWith("with sudo -i -u \\#1000");
    }

    @Test
    void the_owners_node_may_be_in_a_container() {
        assertThat(hint(0, 0)).contains("try again", "docker exec").doesNotContain("sudo");
    }
}
