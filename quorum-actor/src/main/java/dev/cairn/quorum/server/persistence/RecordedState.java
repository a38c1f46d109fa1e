package dev.cairn.quorum.server.persistence;

import com.google.protobuf.InvalidProtocolBufferException;
import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.Formats;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerSnapshot;
import dev.cairn.quorum.CairnSerializer;
import dev.cairn.quorum.journal.Journal;
import dev.cairn.quorum.journal.JournalException;
import dev.cairn.quorum.journal.JournalNotes;
import dev.cairn.quorum.journal.LogScan;
import dev.cairn.quorum.journal.Ropes;
import dev.cairn.quorum.server.core.FormatDesk;
import dev.cairn.quorum.server.core.JournalSpace;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.server.replication.MapDesk;
import dev.cairn.quorum.server.replication.MirrorDesk;
import dev.cairn.quorum.state.ServerState;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Reads and replaces the server's state of a volume that is not running. Reading writes nothing.
public final class RecordedState {
    private static final Logger LOG = LoggerFactory.getLogger(RecordedState.class);
    /// More events, seqs, terms and inode groups than a journal can have lost or a slot can be ahead.
    static final long EVENTS_SKIPPED = 1L << 32;
    private static final long SEQS_SKIPPED = 1L << 32;
    private static final long TERMS_SKIPPED = 1000;
    private static final long INODE_GROUPS_SKIPPED = 1L << 20;

    private RecordedState() {}

    /// The name of the server's stream in the journal.
    public static String persistenceId(long fsid) {
        return "server-%016x".formatted(fsid);
    }

    /// The state in one slot's files. From format 4 on that need not be the volume's state.
    ///
    /// @return null when the files hold nothing of the volume
    /// @throws JournalException saying which file is damaged
    public static ServerState read(Path journalDirectory, long fsid) throws IOException {
        var recorded = Journal.recorded(journalDirectory, fsid, persistenceId(fsid));
        try {
            var state = recorded.snapshot() == null ? new ServerState()
                    : ServerState.restore(Ropes.parse(ServerSnapshot.newBuilder(), recorded.snapshot()).build());
            for (var event : recorded.events()) state.apply(ServerEvent.parseFrom(event));
            return state.initialized() ? state : null;
        } catch (InvalidProtocolBufferException e) {
            throw new IOException("an event of the journal cannot be parsed", e);
        }
    }

    /// The state in the journal on the metadata device. Needs no labels.
    ///
    /// @return null when the devices have no journal
    /// @throws JournalException.Incomplete when the journal has lost its end
    public static ServerState read(BlockDevice metadata, BlockDevice data, long fsid) throws DeviceException {
        var scan = LogScan.of(metadata, data, fsid);
        return scan.newest().isEmpty() ? null
                : new JournalChoice(fsid, metadata.name(), Formats.V4, false, true).complete(new ServerState(), scan);
    }

    /// The newest state of a volume of any format.
    ///
    /// @param journalDirectories of slots; they need not exist
    /// @return null when the volume has never been used
    /// @throws JournalException when the journal is damaged, missing or older than the devices
    public static ServerState read(DeviceLabel label, BlockDevice metadata, BlockDevice data, List<Path> journalDirectories)
            throws IOException {
        var choice = choice(label, metadata);
        var scan = choice.needsDevices() ? LogScan.of(metadata, data, label.fsid()) : LogScan.nothing();
        var fromFiles = choice.needsFiles() ? newestIn(journalDirectories, choice, scan, false) : new ServerState();
        if (label.journalBorn() && choice.needsFiles() && !fromFiles.initialized() && scan.newest().isEmpty()) {
            throw new JournalException.Incomplete(
                    "no journal of this volume was found on this machine; --state names the directory that its node had");
        }
        var state = new PairStamps(metadata, data).admit(choice.complete(fromFiles, scan));
        return state.initialized() ? state : null;
    }

    /// As [#read], but it takes a journal that is old or has lost its end, and passes over damaged files. The state may then refer to
    /// blocks that have been used again.
    ///
    /// @return null when nothing is left
    public static ServerState readWhatIsLeft(DeviceLabel label, BlockDevice metadata, BlockDevice data, List<Path> journalDirectories)
            throws IOException {
        var choice = choice(label, metadata);
        var scan = LogScan.of(metadata, data, label.fsid());
        var state = choice.best(newestIn(journalDirectories, choice, scan, true), scan);
        if (!state.initialized()) return null;
        if (state.eventNr() >= scan.durableEventNr() && new PairStamps(metadata, data).refusedBy(state).isEmpty()) return state;
        return skipLostNames(state);
    }

