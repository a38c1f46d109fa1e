package dev.cairn.quorum.server.persistence;

import static dev.cairn.quorum.server.persistence.JournalledHistory.FSID;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.block.Formats;
import dev.cairn.block.MetadataBlock;
import dev.cairn.block.TestSeeds;
import dev.cairn.block.simulated.SimulatedDevice;
import dev.cairn.block.simulated.SimulatedDevice.Tearing;
import dev.cairn.proto.ServerEvent;
import dev.cairn.quorum.journal.JournalException;
import dev.cairn.quorum.journal.LogScan;
import dev.cairn.quorum.state.ServerState;
import java.lang.foreign.Arena;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.SplittableRandom;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// The journal on the metadata device, under power cuts, damage and lack of space.
class DeviceJournalTest {
    private static final long SEED = Long.getLong("cairn.seed", 1);
    private static final boolean LONG = Boolean.getBoolean("cairn.long");
    private static final int BLOCK = MetadataBlock.BYTES;

    private enum Damage { FLIPPED, ZEROED, FORMER, UNREADABLE }

    /// The labels name several slots in both cases: an only slot goes on alone until its next start.
    @Tag("simulation")
    @ParameterizedTest(name = "shared: {0}")
    @ValueSource(booleans = {false, true})
    void a_power_cut_at_any_flush_keeps_what_was_promised(boolean shared) throws DeviceException {
        var sizes = new HashSet<Long>();
        int cuts = 0;
        for (int seed : TestSeeds.chosenOr(1, LONG ? 12 : 1).toArray()) {
            var history = new JournalledHistory(seed, 384, 3, shared, Formats.V4);
            long born = history.metadata.recording().now();
            for (int step = 0; step < 70; step++) {
                history.step();
                sizes.add(history.state.journalBlocks().blocks());
            }
            for (long boundary : history.metadata.recording().flushBoundaries().tailSet(born + 1)) {
                for (long instant : List.of(boundary - 1, boundary)) {
                    var tearing = Tearing.values()[history.random.nextInt(Tearing.values().length)];
                    var metadata = history.metadata.crash(instant, history.random, tearing);
                    var data = history.data.crash(instant, history.random, tearing);
                    var found = RecordedState.read(metadata, data, FSID);
                    assertThat(found.eventNr()).as("seed %d, instant %d", seed, instant)
                            .isGreaterThanOrEqualTo(at(history.answered, instant));
                    history.assertConsistent(found, metadata);
                    if (++cuts % 4 == 0) {
                        cutTheNextStart(metadata, data, found.eventNr(), history.random);
                    }
                }
            }
        }
        if (!TestSeeds.isChosen()) {
            assertThat(sizes).as("the journal has changed its size").hasSizeGreaterThan(shared ? 1 : 2);
        }
        System.out.printf("%d power cuts, shared: %s%n", cuts, shared);
    }

    private static long at(NavigableMap<Long, Long> eventNrs, long instant) {
        // Batches that wrote nothing share their instant with the one before.
        return eventNrs.floorEntry(instant).getValue();
    }

    private static void cutTheNextStart(SimulatedDevice metadata, SimulatedDevice data, long eventNr, SplittableRandom random)
            throws DeviceException {
        start(metadata, data);
        for (long boundary : metadata.recording().flushBoundaries()) {
            assertThat(RecordedState.read(metadata.crash(boundary - 1, random, Tearing.SECTORS_512), data, FSID).eventNr())
                    .isGreaterThanOrEqualTo(eventNr);
        }
    }

    /// Begins a term as the only slot does.
    private static ServerState start(SimulatedDevice metadata, SimulatedDevice data) {
        var node = new JournalDevices(role -> role == Role.METADATA ? metadata : data, () -> 1);
        var journal = node.beginTerm(FSID, AnswerLease.ALWAYS);
        var state = journal.recover(new ServerState(), Formats.V4, true);
        var started = ServerEvent.newBuilder().setNr(state.eventNr() + 1)
                .setTermStarted(ServerEvent.TermStarted.newBuilder().setTerm(state.term() + 1)).build();
        state.apply(started);
        JournalledHistory.persist(journal.append(state, List.of(started), false));
        return state;
    }

    private static JournalledHistory withRecords(long seed) throws DeviceException {
        var history = new JournalledHistory(seed, 512);
        for (int step = 0; step < 25; step++) {
            history.step();
        }
        history.mergeAll();
        history.endBatch(false);
        history.idle();
        history.commitInline(70_000);
        history.newTerm();
        history.endBatch(false);
        for (int commit = 0; commit < 20; commit++) {
            history.commitInline(100);
            history.endBatch(false);
        }
        return history;
    }

