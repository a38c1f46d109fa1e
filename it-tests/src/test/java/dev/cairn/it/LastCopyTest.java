package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.fuse.admin.StagingFile;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.lang.foreign.Arena;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/// What operators, buckets and writers do to the only copy of a file, one case at a time.
@Tag("slow")
@Timeout(300)
class LastCopyTest {
    @TempDir
    Path directory;
    private final MemoryBucket bucket = new MemoryBucket();
    private TieredVolume volume;

    @BeforeEach
    void mount() throws Exception {
        volume = new TieredVolume(directory, 1, bucket);
    }

    @AfterEach
    void unmount() {
        if (volume != null) volume.close();
    }

    private void archive(String script) throws IOException {
        volume.change(script);
        volume.archive();
    }

    private TestVolume.Ran cairn(String line) {
        return OnTwoMounts.cairn(volume.mount, line.split(" "));
    }

    @Test
    void a_missing_object_fails_every_reader_and_serves_again_when_it_is_back() throws Exception {
        archive("noise 9M > f");
        volume.run("dd if=f bs=1M skip=8 iflag=direct of=/dev/null").orFail();
        var key = volume.agent.copyOf("f").object();
        var kept = bucket.objects.remove(key);
        var errors = volume.run("for round in 1 2 3 4; do for i in 1 2 3 4; do echo $(get f 2>&1) & done; wait; done").orFail().out();
        assertThat(errors.lines()).hasSize(16).allMatch(line -> line.contains("Input/output error"));
        assertThat(volume.agent.knowsOfDamage()).isTrue();
        volume.agent.release();
        volume.archive();
        assertThat(volume.agent.stat("f").getOnlineBlocks()).isEqualTo(256);
        assertThatThrownBy(volume.agent.dir::remove).hasMessageContaining("f is offline and needs this tier");
        bucket.objects.put(key, kept);
        volume.isComplete();
        assertThat(volume.agent.knowsOfDamage()).isFalse();

        bucket.objects.remove(key + ".sums");
        volume.agent.release();
        assertThat(volume.agent.stat("f").getOfflineBlocks()).as("its copy cannot be checked").isZero();
        volume.archive();
        assertThat(volume.agent.stat("f").getOnlineBlocks()).as("it has a new one").isZero();
        volume.isComplete();
    }

    @Test
    void a_drill_harms_neither_volume_and_leaves_nothing_behind() throws Exception {
        archive("noise 2M > f; noise 2M 1 > g; for i in $(seq 9); do noise 9000 $i > $i; done");
        // What is left of the pack moves, and the catalogue has to know.
        archive("for i in $(seq 8); do echo $i > $i; done");
        try (var drill = new TieredVolume(directory, 2, bucket)) {
            assertThatThrownBy(() -> drill.agent.forget("1", false)).hasMessageContaining("--force");
            drill.restore(volume);
            drill.change("echo test > f; rm 1");
            volume.change("echo new > g");
            for (var one : List.of(drill, volume)) {
                one.archive();
                one.agent.expire();
                one.agent.findLeftovers();
                one.archive();
            }
            drill.isComplete();
            assertThat(volume.agent.dir.sharedWith()).containsExactly("2");
            assertThatThrownBy(() -> drill.agent.forget("1", false)).hasMessageContaining("after the restore");
        }
        volume.agent.forget("2", false);
        volume.archive();
        // Batches of both volumes may have the same number, and then the deletion is put off once.
        volume.archive();
        var needed = new TreeSet<String>();
        for (var name : volume.names()) needed.addAll(volume.agent.copyOf(name).keys());
        assertThat(bucket.contents()).containsExactlyElementsOf(needed);
        volume.isComplete();
    }

    @Test
    void credentials_that_may_not_delete_stop_nothing() throws Exception {
        bucket.mayDelete = false;
        archive("noise 2M > f; echo a > small");
        archive("noise 2M 1 > f; echo b > small; echo c > new");
        assertThat(cairn("tier status").orFail().out()).contains("all is copied").doesNotContain("to come");
        assertThat(bucket.contents()).hasSize(4);
        bucket.mayDelete = true;
        volume.agent.findLeftovers();
        volume.agent.copy();
        assertThat(bucket.contents()).hasSize(2);
        volume.isComplete();
    }

