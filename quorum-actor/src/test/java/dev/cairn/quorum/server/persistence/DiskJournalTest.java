package dev.cairn.quorum.server.persistence;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceAccess;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.DeviceLayer;
import dev.cairn.block.DeviceOperation;
import dev.cairn.block.Formats;
import dev.cairn.block.MetadataBlock;
import dev.cairn.block.TestSeeds;
import dev.cairn.block.UnreachableException;
import dev.cairn.block.simulated.SimulatedDevice;
import dev.cairn.block.simulated.SimulatedDevice.Tearing;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.DevicesHeard;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.journal.JournalArea;
import dev.cairn.quorum.journal.JournalException;
import dev.cairn.quorum.server.replication.PlacedVolume;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.io.Waiting;
import java.lang.foreign.Arena;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/// The replicas of the journal on a cluster's disks, under power cuts and failing disks.
class DiskJournalTest {
    private static final long FSID = JournalledHistory.FSID;
    private static final long DISK_BYTES = 128 << 20;
    private static final JournalArea AREA = JournalArea.ofDisk(DISK_BYTES);
    private static final int FIRST_NR = 2;

    private final List<SimulatedDevice> disks = new ArrayList<>();
    private final AtomicLong writtenBytes = new AtomicLong();
    private final AtomicLong nanos = new AtomicLong();
    private final Waiting time = new Waiting() {
        @Override
        public long nowNanos() {
            return nanos.get();
        }

        @Override
        public void park(long parkNanos) {
            SYSTEM.park(parkNanos);
        }

        @Override
        public void unpark(Thread thread) {
            SYSTEM.unpark(thread);
        }
    };
    private JournalArea area = AREA;
    private Executor threads = Runnable::run;
    private int unreachableDisk = -1;
    private JournalledHistory history;
    private JournalDisks node;

    /// @param machines a letter for each disk
    private void begin(long seed, int slots, String machines) {
        history = new JournalledHistory(seed, 384, slots, true, Formats.V4);
        disks.clear();
        var devices = new ArrayList<VolumeDevice>();
        for (var machine : machines.split("", machines.length())) {
            devices.add(area.reserve(VolumeDevice.newBuilder()).setNr(FIRST_NR + disks.size()).setNodeId(machine).build());
            disks.add(SimulatedDevice.create(machine + disks.size(), 4096, DISK_BYTES / 4096, history.metadata.recording()));
        }
        node = new JournalDisks(device -> DeviceAccess.direct(linked(device.getNr() - FIRST_NR)), () -> slots,
                task -> threads.execute(task), time);
        history.moveTo(node, devices);
    }

    private BlockDevice linked(int disk) {
        return new DeviceLayer(disks.get(disk)) {
            @Override
            protected void carryOut(DeviceOperation operation) throws DeviceException {
                if (disk == unreachableDisk) {
                    throw new UnreachableException("its node has closed it", null);
                }
                if (operation instanceof DeviceOperation.Write write) {
                    writtenBytes.addAndGet(write.bytes());
                }
                operation.applyTo(device);
            }
        };
    }

    private void pass(int seconds) {
        for (int tick = 0; tick < 2 * seconds; tick++) {
            nanos.addAndGet(500_000_000);
            history.endBatch(true);
        }
    }

    private long eventNrOn(int disk) {
        return StoredReplica.read(disks.get(disk).flushedOnly(history.metadata.recording().now()), AREA, FSID)
                .map(replica -> replica.state().eventNr()).orElse(0L);
    }

    @Tag("slow")
    @Tag("simulation")
    @ParameterizedTest(name = "{0} slots on {1}")
    @CsvSource({"1, aa", "3, abc"})
    void aPowerCutAtAnyFlushLeavesAConsistentStateWithoutAnyOneDisk(int slots, String machines) throws DeviceException {
        int cuts = 0;
        for (int seed : TestSeeds.chosenOr(1, Boolean.getBoolean("cairn.long") ? 12 : 1).toArray()) {
            begin(seed, slots, machines);
            var recording = history.metadata.recording();
            long born = recording.now();
            for (int step = 0; step < 40; step++) {
                history.step();
                pass(step % 4 / 3);
            }
            for (long boundary : recording.flushBoundaries().tailSet(born + 1)) {
                cut(boundary - 1, slots == 1);
                cut(boundary, slots == 1);
                cuts += 2;
            }
        }
        System.out.printf("%d power cuts with %d slots%n", cuts, slots);
    }

