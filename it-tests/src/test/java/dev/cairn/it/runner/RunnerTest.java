package dev.cairn.it.runner;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.it.runner.Job.Kind;
import dev.cairn.it.runner.Outcome.Result;
import dev.cairn.it.runner.TestClass.SplitMethod;
import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.function.Function;
import javax.xml.xpath.XPathFactory;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.xml.sax.InputSource;

class RunnerTest {
    private static final List<TestClass> CLASSES = List.of(type("node", "a.PureTest"), type("node", "a.RealTest", "slow"),
            type("node", "a.Measurement"), type("it-tests", "dev.cairn.it.posix.OpenTest", "slow"),
            type("it-tests", "dev.cairn.it.FailoverTest", "slow", "exclusive"));

    private static TestClass type(String module, String name, String... tags) {
        return new TestClass(module, name, Set.of(tags), tags.length > 0, List.of());
    }

    private static List<String> selected(String... words) {
        return Plan.of(CLASSES, Options.parse(words)).stream().flatMap(job -> job.selectors().stream()).toList();
    }

    @Test
    void slow_tests_run_with_all_or_by_name() {
        assertThat(selected()).containsExactly("a.PureTest");
        assertThat(selected("all")).containsExactly("a.PureTest", "a.RealTest", "dev.cairn.it.posix.OpenTest", "dev.cairn.it.FailoverTest",
                "dev.cairn.it.posix.OpenTest", "dev.cairn.it.posix.OpenTest", "dev.cairn.it.posix.OpenTest");
        assertThat(selected("node")).containsExactly("a.PureTest", "a.RealTest");
        assertThat(selected("-Dtest=Re*#who*,Measurement")).containsExactly("a.RealTest#who*", "a.Measurement");
        assertThatThrownBy(() -> selected("RaelTest")).hasMessageContaining("RaelTest");
    }

    @Test
    void the_quick_and_the_slow_jobs_together_are_all_jobs() {
        var classes = List.of(new TestClass("node", "a.MixedTest", Set.of(), true, List.of()),
                new TestClass("node", "a.LongTest", Set.of("slow", "split"), true,
                        List.of(new SplitMethod("one", Set.of()), new SplitMethod("two", Set.of()))));
        assertThat(Plan.of(classes, Options.parse("all", "node"))).map(job -> job.part() + " " + job.selectors())
                .containsExactly("QUICK [a.MixedTest]", "SLOW [a.MixedTest]", "WHOLE [a.LongTest#one]", "WHOLE [a.LongTest#two]");
        assertThat(Plan.of(classes, Options.parse())).extracting(Job::name).containsExactly("node");
        assertThat(Plan.of(classes, Options.parse("slow", "node"))).extracting(Job::name)
                .containsExactly("node.MixedTest.slow", "node.LongTest.one", "node.LongTest.two");
        assertThat(Plan.of(classes, Options.parse("all", "node.LongTest.two"))).hasSize(1);
        assertThatThrownBy(() -> selected("all", "node.Long")).hasMessage("no job is called node.Long");
    }

    @Test
    void an_exclusive_method_makes_only_the_jobs_exclusive_that_run_it() {
        var classes = List.of(new TestClass("node", "a.LongTest", Set.of("slow", "split", "cluster"), true,
                List.of(new SplitMethod("timed", Set.of("exclusive")), new SplitMethod("untimed", Set.of()))));
        assertThat(Plan.of(classes, Options.parse("all", "node"))).extracting(Job::kind).containsExactly(Kind.EXCLUSIVE, Kind.CLUSTER);
        assertThat(Plan.of(classes, Options.parse("LongTest"))).extracting(Job::kind).containsExactly(Kind.EXCLUSIVE);
    }

    @Test
    void the_oldest_rolling_upgrades_run_only_by_name_or_within_a_budget() throws Exception {
        var classes = TestClass.findIn(Path.of(".."), "it-tests");
        Function<Options, List<String>> rolling = options -> Plan.of(classes, options).stream().filter(job -> !Plan.leavesOut(job, options))
                .map(Job::name).filter(name -> name.contains("RollingUpgradeTest")).map(name -> name.replaceFirst(".*From", "")).toList();
        assertThat(rolling.apply(Options.parse("all")))
                .containsExactly("TheLastReleaseKeepTheirMounts", "Version07KeepTheirMounts", "Version08KeepTheirMounts");
        assertThat(rolling.apply(Options.parse("all", "RollingUpgradeTest"))).hasSize(10);
        assertThat(rolling.apply(Options.parse("slow", "--budget", "50"))).hasSize(10);
    }

