package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.fuse.admin.AdminIoctl;
import dev.cairn.linux.Libc;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.ChangeGuard;
import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.ForgetNames;
import dev.cairn.proto.GuardChange;
import dev.cairn.proto.MirrorRecord;
import dev.cairn.proto.SetLimits;
import dev.cairn.proto.SetRetention;
import dev.cairn.proto.SnapshotHoldChange;
import dev.cairn.proto.SnapshotSchedule;
import dev.cairn.proto.TotalCounts;
import java.io.IOException;
import java.net.HttpURLConnection;
import java.net.URI;
import java.util.HexFormat;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Weakens each protection, mostly without the command that is meant for that, and finds the event.
@Tag("slow")
class ProtectionEventsTest {
    private static TestVolume volume;

    @BeforeAll
    static void start() throws IOException {
        assumeTrue(Libc.effectiveUid() == 0, "needs root");
        volume = TestVolume.create("256M", "64M");
    }

    @AfterAll
    static void stop() {
        if (volume != null) {
            volume.close();
        }
    }

    private static String run(String line) {
        return OnTwoMounts.cairn(volume.mount, line.split(" ", -1)).orFail().out();
    }

    private static void shell(String script) {
        TestVolume.shell("cd '%s'; %s".formatted(volume.mount, script)).orFail();
    }

    private static void ask(String file, AdminRequest.Builder request) throws IOException {
        var reply = AdminIoctl.call(volume.mount.resolve(file), request.build());
        assertThat(reply.getWhy() + reply.getSnapshotsChanged().getRefused()).isEmpty();
    }

    private static void ask(ChangeSnapshots.Builder change) throws IOException {
        ask(".", AdminRequest.newBuilder().setChangeSnapshots(change));
    }

    private static String events() {
        return OnTwoMounts.cairn(volume.mount, "status", "--events", "--state", volume.state.toString()).out();
    }

    private static void awaitEvents(String... texts) {
        Scratch.eventually(() -> assertThat(events()).contains(texts));
    }

    @Test
    void retention() throws IOException {
        shell("mkdir many; touch ended shortened extended undated many/{1..150}");
        run("retain --until 2099-12-31 -r ended shortened extended many");
        run("set-attr-x -t 1 undated");
        run("sync .");
        ask("extended", AdminRequest.newBuilder().setSetRetention(SetRetention.newBuilder().setUntil(Long.MAX_VALUE)));
        ask("shortened", AdminRequest.newBuilder().setSetRetention(SetRetention.newBuilder().setUntil(4_000_000_000L)));
        ask("ended", AdminRequest.newBuilder().setSetRetention(SetRetention.getDefaultInstance()));
        awaitEvents("shortened a retention to 2096-10-02T07:06:40Z; details: shortened", "ended a retention; details: ended");
        run("set-attr-x -t 0 undated");
        awaitEvents("ended a retention; details: undated");
        run("retain --end -r many");
        awaitEvents("ran cairn retain --end --recursive", " times; details: many");
        assertThat(events()).doesNotContain("retention; details: extended");
    }

    @Test
    void quotas() throws IOException {
        shell("mkdir left removed");
        for (var project : List.of("5 left", "6 removed")) {
            run("project " + project);
            run("quota set --size 9M --files 100 --project " + project.charAt(0));
        }
        run("quota change --project 5 --size 8M");
        run("quota set --user 7 --size 9M");
        run("quota set --group 8 --size 9M --files 100");
        run("quota set --group 8 --size 8M");
        ask(".", AdminRequest.newBuilder().setSetLimits(SetLimits.newBuilder()
                .setTotal(TotalCounts.newBuilder().setKind(TotalCounts.Kind.USER).setId(7))));
        shell("chattr -p 0 left; rmdir removed");
        awaitEvents("removed the quota of user 7", "loosened the quota of group 8", "took a file out of the quota of project 5",
                "removed a directory with the quota of project 6");
        assertThat(events()).doesNotContain("loosened the quota of project");
    }

