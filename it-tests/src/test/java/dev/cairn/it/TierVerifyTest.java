package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.tier.SteppedAgent;
import dev.cairn.tier.TierDirectory;
import dev.cairn.tier.store.Stores;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// An operator damages objects of tiers in directories by hand, and verifies.
@Timeout(200)
class TierVerifyTest extends OnTwoMounts {
    private final List<SteppedAgent> agents = new ArrayList<>();

    @AfterEach
    void stopAgents() {
        agents.forEach(SteppedAgent::close);
    }

    private SteppedAgent tier(String name) throws IOException {
        return tier("", name);
    }

    private SteppedAgent tier(String options, String name) throws IOException {
        run("tier add " + options + name + " " + Files.createDirectory(directory.resolve(name))).orFail();
        agents.add(new SteppedAgent(b, name, Stores.open(TierDirectory.of(b, name).policy().bucket())));
        return agents.getLast();
    }

    private TestVolume.Ran run(String line) {
        return cairn(a, line.split(" "));
    }

    private void shell(String script) {
        TestVolume.shell("set -e; cd '" + a + "'; put() { head -c $2 /dev/urandom | tee ../$1 > $1; }; " + script).orFail();
    }

    private Path object(SteppedAgent agent, String file) throws IOException {
        return directory.resolve(agent.dir.name()).resolve(agent.copyOf(file).object());
    }

    private void flip(SteppedAgent agent, String file, long offset) throws IOException {
        try (var object = new RandomAccessFile(object(agent, file).toFile(), "rw")) {
            object.seek(agent.copyOf(file).offset() + offset);
            int old = object.read();
            object.seek(object.getFilePointer() - 1);
            object.write(old ^ 1);
        }
    }

