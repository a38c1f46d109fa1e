package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The guard's commands on a full volume, beside version 0.9, and at a mirror. [RansomwareTest] has a cluster under attack.
@Tag("slow")
class SnapshotGuardTest {
    private static final Duration LIMIT = Duration.ofMinutes(2);

    private static TestVolume.Ran snapshot(TestVolume volume, String words) {
        return OnTwoMounts.cairn(volume.mount, ("snapshot " + words).split(" ", -1));
    }

    private static String status(TestVolume volume) {
        return OnTwoMounts.cairn(volume.mount, "status", "--state", volume.state.toString()).out();
    }

    private static String name(Path mount, String prefix) throws Exception {
        Scratch.await(LIMIT, "a snapshot " + prefix, () -> !TwoSites.snapshots(mount, prefix).isEmpty());
        return TwoSites.snapshots(mount, prefix).getFirst().getFileName().toString();
    }

    @Test
    void a_full_volume_says_when_its_space_returns_and_version_0_9_does_not_lose_the_guard() throws Exception {
        try (var volume = TestVolume.create("256M", "64M")) {
            snapshot(volume, "schedule --monthly 2").orFail();
            var monthly = name(volume.mount, "monthly-");
            assertThat(snapshot(volume, "schedule --pause --monthly 0").orFail().out()).contains("is paused").doesNotContain("deleting");
            assertThat(snapshot(volume, "schedule --resume --dry-run --json").orFail().err()).contains("deleting " + monthly);
            assertThat(TestVolume.shell("cat /dev/zero >%s/full".formatted(volume.mount)).err()).contains("No space left");
            assertThat(snapshot(volume, "guard --dry-run 3d").orFail().out()).contains("keep its space for 3 days", "ENOSPC",
                    "room for a second copy");
            assertThat(snapshot(volume, "guard").orFail().out()).contains("off");
            Scratch.refused(snapshot(volume, "guard 31d"), "1 to 30 days");
            assertThat(snapshot(volume, "guard 12h").code()).isEqualTo(2);

            snapshot(volume, "guard 3d").orFail();
            var daily = name(volume.mount, "daily-");
            assertThat(TestVolume.shell("cd %s; rm full; head -c 8M /dev/zero >more".formatted(volume.mount)).err())
                    .contains("No space left");
            Scratch.refused(snapshot(volume, "delete --force " + daily), "guarded", "snapshot guard --cancel " + volume.mount);
            assertThat(OnTwoMounts.cairn(volume.mount, "status", "--events", "--state", volume.state.toString()).out())
                    .contains("ran cairn snapshot delete --force " + daily);
            assertThat(snapshot(volume, "schedule --resume").orFail().err()).contains("the end of the pause");
            snapshot(volume, "schedule --pause --hourly 24").orFail();
            assertThat(snapshot(volume, "schedule --dry-run --hourly 2").orFail().err()).contains("only after 3 days");
            assertThat(snapshot(volume, "restore %s %s".formatted(daily, volume.mount)).err()).contains("Guarded snapshots keep");
            assertThat(snapshot(volume, "hold " + monthly).orFail().out()).contains("wait for 3 days");
            assertThat(snapshot(volume, "schedule --hourly 2").orFail().err()).contains("a count of 2 hourly snapshots waits");
            snapshot(volume, "schedule --hourly 24").orFail();
            assertThat(snapshot(volume, "guard").orFail().out()).doesNotContain("a count of", "the end of the pause");
            snapshot(volume, "create nightly").orFail();
            snapshot(volume, "delete nightly").orFail();
            Scratch.await(LIMIT, "the forecast",
                    () -> status(volume).matches("(?s).*data-low[^\n]*expiring ones return \\d+(\\.\\d)?M on 20.*"));
            assertThat(status(volume)).contains("guard-loosening", "the deletion of snapshot " + daily);
            assertThat(volume.df("data", "snapshots")).isGreaterThan(volume.df("data", "total") * 3 / 4);

            // Version 0.9 goes by the counts alone.
            snapshot(volume, "schedule --daily 3 --monthly 2").orFail();
            volume.down();
            var older = Release.V0_9.launcher().toString();
            for (var command : List.of("up --state %s %s", "snapshot create --json by-0.9 --path %2$s", "down --state %s")) {
                TestVolume.shell("CAIRN_JAR= " + older + " " + command.formatted(volume.state, volume.mount)).orFail();
                if (command.startsWith("up")) {
                    Scratch.refused(snapshot(volume, "guard"), "ignores the guard");
                }
            }
            volume.up();
            assertThat(snapshot(volume, "guard").orFail().out()).contains("3 days", "the deletion of snapshot " + daily);
            assertThat(snapshot(volume, "guard --cancel").orFail().out()).contains("cancelling the deletion").doesNotContain("waits");
            Scratch.await(LIMIT, "the condition's end", () -> !status(volume).contains("problem    guard-loosening"));
            assertThat(snapshot(volume, "list").orFail().out()).contains(monthly, daily);
        }
    }

    @Test
    void a_mirror_keeps_the_days_first_pull_whatever_its_source_sends(@TempDir Path directory) throws Exception {
        try (var sites = new TwoSites(directory)) {
            sites.targetMounts().volume.hasTicks = true;
            sites.cairn("snapshot", "guard", "7d", sites.target).orFail();
            for (int pull = 1; pull <= 4; pull++) {
                sites.shell("echo %d >source/file".formatted(pull));
                sites.overSsh("mirror", "pull", "--name", "far", "--keep-last", 1, "--keep-daily", 0, "host:" + sites.source,
                        sites.target.resolve("mirror")).orFail();
            }
            var pulled = TwoSites.snapshots(sites.target, "pulled-");
            // At midnight a second day begins.
            assertThat(pulled).hasSizeBetween(2, 3);
            assertThat(pulled.getFirst().resolve("mirror/file")).hasContent("1");
            assertThat(sites.cairn("snapshot", "guard", sites.target).orFail().out()).doesNotContain("waits");
            Scratch.refused(sites.cairn("snapshot", "delete", pulled.getFirst().getFileName(), sites.target), "guarded");
        }
    }
}
