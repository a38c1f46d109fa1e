package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.tier.TierDirectory;
import dev.cairn.tier.store.StoreException;
import dev.cairn.tier.store.Stores;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Base64;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/// What the commands of a tier say, and their exit codes, when disks, stores and policies are not what the operator thinks.
@Timeout(200)
class TierReportsTest extends OnTwoMounts {
    @AfterEach
    void unmountDisk() {
        shell("if mountpoint -q disk; then umount -l disk; fi");
    }

    private String shell(String script) {
        return TestVolume.shell("set -e; cd '" + directory + "'; put() { head -c $2 /dev/urandom | tee $1 > a/$1; }; " + script).orFail()
                .out();
    }

    private TestVolume.Ran run(String line) {
        return cairn(directory, line.split(" "));
    }

    private String fails(String line) {
        var ran = run(line);
        assertThat(ran.code()).as(ran.out() + ran.err()).isOne();
        return ran.out() + ran.err();
    }

    private void policy(String tier, String settings) {
        shell("echo '" + settings + "' >> a/.cairn/tiers/" + tier + "/policy.conf");
    }

    private void add(String tier, String store) {
        run("tier add " + tier + " ./" + store + " a").orFail();
        policy(tier, "copy.after = 0");
    }

    private void agentRuns() {
        run("tier run --once cold a").orFail();
    }

    private long offlineFiles() {
        return run("find a -offline").orFail().out().lines().count();
    }

    private void makeImage() {
        assumeTrue(Files.exists(Path.of("/dev/loop-control")), "needs loop devices");
        shell("mkdir disk; truncate -s 64M image");
    }

    private void addOnExt4() {
        makeImage();
        shell("mkfs.ext4 -q -b 4096 -e continue image; mount -o loop image disk");
        add("cold", "disk/store");
    }

    @Test
    void the_medium_is_asked_and_not_the_page_cache() throws IOException {
        addOnExt4();
        shell("put f 2M");
        agentRuns();
        var rot = """
                object=$(cd disk; ls -t store/files/*/* | head -n 1); umount disk; block=$(debugfs -R "bmap $object 0" image)
                mount -o loop image disk; cat disk/$object > /dev/null; dd if=/dev/zero of=image bs=4K seek=$block count=1 conv=notrunc""";
        shell(rot);
        assertThat(run("tier verify cold a --read 100%").orFail().out()).contains("; 1 bad", "replaced");
        // A copy that was sound at its last verification may rot before the release.
        run("tier verify cold a --read 100%").orFail();
        assertThat(run("audit a/f").orFail().out()).containsPattern("tier cold +last sound 2");
        shell(rot);
        policy("cold", "release { confirm = read, after = 0 }");
        assertThat(fails("tier run --once cold a")).contains("the bad copy of f");
        assertThat(offlineFiles()).isZero();

        try (var store = Stores.open(TierDirectory.of(a, "cold").policy().bucket())) {
            var key = shell("cd disk/store; ls files/*/* | head -n 1").strip();
            assertThat(store.size(key)).isPositive();
            shell("sync -f disk; truncate -s 0 image; losetup -c $(findmnt -no SOURCE disk)");
            assertThatThrownBy(() -> store.size(key)).as("an unplugged disk").matches(e -> ((StoreException) e).mayWorkLater());
        }
    }

    @Test
    void a_damaged_inode_in_the_store_costs_one_copy() {
        addOnExt4();
        shell("put f 2M; put g 2M");
        agentRuns();
        shell("""
                ino=$(stat -c %i disk/store/files/$(stat -c %i a/f)/*)
                umount disk; debugfs -w -R "clri <$ino>" image; mount -o loop image disk""");
        assertThat(run("tier verify cold a --read 100%").orFail().out()).contains("found      f: ", "replaced   the copies of 1 files");
        policy("cold", "release.after = 0");
        agentRuns();
        assertThat(offlineFiles()).isEqualTo(2);
    }

    @Test
    void a_full_store_fails_every_run_until_it_has_room_and_deleting_makes_room() {
        shell("mkdir disk; mount -t tmpfs -o size=1m,mode=755 disk disk; put f 2M");
        add("cold", "disk/store");
        policy("cold", "deleted.keep = 0");
        for (int i = 0; i < 2; i++) {
            assertThat(fails("tier run --once cold a")).contains("is full");
        }
        shell("mount -o remount,size=4m disk");
        agentRuns();
        assertThat(shell("find disk/store -size 2M")).isNotEmpty();
        shell("cat /dev/zero > disk/other || rm a/f");
        await().until(() -> run("undelete --list a").out().contains("f\n"));
        assertThat(run("tier run --once cold a").orFail().err()).contains("stay for history.keep");
        policy("cold", "history.keep = 0");
        run("tier confirm cold a").orFail();
        shell("! cat /dev/zero >> disk/other");
        agentRuns();
        assertThat(shell("find disk/store -size 2M")).isEmpty();
    }

