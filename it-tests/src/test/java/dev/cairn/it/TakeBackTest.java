package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.util.JsonFormat;
import dev.cairn.fuse.admin.AdminIoctl;
import dev.cairn.linux.HeldFile;
import dev.cairn.linux.Libc;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.FreeDonor;
import dev.cairn.proto.MapExtents;
import dev.cairn.proto.MapExtentsReply;
import dev.cairn.proto.RestoreHoldChange.Outcome;
import dev.cairn.proto.RestoreStep;
import dev.cairn.proto.SnapshotRestored;
import dev.cairn.proto.TakeBackBlocks;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.ScratchFile;
import dev.cairn.transaction.Errno;
import dev.cairn.trees.restore.RestoreExecutor;
import dev.cairn.trees.restore.RestoreHolder;
import dev.cairn.trees.restore.RestorePlan;
import dev.cairn.trees.restore.RestorePlanner;
import dev.cairn.trees.tree.FileHandle;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

/// Root's restores through the kernel, on a volume of 256 MiB that has no room for a second copy.
class TakeBackTest extends OnTwoMounts {
    private static final int BLOCK = 4096;

    private String shell(String script) {
        return TestVolume.run(Duration.ofMinutes(3), Map.of(), "env", "-C", a.toString(), "bash", "-euc", script).orFail().out();
    }

    private SnapshotRestored restore(String words) throws IOException {
        var result = SnapshotRestored.newBuilder();
        JsonFormat.parser().merge(cairn(a, ("snapshot restore --json " + words).split(" ")).orFail().out(), result);
        return result.build();
    }

    private void leaveFree(int mebibytes) {
        shell("sync .; fallocate -l %d filler".formatted(a.toFile().getUsableSpace() - ((long) mebibytes << 20)));
    }

    private void assertAsIn(String snapshot) {
        shell("diff -r ../b/t ../b/.snapshots/%s/t".formatted(snapshot));
    }

    /// A mount frees deleted files in the background.
    private void awaitForecast(String words, long copiedBytes) {
        Scratch.eventually(() -> assertThat(restore("--dry-run " + words).getCopiedBytes()).isEqualTo(copiedBytes));
    }

    @Test
    void deleted_replaced_and_overwritten_files_need_fresh_blocks_only_for_their_tails_and_the_restore_can_be_undone() throws IOException {
        shell("""
                mkdir t; cd t
                for name in replaced overwritten part{1..3} cut; do head -c 4000000 /dev/urandom >$name; done
                touch deleted; fallocate -n -l 1M deleted
                dd if=/dev/urandom of=deleted bs=1M seek=2 count=66 conv=notrunc status=none; echo tail >>deleted
                """);
        cairn(a, "snapshot", "create", "good").orFail();
        var sums = shell("md5sum t/*");
        shell("""
                cd t; rm deleted; echo junk >new; mv new replaced; truncate -s 1M cut
                dd if=/dev/zero of=overwritten bs=1M count=4 conv=notrunc status=none
                for name in part?; do echo junk | dd of=$name bs=1 seek=100000 conv=notrunc status=none; done
                """);
        var junkSums = shell("md5sum t/*");
        leaveFree(8);
        awaitForecast("good t", 7 * BLOCK);
        assertThat(cairn(a, "snapshot", "restore", "--dry-run", "good", "t").orFail().out()).contains("take back", "of metadata");

        var restored = restore("good t");
        assertThat(restored.getCopiedBytes()).isEqualTo(7 * BLOCK);
        assertThat(restored.getTakenBackBytes()).isEqualTo((66 << 20) + 6 * (4_000_000 / BLOCK * BLOCK));
        assertThat(shell("md5sum t/*")).isEqualTo(sums);
        assertThat(cairn(a, "snapshot", "restore", "good", "t").orFail().out()).contains("nothing to restore");
        var map = AdminRequest.newBuilder().setMapExtents(MapExtents.newBuilder().setSnapshots(true)).build();
        assertThat(AdminIoctl.call(a.resolve("t/deleted"), map).getMapExtents().getRowsList().stream()
                .filter(row -> !row.getInSnapshot()).map(MapExtentsReply.Row::getCount)).containsExactly(1L);

        cairn(a, restored.getUndoArgumentsList().toArray(String[]::new)).orFail();
        assertThat(shell("md5sum t/*")).isEqualTo(junkSums);
        assertThat(shell("cd ../b/.snapshots/good; md5sum t/*")).isEqualTo(sums);
    }

