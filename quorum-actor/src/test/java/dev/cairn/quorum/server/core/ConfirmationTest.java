package dev.cairn.quorum.server.core;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.Formats;
import dev.cairn.proto.DeviceSession;
import dev.cairn.proto.FenceMount;
import dev.cairn.proto.FindMount;
import dev.cairn.proto.ProcessEnded;
import dev.cairn.proto.Refused;
import dev.cairn.proto.RegisterMount;
import dev.cairn.proto.RenewLease;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.SlotNode;
import dev.cairn.proto.SlotsHeard;
import dev.cairn.quorum.server.decision.Decision;
import dev.cairn.quorum.server.decision.Fencing;
import dev.cairn.quorum.server.decision.ServerSettings;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.quorum.state.SlotId;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.TreeSet;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// What an operator's confirmation settles. Machines 0 to 2 have a slot and the mount 10 + number; the mount 13 is served.
class ConfirmationTest {
    private static final long SERVED = 13;
    private static final SlotId SLOT_2 = new SlotId(2, 0);

    private final List<ServerEvent> journal = new ArrayList<>();
    private final List<Fencing.Mount> fences = new ArrayList<>();
    private ServerState state = new ServerState();
    private ServerCore core;
    private int format;
    private long now = 1;
    private long requests;

    private void begin(int volumeFormat) {
        format = volumeFormat;
        startServer();
        for (int machine = 0; machine <= 3; machine++) {
            ask(10 + machine, ServerRequest.newBuilder().setRegisterMount(RegisterMount.newBuilder().setNodeId("m" + machine)
                    .setNodeIncarnation(100 + machine).setServed(machine == 3).setFormatMax(Formats.NEWEST)));
        }
        pass(1, 0, 1, 2, 3);
    }

    /// From the journal, and then from a snapshot of that.
    private void startServer() {
        var replayed = new ServerState();
        journal.forEach(replayed::apply);
        state = ServerState.restore(replayed.snapshot());
        core = new ServerCore(state, ServerSettings.DEFAULT);
        carryOut(core.startTerm(ScriptedMounts.GEOMETRY.toBuilder().setFormat(format).build(), 0, now));
    }

    private Decision carryOut(Decision decision) {
        journal.addAll(decision.events());
        fences.addAll(decision.fences());
        return decision;
    }

    private ServerReply ask(long rid, ServerRequest.Builder body) {
        body.setProtocol(ServerCore.PROTOCOL).setFsid(ScriptedMounts.GEOMETRY.getFsid()).setRid(rid).setRequestNr(++requests);
        return carryOut(core.decide(body.build(), now)).sends().stream().filter(sent -> sent.getRid() == rid && sent.hasReply())
                .map(ServerMessage::getReply).findFirst().orElse(null);
    }

    private static SlotNode.Builder slot(int nr) {
        return new SlotId(nr, 0).toMessage();
    }

    private static SlotNode.Builder node(int machine) {
        return slot(machine).setNodeId("m" + machine).setIncarnation(100 + machine);
    }

    private void tell(SlotsHeard.Builder heard) {
        ask(99, ServerRequest.newBuilder().setSlotsHeard(heard));
    }

    private void pass(long seconds, int... running) {
        for (long tick = 0; tick < 2 * seconds; tick++) {
            now += ServerSettings.DEFAULT.tick().toNanos();
            for (int machine : running) {
                ask(10 + machine, ServerRequest.newBuilder().setRenewLease(RenewLease.getDefaultInstance()));
                if (machine < 3) {
                    tell(SlotsHeard.newBuilder().setSelf(node(machine)));
                }
            }
            carryOut(core.tick(now));
        }
    }

    private ServerReply confirm(long id) {
        return ask(99, ServerRequest.newBuilder().setFenceMount(FenceMount.newBuilder().setRid(id)));
    }

    private ServerReply confirmSlot(int nr) {
        return ask(99, ServerRequest.newBuilder().setFenceMount(FenceMount.newBuilder().setSlot(slot(nr))));
    }

    private boolean waitsForSession(long id) {
        var session = DeviceSession.newBuilder().setId(id).setNodeId("m2").setNodeIncarnation(102);
        return ask(99, ServerRequest.newBuilder().setFindMount(FindMount.newBuilder().setRid(SERVED).setUnsettled(session)
                .setAsker(node(0)))).getMountFound().getAskAgain();
    }

    /// Kills the served mount's node, and returns the slots that the server does not wait for when it fences that mount.
    private Set<SlotId> slotsNotAwaited() {
        fences.clear();
        ask(99, ServerRequest.newBuilder().setProcessEnded(ProcessEnded.newBuilder()
                .addNodes(ProcessEnded.Node.newBuilder().setId("m3").setIncarnation(103))));
        return fences.stream().filter(fence -> fence.rid() == SERVED).findFirst().orElseThrow().slotsOff();
    }

    private static void assertHeard(ServerReply reply) {
        assertThat(reply.getRefused().getKind()).isEqualTo(Refused.Kind.IN_USE);
        assertThat(reply.getRefused().getWhy()).contains("still answers");
    }

    @Test
    void oneConfirmationBeforeAnybodyWaitsHoldsForLaterMountsAndServers() {
        begin(Formats.V4);
        pass(7, 0, 1, 3);
        assertThat(fences).isEmpty();
        assertThat(confirm(12).hasMountFenced()).isTrue();
        assertThat(state.mounts()).containsOnlyKeys(10L, 11L, SERVED);
        assertThat(confirm(12).hasMountFenced()).as("a repeat").isTrue();

        startServer();
        assertThat(waitsForSession(0x77)).isFalse();
        assertThat(slotsNotAwaited()).containsExactly(SLOT_2);
    }

