package dev.cairn.it.runner;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.it.runner.Job.Kind;
import dev.cairn.it.runner.Job.Part;
import dev.cairn.it.runner.Results.Entry;
import dev.cairn.it.runner.Results.Verdict;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class RotationTest {
    private static List<Job> realJobs;
    private static Rotation onNewMachine;

    @BeforeAll
    static void plan() throws Exception {
        realJobs = Plan.of(TestClass.findIn(Path.of(".."), "it-tests"), Options.parse("all", "search"));
        onNewMachine = new Rotation(Results.read(Path.of("..").resolve(Results.COMMITTED)), Map.of(), Map.of());
    }

    private static Job job(String name) {
        return new Job("node", name, List.of(), Part.WHOLE, List.of(), Kind.ORDINARY);
    }

    private static Entry entry(Verdict verdict, String fingerprint, int run) {
        return new Entry(verdict, Duration.ofMinutes(4), Duration.ofMinutes(run % 2), fingerprint, Instant.ofEpochSecond(run), "product",
                verdict == Verdict.SKIPPED ? "needs root and /dev/fuse" : "");
    }

    @Test
    void failures_come_before_changes_and_old_passes_whatever_the_edit() {
        var expected = Stream.of("lint", "failed", "stopped", "new", "changed", "elsewhere", "old", "recent").map(RotationTest::job)
                .toList();
        var rotation = new Rotation(Map.of("elsewhere", entry(Verdict.PASSED, "a", 9), "failed", entry(Verdict.PASSED, "a", 9)),
                Map.of("failed", entry(Verdict.FAILED, "b", 3), "stopped", entry(Verdict.STOPPED, "a", 3),
                        "changed", entry(Verdict.PASSED, "b", 3), "old", entry(Verdict.PASSED, "a", 1),
                        "recent", entry(Verdict.PASSED, "a", 2)),
                expected.stream().collect(Collectors.toMap(Job::name, _ -> "a")));
        for (int seed = 0; seed < 20; seed++) {
            assertThat(rotation.mostUrgentFirst(expected, seed)).isEqualTo(expected);
        }
        assertThat(expected).filteredOn(rotation::isRequired).isEqualTo(expected.subList(0, 3));
        assertThat(expected).filteredOn(job -> rotation.fits(job, Duration.ofMinutes(1))).isEqualTo(expected.subList(0, 3));
        assertThat(expected).allMatch(job -> rotation.fits(job, Duration.ofMinutes(6))).noneMatch(job -> rotation.fits(job, Duration.ZERO));
    }

    @Test
    void neither_a_new_name_nor_a_new_seed_escapes_a_failure() {
        var failed = entry(Verdict.FAILED, "17", 1);
        var plan = Map.of("renamed", "a", Job.SEARCH, "a");
        var next = new Rotation(Map.of(), Map.of("former", failed, Job.SEARCH, failed), plan);
        assertThat(next.isRequired(job("renamed"))).isTrue();
        assertThat(next.failedSearchSeed()).contains("17");
        var later = new Rotation(Map.of(), Map.of("former", failed, Job.SEARCH, entry(Verdict.PASSED, "17", 2)), plan);
        assertThat(later.isRequired(job("renamed"))).isFalse();
        assertThat(later.failedSearchSeed()).isEmpty();
    }

    @Test
    void the_jobs_of_every_run_exist() {
        assertThat(realJobs).extracting(Job::name).doesNotHaveDuplicates().containsAll(Rotation.ALWAYS);
    }

    @Test
    void the_shards_have_each_job_once() {
        for (int count : new int[] {1, 2, 5}) {
            var shards = IntStream.rangeClosed(1, count).mapToObj(nr -> onNewMachine.shard(realJobs, new Options.Shard(nr, count)))
                    .toList();
            assertThat(shards).noneMatch(List::isEmpty);
            assertThat(shards.stream().flatMap(List::stream)).containsExactlyInAnyOrderElementsOf(realJobs);
        }
        assertThatThrownBy(() -> Options.parse("all", "--shard", "6/5")).hasMessageContaining("as in --shard 2/5");
    }

    @Test
    void the_lanes_run_every_job_and_no_nodes_beside_an_exclusive_one() {
        for (int seed = 0; seed < 10; seed++) {
            var random = new Random(seed);
            var waiting = new ArrayList<>(realJobs);
            Collections.shuffle(waiting, random);
            var running = new ArrayList<Job>();
            double load = List.of(1.0, 0.2, 0.55).get(seed % 3);
            var lanes = new Lanes(2, _ -> load);
            int runningMax = 0;
            while (!waiting.isEmpty()) {
                lanes.next(waiting, running).ifPresentOrElse(running::add, () -> running.remove(random.nextInt(running.size())));
                waiting.removeAll(running);
                var kinds = running.stream().map(Job::kind).sorted().toList();
                runningMax = Math.max(runningMax, kinds.size());
                assertThat(kinds).filteredOn(Kind.CLUSTER::equals).hasSizeLessThan(3);
                if (kinds.contains(Kind.EXCLUSIVE)) {
                    assertThat(kinds).isIn(List.of(Kind.EXCLUSIVE), List.of(Kind.EXCLUSIVE, Kind.DETERMINISTIC));
                }
            }
            assertThat(runningMax).as("only jobs that fit into the CPUs get further lanes").isEqualTo(load < 0.5 ? 5 : 3);
        }
    }

    @Test
    void a_job_is_pending_until_its_present_tests_have_passed_on_the_present_product() {
        var skip = new Outcome(Outcome.Result.SKIPPED, "A#b", "needs root");
        assertThat(Verdict.of(List.of(skip), false, false)).isEqualTo(Verdict.SKIPPED);
        var skipAndPass = List.of(skip, new Outcome(Outcome.Result.PASSED, "A#c", ""));
        assertThat(Verdict.of(skipAndPass, false, false)).isEqualTo(Verdict.PASSED);
        assertThat(Verdict.of(skipAndPass, false, true)).isEqualTo(Verdict.SKIPPED);
        assertThat(Verdict.of(List.of(skip, new Outcome(Outcome.Result.FAILED, "A#c", "")), false, true)).isEqualTo(Verdict.FAILED);
        var names = List.of("passed", "elsewhere", "failed", "skipped", "changed", "new");
        var rotation = new Rotation(Map.of("elsewhere", entry(Verdict.PASSED, "a", 1), "failed", entry(Verdict.PASSED, "a", 1)),
                Map.of("passed", entry(Verdict.PASSED, "a", 2), "failed", entry(Verdict.FAILED, "a", 2),
                        "skipped", entry(Verdict.SKIPPED, "a", 2), "changed", entry(Verdict.PASSED, "b", 2)),
                names.stream().collect(Collectors.toMap(name -> name, _ -> "a")));

        assertThat(names).filteredOn(name -> rotation.whyPending(job(name), "product").isEmpty()).containsExactly("passed", "elsewhere");
        assertThat(rotation.whyPending(job("skipped"), "product")).contains("was skipped: needs root and /dev/fuse");
        assertThat(names).allMatch(name -> rotation.whyPending(job(name), "changed product").isPresent());
        assertThat(rotation.outgrown(job("elsewhere"), Duration.ofMinutes(6))).contains(Duration.ofMinutes(4));
        assertThat(rotation.outgrown(job("elsewhere"), Duration.ofMinutes(5))).isEmpty();
    }

    @Test
    void only_a_change_of_the_product_changes_its_fingerprint(@TempDir Path root) throws Exception {
        var source = Files.writeString(Files.createDirectories(root.resolve("node/src/main")).resolve("A.java"), "one");
        var before = ProductCode.fingerprint(root);
        Files.writeString(Files.createDirectories(root.resolve("node/src/test")).resolve("ATest.java"), "test");
        Files.writeString(Files.createDirectories(root.resolve("deploy")).resolve("README.md"), "text");
        assertThat(ProductCode.fingerprint(root)).isEqualTo(before);
        Files.writeString(source, "two");
        assertThat(ProductCode.fingerprint(root)).isNotEqualTo(before);
    }

    @Test
    void results_are_kept_and_a_damaged_line_is_named(@TempDir Path dir) throws Exception {
        Path file = dir.resolve("new/results");
        Results.put(file, "a", entry(Verdict.FAILED, "1", 1));
        Results.put(file, "a", entry(Verdict.SKIPPED, "1", 2));
        Results.put(file, "b", entry(Verdict.SKIPPED, "2", 2));
        assertThat(Results.read(file)).isEqualTo(Map.of("a", entry(Verdict.FAILED, "1", 1), "b", entry(Verdict.SKIPPED, "2", 2)));
        Files.writeString(file, "a FAI");
        assertThatThrownBy(() -> Results.read(file)).hasMessageContaining("'a FAI': delete that line");
        Files.write(file, new byte[] {(byte) 0xff});
        assertThatThrownBy(() -> Results.read(file)).hasMessageContainingAll(file.toString(), "delete that line");
    }
}
