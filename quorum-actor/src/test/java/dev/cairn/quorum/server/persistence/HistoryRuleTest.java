package dev.cairn.quorum.server.persistence;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DiskStamp;
import dev.cairn.block.Formats;
import dev.cairn.block.simulated.SimulatedDevice;
import dev.cairn.proto.JournalPoint;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.proto.VolumeGeometry;
import dev.cairn.proto.VolumeHistory;
import dev.cairn.quorum.history.HistoryRule;
import dev.cairn.quorum.history.JournalPoints;
import dev.cairn.quorum.history.NewHistory;
import dev.cairn.quorum.journal.JournalArea;
import dev.cairn.quorum.state.Epochs;
import dev.cairn.quorum.state.ServerState;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/// The operator's mistakes, one by one, on three machines with two disks each. The first disk of a machine has its replica.
class HistoryRuleTest {
    private static final long FSID = 0xf5L << 32;
    private static final long DISK_BYTES = 256 << 20;
    private static final JournalArea AREA = JournalArea.ofDisk(DISK_BYTES);
    private static final String ALL = "a1 a2 b1 b2 c1 c2";

    private final Map<String, SimulatedDevice> disks = new TreeMap<>();
    private long histories;
    private boolean version04;
    private boolean version05;
    private long epochs;

    private static Stream<String> each(String names) {
        return Stream.of(names.split(" ", -1));
    }

    private ServerState create() throws DeviceException {
        each(ALL).forEach(name -> disks.put(name, SimulatedDevice.create(name, 4096, DISK_BYTES / 4096)));
        var geometry = VolumeGeometry.newBuilder().setFsid(FSID).setFormat(Formats.V4).setMetadataFirst(4).setMetadataBlocks(512)
                .setDataFirst(64).setDataBlocks(8192).build();
        return run(FirstState.onDisks(geometry, each(ALL).map(name -> AREA.reserve(VolumeDevice.newBuilder()).setFirstByte(256 << 10)
                .setUuid(ByteString.copyFromUtf8(name)).setNodeId(name.substring(0, 1)).setPath(name).build()).toList()), ALL, 1);
    }

    /// Starts the volume with some disks, commits, and stops it.
    private ServerState run(ServerState before, String names, int commits) throws DeviceException {
        var next = before.snapshot().toBuilder().setEventNr(before.eventNr() + 10 + commits).setTerm(before.term() + 1);
        if (!version04 && !version05) {
            next.addEpochsBuilder().setId(++epochs).setFirstEventNr(before.eventNr() + 1);
        }
        next.getManifestBuilder().setVersion(before.manifest().getVersion() + commits);
        next.getChunkMapBuilder().getDevicesBuilderList().stream().filter(device -> names.contains(device.getPath()))
                .forEach(device -> device.setOpening(1).clearRecoveredAt().setGeneration(device.getGeneration() + 1)
                        .setUseCount(device.getUseCount() + (version04 ? 0 : 1)));
        var state = ServerState.restore(next.build());
        for (var device : state.chunks().devices().stream().filter(one -> names.contains(one.getPath())).toList()) {
            var disk = disks.get(device.getPath());
            new DiskStamp(device.getGeneration(), Optional.of(JournalPoints.stamp(state, device)).filter(_ -> !version04))
                    .write(disk, FSID);
            if (device.getPath().endsWith("1")) {
                AREA.begin(disk, FSID, state.eventNr(), state.snapshot().toByteString()).append(state.eventNr(), ByteString.EMPTY);
            }
        }
        return state;
    }

    private List<DiskEvidence> read(String names) {
        return each(names).map(name -> DiskEvidence.read(disks.get(name), ByteString.copyFromUtf8(name), List.of(AREA), FSID)).toList();
    }

    private List<String> refused(ServerState state, String names) {
        return HistoryRule.of(state).refused(DiskEvidence.points(read(names))).stream().map(JournalPoint::getPath).distinct().toList();
    }

    private RecoveryChoice choice(String names, String... givenUp) {
        return new RecoveryChoice(read(names), Optional.empty(), Set.of(givenUp));
    }

    /// Each recovery has a later clock than the one before.
    private ServerState recover(String names, String... givenUp) throws DeviceException {
        var choice = choice(names, givenUp);
        assertThat(choice.rivals()).isEmpty();
        var first = choice.firstState(choice.chosen().state(), nextHistory(), "new", uuid -> names.contains(uuid.toStringUtf8()));
        adopt(first, choice.stamps(first));
        return first;
    }

    private NewHistory nextHistory() {
        histories++;
        return new NewHistory(histories << 32, VolumeHistory.Cause.RECOVERY, Instant.ofEpochSecond(histories << 20), "\u20ac".repeat(64));
    }

    private void adopt(ServerState state, List<JournalPoint> stamps) throws DeviceException {
        for (var stamp : stamps) {
            var name = stamp.getDisk().toStringUtf8();
            read(name).getFirst().adopt(disks.get(name), List.of(AREA), HistoryRule.of(state), stamp);
        }
    }