    @Tag("simulation")
    @Test
    void one_bad_block_loses_nothing_and_is_mended() throws DeviceException {
        for (int seed : TestSeeds.chosenOr(1, LONG ? 10 : 1).toArray()) {
            var history = withRecords(seed);
            var blocks = new ArrayList<>(List.of(0L, 1L, 2L, 3L));
            history.state.journalBlocks().toList().forEach(extent -> LongStream.range(extent.start(), extent.end()).forEach(blocks::add));
            for (long block : blocks) {
                for (var damage : Damage.values()) {
                    var metadata = history.metadata.restart();
                    damage(history, metadata, block, damage);
                    var found = RecordedState.read(metadata, history.data, FSID);
                    assertThat(found.eventNr()).as("seed %d, block %d %s", seed, block, damage).isEqualTo(history.state.eventNr());
                    history.assertConsistent(found, metadata);
                }
            }
            // After a start, the other copy may go bad as well.
            for (var pair : newest(history).blocks()) {
                var metadata = history.metadata.restart();
                var data = history.data.restart();
                zero(metadata, pair.first() * BLOCK, BLOCK);
                long eventNr = start(metadata, data).eventNr();
                zero(metadata, pair.second() * BLOCK, BLOCK);
                assertThat(RecordedState.read(metadata, data, FSID).eventNr()).isEqualTo(eventNr);
            }
        }
    }

    private static LogScan.Generation newest(JournalledHistory history) throws DeviceException {
        return LogScan.of(history.metadata, history.data, FSID).newest().orElseThrow();
    }

    private static void damage(JournalledHistory history, SimulatedDevice metadata, long block, Damage damage) throws DeviceException {
        switch (damage) {
            case FLIPPED -> {
                for (int sector = 0; sector < BLOCK; sector += 4096) {
                    metadata.corrupt(block * BLOCK + sector + history.random.nextInt(4096), 1 << history.random.nextInt(8));
                }
            }
            case ZEROED -> zero(metadata, block * BLOCK, BLOCK);
            case FORMER -> putBack(history.metadata.prefix(history.random.nextLong(history.metadata.recording().now())), metadata, block);
            case UNREADABLE -> metadata.failReads(new Extent(block, 1));
        }
    }

    private static void zero(SimulatedDevice device, long byteOffset, int bytes) throws DeviceException {
        try (var arena = Arena.ofConfined()) {
            device.write(byteOffset, arena.allocate(bytes));
        }
    }

    private static void putBack(SimulatedDevice former, SimulatedDevice device, long block) throws DeviceException {
        try (var arena = Arena.ofConfined()) {
            var bytes = arena.allocate(BLOCK);
            former.read(block * BLOCK, bytes);
            device.write(block * BLOCK, bytes);
        }
    }

    @Test
    void the_loss_of_both_copies_is_refused_and_a_replacement_goes_on_from_what_is_left() throws DeviceException {
        var history = withRecords(SEED);
        history.endBatch(true);
        var pairs = newest(history).blocks().subList(0, 3);
        for (var pair : pairs) {
            var metadata = history.metadata.restart();
            var data = history.data.restart();
            zero(metadata, pair.first() * BLOCK, BLOCK);
            zero(metadata, pair.second() * BLOCK, BLOCK);
            metadata.forgetHistory();
            assertThatThrownBy(() -> start(metadata, data)).isInstanceOf(JournalException.Incomplete.class)
                    .hasMessageContaining("--accept-loss");
            assertThat(metadata.history()).isEmpty();

            var left = DeviceJournal.stateOf(LogScan.of(metadata, data, FSID).newest().orElseThrow());
            RecordedState.replace(metadata, data, left);
            assertThat(start(metadata, data).manifest()).isEqualTo(left.manifest());
        }
    }

    @Test
    void later_records_show_a_gap_that_the_mark_does_not_reach() throws DeviceException {
        var history = withRecords(SEED);
        var pair = newest(history).blocks().get(1);
        for (long block : pair.copies()) {
            zero(history.metadata, (block + 1) * BLOCK - 4096, 4096);
        }
        zero(history.metadata, 0, 4 * BLOCK);
        assertThatThrownBy(() -> start(history.metadata, history.data)).isInstanceOf(JournalException.Incomplete.class);
    }

    @Test
    void a_journal_whose_blocks_have_all_gone_back_in_time_is_refused() throws DeviceException {
        var history = withRecords(SEED);
        var former = history.metadata.restart();
        history.commitInline(100);
        history.endBatch(true);
        for (var extent : history.state.journalBlocks().toList()) {
            for (long block = extent.start(); block < extent.end(); block++) {
                putBack(former, history.metadata, block);
            }
        }
        assertThatThrownBy(() -> start(history.metadata, history.data)).isInstanceOf(JournalException.Incomplete.class);
    }

