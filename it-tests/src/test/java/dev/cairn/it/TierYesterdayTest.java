package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.linux.Libc;
import dev.cairn.proto.CatalogueInode;
import dev.cairn.proto.CatalogueName;
import dev.cairn.tier.Batches;
import dev.cairn.tier.TierDirectory;
import dev.cairn.tier.copy.Copier;
import dev.cairn.tier.restore.Workshop;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.CatalogueTree;
import dev.cairn.tier.store.Stores;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/// Earlier states come back from a tier, by the commands of the manual.
@Timeout(300)
@Tag("slow")
@SuppressWarnings("try") // Closing the mounts may be interrupted, which fails the test.
class TierYesterdayTest {
    private static final int LOCK_UN = 8;
    private static final String LOOK = "find * -printf '%p %y %m %U %l %T@\\n' | sort; find * -type f -exec cksum {} + | sort";

    @TempDir
    Path dir;
    private Path mount;

    private TwoMounts volume(long fsid) throws Exception {
        assumeTrue(Libc.effectiveUid() == 0 && Files.isWritable(Path.of("/dev/fuse")), "needs root and /dev/fuse");
        mount = Files.createDirectory(dir.resolve("a" + fsid));
        return new TwoMounts(mount, Files.createDirectory(dir.resolve("b" + fsid)), 4096, fsid);
    }

    private String sh(String script) {
        return TestVolume.run(Duration.ofMinutes(2), Map.of("LC_ALL", "C"), "bash", "-euc", "cd $0; " + script, mount.toString()).orFail()
                .out();
    }

    private TestVolume.Ran cairn(String words) {
        return OnTwoMounts.cairn(mount, words.split(" ", -1));
    }

    private void policy(String line) {
        sh("echo '" + line + "' >> .cairn/tiers/cold/policy.conf");
    }

    /// Returns a time at which the tier had all changes.
    private Instant copy() {
        cairn("tier run --once cold").orFail();
        return Instant.now().truncatedTo(ChronoUnit.MILLIS).plusNanos(1);
    }

    @Test
    void a_file_and_a_path_come_back_as_they_were() throws Exception {
        Instant first;
        try (var _ = volume(1)) {
            cairn("tier add cold ../store").orFail();
            policy("copy.after = 0");
            sh("mkdir d; echo one > d/f; echo other > g; chmod 640 d/f");
            first = copy();
            sh("echo two > d/f");
            var second = copy();
            sh("echo three > d/new; mv d/new d/f; rm g");
            copy();
            assertThat(cairn("tier status").orFail().out()).contains("kept for 30 d", "3 earlier versions with 14B");
            assertThat(cairn("tier versions cold d/f").orFail().out()).hasLineCount(4);
            assertThat(cairn("tier versions cold g").orFail().out()).contains("deleted");
            cairn(RecoveryPage.text("cairn tier versions TIER FILE --restore TIME", "cold", "d/f", first)).orFail();
            assertThat(cairn("tier versions cold d/f --to d/f --restore " + first).err()).contains("exists");
            assertThat(sh("cat d/f d/f.*; stat -c %a d/f.*")).isEqualTo("three\none\n640\n");
            cairn("tier versions cold d/f --replace --no-snapshot --restore " + second).orFail();
            cairn("tier versions cold g --restore " + second).orFail();
            cairn("tier extract ../store --to ../now --at " + copy()).orFail();
            assertThat(sh("cat d/f g ../now/d/f; cp -a ../store ../kept")).isEqualTo("two\nother\ntwo\n");

            policy("history.keep = 0");
            copy();
            assertThat(cairn("tier confirm cold --dry-run").orFail().out()).contains("lower history.keep", "4 earlier versions");
            assertThat(cairn("tier status").orFail().out()).contains("history.keep falls from 30 d", "history { keep = 30 d");
            cairn("tier extract ../store --list --at " + first).orFail();
            cairn("tier confirm cold").orFail();
            copy();
            assertThat(cairn("tier extract ../store --list --at " + first).err()).contains("has no state of");
            assertThat(sh("ls ../store/packs")).hasLineCount(1);

            // The state at which a tier begins to keep a history is a part of it.
            policy("history.keep = 1 day");
            var began = Instant.now();
            sh("rm -r d; echo bad > g");
            copy();
            cairn("tier extract ../store g --to ../began --at " + began).orFail();
            assertThat(sh("cat ../began/*")).isEqualTo("other\n");
        }
        try (var _ = volume(2)) {
            cairn("tier add cold ../kept").orFail();
            var look = "find ../kept .cairn -type f -exec cksum {} + | sort";
            var before = sh(look);
            assertThat(cairn("tier restore cold --at yesterday").err()).contains("has no state of");
            assertThat(cairn("tier restore cold . nothing").err()).contains("no such file");
            assertThat(sh(look)).as("after refused restores").isEqualTo(before);
            cairn("tier restore cold . d --at " + first).orFail();
            copy();
            assertThat(sh("ls; cat d/*")).isEqualTo("d\none\n");
        }
    }

