package dev.cairn.quorum.journal;

import dev.cairn.block.Formats;
import dev.cairn.block.SlotMark;
import dev.cairn.block.SlotMark.Health;
import dev.cairn.quorum.journal.SlotCore.Holding;
import dev.cairn.quorum.journal.SlotCore.Phase;
import dev.cairn.util.Worker;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.apache.ratis.protocol.RaftGroup;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Keeps this slot's Raft peer running, on a thread of its own. It starts a new peer when the disk works again, when lost files have
/// been recovered, and when TLS begins or has a new secret. It also runs the [Survey] and writes the slot's [SlotMark].
final class PeerKeeper {
    private static final Logger LOG = LoggerFactory.getLogger(PeerKeeper.class);
    private static final Duration TICK = Duration.ofMillis(500);
    private static final Duration CLOSED_WITHIN = Duration.ofSeconds(15);

    private final Journal.Settings settings;
    private final SlotLabels labels;
    private final RaftGroup group;
    private final Runnable onFailure;
    private volatile long tendedNanos;
    private volatile boolean lacksRoom;
    private final Worker worker = new Worker("journal-peer", TICK, () -> {
        keepPeer();
        exchangeMarks();
        tendedNanos = System.nanoTime();
    });
    /// Exists from the discovery of a loss to the end of the recovery: a half recovered log may already satisfy the mark.
    private final Path recoveringFlag;
    /// The operator creates it.
    private final Path acceptLossFlag;
    private volatile SlotPeer peer;
    private volatile JournalException failure;
    private volatile boolean catchingUp;
    private volatile String recovery;
    private volatile List<SlotTrouble> others = List.of();
    private Optional<SlotMark> mark;
    private String logged;

    /// @param group     the voters that a peer without files starts with
    /// @param onFailure runs when a peer has failed, and may never answer what it was asked
    PeerKeeper(Journal.Settings settings, RaftGroup group, Runnable onFailure) {
        this.settings = settings;
        this.group = group;
        this.onFailure = onFailure;
        labels = settings.labels();
        recoveringFlag = settings.directory().resolve("recovering-" + settings.slot().since());
        acceptLossFlag = settings.directory().resolve("accept-loss");
    }

    /// @param founder this slot has been the only one and brings its journal along
    void start(boolean founder) {
        try {
            mark = labels.readMark(settings.slot());
            // Programs of format 2 wrote no marks, so there a missing mark does not prove that the slot is new.
            if (mark.isEmpty() && !founder && settings.slot().since() == 0 && labels.format() < Formats.V3 && labels.journalBorn()) {
                mark = Optional.of(SlotMark.STARTED);
            }
            startPeer();
        } catch (JournalException e) {
            throw e;
        } catch (IOException | RuntimeException e) {
            throw new JournalException("the journal in %s cannot start: %s. Free space or repair the disk"
                    .formatted(settings.directory(), RatisJournal.reason(e)), e);
        }
        tendedNanos = System.nanoTime();
        worker.endingWith(() -> {
            peer.close(CLOSED_WITHIN);
            exchangeMarks();
        }).startAfter(TICK);
    }

    private void startPeer() throws IOException {
        var files = RaftFiles.of(settings);
        FileTree.create(settings.directory());
        SlotPeer.probe(settings.directory());
        var found = files.mend().map(held -> new Holding(held.term(), held.last(), Files.exists(recoveringFlag)));
        var core = new SlotCore(found, mark);
        boolean lost = core.phase() == Phase.SURVEYING;
        if (lost) {
            Files.write(recoveringFlag, new byte[0]);
            FileTree.sync(settings.directory());
            recovery = "It asks the other slots for theirs";
        } else {
            // The operator's consent must not carry over to a later loss.
            Files.deleteIfExists(acceptLossFlag);
        }
        FileTree.create(files.group().getParent());
        if (mark.isEmpty()) {
            write(SlotMark.STARTED);
        }
        // A recovering peer cannot stand for election, so it may know all slots: Ratis refuses candidates that it does not know.
        var known = lost ? RaftGroup.valueOf(group.getGroupId(), RatisJournal.peers(labels.read())) : group;
        var starting = new SlotPeer(settings, known, core, why -> {
            failed(why);
            onFailure.run();
        });
        try {
            starting.start();
        } catch (IOException | RuntimeException e) {
            starting.close(CLOSED_WITHIN);
            throw e;
        }
        synchronized (this) {
            peer = starting;
            if (starting.isOpen()) {
                failure = null;
            }
        }
    }