    @Test
    void snapshots() throws IOException {
        Stream.of("create --until 2099-12-31 audit", "create held", "hold held", "schedule --daily 7", "schedule --daily 9")
                .forEach(words -> run("snapshot " + words));
        ask(ChangeSnapshots.newBuilder().setDelete(ChangeSnapshots.Delete.newBuilder().setName("audit").setForce(true)));
        ask(ChangeSnapshots.newBuilder().setHold(SnapshotHoldChange.newBuilder().setName("held")));
        ask(ChangeSnapshots.newBuilder().setSchedule(SnapshotSchedule.newBuilder().setDaily(2)));
        ask(ChangeSnapshots.newBuilder().setHold(SnapshotHoldChange.newBuilder().setName("held")));
        var pause = ChangeGuard.newBuilder().setSet(GuardChange.newBuilder().setSetting(GuardChange.Setting.PAUSE).setValue(1));
        for (boolean isDryRun : List.of(true, false, false)) {
            ask(ChangeSnapshots.newBuilder().setGuard(pause.setDryRun(isDryRun)));
        }
        ask(".", AdminRequest.newBuilder().setForgetNames(ForgetNames.getDefaultInstance()));
        shell("chmod 500 .snapshots; chmod 550 .snapshots");
        awaitEvents("deleted the retained snapshot audit", "released the snapshot held\n", "lowered the schedule from 0/9/0 to 0/2/0",
                "paused the schedule of snapshots\n", "dropped the record of deletions", "gave .snapshots the mode 550");
        assertThat(events()).containsOnlyOnce("lowered the schedule").containsOnlyOnce("released the snapshot")
                .containsOnlyOnce("paused the schedule").doesNotContain("mode 500");

        // The guard stays on, which no other test here minds.
        Stream.of("schedule --resume", "create guarded", "hold guarded", "guard 1d", "release guarded", "schedule --daily 1 --pause")
                .forEach(words -> run("snapshot " + words));
        Scratch.eventually(() -> assertThat(TwoSites.snapshots(volume.mount, "daily-")).isNotEmpty());
        var daily = TwoSites.snapshots(volume.mount, "daily-").getFirst();
        assertThat(OnTwoMounts.cairn(volume.mount, "snapshot", "delete", daily.getFileName().toString()).code()).isOne();
        shell("chmod 555 .snapshots");
        awaitEvents("guard-loosening", "gave .snapshots the mode 555");
        assertThat(events()).containsOnlyOnce("lowered the schedule").containsOnlyOnce("released the snapshot")
                .containsOnlyOnce("paused the schedule").doesNotContain("deleted the snapshot daily-");
    }

    private static void setMirror(MirrorRecord.Builder record) {
        shell("setfattr -n cairn.hide.mirror.source.far -v 0x%s .".formatted(HexFormat.of().formatHex(record.build().toByteArray())));
    }

    @Test
    void tiers_and_mirrors() {
        run("tier add cold ../store");
        shell("echo text >copied");
        Scratch.eventually(() -> assertThat(events()).containsPattern("(?m)^tier .*cold"));
        shell("echo 'copy.after = 0' >>.cairn/tiers/cold/policy.conf; sync .cairn/tiers/cold/policy.conf");
        awaitEvents("the policy of tier cold was edited");
        run("tier run --once --point cold");
        shell("setfattr -n cairn.hide.mine -v 1 copied; setfattr -x cairn.hide.mine copied; setfattr -x cairn.hide.copy.cold copied");
        shell("rm -r .cairn/tiers/cold; sync .cairn");

        var record = MirrorRecord.newBuilder().setName("far").setKeepLast(5).setWarnAfterSec(3600);
        setMirror(record);
        setMirror(record.setKeepLast(6));
        setMirror(record.setKeepLast(1));
        setMirror(record.setWarnAfterSec(7200));
        shell("setfattr -x cairn.hide.mirror.source.far .");
        awaitEvents("removed the xattr cairn.hide.copy.cold", "the policy of tier cold was removed",
                "lowered the number of snapshots of mirror far\n", "put off the warning of mirror far", "removed the record of mirror far");
        assertThat(events()).containsOnlyOnce("was edited").containsOnlyOnce("the xattr").doesNotContain("restore-point");
    }

    private static void post(String order) throws IOException {
        var state = new StateDirectory(volume.state);
        var http = (HttpURLConnection) URI.create("http://" + state.running().orElseThrow().http() + order).toURL().openConnection();
        http.setRequestMethod("POST");
        http.setRequestProperty("Authorization", "Bearer " + state.token());
        assertThat(http.getResponseCode()).isEqualTo(200);
        http.disconnect();
    }

    @Test
    void orders_and_options() throws IOException {
        post("/scrub?do=stop");
        post("/copies?do=set&scrub_days=0");
        awaitEvents("ran POST /scrub stop", "ran POST /copies set scrub_days=0");
        OnTwoMounts.cairn(volume.state, "restart", "-o", "notify=/bin/true", volume.mount.toString()).orFail();
        volume.down();
        TestVolume.cairn("up", "--state", volume.state.toString(), "-o", "notify=off", volume.mount.toString()).orFail();
        Scratch.eventually(() -> assertThat(events()).containsPattern("setting notify of .* was turned on")
                .containsPattern("setting notify of .* was turned off").doesNotContain("/bin/true"));
    }
}