    @Test
    void aSlotNamesItsMountAlsoToAServerThatHasNeverHeardIt() {
        begin(Formats.V4);
        startServer();
        pass(7, 0, 1, 3);
        assertThat(confirmSlot(2).hasMountFenced()).isTrue();
        assertThat(state.mounts()).containsOnlyKeys(10L, 11L, SERVED);
    }

    @Test
    void aSessionNamesItsMachine() {
        begin(Formats.V4);
        pass(7, 0, 1, 3);
        assertThat(waitsForSession(0x77)).isTrue();
        assertThat(waitsForSession(0x78)).isTrue();
        assertThat(confirm(0x77).hasMountFenced()).isTrue();
        assertThat(waitsForSession(0x78)).isFalse();
        assertThat(state.mounts()).doesNotContainKey(12L);
        assertThat(slotsNotAwaited()).containsExactly(SLOT_2);
    }

    @Test
    void aServedMountThatWaitsForASlotAsksForThatSlot() {
        begin(Formats.V4);
        pass(7, 0, 1);
        assertThat(confirm(SERVED).hasMountFenced()).isTrue();
        assertThat(state.mounts()).as("the slots have not refused it yet").containsKey(SERVED);
        var line = "'cairn fence --slot 2 --volume 000000000000004d'";
        assertThat(core.notFenced(SERVED, new Fencing.SilentSlot(2, "slot 2 may be writing for it")).orElseThrow()).endsWith(line);
        assertThat(confirm(SERVED).getRefused().getWhy()).endsWith(line);

        assertThat(confirmSlot(2).hasMountFenced()).isTrue();
        pass(2, 0, 1);
        assertThat(fences.getLast().rid()).isEqualTo(SERVED);
        assertThat(fences.getLast().slotsOff()).containsExactly(SLOT_2);
    }

    @Test
    void aMachineThatOnlyAnotherSlotHearsIsNotFenced() {
        begin(Formats.V4);
        for (int second = 0; second < 20; second++) {
            pass(1, 0, 1, 3);
            tell(SlotsHeard.newBuilder().setSelf(node(1)).addRunning(slot(2)));
        }
        assertHeard(confirm(12));
        assertHeard(confirmSlot(2));
        assertThat(slotsNotAwaited()).isEmpty();
    }

    @Test
    void aPauseOfTheServerMakesNobodySilent() {
        begin(Formats.V4);
        now += 3_600_000_000_000L;
        assertHeard(confirm(SERVED));
        carryOut(core.tick(now));
        assertHeard(confirm(SERVED));
        assertHeard(confirmSlot(2));
    }

    @Test
    void aSlotThatServesAgainIsAwaitedAgain() {
        begin(Formats.V4);
        pass(7, 0, 1, 3);
        confirm(12);
        ask(99, ServerRequest.newBuilder().setFindMount(FindMount.newBuilder().setRid(SERVED).setAsker(node(2).setIncarnation(202))));
        startServer();
        assertThat(slotsNotAwaited()).isEmpty();
    }

    @Test
    void anOlderFormatStoresNothingAndKeepsTheConfirmationForOneTerm() {
        begin(Formats.V3);
        startServer();
        tell(SlotsHeard.newBuilder().setSelf(node(1)).addSilent(node(2)));
        pass(7, 0, 1, 3);
        confirm(12);
        assertThat(slotsNotAwaited()).containsExactly(SLOT_2);
        assertThat(journal).noneMatch(ServerEvent::hasSlotNodeChanged);
    }

    @Test
    void aSlotThatDoesNotSayWhoItIsCouldBeTheOneThatWasOff() {
        begin(Formats.V3);
        pass(7, 0, 1, 3);
        confirm(12);
        ask(99, ServerRequest.newBuilder().setFindMount(FindMount.newBuilder().setRid(SERVED)));
        assertThat(slotsNotAwaited()).isEmpty();
    }

    /// Slots fall silent and return, servers change, and the operator names any slot at any time.
    @Tag("simulation")
    @Test
    void theServerSkipsExactlyTheSlotsThatWereConfirmedSinceTheyLastRan() {
        var random = new SplittableRandom(Long.getLong("cairn.seed", 1));
        begin(Formats.V4);
        var silentSeconds = new int[3];
        var confirmed = new TreeSet<SlotId>();
        int accepted = 0;
        for (int step = 0; step < 2_000; step++) {
            int nr = 1 + random.nextInt(2);
            switch (random.nextInt(8)) {
                case 0 -> {
                    pass(1, 0, nr, 3);
                    silentSeconds[nr] = 0;
                    silentSeconds[3 - nr]++;
                    confirmed.remove(new SlotId(nr, 0));
                }
                case 1 -> startServer();
                case 2, 3, 4 -> {
                    if (confirmSlot(nr).hasMountFenced()) {
                        assertThat(silentSeconds[nr]).isGreaterThanOrEqualTo(6);
                        confirmed.add(new SlotId(nr, 0));
                        accepted++;
                    }
                }
                default -> {
                    pass(3, 0, 3);
                    silentSeconds[1] += 3;
                    silentSeconds[2] += 3;
                }
            }
            assertThat(state.slotNodes().values().stream().filter(SlotNode::getOff).map(SlotId::of)).containsExactlyElementsOf(confirmed);
        }
        assertThat(accepted).isPositive();
        assertThat(slotsNotAwaited()).isEqualTo(confirmed);
    }
}
