package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.typesafe.config.ConfigFactory;
import dev.cairn.filesystem.client.VolumeClient;
import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.ServerRequest;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.mount.Operation;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

/// Snapshots through the kernel, on two mounts of one volume.
class SnapshotTest extends OnTwoMounts {
    private static final Duration LIMIT = Duration.ofMinutes(2);

    private TestVolume.Ran shell(String script) {
        return TestVolume.run(LIMIT, Map.of("LC_ALL", "C"), "bash", "-euc", "cd '" + directory + "'; " + script);
    }

    private long data(String state) {
        return ConfigFactory.parseString(cairn(a, "df", "--json").orFail().out()).getLong("data." + state);
    }

    @Test
    void a_deleted_tree_comes_back_out_of_a_snapshot_which_nobody_can_change() {
        shell("""
                mkdir -p tree/sub; head -c 3000000 /dev/urandom >tree/large; echo small >tree/sub/small; ln -s large tree/symlink
                ln tree/sub/small tree/link; truncate -s 1M tree/sparse; chmod 640 tree/large; cp -a tree b/
                python3 -c 'import os; os.setxattr("b/tree/large", "user.note", b"kept")'; test ! -e b/.snapshots
                """).orFail();
        assertThat(cairn(a, "snapshot", "create", "one").orFail().out()).contains(".snapshots/one");
        Scratch.refused(cairn(b, "snapshot", "create", "one"), "exists already");
        Scratch.refused(cairn(b, "snapshot", "create", "../x"), "name");
        shell("rm -r a/tree; touch b/new").orFail();
        Scratch.await(LIMIT, "the deleted blocks in the snapshot", () -> data("snapshots") == 734);
        assertThat(cairn(a, "usage").orFail().out()).contains("1 snapshot holds 734 data blocks");
        assertThat(cairn(a, "usage", ".snapshots/one/tree").orFail().out()).contains("4048582");
        var listed = ConfigFactory.parseString(cairn(b, "snapshot", "list", "--json").orFail().out()).getConfigList("snapshots").getFirst();
        assertThat(listed.getLong("unique_data_blocks")).isEqualTo(734);
        assertThat(cairn(b, "changes", "--since", listed.getString("seq")).orFail().out()).contains("\"new\"", "tree/large");

        for (var change : List.of("echo x >>large", "touch new", "rm large", "chmod 0 large", "mv large other", "mv ../../../new .",
                "mkdir ../../two", "truncate -s 0 large"))
            assertThat(shell("cd b/.snapshots/one/tree; " + change).err()).as(change).contains("Read-only file system");
        assertThat(shell("""
                ls -A b; cp -a b/.snapshots/one/tree b/; diff -r tree a/tree; stat -c %a a/tree/large; stat -c %h a/tree/link
                python3 -c 'import os; print(os.getxattr("a/tree/large", "user.note").decode())'
                """).orFail().out().lines()).containsExactly("new", "640", "2", "kept");

        cairn(a, "snapshot", "delete", "one").orFail();
        cairn(a, "snapshot", "create", "one").orFail();
        assertThat(shell("ls b/.snapshots/one").orFail().out().lines()).containsExactly("new", "tree");
    }

    @Test
    void random_histories_agree_with_a_model_and_give_every_block_back() {
        long used = data("used");
        TestVolume.python(LIMIT, "snapshots.py", a, b, Long.getLong("cairn.seed", 1), Integer.getInteger("cairn.steps", 400)).orFail();
        shell("test ! -e a/.snapshots").orFail();
        Scratch.await(LIMIT, "all blocks back", () -> data("used") == used);
    }

    @Test
    void a_directory_of_the_same_name_stays_the_users() {
        shell("mkdir a/.snapshots; touch a/.snapshots/mine").orFail();
        cairn(a, "snapshot", "create", "one").orFail();
        assertThat(shell("ls b/.snapshots; mv b/.snapshots b/other; ls b/.snapshots").orFail().out().lines())
                .containsExactly("mine", "one");
    }

    @Test
    void a_scheduled_snapshot_of_a_real_node_survives_a_kill() throws IOException {
        try (var volume = TestVolume.create("256M", "64M")) {
            var inside = "cd '" + volume.mount + "'; ";
            shell(inside + "seq 100000 >file; touch empty-{1..2000}; sync file").orFail();
            cairn(volume.mount, "snapshot", "schedule", "--monthly", "2").orFail();
            Scratch.await(LIMIT, "a scheduled snapshot", () -> cairn(volume.mount, "snapshot", "list").out().contains("monthly-"));
            assertThat(cairn(volume.mount, "snapshot", "schedule", "--dry-run", "--monthly", "0").out()).contains("deleting monthly-");
            shell(inside + "rm empty-*; seq 5 100000 >file; sync file").orFail();
            volume.kill(volume.pid());
            volume.up();
            shell(inside + "set -- .snapshots/*; seq 100000 | cmp - $1/file; test -e $1/empty-2000").orFail();
            TestVolume.cairn("check", volume.mount.toString()).orFail();
        }
    }

    @Test
    void a_volume_that_a_snapshot_fills_refuses_writes_until_the_snapshot_is_deleted() {
        assertThat(shell("cat /dev/zero >a/full").err()).contains("No space left");
        cairn(a, "snapshot", "create", "full").orFail();
        assertThat(shell("dd if=/dev/zero of=a/full bs=1M count=100 conv=notrunc").err()).contains("No space left");
        shell("rm a/full").orFail();
        cairn(b, "snapshot", "delete", "full").orFail();
        Scratch.await(LIMIT, "room", () -> shell("head -c 100M /dev/zero >a/again").code() == 0);
    }

    @Test
    void writers_wait_for_the_deletion_of_a_leased_snapshot_and_its_paused_reader_gets_estale() {
        assertThat(shell("cat /dev/zero >a/full").err()).contains("No space left");
        cairn(a, "snapshot", "create", "full").orFail();
        shell("rm a/full").orFail();
        var snapshots = new VolumeClient(mounts.b.client).snapshots;
        int nr = snapshots.all().getFirst().getNr();
        var delete = ServerRequest.newBuilder()
                .setChangeSnapshots(ChangeSnapshots.newBuilder().setDelete(ChangeSnapshots.Delete.newBuilder().setName("full")));
        assertThatThrownBy(() -> snapshots.read(nr, (_, _) -> {
            var writer = new VolumeClient(mounts.a.client);
            var deleted = writer.start("delete", Operation.Hold.READ, null, tx -> tx.ask(delete));
            // After this round trip the mount has heard of the deletion.
            writer.snapshots.all();
            shell("head -c 100M /dev/zero >a/again").orFail();
            assertThat(deleted.join().getSnapshotsChanged().hasSnapshot()).isTrue();
        })).isInstanceOfSatisfying(Errno.Failure.class, failure -> assertThat(failure.errno()).isEqualTo(Errno.ESTALE));
        assertThat(a.resolve("again")).hasSize(100 << 20);
    }

    @Test
    void a_new_mode_of_the_directory_shows_at_once_where_a_snapshot_is_being_read() throws IOException {
        cairn(a, "snapshot", "create", "one").orFail();
        for (var mode : List.of("rwx------", "r-xr-xr-x", "r-xr-x---")) {
            assertThat(b.resolve(".snapshots/one")).exists().isDirectory();
            Files.setPosixFilePermissions(a.resolve(".snapshots"), PosixFilePermissions.fromString(mode));
            assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(b.resolve(".snapshots")))).isEqualTo(mode);
        }
    }
}
