package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.it.stress.ProductionSite;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Git and SQLite work on a production site for a week. On the last day the store refuses one database, and then the site burns down.
@Tag("slow")
@Tag("cluster")
class ProductionWeekTest {
    private static final int GOOD_DAYS = 6;
    /// The week would nearly fill the usual site: see docs/design/stress-test.md.
    private static final int FULL_PERCENT = 55;
    /// Without a pause the programs take all the CPU time that the agent needs. `TierPointsTest` runs them so.
    private static final String PACED_WORK = "PAUSE_SECONDS=0.5\n" + TierPointsTest.WORK;
    /// The programs run until the week ends, so the test's own time limit is the one that counts.
    private static final Duration PROGRAMS_MAX = Duration.ofHours(1);

    private Path outside;

    private String bash(Path cwd, String script) {
        return bash(Duration.ofMinutes(10), cwd, script);
    }

    private String bash(Duration limit, Path cwd, String script) {
        return TestVolume.run(limit, Map.of("GIT_CONFIG_GLOBAL", "/dev/null", "OUTSIDE", outside.toString()), "bash",
                "-ec", "cd \"$0\"\n" + script, cwd.toString()).orFail().out().strip();
    }

    private static TestVolume.Ran extract(ProductionSite site, Object... words) {
        return site.run(Stream.concat(Stream.of("tier", "extract", "--key", site.key, site.store), Stream.of(words)).toArray());
    }

    @Test
    void whatever_a_point_gives_with_exit_code_0_is_sound() throws IOException {
        try (var site = ProductionSite.startFilledTo(FULL_PERCENT)) {
            outside = site.folder("outside");
            passWeek(site, Files.createDirectory(site.mount().resolve("work")));
            site.destroy();

            // The site's first point is older than the programs.
            var points = extract(site, "--list-points").orFail().out().lines().skip(1).map(line -> line.split(" {2}", -1)).toList();
            assertThat(points).hasSize(GOOD_DAYS + 1);
            assertThat(points.getLast()[2]).startsWith("incomplete").contains("work/delete.db");
            var commits = new ArrayList<Integer>();
            for (var point : points.subList(0, GOOD_DAYS - 1)) {
                var target = outside.resolve("day" + commits.size());
                extract(site, "work", "--point", "--at", point[0], "--to", target).orFail();
                commits.add(Integer.parseInt(bash(target.resolve("work"), TierPointsTest.JUDGE)));
            }
            var newest = outside.resolve("newest");
            var ran = extract(site, "--point", "--to", newest).orFail();
            assertThat(ran.out()).contains(points.get(GOOD_DAYS - 1)[0] + ", complete");
            assertThat(ran.err()).contains(points.getLast()[0] + " is passed over");
            site.assertFilesIn(newest);
            commits.add(Integer.parseInt(bash(newest.resolve("work"), TierPointsTest.JUDGE)));

            // The failed day has all of the repository.
            extract(site, "work/repo", "--point", "--to", outside.resolve("last")).orFail();
            commits.add(Integer.parseInt(bash(outside.resolve("last/work/repo"), "git fsck --no-dangling >&2; git rev-list --count HEAD")));
            assertThat(commits).isSorted().doesNotHaveDuplicates();
            assertThat(extract(site, "work", "--point", "--allow-incomplete", "--to", outside.resolve("mixed")).code()).isOne();
        }
    }

    private void passWeek(ProductionSite site, Path work) throws IOException {
        bash(work, TierPointsTest.BEGIN);
        var programs = CompletableFuture.supplyAsync(() -> bash(PROGRAMS_MAX, work, PACED_WORK));
        try {
            for (int day = 0; day < GOOD_DAYS; day++) {
                awaitCommit(site, programs);
                site.nextDay();
            }
            site.stopAgent();
            awaitCommit(site, programs);
            // A file in the place of its directory makes each upload of this database fail.
            var copies = site.store.resolve("files/" + Files.getAttribute(work.resolve("delete.db"), "unix:ino"));
            var aside = Files.move(copies, outside.resolve("aside"));
            Files.createFile(copies);
            site.advance(Duration.ofDays(1));
            assertThat(site.run("tier", "run", "--once", "--point", ProductionSite.TIER, site.mount()).code()).isOne();
            Files.delete(copies);
            Files.move(aside, copies);
        } finally {
            Files.createFile(outside.resolve("stop"));
            programs.join();
        }
    }

    private void awaitCommit(ProductionSite site, CompletableFuture<String> programs) {
        var commits = outside.resolve("commits").toFile();
        long before = commits.length();
        site.await("a new commit", () -> assertThat(programs.isDone() || commits.length() > before + 1).isTrue());
        System.out.println(site.machines().getFirst().status());
        assertThat(programs).isNotDone();
    }
}
