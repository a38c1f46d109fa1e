package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;

import com.google.protobuf.ByteString;
import dev.cairn.filesystem.Inode;
import dev.cairn.fuse.admin.AdminIoctl;
import dev.cairn.fuse.mount.MountFlag;
import dev.cairn.linux.HeldFile;
import dev.cairn.linux.Libc;
import dev.cairn.linux.TreeCalls;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.RestoreGuard;
import dev.cairn.proto.RestoreStep;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.ScratchFile;
import dev.cairn.transaction.Errno;
import dev.cairn.trees.restore.RestoreExecutor;
import dev.cairn.trees.restore.RestoreHolder;
import dev.cairn.trees.restore.RestorePlan;
import dev.cairn.trees.restore.RestorePlanner;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/// `snapshot diff`, `snapshot restore` and `versions` through the kernel. The stories are in `snapshot-restore.py`.
class SnapshotRestoreTest extends OnTwoMounts {
    static LongStream seeds() {
        Long seed = Long.getLong("cairn.seed");
        return seed != null ? LongStream.of(seed) : LongStream.rangeClosed(1, Boolean.getBoolean("cairn.long") ? 20 : 1);
    }

    private void play(String story, long seed) throws IOException {
        System.out.print(TestVolume.program(Duration.ofMinutes(5), "python3", "snapshot-restore.py", story, ResidentCommands.script(),
                TestVolume.launcher(), a, b, seed).orFail().out());
    }

    @ParameterizedTest
    @MethodSource("seeds")
    void the_diff_equals_two_walks_and_a_restore_gives_the_snapshots_tree(long seed) throws IOException {
        play("history", seed);
        assertThat(mounts.volume.journal.stream().filter(entry -> entry.event().hasMergeApplied()).count()).isPositive();
    }

    @Test
    void an_owner_sees_what_they_may_list_and_puts_a_folder_back() throws IOException {
        play("owner", 0);
    }

    @ParameterizedTest
    @MethodSource("seeds")
    void beside_writers_on_two_mounts_every_synced_version_stays_in_the_tree_or_a_snapshot(long seed) throws IOException {
        play("writers", seed);
    }

    @Test
    void a_user_spares_colleagues_widens_no_access_and_can_undo() throws IOException {
        play("team", 0);
    }

    @Test
    void ordinary_accidents_are_undone_without_room_and_mixtures_are_refused() throws IOException {
        play("accidents", 0);
    }

    @Test
    void an_undo_leaves_later_work_alone_and_names_it() throws IOException {
        play("later_work", 0);
    }

    @Test
    void a_killed_restore_can_be_run_again() throws IOException {
        mounts.volume.hasTicks = true;
        play("killed", 0);
    }

    /// Plays what can happen between a restore's last look at a file and its call.
    @Test
    void the_volume_itself_refuses_to_remove_what_has_changed_or_is_open() throws IOException {
        for (var name : List.of("written", "unsaved", "replaced", "open", "quiet", "source")) {
            Files.writeString(a.resolve(name), "old");
        }
        cairn(a, "snapshot", "create", "undo").orFail();
        int fd = Libc.open(a.toString(), Libc.O_RDONLY | Libc.O_CLOEXEC);
        try {
            var written = guard(fd, "written");
            Files.writeString(b.resolve("written"), "new");
            assertThat(TreeCalls.rename(a.resolve("source"), written, true)).isEqualTo(-Errno.ECANCELED.number());
            var replaced = guard(fd, "replaced");
            assertThat(TreeCalls.rename(b.resolve("source"), b.resolve("replaced"), true)).isZero();
            assertThat(TreeCalls.remove(replaced, false)).isEqualTo(-Errno.ECANCELED.number());
            Files.writeString(b.resolve("unsaved"), "new");
            assertThat(TreeCalls.remove(guard(fd, "unsaved"), false)).isEqualTo(-Errno.ECANCELED.number());
            for (var mount : List.of(a, b)) {
                try (var _ = Files.newOutputStream(mount.resolve("open"), StandardOpenOption.APPEND)) {
                    assertThat(TreeCalls.remove(guard(fd, "open"), false)).isEqualTo(-Errno.ETXTBSY.number());
                }
            }
            try (var lookedUp = HeldFile.open(b.resolve("quiet")); var reader = Files.newInputStream(lookedUp.path())) {
                assertThat(TreeCalls.remove(guard(fd, "quiet"), false)).isZero();
                assertThat(Libc.open(lookedUp.path().toString(), Libc.O_RDWR)).isEqualTo(-Errno.ESTALE.number());
                assertThat(reader).hasContent("old");
            }
        } finally {
            Libc.close(fd);
        }
        cairn(a, RecoveryPage.words("cairn snapshot restore NAME PATH", "undo", "quiet")).orFail();
        assertThat(b.resolve("quiet")).hasContent("old");
    }

