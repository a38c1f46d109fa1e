package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Files that were offline when a snapshot was made.
@Tag("slow")
class OfflineSnapshotTest {
    @TempDir
    Path directory;

    @Test
    void a_snapshot_keeps_the_copies_of_files_that_are_deleted_or_changed_later() throws Exception {
        var bucket = new MemoryBucket();
        try (var volume = new TieredVolume(directory, 1, bucket)) {
            volume.change("""
                    noise 9000000 1 >deleted; noise 1500000 2 >replaced; noise 70000 3 >same; noise 70000 4 >mixed; noise 70000 5 >cut
                    truncate -s 3M sparse; noise 5000 6 >>sparse""");
            volume.archive();
            volume.change("""
                    noise 8192 7 | dd of=mixed bs=8192 seek=2 iflag=fullblock conv=notrunc status=none
                    truncate -s 10000 cut; truncate -s 50000 cut""");
            assertThat(volume.agent.stat("deleted").getOnlineBlocks()).isZero();
            var object = volume.agent.copyOf("deleted").object();
            OnTwoMounts.cairn(volume.mount, "snapshot", "create", "then").orFail();

            volume.run("rm deleted mixed cut sparse; noise 100 8 >replaced").orFail();
            Scratch.await(Duration.ofMinutes(1), "four deleted files", () -> {
                var listed = OnTwoMounts.cairn(volume.mount, "undelete", "--list").out();
                return Stream.of("deleted\n", "mixed", "cut", "sparse").allMatch(listed::contains);
            });
            sweep(volume);
            volume.run("for f in $(ls ../plain); do cmp .snapshots/then/$f ../plain/$f; done").orFail();
            assertThat(keys(bucket)).contains(object);

            OnTwoMounts.cairn(volume.mount, "snapshot", "delete", "then").orFail();
            sweep(volume);
            assertThat(keys(bucket)).doesNotContain(object);

            // The stand-ins of the snapshot's readers are still there.
            assertThat(volume.agent.verify().getDamagedFiles()).isZero();
            volume.agent.release();
            assertThat(volume.agent.knowsOfDamage()).isFalse();
        }
    }

    @Test
    void a_restore_puts_offline_files_back_offline_and_they_outlive_the_snapshot() throws Exception {
        try (var volume = new TieredVolume(directory, 1, new MemoryBucket())) {
            volume.change("mkdir d; noise 2000000 1 >d/large; noise 70000 2 >d/mixed; truncate -s 3M d/sparse; noise 5000 3 >>d/sparse");
            volume.archive();
            volume.change("noise 8192 7 | dd of=d/mixed bs=8192 seek=2 iflag=fullblock conv=notrunc status=none");
            OnTwoMounts.cairn(volume.mount, "snapshot", "create", "then").orFail();
            volume.run("rm -r d").orFail();

            OnTwoMounts.cairn(volume.mount, "snapshot", "restore", "--no-snapshot", "then", "d").orFail();
            assertThat(OnTwoMounts.cairn(volume.mount, "snapshot", "restore", "then", "d").orFail().out()).contains("nothing to restore");
            assertThat(volume.agent.stat("d/large").getOnlineBlocks()).isZero();
            assertThat(volume.agent.stat("d/sparse").getOfflineBlocks()).isEqualTo(2);

            OnTwoMounts.cairn(volume.mount, "snapshot", "delete", "then").orFail();
            sweep(volume);
            volume.run("diff -r d ../plain/d").orFail();
            assertThat(volume.agent.verify().getDamagedFiles()).isZero();
        }
    }

    private static void sweep(TieredVolume volume) throws IOException {
        volume.agent.copy();
        volume.agent.expire();
        volume.agent.copy();
        volume.agent.findLeftovers();
        volume.agent.copy();
    }

    private static List<String> keys(MemoryBucket bucket) throws IOException {
        var keys = new ArrayList<String>();
        bucket.list("files/", object -> keys.add(object.key()));
        return keys;
    }