    private boolean joins(ServerState state, String names, boolean acceptLoss, String... givenUp) throws DeviceException {
        var verdict = HistoryRule.of(state).admit(DiskEvidence.points(read(names)), new HistoryRule.Consent(Set.of(givenUp), acceptLoss));
        if (verdict.conflicts().isEmpty()) {
            adopt(state, verdict.stamps());
            assertThat(refused(state, names)).as("refused by the server after the join").isEmpty();
        }
        return verdict.conflicts().isEmpty();
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aStraightRecoveryAndItsJoinsNeedNoConsent(boolean old) throws DeviceException {
        version04 = old;
        run(create(), "b1 b2 c1 c2", 0);
        version04 = false;
        var recovered = run(recover("a1 a2"), "a1 a2", 5);
        assertThat(joins(recovered, "b1 b2", false)).isTrue();
        assertThat(DiskEvidence.points(read("b1 b2"))).noneMatch(JournalPoint::getGivenUp);
        assertThat(choice(ALL).needsAcceptedLoss()).isFalse();
        assertThat(recover(ALL).manifest()).isEqualTo(recovered.manifest());
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void neitherSideOfASplitTakesADiskOfTheOther(boolean old) throws DeviceException {
        version04 = old;
        var original = run(create(), "b1 b2 c1 c2", 3);
        version04 = false;
        var recovered = run(recover("a1 a2"), "a1 a2", 3);
        assertThat(refused(original, ALL)).containsExactly("a1", "a2");
        assertThat(refused(recovered, ALL)).containsExactly("b1", "b2", "c1", "c2");
        assertThat(joins(recovered, "b2", false)).isFalse();
        assertThat(joins(original, "a1 a2", true, "000000f5")).isFalse();
        assertThat(HistoryRule.of(original).isSupersededBy(JournalPoints.stamp(recovered))).isTrue();
        assertThat(HistoryRule.of(recovered).isSupersededBy(JournalPoints.stamp(original))).isFalse();
        assertThat(choice(ALL).rivals()).containsOnlyKeys("000000f5", "00000001");

        assertThat(joins(original, "a1 a2", false, "00000001")).isTrue();
        assertThat(DiskEvidence.points(read("a1 a2"))).allMatch(JournalPoint::getGivenUp);
        var later = run(original, "a2 b1 b2 c1 c2", 1);
        assertThat(recover(ALL).manifest()).isEqualTo(later.manifest());
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aBackupOfTheJournalNeverCatchesUpWithADiskThatIsAhead(boolean old) throws DeviceException {
        version04 = old;
        var backup = create();
        run(backup, "a1 a2", 1);
        assertThat(refused(backup, ALL)).contains("a1").doesNotContain("b1", "b2");
        assertThat(refused(run(backup, "b1 b2", 1000), ALL)).contains("a1");
        var rivals = choice(ALL).rivals();
        assertThat(rivals).hasSize(2);
        assertThat(recover(ALL, rivals.lastKey()).manifest().getVersion()).isEqualTo(backup.manifest().getVersion() + 1);
    }

    @Test
    void theLaterOfTwoRecoveriesDoesNotWinByItsClock() throws DeviceException {
        create();
        var used = run(recover("a1 a2"), "a1 a2", 30);
        var lookedAt = run(recover("b1 b2"), "b1 b2", 0);
        assertThat(choice(ALL).rivals()).isEmpty();
        assertThat(choice(ALL).chosen().state().manifest()).isEqualTo(used.manifest());

        run(lookedAt, "b1 b2", 1);
        assertThat(choice(ALL).rivals()).containsOnlyKeys("00000001", "00000002");
        assertThat(choice(ALL, "00000001", "00000002").rivals()).hasSize(2);
        assertThat(choice("a1 a2 b2").rivals().get("00000002")).contains("on b2", "journal is on other disks");
        var kept = recover(ALL, "00000002");
        assertThat(kept.manifest()).isEqualTo(used.manifest());
        assertThat(refused(kept, ALL)).isEmpty();
    }

    @Test
    void aDiskWithoutAReplicaShowsThatTheJournalIsOutdated() throws DeviceException {
        run(create(), "a2 b1", 1);
        assertThat(choice("a1 a2").outdated().orElseThrow()).contains("on a2");
        assertThat(choice(ALL).outdated()).isEmpty();
    }

    /// Runs a state on copies of the disks, which are thrown away.
    private ServerState drill(ServerState backup, int starts, int commits) throws DeviceException {
        var real = Map.copyOf(disks);
        disks.replaceAll((name, _) -> SimulatedDevice.create(name, 4096, DISK_BYTES / 4096));
        var state = backup;
        for (int i = 0; i < starts; i++) {
            state = run(state, ALL, commits);
        }
        disks.putAll(real);
        return state;
    }

    private static ServerState afterTerms(ServerState before, int terms, long epochId) {
        var state = ServerState.restore(before.snapshot());
        for (int i = 0; i < terms; i++) {
            state.apply(ServerEvent.newBuilder().setNr(state.eventNr() + 1).setEpochId(epochId)
                    .setTermStarted(ServerEvent.TermStarted.newBuilder().setTerm(state.term() + 1)).build());
        }
        return state;
    }

    @ParameterizedTest
    @CsvSource({"1, 50, false", "3, 0, false", "3, 100, false", "3, 0, true", "3, 100, true"})
    void aDrillNeverTakesTheRealDisks(int starts, int commits, boolean realIsOf05) throws DeviceException {
        version05 = realIsOf05;
        var backup = create();
        var real = run(backup, ALL, 50);
        version05 = false;
        var drill = drill(backup, starts, commits);

        assertThat(refused(drill, ALL)).hasSize(6);
        assertThat(joins(drill, "a2", true)).isFalse();
        assertThat(joins(nextHistory().begin(drill, drill), "a1 a2", true)).isFalse();
        assertThat(chosenBeside(drill).snapshot()).isEqualTo(real.snapshot());
        assertThat(refused(real, ALL)).isEmpty();
        assertThat(joins(drill, "a1 a2", false, "000000f5")).isTrue();
    }

    private ServerState chosenBeside(ServerState slot) {
        var choice = new RecoveryChoice(read(ALL), Optional.of(new StoredReplica(slot, Instant.EPOCH, false)), Set.of());
        assertThat(choice.rivals()).isEmpty();
        return choice.chosen().state();
    }

    /// Neither do epochs tell two virtual machines apart that have resumed from the same memory.
    @Test
    void aJournalThatNoDiskBacksIsRefusedWithoutEpochs() throws DeviceException {
        version05 = true;
        var backup = create();
        var real = run(backup, ALL, 1);
        var drill = drill(backup, 3, 1);

        assertThat(HistoryRule.of(drill).refusedAtStart(DiskEvidence.points(read(ALL)))).hasSize(6);
        assertThat(chosenBeside(drill).snapshot()).isEqualTo(real.snapshot());
    }

    @Test
    void anOldImageIsTakenWhileTheJournalKnowsItsEpoch() throws DeviceException {
        var later = run(drill(create(), 2, 1), "a1 b1 b2 c1 c2", 1);

        assertThat(HistoryRule.of(later).refusedAtStart(DiskEvidence.points(read(ALL)))).isEmpty();
        assertThat(refused(afterTerms(later, Epochs.KEPT, 99), ALL)).containsExactly("a2");
    }

    @Test
    void serversOfVersion05MayTakeTurnsWithNewerOnes() throws DeviceException {
        var old = afterTerms(create(), 1, 0);
        version05 = true;
        var itsSnapshot = run(ServerState.restore(old.snapshot().toBuilder().clearEpochs().build()), "a1 a2", 1);
        var replayed = ServerState.restore(itsSnapshot.snapshot().toBuilder().addAllEpochs(old.epochs().list()).build());

        assertThat(refused(afterTerms(itsSnapshot, 1, 99), ALL)).isEmpty();
        assertThat(refused(afterTerms(replayed, 1, 99), ALL)).isEmpty();
    }

    @Test
    void aLossBeyondTheJournalsLagNeedsItsName() throws DeviceException {
        var state = run(create(), "b1 b2", 1);
        // Each run is a second.
        for (int i = 0; i <= HistoryRule.LAG_MAX.toSeconds(); i++) {
            state = run(state, "c2", 1);
        }
        assertThat(choice("a1 b2").namesNeeded()).isEmpty();
        assertThat(choice("a1 c2").namesNeeded()).containsExactly("000000f5");
        assertThat(choice("a1 c2", "000000f5").namesNeeded()).isEmpty();
        assertThat(choice("a1 c2", "000000f5").losses()).singleElement().asString().contains("on c2");

        var recovered = recover("a1 a2");
        assertThat(joins(recovered, "b1 b2", true)).isTrue();
        assertThat(joins(recovered, "c2", true)).isFalse();
        assertThat(joins(recovered, "c2", false, "000000f5")).isTrue();
    }

    @Test
    void aPairRefusesTheDataDeviceOfAnotherRun() throws DeviceException {
        var backup = create();
        var real = new PairStamps(SimulatedDevice.create("meta", 4096, 64), SimulatedDevice.create("data", 4096, 64));
        var copy = new PairStamps(SimulatedDevice.create("meta copy", 4096, 64), SimulatedDevice.create("data copy", 4096, 64));
        var drill = afterTerms(backup, 5, 77);
        copy.write(drill, drill.eventNr());

        for (var state : List.of(backup, afterTerms(backup, 1, 88))) {
            real.write(state, state.eventNr());
            assertThat(real.refusedBy(afterTerms(state, 2, 99))).isEmpty();
            assertThat(new PairStamps(copy.metadata(), real.data()).refusedBy(drill)).hasSize(1);
        }
        assertThat(real.refusedBy(drill)).as("with the files of a drill's slots").hasSize(2);
    }

    @Test
    void aStampHasRoomForAnyLineage() throws DeviceException {
        var state = create();
        for (int i = 0; i < 40; i++) {
            state = nextHistory().begin(state, state);
        }
        assertThat(refused(run(state, "a2", 1), ALL)).isEmpty();
    }
}
