package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.Message;
import dev.cairn.fuse.admin.AdminIoctl;
import dev.cairn.node.status.Condition.Name;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.MirrorRecord;
import dev.cairn.proto.PointState;
import dev.cairn.proto.RestoreHold;
import dev.cairn.proto.RestoreHoldChange;
import dev.cairn.proto.VerifyPass;
import dev.cairn.text.Json;
import dev.cairn.tier.MountedVolume;
import dev.cairn.tier.PointFile;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.time.Instant;
import java.util.HexFormat;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.UnaryOperator;

/// The [AdviceTrials] of snapshots, tiers and mirrors.
final class ArchiveTrials {
    private ArchiveTrials() {}

    /// Says to the server what a restore says when it gives up half-way.
    static void interruptedRestore(TrialVolume volume) throws IOException {
        volume.run("snapshot create monday DIR");
        for (var step : List.of(RestoreHoldChange.Step.BEGIN, RestoreHoldChange.Step.END)) {
            var hold = RestoreHoldChange.newBuilder().setSnapshot("monday").setStep(step)
                    .setOutcome(RestoreHoldChange.Outcome.NAMES_MISSING)
                    .setHold(RestoreHold.newBuilder().setId(1).setPath("/").setRemovesFirst(true));
            assertThat(AdminIoctl.call(volume.main.mount.resolve(".snapshots"), AdminRequest.newBuilder()
                    .setChangeSnapshots(ChangeSnapshots.newBuilder().setRestoreHold(hold)).build()).getWhy()).isEmpty();
        }
        volume.follow(volume.await(Name.RESTORE_INTERRUPTED), "snapshot release");
        volume.awaitEnd(Name.RESTORE_INTERRUPTED);
        volume.run("snapshot delete monday DIR");
    }

    private static void policy(TrialVolume volume, String tier, String settings) {
        volume.shell("echo '%s' >>.cairn/tiers/%s/policy.conf; sync .cairn/tiers/%2$s/policy.conf".formatted(settings, tier));
    }

    /// Commands go by the machine's clock, so the trial moves the recorded times instead.
    private static <B extends Message.Builder> void redate(TrialVolume volume, String file, B empty, UnaryOperator<B> change)
            throws IOException {
        try (var mounted = MountedVolume.of(volume.main.mount)) {
            var state = mounted.state("late");
            state.replace(file, Json.sparse(change.apply(Json.read(state.line(file), empty))));
        }
        volume.run("sync DIR");
    }

    static void lateTier(TrialVolume volume) throws IOException {
        volume.run("tier add late " + volume.dir.resolve("late-store") + " DIR");
        policy(volume, "late", "copy.after = 0, copy.warn-after = 1 second");
        volume.run("tier run --once --point late DIR");
        volume.run("tier verify late DIR");
        volume.shell("echo text >late; sync late");
        volume.follow(volume.await(Name.TIER_BEHIND), "tier run");
        volume.awaitEnd(Name.TIER_BEHIND);

        long longAgoSec = Instant.now().minus(Duration.ofDays(99)).getEpochSecond();
        redate(volume, "verified", VerifyPass.newBuilder(), pass -> pass.setStartedSec(longAgoSec).setFinishedSec(longAgoSec));
        volume.follow(volume.await(Name.VERIFY_OVERDUE), "tier verify");
        volume.awaitEnd(Name.VERIFY_OVERDUE);
        redate(volume, PointFile.NAME, PointState.newBuilder(), point -> point.setCompleteSec(longAgoSec));
        volume.follow(volume.await(Name.TIER_POINT_OVERDUE), "tier run");
        volume.awaitEnd(Name.TIER_POINT_OVERDUE);

        volume.shell("dd if=/dev/urandom of=busy bs=1M count=8");
        var writer = volume.spawn("exec 3<>a/busy; while printf x >&3; do :; done");
        try {
            Scratch.eventually(() -> {
                volume.attempt("tier run --once late DIR");
                assertThat(volume.has(Name.TIER_UNPROTECTED)).isTrue();
            });
            volume.follow(volume.await(Name.TIER_UNPROTECTED), "tier run");
            volume.awaitEnd(Name.TIER_UNPROTECTED);
        } finally {
            writer.destroyForcibly().onExit().join();
        }
        volume.shell("rm busy");

        policy(volume, "late", "history.keep = 20 days");
        volume.run("tier run --once late DIR");
        volume.follow(volume.await(Name.HISTORY_EXPIRY), "tier confirm");
        volume.awaitEnd(Name.HISTORY_EXPIRY);
        volume.run("tier remove late DIR");
        volume.shell("rm late");
    }