    private void failed(Throwable cause) {
        var why = RatisJournal.cause(cause) instanceof JournalException said ? said : new JournalException(
                "the journal in %s cannot be written: %s".formatted(settings.directory(), RatisJournal.reason(cause)), cause);
        synchronized (this) {
            // Ratis closes the peer of a slot that has been removed.
            if (failure == null && (peer == null || peer.knownSlots().all().contains(settings.slot()))) {
                LOG.error("slot {} is out, and comes back by itself when it can: {}", settings.self(), why.getMessage());
            }
            failure = why;
            catchingUp = true;
        }
    }

    private void keepPeer() {
        try {
            if (!peer.secret.equals(labels.secret())) {
                peer.close(CLOSED_WITHIN);
            }
            if (peer.isOpen()) {
                peer.watchLog(TICK);
                peer.checkFiles();
                lacksRoom = settings.directory().toFile().getUsableSpace() < SlotPeer.PROBE_BYTES;
                if (peer.core.phase() == Phase.SURVEYING) {
                    survey();
                }
                if (peer.core.hasRecovered(peer.committed())) {
                    endRecovery();
                } else if (peer.core.tick()) {
                    peer.close(CLOSED_WITHIN);
                } else if (catchingUp && peer.hasCaughtUp()) {
                    LOG.info("the journal of slot {} has caught up", settings.self());
                    catchingUp = false;
                }
            } else if (peer.close(CLOSED_WITHIN) && !worker.isClosed()) {
                startPeer();
            }
        } catch (IOException | RuntimeException e) {
            if (peer.isOpen()) {
                peer.fail(e);
            } else if (!worker.isClosed()) {
                failed(e);
            }
        }
    }

    private void survey() {
        var slots = labels.read().all();
        var answers = new ArrayList<Holding>();
        var silent = new ArrayList<String>();
        for (var slot : slots) {
            if (slot.nr() != settings.self() && !worker.isClosed()) {
                Survey.ask(slot, settings.fsid(), peer.tls).ifPresentOrElse(answers::add, () -> silent.add("slot " + slot.nr()));
            }
        }
        boolean acceptLoss = Files.exists(acceptLossFlag);
        peer.core.surveyed(slots.size(), answers, acceptLoss);
        if (worker.isClosed()) {
            return;
        }
        if (peer.core.phase() != Phase.SURVEYING) {
            recovery = "It is fetching the journal from the others";
        } else if (!silent.isEmpty()) {
            recovery = "It needs an answer from every other slot: start " + String.join(" and ", silent);
        } else if (labels.format() >= Formats.V4) {
            recovery = "Too few slots have theirs. Start the nodes with the state directories that they had. If those are gone for good, "
                    + "stop all nodes and " + labels.howToRecover();
        } else {
            recovery = "Too few slots have theirs. Start the nodes with the state directories that they had. If those are gone for good, "
                    + "go on with the best journal that is left, which may lack the latest changes: touch " + acceptLossFlag;
        }
        warnOnce(describeLoss());
    }

    private void endRecovery() throws IOException {
        if (!peer.close(CLOSED_WITHIN)) {
            return;
        }
        peer.files.spendVote(peer.core.termFloor(), RatisJournal.peerId(settings.slot()));
        // After an accepted loss this lowers the mark.
        write(markAt(peer.committed()));
        Files.deleteIfExists(recoveringFlag);
        FileTree.sync(settings.directory());
        LOG.info("slot {} has recovered its journal and votes again", settings.self());
        catchingUp = true;
        recovery = null;
    }

    private SlotMark markAt(LogPosition entry) {
        return new SlotMark(peer.fsyncedTerm(), entry.term(), entry.index(), Health.SOUND);
    }

