package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.Message;
import dev.cairn.proto.HistoryPass;
import dev.cairn.proto.KeepState;
import dev.cairn.proto.PointState;
import dev.cairn.proto.VerifyPass;
import dev.cairn.text.Json;
import dev.cairn.tier.KeepFile;
import dev.cairn.tier.MountedVolume;
import dev.cairn.tier.PointFile;
import dev.cairn.tier.TierDirectory;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/// Follows the remedies that `cairn tier status` prints. Each has to end its message, and the earlier restore points have to stay
/// whole. `PointMakerTest` follows those for locks and for busy files, which need a model of the store and of the clock.
@Timeout(200)
class TierRemediesTest extends OnTwoMounts {
    private static final Pattern COMMAND = Pattern.compile("'cairn ([^']+)'");
    private static final List<String> DAYS = List.of("monday", "tuesday");

    private final List<Long> pointSeconds = new ArrayList<>();
    private Path mount;

    @BeforeEach
    void makePoints() {
        mount = a;
        mounts.volume.hasRealDate = true;
        tier("add cold ../store").orFail();
        policy("copy.after = 0");
        for (var day : DAYS) {
            shell("{ echo %s; seq 300000; } >table; echo %1$s >index".formatted(day));
            tier("run --once --point cold").orFail();
            pointSeconds.add(daysFromNow(0));
            await().until(() -> daysFromNow(0) > pointSeconds.getLast());
        }
    }

    private static long daysFromNow(int days) {
        return Instant.now().plus(Duration.ofDays(days)).getEpochSecond();
    }

    private String shell(String script) {
        return TestVolume.shell("set -e; cd '" + mount + "'; " + script).orFail().out().strip();
    }

    private TestVolume.Ran tier(String words) {
        return cairn(mount, ("tier " + words).split(" ", -1));
    }

    private void policy(String settings) {
        shell("echo '" + settings + "' >>.cairn/tiers/cold/policy.conf");
    }

    /// Commands go by the machine's clock, so the test moves the recorded times instead.
    private <B extends Message.Builder> void redate(String file, B empty, UnaryOperator<B> change) throws IOException {
        try (var volume = MountedVolume.of(mount)) {
            var state = volume.state("cold");
            state.replace(file, Json.sparse(change.apply(Json.read(state.line(file), empty))));
        }
    }

    private void follow(String message) {
        follow(message, () -> runPrinted(message));
    }

    private void follow(String message, Runnable remedy) {
        assertThat(tier("status").out()).contains(message);
        remedy.run();
        assertThat(tier("status").out()).doesNotContain(message);
        tier("run --once cold").orFail();
        for (int day = 0; day < DAYS.size(); day++) {
            tier("extract --point --at @%d --volume %x --to ../out ../store".formatted(pointSeconds.get(day), SimulatedVolume.FSID))
                    .orFail();
            assertThat(shell("head -qn1 ../out/table ../out/index | uniq; rm -r ../out")).as(message).isEqualTo(DAYS.get(day));
        }
    }

    /// An agent that would keep running gets `--once`.
    private void runPrinted(String message) {
        var line = tier("status").out().lines().filter(one -> one.contains(message)).findFirst().orElseThrow();
        var command = COMMAND.matcher(line).results().findFirst().orElseThrow().group(1);
        cairn(directory, command.replace("run cold", "run --once cold").split(" ", -1)).orFail();
    }

    @Test
    void overdue_work_and_wrong_clocks() throws IOException {
        follow("verified   never");
        redate("verified", VerifyPass.newBuilder(), pass -> pass.setStartedSec(daysFromNow(-99)).setFinishedSec(daysFromNow(-99)));
        follow("has not been verified");
        redate(PointFile.NAME, PointState.newBuilder(), point -> point.setCompleteSec(daysFromNow(-3)));
        follow("has completed no restore point");
        redate(KeepFile.NAME, KeepState.newBuilder(), keep -> keep.setSeenSec(daysFromNow(-40)).setReachedSec(daysFromNow(-40)));
        follow("an agent's clock went from");
        redate(KeepFile.NAME, KeepState.newBuilder(), keep -> keep.setSeenSec(daysFromNow(40)).setReachedSec(daysFromNow(40)));
        follow("an agent's clock has gone back");
        redate(TierDirectory.HISTORY, HistoryPass.newBuilder(), pass -> pass.setStartedSec(daysFromNow(70)).setFromSec(daysFromNow(40)));
        follow("the history begins in the future");
        policy("copy.warn-after = 1 second");
        tier("run --once cold").orFail();
        shell("echo wednesday >index; sync index");
        await().until(() -> tier("status").code() != 0);
        follow("changes have been due");
    }

    @Test
    void slips_in_the_policy() {
        policy("history.keep = 1 second");
        tier("run --once cold").orFail();
        follow("put the policy back", () -> policy("history.keep = 30 days"));
        policy("history.keep = 20 days");
        follow("to delete what is older now");
        policy("history.point-every = 1 month");
        follow("raise history.keep", () -> policy("history.keep = 90 days"));
        policy("deleted.keep = 30 days");
        follow("raise deleted.keep", () -> policy("deleted.keep = 90 days"));
        policy("copy.size-min = 2M, copy.size-max = 1M");
        follow("\"\" means no limit", () -> policy("copy.size-min = 0, copy.size-max = \"\""));
        policy("copy.except = [\"" + a + "/table\"]");
        follow("write \"/table\"", () -> policy("copy.except = [\"/table\"]"));
        policy("release.copies = 2");
        follow("add a tier", () -> tier("add other ../other").orFail());
    }

    @Test
    void missing_and_foreign_objects() {
        shell("touch $(echo ../store/catalog*/*)/stray");
        assertThat(tier("verify cold").code()).isOne();
        follow("move it elsewhere; then verify again", () -> {
            shell("mv ../store/catalog*/*/stray ..");
            tier("verify cold").orFail();
        });

        policy("release.after = 0");
        tier("run --once cold").orFail();
        loseObjects();
        follow("then read the files again", () -> {
            putObjectsBack();
            var read = CompletableFuture.supplyAsync(() -> shell("wc -l <table"));
            await().atMost(Duration.ofMinutes(1)).until(() -> tier("run --once cold").code() == 0 && read.isDone());
            assertThat(read.join()).isEqualTo("300001");
        });

        shell("rm table");
        await().until(() -> cairn(a, "undelete", "--list").out().contains("table"));
        loseObjects();
        follow("deleted files or files of snapshots", () -> {
            putObjectsBack();
            runPrinted("deleted files or files of snapshots");
        });
    }

    private void loseObjects() {
        shell("mv ../store/files ../backup");
        assertThat(tier("verify cold").code()).isOne();
    }

    private void putObjectsBack() {
        shell("cp -aT ../backup ../store/files; rm -r ../backup");
    }

    @Test
    @SuppressWarnings("try") // Closing the mounts may be interrupted, which fails the test.
    void a_restored_volume() throws Exception {
        policy("copy.except = [scratch]");
        shell("echo never copied >scratch");
        tier("run --once cold").orFail();
        mount = Files.createDirectory(directory.resolve("c"));
        try (var restored = new TwoMounts(mount, Files.createDirectory(directory.resolve("d")), metadataBlocks(), 2)) {
            restored.volume.hasRealDate = true;
            tier("add cold ../store").orFail();
            assertThat(tier("restore cold").out()).contains("scratch");
            follow("write them again or delete them", () -> shell("rm scratch"));
            follow("is gone for good");
        }
    }
}
