package dev.cairn.tier.history;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.ReturningSpace;
import dev.cairn.proto.SnapshotSchedule;
import dev.cairn.tier.AgentStatus;
import dev.cairn.tier.Policy;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.TierFile;
import dev.cairn.tier.agent.Jobs;
import dev.cairn.tier.agent.Schedule;
import dev.cairn.tier.reclaim.HeldFiles;
import dev.cairn.transaction.SnapshotKind;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.SplittableRandom;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// Releases beside snapshots, on a device of 100 blocks. Each file has one block.
class SnapshotReleaseTest {
    private static final long BLOCK = 4096;
    private static final Tier TIER = new Tier("cold", 255);

    private Instant now = Instant.ofEpochSecond(1_800_000_000);
    private final FeedVolume volume = new FeedVolume(new Turns(), () -> now);
    private final ModelStore store = new ModelStore(() -> now);
    private final SplittableRandom random = new SplittableRandom(1);
    private Policy policy;
    private String trouble;

    private void begin(String settings, int files) {
        volume.states.put(TIER, new ModelState(volume, new Turns()));
        policy = Policy.parse("bucket.url = \"s3://model\"\n" + settings);
        write("old", files);
    }

    private void write(String prefix, int files) {
        IntStream.range(0, files).forEach(nr -> volume.write(prefix + nr));
    }

    private Stream<TierFile> files() {
        return volume.names("").stream().map(name -> volume.file(volume.find(name)));
    }

    /// Each day has a new agent, as under a timer. Returns the number of offline files.
    private long passDays(int days) throws IOException {
        for (int day = 0; day < days; day++) {
            now = now.plus(Duration.ofDays(1));
            volume.freePercent = 100 - files().filter(file -> !file.hasOffline() || volume.snapshotHasBlockOf(file)).count();
            var context = TierContext.of(volume, TIER, store, () -> now, random);
            var agent = new Jobs(context, () -> policy, false, _ -> {});
            for (var job : List.of(Schedule.Job.COPY, Schedule.Job.COPY, Schedule.Job.RELEASE)) {
                agent.perform(new Schedule.Run(job, 0), _ -> {});
            }
            trouble = context.status().trouble(AgentStatus.Task.FREEING);
        }
        return files().filter(TierFile::hasOffline).count();
    }

    private void turn(String from, String to) throws IOException {
        volume.createSnapshot(to);
        volume.deleteSnapshot(from);
    }

    private String status() throws IOException {
        return String.join("\n", HeldFiles.describe(volume, TIER, policy.release(), now.getEpochSecond(), false));
    }

    @ParameterizedTest
    @ValueSource(strings = {"mine", "@restore-point.cold"})
    void a_single_snapshot_keeps_due_files_online_and_is_named(String name) throws IOException {
        begin("release.after = 1 hour", 10);
        volume.createSnapshot(name);
        passDays(1);
        assertThat(status()).as("nothing is due yet").isEmpty();
        assertThat(passDays(1)).isZero();
        assertThat(status()).contains("10 due files stay online", "snapshot " + name);
        volume.deleteSnapshot(name);
        assertThat(passDays(1)).isEqualTo(10);
    }

    @Test
    void due_files_are_released_while_snapshots_take_turns() throws IOException {
        begin("release.after = 1 hour", 10);
        volume.createSnapshot("monday");
        assertThat(passDays(2)).isZero();
        turn("monday", "wednesday");
        assertThat(passDays(1)).isEqualTo(10);
        assertThat(status()).isEmpty();

        write("new", 3);
        volume.createSnapshot("last");
        now = now.plus(Duration.ofDays(40));
        assertThat(passDays(2)).as("the turns have ended").isEqualTo(10);
        assertThat(status()).contains("3 due files", "snapshot last").doesNotContain("wednesday");
    }

    @Test
    void a_schedule_counts_from_its_first_snapshot() throws IOException {
        begin("release.after = 1 hour", 10);
        volume.schedule = SnapshotSchedule.newBuilder().setDaily(7).build();
        volume.createSnapshot("daily");
        assertThat(passDays(2)).isEqualTo(10);
    }

    @ParameterizedTest
    @ValueSource(ints = {93, 99})
    void the_default_policy_makes_room_under_a_mirror_and_releases_no_more_than_it_needs(int files) throws IOException {
        begin("", files);
        volume.createSnapshot("first");
        assertThat(passDays(1)).isZero();
        assertThat(trouble).contains("snapshots hold");
        assertThat(status()).contains(files - 90 + " due files", "snapshot first");
        turn("first", "second");
        assertThat(passDays(3)).isEqualTo(files - 90);
        assertThat(status()).contains("become free with the end of snapshot second");
        assertThat(trouble != null).as("only a nearly full volume raises an alarm").isEqualTo(files == 99);
        turn("second", "third");
        assertThat(passDays(1)).isEqualTo(files - 90);
        assertThat(volume.freePercent).isEqualTo(10);
        assertThat(status()).isEmpty();
        assertThat(trouble).isNull();
    }

    @Test
    void no_file_is_released_for_space_that_will_return() throws IOException {
        begin("", 98);
        volume.heldPercent = 2;
        volume.returning = ReturningSpace.newBuilder().setDrainingBytes(3 * BLOCK).setConversionBytes(3 * BLOCK).build();
        assertThat(passDays(2)).isZero();
        assertThat(trouble).isNull();
        volume.heldPercent = 0;
        assertThat(passDays(1)).isEqualTo(2);
    }

    @Test
    void released_blocks_in_a_draining_chunk_count_once() throws IOException {
        begin("", 93);
        volume.createSnapshot(SnapshotKind.mirrorBaseName("far", 1));
        assertThat(passDays(2)).isEqualTo(3);
        volume.snapshotsPercent = 3;
        volume.returning = ReturningSpace.newBuilder().setDrainingBytes(3 * BLOCK).build();
        write("new", 2);
        assertThat(passDays(2)).isEqualTo(5);
    }

    @Test
    void room_comes_from_the_files_that_no_lasting_snapshot_has() throws IOException {
        begin("", 80);
        volume.createSnapshot("audit");
        passDays(1);
        now = now.plus(Duration.ofDays(40));
        write("new", 13);
        volume.createSnapshot(SnapshotKind.mirrorBaseName("far", 1));
        assertThat(passDays(2)).isEqualTo(3);
        turn(SnapshotKind.mirrorBaseName("far", 1), SnapshotKind.mirrorBaseName("far", 2));
        assertThat(passDays(1)).isEqualTo(3);
        assertThat(volume.freePercent).isEqualTo(10);
    }
}