    @Test
    void copies_are_locked_for_as_long_as_their_files_are_retained() throws Exception {
        bucket.lockedUntil = new ConcurrentHashMap<>();
        archive("noise 9M > copied");
        volume.change("echo a > retained; echo b > free");
        for (var date : List.of("2090-01-01", "2091-01-01", "2126-01-01")) {
            cairn("retain --until " + date + " copied retained").orFail();
            volume.agent.copy();
            // Some servers overflow a later date, which would end the lock.
            var until = date.startsWith("21") ? Instant.parse("2100-01-01T00:00:00Z")
                    : Instant.ofEpochSecond(volume.agent.stat("copied").getRetainedUntil());
            var keys = Stream.concat(volume.agent.copyOf("copied").keys().stream(), Stream.of(volume.agent.copyOf("retained").object()));
            assertThat(bucket.lockedUntil).isEqualTo(keys.collect(Collectors.toMap(key -> key, _ -> until)));
            assertThat(cairn("audit copied").orFail().out()).contains("locked until " + until);
        }
        assertThat(volume.agent.copyOf("free").object()).isNotEqualTo(volume.agent.copyOf("retained").object());
    }

    @Test
    void no_edit_changes_the_identity_of_a_tier() throws Exception {
        archive("echo a > f");
        var dir = volume.agent.dir;
        volume.run("echo 'index = 254' >> .cairn/tiers/cold/policy.conf").orFail();
        assertThatThrownBy(dir::tier).hasMessageContaining("set index = 255");
        volume.run("cd .cairn/tiers; cp -r cold warm").orFail();
        assertThatThrownBy(() -> volume.agent("warm", bucket)).hasMessageContaining("renamed or copied");
        volume.run("cd .cairn/tiers; rm -r warm cold/identity.*").orFail();
        assertThatThrownBy(dir::tier).as("a tier of an older version").hasMessageContaining("set index = 255");
        volume.run("sed -i '/^index/d' .cairn/tiers/cold/policy.conf").orFail();
        assertThat(dir.tier().index()).isEqualTo(255);
        var samePrefix = volume.agent("warm", bucket);
        samePrefix.copy();
        volume.change("echo b > g");
        volume.agent.copy();
        samePrefix.findLeftovers();
        samePrefix.copy();
        assertThat(bucket.objects).containsKey(volume.agent.copyOf("g").object());
    }

    @Test
    void released_files_that_grow_are_read_and_copied_without_a_recall() throws Exception {
        archive("noise 100000 > read; noise 100000 > small; noise 9000001 > large");
        volume.change("""
                for f in read small; do dd if=/dev/zero of=$f bs=4k seek=22 count=5 conv=notrunc; done
                dd if=/dev/zero of=large bs=4k seek=2190 count=20 conv=notrunc""");
        volume.run("get read | cmp - ../plain/read").orFail();
        volume.agent.copy();
        assertThat(volume.agent.stat("large").getOnlineBlocks()).isEqualTo(20);
        for (int round = 0; round < 2; round++) {
            volume.agent.release();
            assertThat(volume.agent.stat("large").getOnlineBlocks()).isZero();
            volume.isComplete();
        }
    }

    @Test
    void a_short_read_brings_one_part_and_no_part_comes_twice() throws Exception {
        archive("noise 33M > f");
        bucket.bytesRead.set(0);
        volume.run("dd if=f bs=100 count=1 iflag=direct of=/dev/null").orFail();
        assertThat(bucket.bytesRead).hasValue((8 << 20) + 5 * 32);
        volume.isComplete();
        assertThat(bucket.bytesRead).hasValue((33 << 20) + 5 * 32);
    }

    @Test
    void holes_stay_holes_in_the_bucket_and_on_another_volume() throws Exception {
        archive("truncate -s 20000001 f; truncate -s 500K small empty; for at in 3 2047 2048 4000; do "
                + "echo $at | dd of=f bs=4k seek=$at conv=notrunc; done; echo x >> small");
        assertThat(bucket.contents().stream().mapToLong(key -> bucket.objects.get(key).length).sum()).isLessThan(17_000);
        try (var other = new TieredVolume(directory, 2, bucket)) {
            other.restore(volume);
            other.isComplete();
            assertThat(other.run("stat -c %b f small empty").orFail().out().lines()).containsExactly("32", "8", "0");
        }
    }