    @Test
    void each_listed_version_comes_back_by_its_printed_command() throws Exception {
        try (var _ = volume(1)) {
            cairn("tier add cold ../store").orFail();
            policy("copy.after = 0");
            var file = mount.resolve("Ann's $5 report");
            Files.writeString(file, "first in the tier");
            copy();
            Files.writeString(file, "in a snapshot");
            cairn("snapshot create monday").orFail();
            Files.writeString(file, "second in the tier");
            copy();
            Files.delete(file);
            copy();
            var contents = new ArrayList<String>();
            for (var line : OnTwoMounts.cairn(mount, "versions", file.toString()).orFail().out().lines().skip(1).toList()) {
                var words = sh("printf '%s\\n' " + line.substring(line.indexOf(" cairn "))).lines().skip(1);
                OnTwoMounts.cairn(mount, words.toArray(String[]::new)).orFail();
                contents.add(Files.readString(file));
                Files.delete(file);
            }
            assertThat(contents).containsExactlyInAnyOrder("first in the tier", "in a snapshot", "second in the tier");
        }
    }

    @Test
    void the_history_and_the_settings_outlive_a_restore() throws Exception {
        Instant first;
        try (var mounts = volume(1)) {
            mounts.volume.hasTicks = true;
            cairn("snapshot guard 2d").orFail();
            cairn("tier add cold ../store").orFail();
            policy("copy.after = 0, history.keep = 10 years, copy.except = [\"*.tmp\"]");
            cairn("quota set --user 1234 --size 1G").orFail();
            cairn("quota set --project 7 --files 9").orFail();
            cairn("snapshot schedule --monthly 3").orFail();
            sh("echo good > f");
            first = copy();
            sh("echo spoilt > f");
            copy();
        }
        try (var _ = volume(2)) {
            cairn("tier add cold ../store").orFail();
            cairn("tier restore cold --dry-run").orFail();
            assertThat(sh("ls -A . ../store/volumes")).doesNotContain("f", "2");
            assertThat(cairn("tier restore cold").orFail().out()).contains("tier settings cold", "history.keep = 10 years", "3 monthly");
            assertThat(cairn("tier forget cold --volume 1").err()).contains("kept a longer history");
            assertThat(cairn("tier settings cold").orFail().out()).contains("--size 1G", "--files 9", "guard      2 days");
            cairn("tier settings cold --apply").orFail();
            assertThat(cairn("tier settings cold").orFail().out()).contains("already");
            assertThat(cairn("snapshot guard").orFail().out()).contains("2 days");
            assertThat(cairn("quota list").orFail().out()).contains("user 1234", "project 7");
            assertThat(cairn("tier forget cold --volume 1 --dry-run").orFail().out()).contains("1 earlier version", "stay until");
            assertThat(dir.resolve("store/volumes/1.gone")).doesNotExist();
            cairn("tier forget cold --volume 1").orFail();
            copy();
            assertThat(cairn("tier versions cold f").orFail().out()).contains("on volume 1");
            cairn("tier versions cold f --dry-run --replace --restore " + first).orFail();
            cairn("tier versions cold f --to g --restore " + first).orFail();
            assertThat(sh("cat f g")).isEqualTo("spoilt\ngood\n");
        }
    }

    @Test
    void a_walk_of_the_root_leaves_the_tier_and_a_new_one_keeps_its_times() throws Exception {
        try (var _ = volume(1)) {
            cairn("tier key new ../key").orFail();
            cairn("tier key new ../next").orFail();
            cairn("tier add cold ../store --key ../key").orFail();
            policy("history.keep = 10 years");
            cairn("tier remove cold --dry-run").orFail();
            cairn("tier key change cold --dry-run --key ../next").orFail();
            sh("touch .cairnx; chown -R 1234 .");
            assertThat(cairn("find . -type f").orFail().out()).isEqualTo("./.cairnx\n");
            sh("find . -mindepth 1 -delete");
            copy();
            sh("rm -r .cairn");
            assertThat(cairn("tier add cold ../store --key ../key").orFail().out()).contains("history.keep falls from 3660 d", "--apply");
        }
    }

