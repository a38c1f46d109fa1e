package dev.cairn.quorum.server.core;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.Formats;
import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.CutStep;
import dev.cairn.proto.CutStepDone;
import dev.cairn.proto.ExchangeSeqs;
import dev.cairn.proto.RegisterMount;
import dev.cairn.proto.RenewLease;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SnapshotSchedule;
import dev.cairn.proto.SnapshotsChanged;
import dev.cairn.quorum.server.decision.Decision;
import dev.cairn.quorum.server.decision.ServerSettings;
import dev.cairn.quorum.state.ServerState;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/// Cuts with mounts that are silent, slow, new or of Cairn 0.2. `ClusterTest` checks what the snapshots contain.
class CutDeskTest {
    private final ServerState state = new ServerState();
    private final ServerCore core = new ServerCore(state, ServerSettings.DEFAULT);
    private final ArrayDeque<ServerMessage> mail = new ArrayDeque<>();
    private final Set<Long> heard = new TreeSet<>();
    private final Set<Long> paused = new TreeSet<>();
    private final Set<Long> fenced = new TreeSet<>();
    /// Steps that are not reported, each as the rid and the kind.
    private final Set<String> stuck = new TreeSet<>();
    private final List<String> steps = new ArrayList<>();
    private final List<SnapshotsChanged> answers = new ArrayList<>();
    private long now = 1;
    private long requests;

    @BeforeEach
    void begin() {
        core.startTerm(ScriptedMounts.GEOMETRY.toBuilder().setFormat(Formats.V3).build(), 0, now);
        register(1, true);
        register(2, true);
    }

    private void register(long rid, boolean takesPart) {
        heard.add(rid);
        ask(rid, ServerRequest.newBuilder().setRegisterMount(RegisterMount.newBuilder().setNodeId("n" + rid).setNodeIncarnation(rid)
                .setFormatMax(Formats.V3).setTakesPartInCuts(takesPart)));
    }

    private void ask(long rid, ServerRequest.Builder body) {
        body.setProtocol(ServerCore.PROTOCOL).setFsid(ScriptedMounts.GEOMETRY.getFsid()).setRid(rid).setRequestNr(++requests);
        carryOut(core.decide(body.build(), now));
    }

    /// No fence is ever confirmed.
    private void carryOut(Decision decision) {
        decision.fences().forEach(mount -> fenced.add(mount.rid()));
        mail.addAll(decision.sends());
    }

    private void deliver(ServerMessage message) {
        long rid = message.getRid();
        var step = message.getCutStep();
        if (message.hasPassSeqs()) {
            ask(rid, ServerRequest.newBuilder().setExchangeSeqs(ExchangeSeqs.getDefaultInstance()));
        } else if (message.getReply().hasSnapshotsChanged()) {
            answers.add(message.getReply().getSnapshotsChanged());
        } else if (message.getReply().hasCutEnded() || (message.hasCutStep() && step.getKind() == CutStep.Kind.WRITE_BACK)) {
            paused.remove(rid);
        } else if (message.hasCutStep()) {
            paused.add(rid);
        }
        if (message.hasCutStep() && !stuck.contains(rid + " " + step.getKind())) {
            steps.add(rid + " " + step.getKind());
            ask(rid, ServerRequest.newBuilder().setCutStepDone(CutStepDone.newBuilder().setRound(step.getRound())));
        }
    }

    private void pass(long seconds) {
        for (long tick = 0; tick < 2 * seconds; tick++) {
            now += ServerSettings.DEFAULT.tick().toNanos();
            heard.forEach(rid -> ask(rid, ServerRequest.newBuilder().setRenewLease(RenewLease.getDefaultInstance())));
            carryOut(core.tick(now));
            while (!mail.isEmpty()) {
                var message = mail.poll();
                if (heard.contains(message.getRid())) {
                    deliver(message);
                }
            }
        }
    }

    private void create(String name) {
        var change = ChangeSnapshots.newBuilder().setCut(ChangeSnapshots.Create.newBuilder().setName(name));
        ask(1, ServerRequest.newBuilder().setChangeSnapshots(change));
    }

    private List<String> caveats() {
        return state.snapshots().all().map(SnapshotInfo::getCaveat).toList();
    }

    @Test
    void a_name_that_is_taken_pauses_nobody() {
        create("a");
        pass(1);
        assertThat(steps).containsExactly("1 WRITE_BACK", "2 WRITE_BACK", "1 PAUSE", "2 PAUSE", "1 COMMIT", "2 COMMIT");
        create("a");
        pass(1);
        assertThat(steps).hasSize(6);
        assertThat(answers.getLast().getRefused()).contains("exists already");
        assertThat(paused).isEmpty();
    }

    @Test
    void a_snapshot_by_hand_gives_up_a_silent_mount_and_does_not_wait_for_its_fence() {
        heard.remove(2L);
        create("a");
        pass(5);
        assertThat(paused).isEmpty();
        pass(3);
        assertThat(fenced).containsExactly(2L);
        assertThat(caveats()).containsExactly("");
    }

    @Test
    void the_schedule_goes_on_without_a_silent_mount_and_says_so() {
        heard.remove(2L);
        ask(1, ServerRequest.newBuilder().setChangeSnapshots(
                ChangeSnapshots.newBuilder().setSchedule(SnapshotSchedule.newBuilder().setHourly(1))));
        pass(20);
        assertThat(fenced).isEmpty();
        assertThat(caveats()).singleElement().asString().contains("n2 was silent");
        assertThat(paused).isEmpty();
    }

    @Test
    void a_mount_of_the_previous_version_commits_and_gets_no_step() {
        register(3, false);
        create("a");
        pass(1);
        assertThat(steps).noneMatch(step -> step.startsWith("3"));
        assertThat(caveats()).singleElement().asString().contains("n3 runs an older Cairn");
    }

    @Test
    void a_mount_that_comes_during_the_pause_makes_all_commit_again() {
        stuck.add("2 COMMIT");
        create("a");
        pass(1);
        steps.clear();
        register(3, true);
        stuck.clear();
        pass(1);
        assertThat(steps).containsSubsequence("3 PAUSE", "1 COMMIT");
        assertThat(caveats()).containsExactly("");
    }

    @Test
    void a_mount_that_cannot_commit_ends_the_pause_is_named_and_fails_the_request() {
        stuck.add("2 COMMIT");
        create("a");
        pass(1);
        assertThat(paused).containsExactly(1L, 2L);
        stuck.add("2 WRITE_BACK");
        pass(CutDesk.PAUSE_MAX.toSeconds() + 2);
        assertThat(paused).isEmpty();
        assertThat(core.snapshotTrouble(now)).contains("for node n2 to commit");
        pass(CutDesk.CUT_MAX.toSeconds());
        assertThat(answers).singleElement().extracting(SnapshotsChanged::getRefused).asString().contains("n2");
        assertThat(caveats()).isEmpty();
        assertThat(core.snapshotTrouble(now)).isEmpty();
    }
}