    @Test
    void stage_refuses_contents_that_contradict_the_known_sum() throws Exception {
        try (var volume = new TieredVolume(directory, 1, new MemoryBucket())) {
            volume.change("noise 6000001 1 >f");
            volume.run("cp f ../wrong; echo x | dd of=../wrong bs=1 seek=5500000 conv=notrunc").orFail();
            OnTwoMounts.cairn(volume.mount, "sum", "f").orFail();
            var version = Long.toString(volume.agent.stat("f").getDataVersion());
            OnTwoMounts.cairn(volume.mount, "release", "-V", version, "-o", "8K", "-l", "5600K", "f").orFail();
            OnTwoMounts.cairn(volume.mount, "snapshot", "create", "then").orFail();

            Scratch.refused(OnTwoMounts.cairn(volume.mount, "stage", "-V", version, "../wrong", "f"), "nothing was staged");
            assertThat(volume.agent.stat("f").getOfflineBlocks()).isEqualTo(1400);
            // The sum can be checked as soon as a range completes the file.
            OnTwoMounts.cairn(volume.mount, "stage", "-V", version, "-l", "16K", "../plain/f", "f").orFail();
            volume.run("tail -c +16385 ../wrong >../wrong-rest; tail -c +16385 ../plain/f >../rest").orFail();
            Scratch.refused(OnTwoMounts.cairn(volume.mount, "stage", "-V", version, "-o", "16K", "../wrong-rest", "f"), "SHA-256");
            OnTwoMounts.cairn(volume.mount, "stage", "-V", version, "-o", "16K", "../rest", "f").orFail();
            volume.isComplete();
            volume.run("cmp .snapshots/then/f ../plain/f").orFail();
        }
    }

    @Test
    void punching_the_live_file_changes_neither_the_snapshot_nor_leaves_the_old_sum() throws Exception {
        try (var volume = new TieredVolume(directory, 1, new MemoryBucket())) {
            volume.change("noise 70000 1 >f");
            volume.archive();
            OnTwoMounts.cairn(volume.mount, "snapshot", "create", "then").orFail();
            var version = Long.toString(volume.agent.stat("f").getDataVersion());
            OnTwoMounts.cairn(volume.mount, "punch-offline", "-V", version, "-o", "0", "-l", "32K", "f").orFail();
            volume.run("cmp .snapshots/then/f ../plain/f; dd if=/dev/zero of=../plain/f bs=32K count=1 conv=notrunc").orFail();
            volume.isComplete();
            assertThat(OnTwoMounts.cairn(volume.mount, "sum", "f").orFail().out())
                    .startsWith(volume.run("sha256sum ../plain/f").orFail().out().substring(0, 64));
        }
    }

    @Test
    void an_agent_releases_only_the_blocks_that_no_snapshot_has_and_says_so() throws Exception {
        try (var volume = new TieredVolume(directory, 1, new MemoryBucket())) {
            volume.change("noise 40960 1 >held; noise 40960 2 >mixed");
            OnTwoMounts.cairn(volume.mount, "snapshot", "create", "then").orFail();
            volume.change("""
                    noise 8192 3 | dd of=mixed bs=4096 seek=2 iflag=fullblock conv=notrunc status=none; noise 12288 4 >>mixed
                    touch new; fallocate -n -l 1M new; noise 8192 5 | dd of=new conv=notrunc status=none""");
            volume.archive();
            assertThat(volume.agent.stat("held").getOfflineBlocks()).isZero();
            assertThat(volume.agent.stat("mixed").getOfflineBlocks()).isEqualTo(5);
            assertThat(volume.agent.stat("new").getOfflineBlocks()).isEqualTo(2);
            assertThat(volume.run("stat -c %b new").orFail().out()).as("preallocated blocks stay").isEqualTo("2048\n");
            assertThat(volume.agent.trouble()).contains("snapshots hold 72");

            OnTwoMounts.cairn(volume.mount, "snapshot", "delete", "then").orFail();
            volume.archive();
            assertThat(volume.agent.stat("held").getOnlineBlocks() + volume.agent.stat("mixed").getOnlineBlocks()).isZero();
            assertThat(volume.agent.trouble()).isEmpty();
            volume.isComplete();
        }
    }

    @Test
    void full_metadata_is_no_reason_to_release() throws Exception {
        try (var volume = new TieredVolume(directory, 1, new MemoryBucket(), 1024)) {
            volume.change("noise 70000 1 >f");
            volume.agent.copy();
            volume.agent.releaseUntilFree(1 << 20);
            volume.run("""
                    cd ../b; python3 -c '
                    import errno, itertools, os
                    for n in itertools.takewhile(lambda _: os.statvfs(".").f_bavail > 0, itertools.count()):
                        try: os.mkdir(str(n)); os.setxattr(str(n), "user.x", os.urandom(60000))
                        except OSError as e: assert e.errno == errno.ENOSPC
                    '""").orFail();
            for (int round = 0; round < 3; round++) volume.agent.releaseUntilFree(1 << 20);
            assertThat(volume.agent.stat("f").getOfflineBlocks()).isZero();
        }
    }
}
