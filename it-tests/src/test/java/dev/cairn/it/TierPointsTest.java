package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.linux.Libc;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.tier.MountedVolume;
import dev.cairn.tier.PointFile;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.TierDirectory;
import dev.cairn.tier.agent.Jobs;
import dev.cairn.tier.agent.Schedule;
import dev.cairn.tier.agent.Schedule.Job;
import dev.cairn.tier.store.Stores;
import dev.cairn.tier.verify.Verifier;
import dev.cairn.transaction.SnapshotKind;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Restore points on real nodes, with the policy of a new tier. Only the agent's clock is moved.
@Tag("slow")
class TierPointsTest {
    private static final int DAYS = 3;
    static final String BEGIN = """
            git init -q --template= -b main repo
            for mode in wal delete; do
                sqlite3 $mode.db "pragma journal_mode = $mode; create table t(n, b); create index i on t(b); create table total(n);
                    insert into total values(0); create table padding as select randomblob(1200000)"
            done
            mknod -m 666 null c 1 3; ln -s repo link; echo old >rests; python3 -c 'import os; os.setxattr("rests", "user.colour", b"blue")'
            """;
    /// Each program rests for `$PAUSE_SECONDS` in the middle of each change, so that a snapshot still finds changes unfinished.
    static final String WORK = """
            for mode in wal delete; do
                python3 -c 'import os, sqlite3, sys, time
            db = sqlite3.connect(sys.argv[1])
            while not os.path.exists(os.environ["OUTSIDE"] + "/stop"):
                with db:
                    db.execute("insert into t values(1, randomblob(200))")
                    time.sleep(float(sys.argv[2]))
                    db.execute("update total set n = n + 1")' $mode.db ${PAUSE_SECONDS-0} & pids+=" $!"
            done
            for ((i = 0; ; i++)); do
                echo $i >>repo/notes; git -C repo add .; sleep ${PAUSE_SECONDS-0}
                git -C repo -c maintenance.auto=0 -c user.name=x -c user.email=x@example.org commit -qm $i
                echo >>"$OUTSIDE/commits"; [ ! -e "$OUTSIDE/stop" ] || break
            done
            for pid in $pids; do wait $pid; done
            """;
    static final String JUDGE = """
            git -C repo fsck --no-dangling >&2
            for mode in wal delete; do
                [ "$(sqlite3 $mode.db 'pragma integrity_check')" = ok ]
                [ "$(sqlite3 $mode.db 'select count(*) = (select n from total) from t')" = 1 ]
            done
            [ "$(stat -c %a null) $(readlink link) $(cat rests)" = "666 repo old" ]
            git -C repo rev-list --count HEAD
            """;

    @TempDir
    Path dir;
    private volatile Duration ahead = Duration.ZERO;

    private String bash(Path cwd, String script) {
        return TestVolume.run(Duration.ofMinutes(5), Map.of("GIT_CONFIG_GLOBAL", "/dev/null", "OUTSIDE", dir.toString()), "bash", "-ec",
                "cd \"$0\"\n" + script, cwd.toString()).orFail().out().strip();
    }

    private String tier(Path cwd, String words) {
        return OnTwoMounts.cairn(cwd, Stream.of(("tier " + words).split(" "))
                .map(word -> word.replace("STORE", dir.resolve("store").toString())).toArray(String[]::new)).orFail().out();
    }

    @BeforeEach
    void needsMounts() {
        assumeTrue(Libc.effectiveUid() == 0 && Files.isWritable(Path.of("/dev/fuse")), "needs root and /dev/fuse");
    }

    @Test
    void git_and_sqlite_are_sound_in_every_point_of_a_lost_volume() throws Exception {
        try (var lost = TestVolume.create("256M", "256M")) {
            var mount = lost.mount;
            tier(mount, "add cold STORE");
            bash(mount, BEGIN);
            var programs = CompletableFuture.supplyAsync(() -> bash(mount, WORK));
            try {
                passDays(TierDirectory.of(mount, "cold"));
            } finally {
                Files.createFile(dir.resolve("stop"));
                programs.join();
            }
            assertThat(OnTwoMounts.cairn(mount, "tier", "status").out()).contains("the newest complete restore point is");
            requireDeadAgentsSnapshotGoesWhenFull(mount);
        }
        var commits = new ArrayList<Integer>();
        for (var line : tier(dir, "extract --list-points STORE").lines().toList()) {
            var columns = line.split(" {2}", -1);
            var target = "point" + commits.size();
            assertThat(tier(dir, "extract " + columns[1] + " --to " + target + " STORE")).contains(columns[0] + ", complete")
                    .doesNotContain("older");
            commits.add(Integer.parseInt(bash(dir.resolve(target), JUDGE)));
        }
        assertThat(commits).hasSize(DAYS).isSorted().doesNotHaveDuplicates();
        assertThat(tier(dir, "extract --to latest STORE rests")).contains("not a restore point", "--point gives");

        try (var found = TestVolume.create("256M", "256M")) {
            var mount = found.mount;
            tier(mount, "add cold STORE");
            tier(mount, "restore cold --point");
            var agent = new ProcessBuilder(TestVolume.launcher(), "tier", "run", "cold", mount.toString()).redirectErrorStream(true)
                    .redirectOutput(dir.resolve("agent.log").toFile()).start();
            try {
                assertThat(bash(mount, JUDGE)).isEqualTo(commits.getLast().toString());
            } finally {
                agent.descendants().forEach(ProcessHandle::destroyForcibly);
                agent.destroyForcibly().waitFor();
            }
            assertThat(bash(mount, "python3 -c 'import os; print(os.getxattr(\"rests\", \"user.colour\"))'")).contains("blue");
        }
    }

    private void passDays(TierDirectory tier) throws IOException {
        var policy = tier.policy();
        try (var volume = MountedVolume.of(tier.path()); var store = Stores.open(policy.bucket())) {
            var context = TierContext.of(volume, tier.tier(), store, () -> Instant.now().plus(ahead), new SecureRandom());
            var agent = new Jobs(context, () -> policy, false, Verifier::sleep);
            var commits = dir.resolve("commits").toFile();
            for (int day = 0; day < DAYS; day++) {
                // Points are chosen by their second.
                long second = Instant.now().getEpochSecond();
                long before = commits.length();
                await().atMost(Duration.ofMinutes(1)).until(() -> commits.length() > before + 1 && Instant.now().getEpochSecond() > second);
                ahead = ahead.plusDays(1);
                for (var job : List.of(Job.COPY, Job.POINT, Job.HISTORY)) {
                    agent.perform(new Schedule.Run(job, 0), _ -> {});
                }
                assertThat(new PointFile(context.state()).read().getTrouble()).isEmpty();
            }
        }
    }

    private void requireDeadAgentsSnapshotGoesWhenFull(Path mount) throws IOException {
        try (var volume = MountedVolume.of(mount)) {
            volume.createSnapshot("mine");
            volume.createSnapshot(SnapshotKind.restorePointName("cold", List.of()));
            assertThat(volume.snapshots().getSnapshotsList()).hasSize(2);
            bash(mount, "cat /dev/zero >filler 2>/dev/null || sync filler");
            await().atMost(Duration.ofSeconds(30)).untilAsserted(() ->
                    assertThat(volume.snapshots().getSnapshotsList()).extracting(SnapshotInfo::getName).containsExactly("mine"));
        }
    }
}