    @Test
    void hard_links_of_a_partly_overwritten_file_are_removed_first() throws IOException {
        shell("mkdir t; head -c 16M /dev/urandom >t/one; ln t/one t/two");
        cairn(a, "snapshot", "create", "good").orFail();
        shell("echo junk | dd of=t/one conv=notrunc status=none");
        leaveFree(8);
        assertThat(restore("good t").getCopiedBytes()).isZero();
        assertAsIn("good");
        assertThat(Files.isSameFile(b.resolve("t/one"), b.resolve("t/two"))).isTrue();
    }

    private String snapshots() {
        return cairn(b, "snapshot", "list").orFail().out();
    }

    /// A descriptor with O_PATH is no open file, and no mount can see it.
    @Test
    void descriptors_with_o_path_keep_no_blocks_from_a_restore() throws IOException {
        overwritePartly();
        leaveFree(8);
        try (var here = HeldFile.open(a.resolve("t/file")); var there = HeldFile.open(b.resolve("t/file"))) {
            var restored = restore("good t");
            assertThat(restored.getCopiedBytes()).isZero();
            assertAsIn("good");
            assertThat(snapshots()).doesNotContain("is held");
            for (var held : List.of(here, there)) {
                assertThatThrownBy(() -> Files.readAllBytes(held.path())).hasMessageContaining("Stale file handle");
            }
            cairn(a, restored.getUndoArgumentsList().toArray(String[]::new)).orFail();
            assertAsIn(restored.getUndoSnapshot());
        }
    }

    @Test
    void only_a_donor_that_a_restore_has_removed_can_be_emptied() throws IOException {
        overwritePartly();
        var sum = shell("md5sum <t/file");
        try (var held = HeldFile.open(a.resolve("t/file"))) {
            var order = AdminRequest.newBuilder().setIno(held.status().ino()).setFreeDonor(FreeDonor.getDefaultInstance()).build();
            AdminIoctl.call(a, order);
            assertThat(shell("md5sum <t/file; rm t/file")).isEqualTo(sum);
            Scratch.eventually(() -> assertThat(AdminIoctl.call(a, order).getErrno()).isZero());
            try (var reader = Files.newInputStream(held.path())) {
                assertThat(AdminIoctl.call(a, order).getErrno()).isEqualTo(Errno.ETXTBSY.number());
                assertThat(reader.readAllBytes().length).isEqualTo(16 << 20);
            }
        }
    }

    @Test
    void a_file_whose_blocks_another_one_has_taken_since_the_plan_is_not_copied() throws IOException {
        shell("mkdir t; head -c 1M /dev/urandom | tee t/one >t/two; truncate -s 1M other");
        cairn(a, "snapshot", "create", "good").orFail();
        shell("rm t/*");
        awaitForecast("good t", 0);
        try (var other = new FileHandle(a.resolve("other"), Libc.O_RDWR)) {
            var order = AdminRequest.newBuilder().setTakeBackBlocks(TakeBackBlocks.newBuilder().setIntoIno(other.stat(0).getIno())).build();
            assertThatThrownBy(() -> restoreWatched(() -> {
                try {
                    AdminIoctl.call(a.resolve(".snapshots/good/t/one"), order);
                    AdminIoctl.call(a.resolve(".snapshots/good/t/two"), order);
                } catch (IOException e) {
                    throw new UncheckedIOException(e);
                }
            })).hasMessageContaining("a copy that the plan has not counted");
        }
    }