    static void unlockedHistory(TrialVolume volume) throws IOException {
        var credentials = Files.writeString(volume.dir.resolve("credentials"),
                "[default]\naws_access_key_id = test\naws_secret_access_key = test\n");
        try (var store = new VersionedS3()) {
            volume.run("tier add locked s3://archive/v --endpoint %s --credentials %s DIR".formatted(store.endpoint(), credentials));
            policy(volume, "locked", "copy.after = 0, copy.warn-after = 1 second, history.lock = compliance");
            volume.shell("echo text >deed; sync deed");
            store.refusesLocks = true;
            assertThat(volume.attempt("tier run --once locked DIR").code()).isOne();
            var advice = volume.await(Name.LOCKS_EXPIRING);
            store.refusesLocks = false;
            volume.follow(advice, "tier run");
            volume.awaitEnd(Name.LOCKS_EXPIRING);
            volume.run("tier remove locked DIR");
        }
        volume.shell("rm deed");
    }

    static void brokenTier(TrialVolume volume) throws IOException {
        var store = volume.dir.resolve("store");
        volume.run("tier add cold " + store + " DIR");
        policy(volume, "cold", "copy.after = 0, release.after = 0, history.point-every = never");
        volume.shell("seq 300000 | tee first >second");
        volume.run("tier run --once cold DIR");
        volume.shell("rm -r .cairn/tiers/cold; sync .cairn");
        volume.follow(volume.await(Name.TIER_MISSING), "tier add", "NAME", "cold", "URL", store);
        volume.awaitEnd(Name.TIER_MISSING);

        var read = CompletableFuture.supplyAsync(() -> volume.shell("wc -l <first"));
        var advice = volume.await(Name.NO_AGENT);
        assertThat(volume.attempt("tier status DIR").out()).as(advice).contains("cairn tier run cold");
        var agent = new ProcessBuilder(TestVolume.launcher(), "tier", "run", "cold", volume.main.mount.toString()).inheritIO();
        agent.environment().putAll(TestVolume.SHORT_LIVED);
        var running = agent.start();
        try {
            assertThat(read.join()).contains("300000");
            volume.awaitEnd(Name.NO_AGENT);

            Files.move(store.resolve("files"), volume.dir.resolve("backup"));
            assertThat(volume.attempt("tier verify cold DIR").code()).isOne();
            volume.await(Name.COPY_DAMAGED);
            volume.await(Name.TIER_TROUBLE);
            assertThat(volume.attempt("tier status DIR").out()).contains("second", "then read the files again");
            volume.shell("cp -aT ../backup ../store/files");
            assertThat(volume.shell("wc -l <second")).contains("300000");
            volume.awaitEnd(Name.COPY_DAMAGED, Name.TIER_TROUBLE);
        } finally {
            running.destroy();
            running.onExit().join();
        }
        volume.shell("rm first second");
        Scratch.eventually(() -> volume.run("tier remove cold DIR"));
    }