    @Test
    void only_the_slow_tests_of_a_tagged_class_get_the_optimising_compiler() {
        var classes = List.of(type("tier", "a.CipherTest", "optimised"), type("tier", "a.RealTest", "slow"));
        assertThat(Plan.of(classes, Options.parse("all"))).filteredOn(Job::optimised).extracting(Job::name)
                .containsExactly("tier.CipherTest.slow");
    }

    @Test
    void a_search_takes_minutes_and_names_and_looks_into_slow_classes_too() {
        assertThat(Options.parse("search", "0.5").search()).hasSeconds(30);
        assertThat(Options.parse("search", "node").search()).hasMinutes(5);
        assertThat(selected("search", "3")).contains("a.PureTest", "a.RealTest").doesNotHaveDuplicates();
        assertThat(selected("search", "3", "Re*#who*")).containsExactly("a.RealTest#who*");
    }

    @Test
    void a_skip_fails_unless_it_is_listed_with_its_job_and_its_reason() {
        var skips = Options.parse("--skips", "../.ci/skips").skips();
        var old = new Outcome(Result.SKIPPED, "TimesTest#birth", "Assumption failed: FUSE has no time of birth before Linux 6.6");
        var other = new Outcome(Result.SKIPPED, "TimesTest#birth", "Assumption failed: needs root");
        assertThat(skips.judge("it-tests.posix-cluster", old)).isEqualTo(old);
        assertThat(skips.judge("it-tests.posix", old).result()).isEqualTo(Result.FAILED);
        assertThat(skips.judge("it-tests.posix-cluster", other).message()).endsWith("it-tests.posix-cluster TimesTest#birth: needs root");
        assertThat(Options.parse().skips().judge("it-tests.posix", other)).isEqualTo(other);
        assertThatThrownBy(() -> Options.parse("--skips")).hasMessageContaining("needs a readable file");
    }

    @Test
    void the_xml_has_durations_and_stays_readable_whatever_a_failure_says(@TempDir Path dir) throws Exception {
        var failed = Outcome.parse(new Outcome(Result.FAILED, "A#b", "<\0&\nmore", Duration.ofMillis(1500)).line());
        Path file = dir.resolve("TEST-node.xml");
        JUnitXml.write(file, "node", List.of(failed, new Outcome(Result.SKIPPED, "B", "needs root")), Duration.ofSeconds(2));
        assertThat(XPathFactory.newDefaultInstance().newXPath().evaluate(
                "concat(/testsuite/@failures, '|', //testcase[@name='b']/@time, '|', //failure, '|', //skipped/@message)",
                new InputSource(file.toUri().toString()))).isEqualTo("1|1.500|<?&\nmore|needs root");
    }

    @Test
    void a_failure_comes_with_its_message_its_log_and_the_command_that_repeats_it() {
        var printed = new ByteArrayOutputStream();
        var report = new Report(new PrintStream(printed, true, StandardCharsets.UTF_8));
        var failed = Outcome.parse(new Outcome(Result.FAILED, "ClusterTest#plays", "seed 17: lost\ta name\nstep 4").line());
        report.ended("node", List.of(new Outcome(Result.PASSED, "A#b", ""), failed), List.of("-Dcairn.seed=2", "-Dcairn.long=true"),
                Path.of("node.log"), Duration.ofSeconds(3), Duration.ofSeconds(2));
        assertThat(report.finish(Duration.ofSeconds(65))).isFalse();
        assertThat(printed.toString(StandardCharsets.UTF_8)).endsWith("""
                FAILED ClusterTest#plays
                    seed 17: lost\ta name
                    step 4
                  again: ./test ClusterTest#plays -Dcairn.long=true -Dcairn.seed=17
                  log:   node.log

                1m05s: 1 passed, 1 failed (CPU 2s)
                """);
    }
}