    @Test
    void a_power_cut_in_a_replacement_leaves_the_old_state_or_the_new_one() throws DeviceException {
        var history = withRecords(SEED);
        history.commitRun();
        history.endBatch(false);
        var before = history.state.snapshot();
        // The new state has given up a run, and needs a larger journal.
        history.mergeAll();
        history.commitInline(600_000);
        long began = history.metadata.recording().now();
        RecordedState.replace(history.metadata, history.data, history.state);
        var outcomes = new ArrayList<Boolean>();
        for (long instant = began; instant <= history.metadata.recording().now(); instant++) {
            var metadata = history.metadata.crash(instant, history.random, Tearing.SECTORS_512);
            var found = RecordedState.read(metadata, history.data, FSID);
            outcomes.add(found.eventNr() != before.getEventNr());
            if (outcomes.getLast()) {
                assertThat(found.manifest().equals(history.state.manifest())).isTrue();
                assertThat(found.mounts()).isEmpty();
                found.verify();
            } else {
                history.assertConsistent(found, metadata);
            }
        }
        assertThat(outcomes).startsWith(false).endsWith(true);
    }

    @Test
    void the_journal_grows_for_a_large_state_and_gives_every_block_back() throws DeviceException {
        var history = new JournalledHistory(SEED, 4096);
        var empty = history.state.report().getMetadata();
        history.commitInline(8000);
        history.useData(60_000);
        for (int snapshot = 0; snapshot < 256; snapshot++) {
            history.createSnapshot();
            history.endBatch(false);
            history.states.clear();
        }
        history.state.verify();
        assertThat(history.state.report().getMetadata().getReserved()).isGreaterThan(empty.getReserved());
        assertThat(start(history.metadata.restart(), history.data).snapshots().count()).isEqualTo(256);

        history.deleteSnapshots();
        history.freeData();
        history.mergeAll();
        history.endBatch(false);
        history.idle();
        assertThat(history.state.report().getMetadata()).isEqualTo(empty);
        history.assertConsistent(RecordedState.read(history.metadata, history.data, FSID), history.metadata);
    }

    @Test
    void a_full_and_fragmented_device_gains_the_journal_or_is_refused_unchanged() throws DeviceException {
        for (var test : Map.of(3, false, 4, true, 60, true).entrySet()) {
            var history = new JournalledHistory(SEED, 256, 1, false, Formats.V3);
            for (long block = 4; block < 256; block++) {
                if (block % 4 != 0 || block > 4L * test.getKey()) {
                    history.commitRun(block);
                }
            }
            history.endBatch(false);
            long began = history.metadata.recording().now();
            if (!test.getValue()) {
                assertThatThrownBy(() -> RecordedState.moveToDevices(history.metadata, history.data, FSID, history.state))
                        .hasMessageContaining("lacks 1 blocks");
                assertThat(history.metadata.recording().now()).isEqualTo(began);
                continue;
            }
            RecordedState.moveToDevices(history.metadata, history.data, FSID, history.state);
            for (long instant = began; instant <= history.metadata.recording().now(); instant++) {
                // Until the labels change, the volume goes on at format 3, or the upgrade is repeated.
                var metadata = history.metadata.crash(instant, history.random, Tearing.SECTORS_512);
                var data = history.data.crash(instant, history.random, Tearing.SECTORS_512);
                history.assertConsistent(history.state, metadata);
                new JournalChoice(FSID, "meta", Formats.V3, false, true).complete(history.state, LogScan.of(metadata, data, FSID));
                RecordedState.moveToDevices(metadata, data, FSID, history.state);
                var started = start(metadata, data);
                assertThat(started.manifest()).isEqualTo(history.state.manifest());
                started.verify();
            }
        }
    }

    @Test
    void files_of_format_3_that_are_older_than_the_devices_are_refused() throws DeviceException {
        var history = new JournalledHistory(SEED, 256, 1, false, Formats.V3);
        var backup = ServerState.restore(history.state.snapshot());
        history.commitInline(100);
        history.endBatch(true);
        var choice = new JournalChoice(FSID, "meta", Formats.V3, false, true);
        var scan = LogScan.of(history.metadata, history.data, FSID);
        assertThat(choice.complete(history.state, scan)).isSameAs(history.state);
        assertThatThrownBy(() -> choice.complete(backup, scan)).hasMessageContaining("older than the devices");
    }
}