    @Test
    void aLargeImageIsWrittenInSlicesWhileCommitsGoOn() throws DeviceException {
        area = new JournalArea(1024, 128);
        begin(1, 1, "aa");
        history.commitInline(3_500_000);
        history.endBatch(false);
        nanos.addAndGet(Duration.ofDays(2).toNanos());
        long allBytes = 0;
        for (int commit = 0; commit < 4; commit++) {
            writtenBytes.set(0);
            history.commitInline(100);
            history.endBatch(false);
            assertThat(writtenBytes.get()).as("two slices at most, in two copies on two disks").isLessThan(4 * 2_300_000);
            allBytes += writtenBytes.get();
            var disk = disks.getFirst().crash(history.metadata.recording().now(), history.random, Tearing.SECTORS_512);
            var replica = StoredReplica.read(disk, area, FSID).orElseThrow();
            assertThat(replica.damaged()).isFalse();
            assertThat(replica.state().snapshot().equals(history.state.snapshot())).isTrue();
            if (commit == 1) {
                cutTheNextStart(disk, history.state.eventNr());
            }
        }
        assertThat(allBytes).isBetween(4 * 3_500_000L, 4 * 3_700_000L);
    }

    @Test
    void aGenerationWhoseHeadHasRottedGetsNoRecordsBesideItsSuccessor() throws DeviceException {
        area = new JournalArea(1024, 128);
        begin(1, 1, "aa");
        history.commitInline(2_500_000);
        history.endBatch(false);
        var disk = disks.getFirst();
        var head = area.scan(disk, FSID).newest().orElseThrow().blocks().getFirst();
        assertThat(head.first()).as("the half that a writer tries first").isEqualTo(area.firstBlock());
        for (long block : head.copies()) {
            disk.write(block * MetadataBlock.BYTES, Arena.ofAuto().allocate(MetadataBlock.BYTES, MetadataBlock.BYTES));
        }
        nanos.addAndGet(Duration.ofDays(2).toNanos());
        history.commitInline(100);
        history.endBatch(false);
        assertThat(StoredReplica.read(disk, area, FSID).map(replica -> replica.state().eventNr())).contains(history.state.eventNr());
    }

    private void cut(long instant, boolean hasEverything) throws DeviceException {
        var tearing = Tearing.values()[history.random.nextInt(Tearing.values().length)];
        var crashed = disks.stream().map(disk -> disk.crash(instant, history.random, tearing)).toList();
        var replicas = crashed.stream().map(disk -> StoredReplica.read(disk, AREA, FSID).orElseThrow()).toList();
        assertThat(replicas).noneMatch(StoredReplica::damaged);
        // The disk with the newest one is gone.
        var found = replicas.stream().map(StoredReplica::state).sorted(Comparator.comparingLong(ServerState::eventNr)).toList()
                .get(replicas.size() - 2);
        history.assertConsistent(found, history.metadata.prefix(instant));
        long answered = history.answered.floorEntry(instant).getValue();
        assertThat(history.replicated.stream().filter(event -> event.getNr() > found.eventNr() && event.getNr() <= answered)
                .filter(event -> hasEverything || event.getLogRecorded().getDataFreedCount() > 0).map(ServerEvent::getNr)).isEmpty();
        if (history.random.nextInt(8) == 0) {
            cutTheNextStart(crashed.getFirst(), replicas.getFirst().state().eventNr());
        }
    }