    @Test
    void open_files_stay_as_they_are_unless_the_plan_has_room_for_their_copies() throws IOException {
        shell("mkdir t; for name in closed open linked deleted; do head -c 12M /dev/urandom >t/$name; done; head -c 1M t/open >t/small");
        shell("ln t/linked t/link");
        cairn(a, "snapshot", "create", "good").orFail();
        shell("for name in closed open linked small; do echo junk 1<>t/$name; done");
        var junkSums = shell("md5sum t/open t/link*");
        leaveFree(8);
        try (var _ = Files.newInputStream(b.resolve("t/open")); var _ = Files.newInputStream(a.resolve("t/linked"));
                var _ = Files.newInputStream(b.resolve("t/deleted")); var _ = Files.newInputStream(b.resolve("t/small"))) {
            shell("rm t/deleted");
            var forecast = cairn(a, "snapshot", "restore", "--dry-run", "good", "t");
            var run = cairn(a, "snapshot", "restore", "good", "t");
            for (var said : List.of(forecast, run)) {
                assertThat(said.code()).isOne();
                assertThat(said.err().lines().filter(line -> line.contains("newer version open"))).hasSize(4);
                assertThat(said.out()).contains("replace 2", "copy 1020K");
            }
            assertThat(run.out()).contains("copied 1020K");
            assertThat(shell("md5sum t/open t/link*")).isEqualTo(junkSums);
            shell("for name in closed small; do cmp t/$name .snapshots/good/t/$name; done");
        }
        awaitForecast("good t", 0);
        restore("good t");
        assertAsIn("good");
    }

    @Test
    void a_renamed_file_is_not_deleted_while_its_earlier_version_cannot_come_back() throws IOException {
        shell("mkdir t; head -c 12M /dev/urandom >t/file");
        cairn(a, "snapshot", "create", "good").orFail();
        shell("echo junk 1<>t/file; mv t/file t/file.locked; echo pay >t/ransom");
        leaveFree(8);
        try (var _ = Files.newInputStream(b.resolve("t/file.locked"))) {
            var forecast = cairn(a, "snapshot", "restore", "--dry-run", "--delete", "good", "t");
            assertThat(forecast.out()).contains("delete 1;").containsPattern("keep .*file.locked");
            var run = cairn(a, "snapshot", "restore", "--delete", "good", "t");
            assertThat(run.code()).isOne();
            assertThat(run.out()).contains("delete 1;", "deleted 1;", "kept       1");
            assertThat(run.err()).contains("t/file cannot be restored").doesNotContain("file.locked");
            assertThat(shell("ls -A t")).isEqualTo("file.locked\n");
        }
        awaitForecast("--delete good t", 0);
        restore("--delete good t");
        assertAsIn("good");
    }

    @Test
    void without_a_snapshot_a_failure_keeps_the_newer_files_as_the_plan_says_but_no_temporary_one() throws IOException {
        shell("mkdir t; echo old >t/busy; echo old >t/gone");
        cairn(a, "snapshot", "create", "good").orFail();
        var temporary = new ArrayList<String>();
        shell("rm t/gone");
        restoreWatched(() -> temporary.addAll(List.of(a.resolve("t").toFile().list((_, name) -> name.startsWith(".")))));
        shell("mv t/gone t/%s; echo new | tee t/busy >t/newer".formatted(temporary.getFirst()));
        try (var _ = new FileHandle(a.resolve("t/busy"), Libc.O_RDWR)) {
            var run = cairn(a, "snapshot", "restore", "--no-snapshot", "--delete", "good", "t");
            assertThat(run.out()).containsPattern("plan .*delete 1").contains("deleted 1", "kept       1");
            assertThat(run.err()).doesNotContain("newer");
        }
        assertThat(shell("ls -A t")).isEqualTo("busy\ngone\nnewer\n");
    }