    @Test
    void reports_keep_a_name_that_is_not_utf_8() throws IOException {
        add("cold", "store");
        var exact = Base64.getEncoder().encodeToString((a + "/caf\u00e9").getBytes(StandardCharsets.ISO_8859_1));
        shell("head -c 8M /dev/urandom > a/$'caf\\xe9'");
        var writer = new ProcessBuilder("bash", "-c", "exec 3<>$'caf\\xe9'; while printf x >&3; do :; done").directory(a.toFile()).start();
        try {
            await().atMost(Duration.ofMinutes(1)).pollInSameThread().untilAsserted(() -> {
                run("tier run --once cold a");
                assertThat(run("tier status --json a").out()).contains("unprotected_base64", exact);
            });
        } finally {
            writer.destroy();
            writer.onExit().join();
        }
        shell("rm a/caf*; head -c 2M /dev/urandom > a/$'caf\\xe9'");
        policy("cold", "release.after = 0");
        await().atMost(Duration.ofMinutes(1)).pollInSameThread()
                .until(() -> run("tier run --once cold a").code() == 0 && offlineFiles() == 1);
        shell("rm store/files/*/*");
        fails("tier verify cold a");
        assertThat(fails("tier status --json a")).contains("path_base64", exact);
    }

    @Test
    void one_store_counts_once() {
        shell("mkdir share disk; mount --bind share disk; put f 2M");
        add("cold", "share/store");
        assertThat(fails("tier add twin ./disk/store a")).contains("tier cold has its copies");
        // An older version has accepted it.
        assertThat(run("tier add twin ./other a").orFail().out()).contains("tier cold is in the same file system");
        policy("twin", "copy.after = 0, bucket { url = \"%s/disk/store\", id = \"%s\" }"
                .formatted(directory, shell("cut -d ' ' -f 3 disk/store/cairn-store").strip()));
        policy("cold", "release { after = 0, copies = 2 }");
        run("tier run --once twin a").orFail();
        assertThat(fails("tier run --once cold a")).contains("not all files were released", "tier twin has its copy in");
        assertThat(run("tier status a").out()).contains("tier twin has the same store");
        assertThat(offlineFiles()).isZero();
    }

    @Test
    void an_extraction_to_exfat_names_what_it_leaves_out_and_resumes() {
        makeImage();
        shell("""
                mkfs.exfat image; loop=$(losetup -f --show image); trap "losetup -d $loop" EXIT
                mount.exfat-fuse -o umask=022 $loop disk > log 2>&1
                cd a; mkdir D d; echo 1 > A; echo 2 > a; echo 3 > D/f; echo 4 > d/f; echo 5 > x:y; ln -s A link
                touch -d 2020-01-01 A a D/f d/f""");
        add("cold", "store");
        agentRuns();
        for (var summary : new String[] {"extracted  2 files", "2 were there"}) {
            assertThat(fails("tier extract --to disk/out store")).containsPattern("/[Aa]: .*ignores case")
                    .containsPattern("/d: .*ignores case").containsPattern("/x:y: .*does not take this name")
                    .contains("/link: cannot make a symbolic link there: not supported", summary);
        }
    }

    @Test
    void status_counts_what_the_policy_leaves_out_and_a_moved_directory_is_copied() {
        shell("mkdir -p a/projects a/new/deep new/deep; put new/deep/f 3K; put g 1K; ln -s deep a/new/link");
        add("cold", "store");
        policy("cold", "copy.only = [\"" + a + "/projects\"]");
        assertThat(run("tier run --once cold a").orFail().err()).contains("write \"/projects\"");
        assertThat(run("tier status a").out()).contains("left out   2 files (4K)", "write \"/projects\"").doesNotContain("all is copied");
        policy("cold", "copy.only = [\"/projects\"]");
        agentRuns();
        shell("mv a/new a/projects/");
        assertThat(run("tier status a").out()).contains("left out   1 file (1K)", "1 file (3K) not copied yet");
        shell("mkdir a/z; ln a/g a/projects/g; ln a/g a/z/g");
        agentRuns();
        assertThat(run("tier status a").out()).contains("copied     2 files", "all is copied").doesNotContain("left out", "warning");
    }

    @Test
    void a_single_run_waits_for_the_batch_of_another_agent() throws Exception {
        shell("put f 10");
        add("cold", "store");
        var dir = TierDirectory.of(a, "cold");
        var other = dir.open(Stores.open(dir.policy().bucket()));
        CompletableFuture<Void> single;
        try (var _ = other.volume(); var _ = other.batches().next(dir.policy().copy(), true)) {
            single = CompletableFuture.runAsync(this::agentRuns);
            assertThatThrownBy(() -> single.get(2, TimeUnit.SECONDS)).isInstanceOf(TimeoutException.class);
        }
        single.get();
        assertThat(run("tier status a").out()).contains("all is copied");
    }

    @Test
    void the_catalogue_does_not_take_the_last_room_of_its_scratch_directory() {
        shell("mkdir disk; mount -t tmpfs -o size=1m,mode=755 disk disk; head -c 950K /dev/zero > disk/journal; put f 1K");
        add("cold", "store");
        agentRuns();
        assertThat(fails("tier extract --list --scratch disk store")).contains("too little for the catalogue", "CAIRN_SCRATCH");
    }
}