    private void cutTheNextStart(SimulatedDevice disk, long eventNr) throws DeviceException {
        area.begin(disk, FSID, history.state.eventNr(), history.state.snapshot().toByteString());
        for (long boundary : disk.recording().flushBoundaries()) {
            assertThat(StoredReplica.read(disk.crash(boundary - 1, history.random, Tearing.SECTORS_512), area, FSID).orElseThrow().state()
                    .eventNr()).isIn(eventNr, history.state.eventNr());
        }
    }

    @Test
    void aCommitThatFreesNothingReachesOneDiskOfEachMachineWithTheNextRoundOrAStop() {
        begin(1, 3, "aabbc");
        history.commitInline(100);
        history.sync();
        history.commitInline(100);
        history.endBatch(false);
        assertThat(eventNrOn(0)).isLessThan(history.state.eventNr());
        pass(2);
        long all = history.state.eventNr();
        assertThat(Stream.of(0, 1, 2, 3, 4).map(this::eventNrOn)).containsExactly(all, 0L, all, 0L, all);
        int flushes = disks.getFirst().flushes();
        pass(60);
        assertThat(disks.getFirst().flushes()).as("of an idle volume").isEqualTo(flushes);
        history.commitInline(100);
        history.sync();
        assertThat(Stream.of(0, 2, 4).map(this::eventNrOn)).containsOnly(all + 1);
    }

    @Test
    void anotherDiskTakesThePlaceOfOneThatFailsAndTheLackOfOneIsReported() {
        begin(1, 1, "aaa");
        disks.get(0).failFlushes();
        history.commitInline(100);
        history.endBatch(false);
        assertThat(Stream.of(1, 2).map(this::eventNrOn)).containsOnly(history.state.eventNr());
        pass(40);
        assertThat(node.trouble()).isEmpty();
        disks.get(1).makeReadOnly();
        history.commitInline(100);
        pass(40);
        assertThat(node.trouble().orElseThrow()).contains("does not take the journal");
        disks.get(1).heal();
        pass(6);
        assertThat(node.trouble()).isEmpty();
        assertThat(eventNrOn(1)).isEqualTo(history.state.eventNr());
    }

    @Test
    void theWaitForADiskIsReportedAlsoWhenAllAreOut() {
        begin(1, 1, "a");
        var disk = history.state.chunks().device(FIRST_NR);
        history.changeMap(ChunkMapDelta.newBuilder().addAllDevices(history.state.chunks().devices().stream()
                .map(device -> device.toBuilder().setOut(true).build()).toList()));
        pass(40);
        assertThat(node.trouble()).contains("no disk takes the journal, so commits may wait for one: all disks are out");
        history.changeMap(ChunkMapDelta.newBuilder().addDevices(disk));
        pass(1);
        assertThat(node.trouble()).isEmpty();
    }

    @Test
    void anUnreachableDiskDoesNotKeepTheJournalFromItsNeighbours() {
        begin(1, 1, "aaa");
        unreachableDisk = 0;
        history.commitInline(100);
        history.endBatch(false);
        assertThat(Stream.of(1, 2).map(this::eventNrOn)).containsOnly(history.state.eventNr());
    }

    @Test
    void theDisksKnowOfTheFirstMountBeforeItsCommitsMayLag() {
        begin(1, 3, "abc");
        history.endMount();
        history.sync();
        history.joinMount();
        history.endBatch(false);
        assertThat(Stream.of(0, 1).map(this::eventNrOn)).containsOnly(history.state.eventNr());
    }

    @Test
    void oneHangingDiskOfThreeHoldsUpNothingAndItsLateWriteDoesNotBegin() {
        begin(1, 3, "abca");
        var hanging = new ArrayList<Runnable>();
        threads = task -> {
            hanging.add(task);
            threads = Runnable::run;
        };
        history.mergeAll();
        history.endBatch(false);
        pass(6);
        hanging.getFirst().run();
        assertThat(eventNrOn(0)).isLessThan(history.state.eventNr());
        assertThat(Stream.of(1, 2, 3).map(this::eventNrOn)).containsOnly(history.state.eventNr());
    }