    @Test
    void a_file_that_is_opened_after_the_plan_keeps_its_name() throws IOException {
        overwritePartly();
        var junk = shell("md5sum t/file");
        var readers = new ArrayList<FileHandle>();

        assertThatThrownBy(() -> restoreWatched(() -> {
            try {
                readers.add(new FileHandle(b.resolve("t/file"), Libc.O_RDONLY));
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        })).hasMessageContaining("opened it since the plan");
        readers.forEach(FileHandle::close);
        assertThat(shell("md5sum t/file; ls -A t")).isEqualTo(junk + "file\n");
    }

    @Test
    void only_the_files_that_give_blocks_are_removed_first() throws IOException {
        shell("mkdir t; head -c 16M /dev/urandom >t/one; ln t/one t/two; echo old >t/whole");
        cairn(a, "snapshot", "create", "good").orFail();
        shell("echo junk 1<>t/one; echo new >t/whole");
        leaveFree(8);

        assertThat(shell("""
                '%s' snapshot restore good t & while kill -0 $! 2>/dev/null; do [ -e t/whole ] || echo missing; done; wait $!
                """.formatted(TestVolume.launcher()))).contains("files are removed before").doesNotContain("missing");
        assertAsIn("good");
    }

    @Test
    void the_check_of_a_restored_image_skips_its_holes_and_sees_what_was_written_into_them() throws IOException {
        shell("mkdir t; head -c 8K /dev/urandom >t/image; truncate -s 1T t/image");
        cairn(a, "snapshot", "create", "good").orFail();
        shell("rm t/image");
        restore("good t");
        var write = "dd if=/dev/%s of=t/image bs=4K seek=99M count=1 conv=notrunc status=none; touch -r .snapshots/good/t/image t/image";
        shell(write.formatted("zero"));
        assertThat(shell("timeout 60 '%s' snapshot restore --dry-run good t".formatted(TestVolume.launcher())))
                .contains("nothing to restore");
        shell(write.formatted("urandom"));
        assertThat(restore("--dry-run good t").getReplaced()).isOne();
    }

    private void overwritePartly() {
        shell("mkdir t; head -c 16M /dev/urandom >t/file");
        cairn(a, "snapshot", "create", "good").orFail();
        shell("echo junk 1<>t/file; sync t/file");
    }

    @Test
    void the_refusal_for_overwritten_and_renamed_files_names_the_option_that_helps() throws IOException {
        overwritePartly();
        shell("mv t/file t/file.locked");
        leaveFree(8);
        assertThat(cairn(a, "snapshot", "restore", "good", "t").err()).contains("nothing has been changed", "--delete");

        var restored = restore("--delete good t");
        assertThat(restored.getCopiedBytes()).isZero();
        assertAsIn("good");
        cairn(a, restored.getUndoArgumentsList().toArray(String[]::new)).orFail();
        assertAsIn(restored.getUndoSnapshot());
    }

    @Test
    void a_restore_waits_for_the_blocks_of_files_that_are_still_being_freed() throws IOException {
        overwritePartly();
        leaveFree(8);
        shell("exec 3<../b/t/file; rm -r ../b/t; sleep 2 >/dev/null 2>&1 &");

        assertThat(restore("good t").getCopiedBytes()).isZero();
        assertAsIn("good");
    }

    @Test
    void an_earlier_loss_does_not_stop_a_restore_and_is_left_for_the_next_sync() throws Exception {
        overwritePartly();
        LossTest.loseChange(mounts.a);

        restore("good t");
        assertAsIn("good");
        assertThat(cairn(a, "sync", ".").err()).contains("were lost");
    }

    /// Restores `t`, and runs the action whenever a temporary file has got contents.
    private void restoreWatched(Runnable action) throws IOException {
        var scope = new RestorePlan.Scope(a.resolve(".snapshots/good"), a, List.of(Path.of("t")), false, false);
        try (var scratch = new ScratchFile(Catalogue.SCRATCH); var plan = new RestorePlan(scope, scratch);
                var holder = new RestoreHolder(scope.snapshot(), scope.names(), false, 1, _ -> {})) {
            plan.takeBlocksBack();
            new RestorePlanner(plan, false, () -> {}).plan();
            var executor = new RestoreExecutor(plan, 0, holder, new RestoreExecutor.Listener() {
                @Override
                public void done(RestoreStep step) {}

                @Override
                public void copied(long bytes) {
                    action.run();
                }

                @Override
                public void lacksRights(Path path) {}

                @Override
                public void failed(Path path, String why) {
                    throw new AssertionError(path + " is blamed: " + why);
                }
            });
            try {
                executor.run(a);
            } finally {
                holder.end(Outcome.NAMES_MISSING);
            }
        }
    }

    /// The loss takes the first file, which the restore has finished already.
    @Test
    void a_loss_stops_the_restore_although_another_sync_has_taken_its_report() throws Exception {
        shell("mkdir t; echo 1 >t/one; echo 2 >t/two");
        cairn(a, "snapshot", "create", "good").orFail();
        shell("rm t/*; sync t");
        Trickle.spendEarlyCommits(a);
        var files = new AtomicInteger();

        assertThatThrownBy(() -> restoreWatched(() -> {
            if (files.incrementAndGet() == 2) {
                LossTest.lose(mounts.a);
                cairn(a, "sync", ".");
            }
        })).hasMessageContaining("may have lost changes");
        restore("good t");
        assertAsIn("good");
    }

    @Test
    void partly_overwritten_files_wait_together_although_deleted_ones_lie_between_them() throws IOException {
        shell("mkdir t; for n in {10..29}; do head -c 8K /dev/urandom >t/$n; done");
        cairn(a, "snapshot", "create", "good").orFail();
        shell("for n in {10..29..2}; do echo junk 1<>t/$n; rm t/$((n + 1)); done; sync t");
        var temporaries = new ArrayList<Integer>();

        restoreWatched(() -> temporaries.add(a.resolve("t").toFile().list((_, name) -> name.startsWith(".")).length));
        assertThat(temporaries).contains(10);
        assertAsIn("good");
    }

    /// The newest snapshot does not show the restored file, but would keep every block that an overwrite frees.
    @Test
    void overwriting_a_restored_file_leaves_the_last_reserve_to_files_that_no_snapshot_has() throws IOException {
        shell("mkdir t; head -c 32M /dev/urandom >t/file");
        cairn(a, "snapshot", "create", "good").orFail();
        var sum = shell("md5sum <t/file; : >t/file");
        assertThat(restore("good t").getCopiedBytes()).isZero();
        shell("head -c 64K /dev/zero >young");
        leaveFree(1);

        assertThat(shell("cat /dev/zero >rest || sync .; dd if=/dev/zero of=t/file bs=1M count=32 conv=notrunc 2>&1 || sync ."))
                .contains("No space left");
        shell("head -c 64K /dev/urandom >../new; dd if=../new of=young bs=4K conv=notrunc,fsync; cmp ../new ../b/young");
        assertThat(shell("md5sum <../b/.snapshots/good/t/file")).isEqualTo(sum);
    }

    @Test
    void a_user_can_neither_hold_a_snapshot_nor_take_its_blocks() {
        shell("chmod 755 ..; mkdir t; head -c 1M /dev/urandom >t/file; chown -R 1234:1234 t");
        cairn(a, "snapshot", "create", "good").orFail();
        var asUser = "setpriv --reuid=1234 --regid=1234 --clear-groups '" + TestVolume.launcher() + "' snapshot ";
        assertThat(shell("rm t/file; " + asUser + "hold good . 2>&1 || echo refused")).contains("not permitted", "refused");
        assertThat(shell(asUser + "restore good t")).contains("copied 1M").doesNotContain("took back");
    }

    @Test
    void snapshots_free_together_what_none_has_alone_and_a_held_one_stops_their_deletion() {
        shell("head -c 3M /dev/urandom >file");
        List.of("one", "two", "three").forEach(name -> cairn(a, "snapshot", "create", name).orFail());
        shell(": >file");
        assertThat(cairn(a, "snapshot", "delete", "--dry-run", "one", "three", b.toString()).orFail().out()).contains("they free 0");
        assertThat(cairn(a, "snapshot", "delete", "--dry-run", "%two", "three").orFail().out()).contains("they free 3M of data");
        assertThat(cairn(a.resolve(".snapshots"), "snapshot", "delete", "--dry-run", "one", "two").err()).contains("two is taken for");
        cairn(b, "snapshot", "hold", "two").orFail();
        assertThat(cairn(a, "snapshot", "delete", "one%three").err())
                .contains("would free 3M of data", "nothing has been deleted", "cairn snapshot release two");
        cairn(b, "snapshot", "release", "two").orFail();
        assertThat(cairn(a, "snapshot", "delete", "one%three").orFail().out()).contains("deleted snapshot one", "deleted snapshot three");
    }
}