    @Test
    void bad_copies_are_replaced_from_the_volume_or_another_tier_or_named() throws Exception {
        var cold = tier("cold");
        var warm = tier("warm");
        shell("put both 2M");
        warm.copy();
        shell("put alone 2M; put deleted 2M; put then 2M");
        cold.copy();
        cold.release();
        run("snapshot create before").orFail();
        var lost = List.of(object(cold, "alone"), object(cold, "deleted"), object(cold, "then"));
        shell("rm deleted; put then 10; put large 9M; put one 5000; put two 5000");
        Awaitility.await().until(() -> run("undelete --list").out().contains("deleted"));
        cold.copy();
        assertThat(run("tier verify cold --read 100%").orFail().out()).contains("checked    9 files; read 9 of them", "; 0 bad");

        flip(cold, "large", 8_500_000);
        flip(cold, "two", 7);
        flip(cold, "both", 0);
        for (var object : lost) {
            Files.move(object, directory.resolve("lost-" + lost.indexOf(object)));
        }
        warm.serveReaders();
        cold.serveReaders();
        var found = run("tier verify cold --read 100%");
        assertThat(found.code()).as(found.out() + found.err()).isEqualTo(1);
        assertThat(found.out()).contains("found      large: ", "found      two: ", "found      both: ", "found      deleted (deleted): ",
                "found      .snapshots/before/then: ", "replaced   the copies of 3 files", "damaged    alone: it is offline")
                .doesNotContain("found      one");
        assertThat(run("tier status").out()).contains("damaged    " + a + "/alone", "snapshot   " + a + "/.snapshots/before/then");
        assertThat(run("audit alone").out()).containsPattern("tier cold +last sound 2.*DAMAGED: .* is missing");

        for (var object : lost) {
            Files.move(directory.resolve("lost-" + lost.indexOf(object)), object);
        }
        run("snapshot delete before").orFail();
        run("tier verify cold --read 0").orFail();
        run("tier status").orFail();
        cold.release();
        assertThat(cold.stat("large").getOnlineBlocks()).isZero();
        shell("for f in both alone large one two; do cmp $f ../$f; done");
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void a_damaged_missing_or_swapped_catalogue_is_mended_or_named(boolean encrypted) throws Exception {
        var key = encrypted ? "--key " + directory.resolve("key") + " " : "";
        run("tier key new " + directory.resolve("key")).orFail();
        var cold = tier(key, "cold");
        for (var change : List.of("mkdir d; put gone 10; put one 10; ln one d/link; ln -s one d/symlink", "rm gone; put two 20",
                "put three 30; setfattr -n user.a -v b three", "put one 40; mv d e", "put four 50")) {
            shell(change);
            cold.copy();
        }
        shell("cat one > /dev/null; put young 10");
        assertThat(run("tier verify cold").orFail().out()).contains("catalogue  matches").doesNotContain("found");
        cold.copy();

        var objects = "cd ../cold/catalogue/*; set -- *; ";
        shell(objects + "rm $2");
        assertThat(run("tier verify cold").orFail().out())
                .contains("catalogue  is mended: it had " + (encrypted ? 1 : 0) + " bad objects, and 2 files");
        shell(objects + "truncate -s -1 $1; mv ${@: -1} other; mv ${@: -2:1} ${@: -1}; mv other ${@: -2:1}");
        assertThat(run("tier extract --list " + key + directory.resolve("cold")).code()).isOne();
        assertThat(run("tier verify cold").orFail().out()).contains("found      the catalogue: ", "is mended: it had 3 bad objects");
        assertThat(run("tier verify cold").orFail().out()).contains("catalogue  matches");
        run("tier extract --to " + directory.resolve("out") + " " + key + directory.resolve("cold")).orFail();
        shell("diff -r --no-dereference -x .cairn . ../out");

        shell(objects + "echo text > foreign");
        assertThat(run("tier verify cold").code()).isOne();
        assertThat(run("tier status").out()).containsPattern("problem +the catalogue may not restore the volume: .*/foreign");
        shell(objects + "grep -q text foreign; rm foreign");
        run("tier verify cold").orFail();
        run("tier status").orFail();
    }

    @Test
    void a_cut_copy_stays_damaged_when_its_beginning_is_read() throws Exception {
        var cold = tier("cold");
        shell("put cut 9M");
        cold.copy();
        cold.release();
        shell("truncate -s -1 " + object(cold, "cut"));
        assertThat(run("tier verify cold --read 0").code()).isOne();
        cold.serveReaders();
        shell("cmp -n 4096 cut ../cut");
        assertThat(run("tier status").out()).contains("damaged    " + a + "/cut");

        shell("put online 10");
        cold.copy();
        shell("setfattr -n cairn.hide.srch.damaged.cold -v '0 it was changed' online");
        assertThat(run("tier status --json").out()).containsPattern("\"uncopied_files\": ?1\\b");
    }

    @Test
    void shares_take_turns_and_keep_their_rate() throws Exception {
        var cold = tier("cold");
        shell("for i in 1 2 3 4; do put f$i 256K; done");
        cold.copy();
        assertThat(run("tier verify cold --read 50% --dry-run").orFail().out()).contains("4 files with 1M, and read 512K");
        assertThat(run("tier status").orFail().out()).contains("verified   never");
        for (long unread : new long[] {2, 0}) {
            long began = System.nanoTime();
            assertThat(run("tier verify cold --read 50% --rate 1M").orFail().out()).contains("read 2 of them, 512K");
            assertThat(Duration.ofNanos(System.nanoTime() - began)).isGreaterThan(Duration.ofMillis(500));
            var audit = run("audit f1 f2 f3 f4").orFail().out();
            assertThat(audit.lines().filter(line -> line.matches(" *tier cold +last sound never.*")).count()).isEqualTo(unread);
        }
    }

    @Test
    void one_policy_that_wants_two_copies_holds_back_the_agents_of_all_tiers() throws Exception {
        var cold = tier("cold");
        tier("warm");
        var twin = run("tier add twin " + directory.resolve("cold"));
        assertThat(twin.code()).isOne();
        assertThat(twin.err()).contains("tier cold has its copies");
        shell("""
                put f 2M; cd .cairn/tiers; echo 'release.copies = 2' >> warm/policy.conf
                echo 'copy.after = 0s, release.after = 0s, release.confirm = read' | tee -a cold/policy.conf >> warm/policy.conf""");
        run("tier run --once cold").orFail();
        assertThat(cold.stat("f").getOfflineBlocks()).isZero();
        run("tier run --once warm").orFail();
        assertThat(cold.stat("f").getOnlineBlocks()).isZero();
        assertThat(run("audit f").orFail().out()).containsPattern("tier cold +last sound never").containsPattern("tier warm +last sound 2");
    }
}