    /// Lost events have given out names that blocks on the devices and objects in tiers still carry.
    static ServerState skipLostNames(ServerState state) {
        return ServerState.restore(state.snapshot().toBuilder().setSeqEnd(state.seqEnd() + SEQS_SKIPPED)
                .setTerm(state.term() + TERMS_SKIPPED).setNextInodeGroup(state.nextInodeGroup() + INODE_GROUPS_SKIPPED).build());
    }

    private static JournalChoice choice(DeviceLabel label, BlockDevice metadata) {
        return new JournalChoice(label.fsid(), metadata.name(), label.format(), label.slots().isShared(), label.journalBorn());
    }

    private static ServerState newestIn(List<Path> directories, JournalChoice choice, LogScan scan, boolean skipDamaged)
            throws IOException {
        var newest = new ServerState();
        long termOnDevice = directories.isEmpty() ? 0 : choice.best(newest, scan).term();
        for (var directory : directories) {
            try {
                var state = read(directory, choice.fsid());
                // The files of a deposed server's slot may end with events that never counted.
                if (state != null && state.term() >= Math.max(termOnDevice, newest.term())
                        && (state.term() > newest.term() || state.eventNr() > newest.eventNr())) newest = state;
            } catch (JournalException e) {
                if (!skipDamaged) throw e;
                LOG.warn("the journal in {} is left out: {}", directory, e.getMessage());
            }
        }
        return newest;
    }

    /// Makes `state` the state of a stopped volume of format 4, without its mounts and merge jobs. A crash leaves the former state or
    /// this one. What was written to the metadata device before is durable first. The new state's event number is far ahead, so a
    /// server prefers it to whatever the slots' files hold.
    public static void replace(BlockDevice metadata, BlockDevice data, ServerState state) throws DeviceException {
        long fsid = state.geometry().getFsid();
        var scan = LogScan.of(metadata, data, fsid);
        long reached = Math.max(scan.durableEventNr(), scan.newest().map(LogScan.Generation::eventNr).orElse(0L));
        var next = ServerState.restore(state.snapshot().toBuilder().setEventNr(Math.max(state.eventNr(), reached) + EVENTS_SKIPPED).build());
        endMounts(next);
        metadata.flush();
        write(metadata, data, scan, next);
        JournalNotes.writeMark(metadata, fsid, next.eventNr());
        new PairStamps(metadata, data).write(next, next.eventNr());
        metadata.flush();
    }

    /// The step of an upgrade to format 4 before the labels change. It writes only to free blocks and to notes that older formats do
    /// not use, so the volume can still go on as it was.
    ///
    /// @param state from the files of the only slot; null if the first server is to write the journal
    public static void moveToDevices(BlockDevice metadata, BlockDevice data, long fsid, ServerState state) throws DeviceException {
        // An interrupted upgrade may have left a journal that is out of date by now.
        JournalNotes.ensureAnchor(metadata, fsid, List.of());
        JournalNotes.ensureAnchor(data, fsid, List.of());
        if (state == null) return;
        long lacking = state.journalBlocks().isEmpty() ? JournalSpace.blocksLacking(state) : 0;
        if (lacking > 0) throw new DeviceException(metadata.name() + ": " + FormatDesk.noRoomForJournal(lacking));
        write(metadata, data, LogScan.nothing(), upgraded(state));
    }

    /// The state as a server would leave it when it raises the format.
    private static ServerState upgraded(ServerState before) {
        var state = ServerState.restore(before.snapshot());
        new FormatDesk(state, new MirrorDesk(state, new MapDesk(state, _ -> false))).raiseTo(new DecisionDraft(state), Formats.V4);
        return state;
    }

    public static boolean hasMetadataTwice(ServerState state) {
        return MirrorDesk.hasSecondCopy(state);
    }

    private static void write(BlockDevice metadata, BlockDevice data, LogScan scan, ServerState state) throws DeviceException {
        if (state.format() < Formats.V4) {
            apply(state, ServerEvent.newBuilder().setFormatRaised(ServerEvent.FormatRaised.newBuilder().setFormat(Formats.V4)));
        }
        var journal = new DeviceJournal(metadata, data, scan, state, false);
        journal.add(journal.reserve(state, List.of()));
        journal.sync(state);
    }

    static void endMounts(ServerState state) {
        for (long rid : List.copyOf(state.mounts().keySet())) {
            apply(state, ServerEvent.newBuilder().setMountGone(
                    ServerEvent.MountGone.newBuilder().setRid(rid).setCause(ServerEvent.MountGone.Cause.PROCESS_ENDED)));
        }
    }

    /// Leaves the files with which a slot founds a new group that begins with `state`. The slot must not run.
    public static void found(Path journalDirectory, ServerState state) throws IOException {
        Journal.found(journalDirectory, persistenceId(state.geometry().getFsid()), CairnSerializer.persisted(state.snapshot()));
    }

    static void apply(ServerState state, ServerEvent.Builder event) {
        state.apply(event.setNr(state.eventNr() + 1).build());
    }
}