    @Test
    void a_copied_store_is_extracted_by_its_own_times_to_a_place_that_works() throws Exception {
        try (var _ = volume(1)) {
            cairn("tier add cold ../store").orFail();
            policy("copy.after = 0");
            sh("echo good > f");
            var extract = "tier extract ../copied --written-times --at " + copy() + " --to ";
            sh("echo spoilt > f");
            copy();
            sh("cd ..; cp -r store copied; mkdir -m 1777 tmp; install -d -o 1234 share");
            cairn(extract + "../tmp/out").orFail();
            var refusal = cairn(extract + "../share/out").err();
            assertThat(refusal).doesNotContain("chown");
            cairn(extract + refusal.replaceFirst("(?s).*--to ([^,]*),.*", "$1")).orFail();
            assertThat(sh("cat ../tmp/out/f ../rescued-*/f")).isEqualTo("good\ngood\n");
        }
    }

    @Test
    void a_version_is_what_the_path_held_at_that_time() throws Exception {
        try (var _ = volume(1)) {
            cairn("tier add cold ../store").orFail();
            policy("copy.after = 0");
            sh("mkdir cur next; for f in log draft cur/f next/f link; do echo $f > $f; done; ln link other");
            var first = copy();
            sh("mv log log.1; echo new > log; echo final > final");
            copy();
            sh("echo late >> log.1; mv draft final; mv cur prev; mv next cur; echo changed > prev/f; rm link");
            var last = copy();
            for (var path : new String[] {"log", "final", "cur/f"}) {
                cairn("tier versions cold " + path + " --to ../got --replace --restore " + last).orFail();
                assertThat(sh("cat ../got")).as(path).isEqualTo(sh("cat " + path));
            }
            assertThat(cairn("tier versions cold link").orFail().out()).contains("deleted");
            var replace = "tier versions cold prev/f --replace --restore " + first;
            try (var writer = Files.newBufferedWriter(dir.resolve("b1/prev/f"))) {
                assertThat(cairn(replace).err()).contains("open for writing");
                writer.write("uncopied");
            }
            var undo = cairn(replace).orFail().out().replaceFirst("(?s).*to undo +'[^']*cairn (snapshot [^']*)'.*", "$1");
            assertThat(sh("ls -A prev; cat .snapshots/*/prev/f")).isEqualTo("f\nuncopied");
            assertThat(sh("cat prev/f")).as("from before the rename").isEqualTo("cur/f\n");
            assertThat(cairn(undo + " --dry-run").orFail().out()).contains("replace 1");
            sh("echo later > prev/f");
            assertThat(cairn(undo).err()).contains("prev/f has changed since");
            assertThat(sh("cat prev/f")).isEqualTo("later\n");
        }
    }

    @Test
    void a_version_that_does_not_arrive_keeps_no_room() throws Exception {
        try (var _ = volume(1)) {
            cairn("tier add cold ../store").orFail();
            policy("copy.after = 0");
            sh("seq 200000 > f");
            var restore = "tier versions cold f --restore " + copy();
            var home = TierDirectory.of(mount, "cold").path();
            var killed = Workshop.in(home);
            Files.createFile(killed.dir().resolve("partial"));
            cairn(restore + " --to g").orFail();
            assertThat(killed.dir()).as("while its command runs").exists();
            Libc.flock(killed.lockFd(), LOCK_UN);
            Libc.close(killed.lockFd());
            sh("! cat /dev/urandom > fill");
            assertThat(cairn(restore).err()).contains("cannot restore", "another disk");
            assertThat(home).isDirectoryNotContaining("glob:**/.cairn-version-*");
            assertThat(cairn(restore + " --to ../got --scratch ../none").err()).contains("no scratch directory");
            cairn(restore + " --to ../got").orFail();
            sh("cmp f ../got");
        }
    }

    @Test
    void an_extraction_does_not_take_another_version_for_its_own() throws Exception {
        try (var _ = volume(1)) {
            cairn("tier add cold ../store").orFail();
            policy("copy.after = 0");
            sh("echo good > f; touch -d @9 f; echo a > sparse; truncate -s 20M sparse hole; echo b >> sparse; seq 1200000 > large");
            var good = copy();
            sh("echo evil > f; touch -d @9 f");
            copy();
            cairn("tier extract ../store --to ../out").orFail();
            cairn("tier extract ../store --to ../out").orFail();
            assertThat(cairn("tier extract ../store --to ../out --at " + good).err()).contains("holds the latest state");
            // Some disks and earlier versions keep no record of the state.
            sh("cp -r --preserve=mode,timestamps ../out ../unmarked");
            var again = cairn("tier extract ../store --to ../unmarked --at " + good);
            assertThat(again.out() + again.err()).containsOnlyOnce("another version is at");
        }
    }