    @Test
    void the_volume_itself_refuses_attributes_for_what_somebody_else_has_changed() throws IOException {
        Files.writeString(a.resolve("file"), "old");
        Files.createDirectory(a.resolve("dir"));
        int fd = Libc.open(a.toString(), Libc.O_RDONLY | Libc.O_CLOEXEC);
        try {
            for (var change : List.of("echo new >> file", "touch file", "chown 5 file", "chmod 700 dir", "setfattr -n user.x -v 2 dir")) {
                try (var file = HeldFile.open(a.resolve(change.substring(change.lastIndexOf(' ') + 1)))) {
                    var guard = RestoreGuard.newBuilder().setOfAttributes(true).setIno(file.status().ino());
                    assertThat(AdminIoctl.call(fd, a, AdminRequest.newBuilder().setRestoreGuard(guard).build()).getErrno()).isZero();
                    file.setMode(0750);
                    Files.createTempFile(b.resolve("dir"), "", "");
                    file.setXattr("user.x", ByteBuffer.allocate(1));
                    onOtherMount(change);
                    assertThatIOException().as(change).isThrownBy(() -> file.setMode(0777)).withMessageContaining("has changed it");
                    assertThatIOException().as(change).isThrownBy(() -> file.setXattr("user.x", null));
                    assertThat(file.currentStatus().mode() & 7).isZero();
                }
            }
        } finally {
            Libc.close(fd);
        }
    }

    @Test
    void a_directory_stays_closed_over_what_has_changed_since_the_plan() throws IOException {
        onOtherMount("umask 022; mkdir -p t/{arrived,edited,spared,quiet}/sub; echo old > t/edited/sub/f");
        cairn(a, "snapshot", "create", "good").orFail();
        onOtherMount("umask 022; chmod 700 t/*; touch t/{spared,quiet}/sub/f");
        var scope = new RestorePlan.Scope(a.resolve(".snapshots/good"), a, List.of(Path.of("t")), true, false);
        var failed = new ArrayList<Path>();
        try (var scratch = new ScratchFile(Catalogue.SCRATCH); var plan = new RestorePlan(scope, scratch);
                var holder = new RestoreHolder(scope.snapshot(), scope.names(), false, 1, _ -> {})) {
            new RestorePlanner(plan, true, () -> {}).plan();
            cairn(a, "snapshot", "create", "undo").orFail();
            onOtherMount("umask 022; echo secret | tee t/{arrived,edited,spared}/sub/f");
            new RestoreExecutor(plan, 2, holder, new Failures(failed)).run(a);
        }
        assertThat(onOtherMount("stat -c %a t/{arrived,edited,spared,quiet}").lines()).containsExactly("700", "700", "700", "755");
        assertThat(failed).contains(a.resolve("t/arrived"), a.resolve("t/edited"), a.resolve("t/spared"));
    }

    @Test
    void on_a_gateways_mount_a_restore_commits_once_for_many_files_and_other_programs_as_ever() throws Exception {
        onOtherMount("mkdir t; for n in {1..100}; do echo old >t/$n; done");
        cairn(b, "snapshot", "create", "then").orFail();
        onOtherMount("rm t/{1..50}; for n in {51..150}; do echo newer >t/$n; done");
        var gateway = mounts.mount(Files.createDirectory(directory.resolve("gateway")), false, MountFlag.GATEWAY);
        try {
            long before = commits();
            cairn(gateway.at, "snapshot", "restore", "--delete", "then", "t").orFail();
            assertThat(commits() - before).isLessThan(50);
            onOtherMount("diff -r t .snapshots/then/t");

            before = commits();
            onOtherMount("mkdir ../gateway/t/new{1..50}");
            assertThat(commits() - before).isGreaterThanOrEqualTo(50);
        } finally {
            gateway.unmount();
        }
    }

    private long commits() {
        return mounts.volume.journal.stream().filter(entry -> entry.event().hasLogRecorded()).count();
    }

    private record Failures(List<Path> paths) implements RestoreExecutor.Listener {
        @Override
        public void done(RestoreStep step) {}

        @Override
        public void copied(long bytes) {}

        @Override
        public void lacksRights(Path path) {}

        @Override
        public void failed(Path path, String why) {
            paths.add(path);
        }
    }

    private String onOtherMount(String script) {
        return TestVolume.run(Duration.ofMinutes(1), Map.of(), "env", "-C", b.toString(), "bash", "-euc", script).orFail().out();
    }

    private Path guard(int fd, String name) throws IOException {
        try (var file = HeldFile.open(a.resolve(name))) {
            var ctime = file.status().ctime().toInstant();
            var guard = RestoreGuard.newBuilder().setDir(Inode.ROOT_INO).setName(ByteString.copyFromUtf8(name)).setIno(file.status().ino())
                    .setCtimeSec(ctime.getEpochSecond()).setCtimeNsec(ctime.getNano()).setSnapshotNr(1);
            assertThat(AdminIoctl.call(fd, a, AdminRequest.newBuilder().setRestoreGuard(guard).build()).getErrno()).isZero();
        }
        return a.resolve(name);
    }

    @Test
    void a_restore_that_cannot_end_does_not_begin() throws IOException {
        play("refusals", 0);
    }
}