    @Test
    void theReplicaOfADiskThatGrowsIsAtTheNewEndBeforeTheAnswer() {
        var small = JournalArea.ofDisk(DISK_BYTES / 2);
        begin(1, 3, "ab");
        for (var area : List.of(small, AREA)) {
            history.changeMap(ChunkMapDelta.newBuilder().addDevices(area.reserve(history.state.chunks().device(FIRST_NR).toBuilder())));
            history.endBatch(false);
        }
        long grown = history.state.eventNr();
        assertThat(eventNrOn(0)).isEqualTo(grown);
        history.commitInline(100);
        history.sync();
        assertThat(StoredReplica.read(disks.getFirst(), small, FSID).orElseThrow().state().eventNr()).as("the former area")
                .isEqualTo(grown);
    }

    @Test
    void aDeposedServerWritesAndAnswersNothing() {
        begin(1, 3, "ab");
        var lease = new TestLease();
        lease.deposed = true;
        lease.held = false;
        threads = task -> Thread.ofPlatform().daemon().start(task);
        var journal = node.beginTerm(FSID, lease);
        history.mergeAll();
        long before = history.metadata.recording().now();
        assertThatThrownBy(() -> JournalledHistory.persist(journal.append(history.state, List.of(history.takeLastEvent()), false)))
                .isInstanceOf(JournalException.Superseded.class);
        journal.close();
        assertThat(history.metadata.recording().now()).isEqualTo(before);
    }

    @Test
    void aStateThatOutgrowsTheAreaIsReportedUntilItShrinks() {
        begin(1, 3, "ab");
        history.commitInline(2 << 20);
        pass(40);
        assertThat(node.trouble().orElseThrow()).contains("has room for a journal of").doesNotContain("commits may wait");
        history.mergeAll();
        pass(6);
        assertThat(node.trouble()).isEmpty();
        assertThat(eventNrOn(1)).isEqualTo(history.state.eventNr());
    }

    @Test
    void oneBadCopyLosesNothingAndTwoAreNoticed() {
        begin(1, 1, "a");
        for (int commit = 0; commit < 40; commit++) {
            history.commitInline(100);
            history.endBatch(false);
        }
        var disk = disks.getFirst();
        var pair = AREA.scan(disk, FSID).newest().orElseThrow().blocks().get(1);
        disk.corrupt(pair.first() * MetadataBlock.BYTES, 1);
        assertThat(StoredReplica.read(disk, AREA, FSID).orElseThrow().state().eventNr()).isEqualTo(history.state.eventNr());
        disk.corrupt(pair.second() * MetadataBlock.BYTES, 1);
        assertThat(StoredReplica.read(disk, AREA, FSID).orElseThrow().damaged()).isTrue();
    }

    @ParameterizedTest(name = "{0} filled to {1}")
    @CsvSource({"a, 0.9, true", "aa, 0.5, true", "aabbcc, 0.9, true", "ab, 1, false"})
    void copiesOfAnEarlierVersionMakeRoomForTheJournal(String machines, double full, boolean hasRoom) {
        var volume = new PlacedVolume(PlacedVolume.GIB);
        machines.chars().skip(1).forEach(machine -> volume.add(Character.toString(machine), PlacedVolume.GIB));
        volume.settle();
        volume.fill(full);
        long dataBytes = volume.totalBytes(Role.DATA);
        for (var device : List.copyOf(volume.map.devices())) {
            volume.devices.heard(volume.draft, DevicesHeard.newBuilder().addDevices(DevicesHeard.Device.newBuilder()
                    .setDevice(JournalArea.ofDisk(device.getEndByte()).reserve(device.toBuilder()))).build());
        }
        volume.settle();
        assertThat(volume.map.devices().stream().allMatch(VolumeDevice::getJournalReady)).isEqualTo(hasRoom);
        assertThat(volume.report().getUnderprotectedBytes()).isZero();
        assertThat(volume.totalBytes(Role.DATA)).isGreaterThan(dataBytes * 94 / 100);
    }
}