    @Test
    void cold_objects_thaw_together_and_hold_up_nothing() throws Exception {
        archive("noise 9M > f; for i in $(seq 9); do noise 9000 $i > $i; done");
        bucket.cold.addAll(bucket.contents());
        archive("for i in $(seq 8); do echo $i > $i; done");
        var reader = CompletableFuture.supplyAsync(() -> volume.run("get f | cmp - ../plain/f"));
        var keys = volume.agent.copyOf("f").keys();
        Awaitility.await().atMost(Duration.ofSeconds(50)).until(() -> bucket.thawing.containsAll(keys));
        volume.run("get 1 | cmp - ../plain/1").orFail();
        bucket.cold.clear();
        // The simulated server looks at its clock only when it is asked something.
        Awaitility.await().atMost(Duration.ofSeconds(70)).until(() -> cairn("data-waiting").code() == 0 && reader.isDone());
        reader.join().orFail();
    }

    @Test
    void a_second_tier_copies_what_it_can_reach() throws Exception {
        var first = volume.agent("first", new MemoryBucket());
        volume.change("noise 2M > away");
        first.copy();
        first.release();
        archive("noise 2M > here");
        assertThat(volume.agent.copyOf("here")).isNotNull();
        assertThat(volume.agent.copyOf("away")).isNull();
        first.serveReaders();
        volume.archive();
        assertThat(volume.agent.copyOf("away")).isNotNull();
        // Readers get the sound copy, whichever agent takes their wait.
        bucket.objects.remove(volume.agent.copyOf("away").object());
        for (int round = 0; round < 4; round++) {
            volume.isComplete();
            first.copy();
            first.release();
        }
        volume.isComplete();
    }

    @Test
    void stage_takes_the_contents_or_says_why_not() throws Exception {
        volume.run("fallocate -l 1M reserved; touch f g empty; mkfifo ../pipe").orFail();
        long version = volume.agent.stat("reserved").getDataVersion();
        cairn("release -V " + version + " reserved").orFail();
        var dropped = cairn("stage -V " + version + " ../noise reserved");
        assertThat(dropped.code()).isEqualTo(1);
        assertThat(dropped.err()).contains("is not offline");
        assertThat(cairn("stage -V 0 -l 4096 ../noise empty").err()).contains("data_version 0");
        cairn("setattr -s 0 -t 1725670311.0 empty").orFail();
        assertThat(volume.agent.stat("empty").getCtimeSec()).isEqualTo(1725670311);
        assertThat(cairn("setattr -V 0 empty").err()).contains("data_version above 0");
        assertThat(cairn("punch-offline -V 1 -o 0 -l 4K .").err()).contains("is a directory");
        assertThat(cairn("read-xattr-index 2 1").err()).contains("comes after");
        for (var name : List.of("f", "g")) cairn("setattr -V 1 -o -s 256K " + name).orFail();
        assertThat(cairn("stage -V 1 -l 1M ../noise f").err()).contains("does not make a file longer");
        assertThat(cairn("punch-offline -V 1 -o 4K -l 409700 f").err()).contains("whole blocks");
        for (int at : new int[] {64, 0, 192, 128}) {
            for (var name : List.of("f", "g")) cairn("stage -V 1 -l 64K -o " + at + "K ../noise " + name).orFail();
        }
        assertThat(volume.agent.extents("f")).isEqualTo(1);
        cairn("stage -V 1 -l 64K ../noise f").orFail();

        cairn("release -V 1 f").orFail();
        try (var pipe = new RandomAccessFile(volume.mount.resolveSibling("pipe").toFile(), "rw");
                var staging = StagingFile.unlinkedIn(volume.mount); var arena = Arena.ofConfined()) {
            pipe.write("p".repeat(4096).getBytes(StandardCharsets.US_ASCII));
            cairn("stage -V 1 -l 4K ../pipe f").orFail();
            var rest = arena.allocate(252 << 10).fill((byte) 'q');
            assertThat(staging.stage(volume.agent.stat("f").getIno(), 1, 4096, rest).getErrno()).isZero();
            assertThat(volume.run("ls -A").out()).doesNotContain("staging");
        }
        assertThat(volume.run("get f | tr -s pq").out()).isEqualTo("pq");
    }
}