    @SuppressWarnings("try") // Closing the source may be interrupted, which fails the test.
    static void mirror(TrialVolume volume) throws Exception {
        try (var far = new TwoSites(volume.cluster.scratch.folder("far"))) {
            far.grantNoSnapshotLeases();
            var copy = volume.main.mount.resolve("copy");
            var ssh = "bash " + far.dir.resolve("ssh");
            volume.main.cairn("mirror", "pull", "--name", "far", "--warn-after", "5s", "-e", ssh, "far:" + far.source, copy).orFail();
            volume.await(Name.MIRROR_BEHIND);
            volume.main.cairn("mirror", "pull", "--name", "far", "--warn-after", "1h", "-e", ssh, "far:" + far.source, copy).orFail();
            volume.awaitEnd(Name.MIRROR_BEHIND);

            // Version 0.7 leaves a record without this mark.
            var xattr = "cairn.hide.mirror.target." + Files.getAttribute(copy, "unix:ino");
            var saved = volume.shell("getfattr -e hex -n %s .".formatted(xattr)).replaceFirst("(?s).*=0x(\\w+).*", "$1");
            var record = MirrorRecord.parseFrom(HexFormat.of().parseHex(saved)).toBuilder();
            record.getHeldBuilder().clearCompared();
            volume.shell("setfattr -n %s -v 0x%s .; sync .".formatted(xattr, HexFormat.of().formatHex(record.build().toByteArray())));
            volume.await(Name.MIRROR_UNCOMPARED);
            volume.main.cairn("mirror", "pull", "--name", "far", "-e", ssh, "far:" + far.source, copy).orFail();
            volume.awaitEnd(Name.MIRROR_UNCOMPARED);

            volume.shell("rm -r copy; sync .");
            volume.await(Name.MIRROR_BROKEN);
            var status = volume.attempt("mirror status DIR");
            volume.follow(status.out() + status.err(), "mirror forget");
            volume.awaitEnd(Name.MIRROR_BROKEN);
            volume.shell("ls .snapshots").lines().forEach(name -> volume.run("snapshot delete " + name + " DIR"));
        }
    }

    static void massChange(TrialVolume volume) {
        volume.shell("mkdir old; for nr in {1..1000}; do echo text >old/$nr; done; touch -d 2015-01-01 old/*; sync old");
        volume.run("snapshot alarm --limit 5 DIR");
        volume.run("snapshot guard 1d DIR");
        // The mount learns with a delay which files are old.
        Scratch.eventually(() -> {
            volume.shell("ls .snapshots | grep daily-; cd old; rm $(ls | head -n 5)");
            assertThat(volume.has(Name.MASS_CHANGE)).isTrue();
        });
        var advice = volume.await(Name.MASS_CHANGE);
        volume.follow(advice, "snapshot restore");
        assertThat(volume.shell("cat old/*").lines()).hasSize(1000);
        volume.follow(advice, "snapshot alarm --dismiss");
        volume.awaitEnd(Name.MASS_CHANGE);

        volume.run("snapshot guard off DIR");
        volume.follow(volume.await(Name.GUARD_LOOSENING), "snapshot guard --cancel");
        volume.awaitEnd(Name.GUARD_LOOSENING);
    }

    /// One machine goes back to version 0.9. If it is the only one, a newer client notices.
    static void olderSlot(TrialVolume volume) throws IOException {
        var older = volume.machines().getLast();
        volume.run("snapshot guard 1d DIR");
        older.cairn("down", older.mount).orFail();
        // A restart runs the launcher that has started the node.
        var launcher = Release.V0_9.launcher();
        volume.shell("mkdir ../installed; cp %s ../installed; ln -s %s/cairn-node* ../installed".formatted(launcher, launcher.getParent()));
        TestVolume.run(Duration.ofMinutes(2), TestVolume.asUser(volume.clock.environment()), "env", "-u", "CAIRN_JAR",
                volume.dir + "/installed/cairn", "up", "--state", older.state.dir().toString(), older.mount.toString()).orFail();
        var newer = volume.others.isEmpty() ? volume.client("newer") : volume.main;
        assertThat(volume.await(newer, Name.GUARD_IGNORED)).contains("cairn restart");
        volume.shell("cd ../installed; rm *; cp %s .; ln -s %s .".formatted(TestVolume.launcher(), NodeTrials.JAR));
        Scratch.eventually(() -> older.cairn("restart", older.mount).orFail());
        volume.awaitEnd(newer, Name.GUARD_IGNORED);
    }
}