    // A device that fails here does not take the slot out: a mark that lags is safe, and a fenced node must still vote.
    private void exchangeMarks() {
        try {
            var next = mark.orElseThrow();
            if (peer.core.phase() == Phase.VOTING) {
                next = markAt(peer.committed().max(new LogPosition(next.entryTerm(), next.entryIndex())));
            }
            if (peer.tls.isEmpty() && labels.wantTls()) {
                peer.close(CLOSED_WITHIN);
            }
            var found = new ArrayList<SlotTrouble>();
            for (var slot : peer.knownSlots().all()) {
                if (slot.nr() != settings.self()) {
                    labels.readMark(slot).flatMap(theirs -> SlotTrouble.of(slot, theirs.health())).ifPresent(found::add);
                }
            }
            others = List.copyOf(found);
            write(next.with(own().filter(_ -> !worker.isClosed()).map(SlotTrouble::health).orElse(Health.SOUND)));
        } catch (IOException | RuntimeException e) {
            var why = "slot %d cannot note its progress on the metadata device: %s".formatted(settings.self(), RatisJournal.reason(e));
            // A restart closes the devices without waiting for the last mark.
            if (worker.isClosed()) {
                LOG.info(why);
            } else {
                warnOnce(why);
            }
        }
    }

    private void write(SlotMark next) throws IOException {
        if (!mark.equals(Optional.of(next))) {
            labels.writeMark(settings.slot(), next);
            mark = Optional.of(next);
        }
    }

    private void warnOnce(String message) {
        if (!message.equals(logged)) {
            LOG.warn(message);
        }
        logged = message;
    }

    private String describeLoss() {
        return "slot %d does not vote: its journal in %s is missing or older than the one it had. %s"
                .formatted(settings.self(), settings.directory(), Optional.ofNullable(recovery).orElse("It has just recovered"));
    }

    private Optional<SlotTrouble> own() {
        int self = settings.self();
        var failed = failure;
        if (failed != null) {
            return Optional.of(new SlotTrouble(self, Health.DISK_FAILED, "slot %d is out: %s".formatted(self, failed.getMessage())));
        }
        if (recovery != null) {
            return Optional.of(new SlotTrouble(self, Health.FILES_LOST, describeLoss()));
        }
        return SlotTrouble.of(settings.slot(), catchingUp ? Health.CATCHING_UP : Health.SOUND);
    }

    boolean isSound() {
        return own().isEmpty();
    }

    List<SlotTrouble> troubles() {
        var all = new ArrayList<>(others);
        own().or(this::hanging).or(this::full).ifPresent(all::addFirst);
        return all;
    }

    /// A disk that hangs fails no call. It may also hold up this thread, which then notices no flush.
    private Optional<SlotTrouble> hanging() {
        // Closing a peer may take long on a sound disk.
        boolean hangs = peer.flushHangs()
                || (peer.isOpen() && System.nanoTime() - tendedNanos > SlotPeer.FLUSH_HANGS_AFTER.plus(TICK).toNanos());
        return !hangs ? Optional.empty() : Optional.of(new SlotTrouble(settings.self(), Health.CATCHING_UP,
                "slot %d waits for a disk that does not answer; its journal is in %s".formatted(settings.self(), settings.directory())));
    }

    /// The log still takes entries in the space that it has allocated ahead, but a vote needs a new file.
    private Optional<SlotTrouble> full() {
        return !lacksRoom ? Optional.empty() : Optional.of(new SlotTrouble(settings.self(), Health.SOUND,
                "slot %d is about to go out: the disk of %s is full".formatted(settings.self(), settings.directory())));
    }

    /// The latest peer that has started; it may have ended since.
    SlotPeer peer() {
        return peer;
    }

    /// Why the slot is out.
    Optional<JournalException> failure() {
        return Optional.ofNullable(failure);
    }

    void close() {
        worker.close();
        // The thread may be waiting for a device.
        peer.close(Duration.ZERO);
        if (!worker.close(CLOSED_WITHIN)) {
            LOG.warn("the journal in {} did not close within {} s; nothing is lost", settings.directory(), CLOSED_WITHIN.toSeconds());
        }
    }
}