    @Test
    void a_busy_directory_does_not_hide_its_copied_files() throws Exception {
        try (var _ = volume(1)) {
            cairn("tier add cold ../store").orFail();
            long ino = Long.parseLong(sh("mkdir -p a/b; echo one > a/b/f; stat -c %i a/b/f").strip());
            var tier = TierDirectory.of(mount, "cold");
            var context = tier.open(Stores.open(tier.policy().bucket()));
            try (var _ = context.volume(); var batch = context.batches().take(context.batches().add(List.of(Batches.changed(ino))))) {
                new Copier(context).work(batch, tier.policy().copy(), () -> {});
            }
            assertThat(cairn("tier extract --list ../store").orFail().out()).contains("/a/b/f");
        }
    }

    @Test
    void root_and_the_credentials_cannot_destroy_a_locked_history() throws Exception {
        Files.writeString(dir.resolve("credentials"), "[default]\naws_access_key_id = test\naws_secret_access_key = test\n");
        try (var server = new VersionedS3()) {
            var bucket = " s3://archive/v --endpoint " + server.endpoint() + " --credentials ../credentials --key " + dir.resolve("key");
            String tree;
            Instant yesterday;
            try (var _ = volume(1)) {
                cairn("tier key new " + dir.resolve("key")).orFail();
                cairn("tier add --compress cold" + bucket).orFail();
                policy("copy.after = 0, history.lock = compliance");
                // Noise makes an object in parts, which takes long to encrypt.
                var source = System.getProperty("cairn.long") == null ? "/dev/zero" : "/dev/urandom";
                sh("mkdir d; echo one > d/f; head -c 17M " + source + " > large; ln -s d/f link");
                server.refusesLocks = true;
                assertThat(cairn("tier run --once cold").err()).contains("s3:PutObjectRetention");
                assertThat(cairn("tier status").out()).contains("the history is not locked");
                server.refusesLocks = false;
                copy();
                sh("echo later > d/g");
                copy();
                try (var store = Stores.open(TierDirectory.of(mount, "cold").policy().bucket())) {
                    var policy = TierDirectory.of(mount, "cold").policy();
                    new Catalogue(store, "1", InstantSource.system(), policy::history).compact(dir);
                }
                sh("echo last > d/h");
                yesterday = copy();
                // The refused agent lives on in this JVM, and may still report its trouble.
                assertThat(cairn("tier status").out()).contains("locked until").doesNotContain("not locked for all");
                tree = sh(LOOK);
                server.keys().stream().filter(key -> key.startsWith("v/packs/")).forEach(key -> server.put(key, null));
                assertThat(cairn("tier verify cold --read 0% --json").orFail().out()).containsPattern("\"damaged_files\": ?\"?0");
                attack(server);
                cairn("tier extract --to ../out --at " + yesterday + bucket).orFail();
                assertThat(sh("cd ../out; " + LOOK)).isEqualTo(tree);
            }
            try (var _ = volume(2)) {
                assertThat(cairn("tier add cold" + bucket).orFail().out()).contains("--at");
                assertThat(cairn(RecoveryPage.text("cairn tier restore TIER DIR --at TIME", "cold", ".", yesterday)).orFail().out())
                        .contains("put back", "is a later keyring");
                server.expireNoncurrent();
                cairn(RecoveryPage.text("cairn tier forget TIER DIR --volume FSID", "cold", ".", 1)).orFail();
                copy();
                assertThat(sh(LOOK)).isEqualTo(tree);
            }
        }
    }

    private void attack(VersionedS3 server) throws IOException {
        cairn("snapshot create before").orFail();
        sh("for f in d/* large; do echo ransom > $f; done");
        cairn("snapshot delete before").orFail();
        policy("history.keep = 0, history.lock = none");
        cairn("tier confirm cold").orFail();
        copy();
        try (var store = Stores.open(TierDirectory.of(mount, "cold").policy().bucket())) {
            var backdated = CatalogueInode.newBuilder().setIno(999_999).setSeq(999_999).setStoredMs(1).setMode(0100644)
                    .addNames(CatalogueName.newBuilder().setDir(CatalogueTree.ROOT).setName("large")).build();
            store.retain(new Catalogue(store, "1").write(List.of(backdated)), Instant.now().plus(Duration.ofDays(99)), true);
        }
        cairn("tier key new " + dir.resolve("theirs")).orFail();
        cairn("tier key change cold --key " + dir.resolve("theirs")).orFail();
        server.deleteUnlocked(Instant.now().plus(Duration.ofDays(30)));
        var keys = server.keys();
        for (int i = 0; i < keys.size(); i++) {
            server.put(keys.get(i), i % 2 == 0 ? null : "ransom");
        }
    }
}
