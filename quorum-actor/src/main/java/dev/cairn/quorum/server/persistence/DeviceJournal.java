package dev.cairn.quorum.server.persistence;

import com.google.protobuf.InvalidProtocolBufferException;
import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.block.MetadataBlock;
import dev.cairn.proto.JournalRecord;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerSnapshot;
import dev.cairn.quorum.journal.BlockPair;
import dev.cairn.quorum.journal.DeviceLog;
import dev.cairn.quorum.journal.JournalException;
import dev.cairn.quorum.journal.JournalNotes;
import dev.cairn.quorum.journal.LogScan;
import dev.cairn.quorum.journal.Ropes;
import dev.cairn.quorum.server.core.JournalSpace;
import dev.cairn.quorum.state.ServerState;
import java.lang.foreign.Arena;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.LongPredicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Keeps a [ServerState] on the metadata device, as a [DeviceLog] whose images are [ServerSnapshot]s and whose records are
/// [JournalRecord]s. The state itself owns the journal's blocks, so a batch of events takes two steps:
///
///     reserve: may add an event that resizes the journal --> (the slots persist the batch) --> add, sync
///
/// The first [#sync] begins a new generation, so nothing is ever appended behind a torn record. After an exception the object must not
/// be used again. Used by one thread at a time.
public final class DeviceJournal {
    private static final Logger LOG = LoggerFactory.getLogger(DeviceJournal.class);
    /// The tag and the length of an event in a record.
    private static final int EVENT_FRAME_BYTES = 6;

    private final BlockDevice metadata;
    private final BlockDevice data;
    private final long fsid;
    private final ExtentSet inherited;
    private final List<ServerEvent> pending = new ArrayList<>();
    /// Until the first generation of this writer has begun.
    private Optional<LogScan> found;
    private List<BlockPair> current;
    /// Null when the next sync has to begin a generation.
    private DeviceLog log;
    private long durableEventNr;
    private long pendingBytes;
    private long bytesUntilReview;

    /// @param scan      of the devices as they are now
    /// @param deposable an earlier writer may still have a write under way, so its blocks must never hold runs
    DeviceJournal(BlockDevice metadata, BlockDevice data, LogScan scan, ServerState state, boolean deposable) {
        this.metadata = metadata;
        this.data = data;
        fsid = state.geometry().getFsid();
        inherited = new ExtentSet(deposable ? state.journalBlocks().toList() : List.of());
        var own = scan.newest().filter(newest -> new JournalSpace(state, List.of()).owns(newest.blocks()));
        found = own.map(_ -> scan);
        current = own.map(LogScan.Generation::blocks).orElse(List.of());
        durableEventNr = own.map(LogScan.Generation::eventNr).orElse(0L);
    }

    /// @throws JournalException if the checksums are right and the contents make no sense
    static ServerState stateOf(LogScan.Generation generation) {
        try {
            var state = ServerState.restore(Ropes.parse(ServerSnapshot.newBuilder(), generation.image()).build());
            for (var record : generation.records()) {
                JournalRecord.parseFrom(record).getEventsList().forEach(state::apply);
            }
            return state;
        } catch (InvalidProtocolBufferException | IllegalArgumentException | IllegalStateException e) {
            throw new JournalException("the journal on the metadata device cannot be replayed: " + e.getMessage(), e);
        }
    }

    /// Makes sure that the journal has room for the state, which has applied `events` already.
    ///
    /// @return the events, followed by the one that resizes the journal if that is due
    List<ServerEvent> reserve(ServerState state, List<ServerEvent> events) {
        long bytes = bytesOf(events);
        bytesUntilReview -= bytes;
        // A snapshot is the one event that adds more to the state than its own size.
        if (log != null && log.hasRoomFor(pendingBytes + bytes) && bytesUntilReview >= 0
                && events.stream().noneMatch(ServerEvent::hasSnapshotCreated)) {
            return events;
        }
        var all = new ArrayList<>(events);
        review(state).ifPresent(all::add);
        return all;
    }

    /// For an idle volume: gives back the blocks that a larger state needed, or takes those that a full device could not spare.
    ///
    /// @return the event that does so, if any
    List<ServerEvent> tidy(ServerState state) {
        if (new JournalSpace(state, current).hasUsualSize()) {
            return List.of();
        }
        var resized = review(state);
        if (new JournalSpace(state, current).isCurrentOversized()) {
            renew();
        }
        return resized.stream().toList();
    }

    /// Has the next [#sync] begin a generation.
    void renew() {
        log = null;
    }

    private Optional<ServerEvent> review(ServerState state) {
        long imageBytes = state.snapshot().getSerializedSize();
        var space = new JournalSpace(state, current);
        var resized = space.growth(imageBytes, _ -> true).isPresent() ? space.growth(imageBytes, usable())
                : space.shrinkage(imageBytes, inherited);
        var event = resized.map(change -> ServerEvent.newBuilder().setNr(state.eventNr() + 1).setJournalResized(change).build());
        event.ifPresent(state::apply);
        bytesUntilReview = space.slackBytes(imageBytes) / 2;
        return event;
    }

    /// A block that the latest events have freed still holds a run of the state on the device, which counts until the next sync ends.
    private LongPredicate usable() {
        LongPredicate onDevice = block -> block < metadata.blocks();
        try {
            var durable = LogScan.of(metadata, data, fsid).newest().map(DeviceJournal::stateOf).map(ServerState::pools);
            return onDevice.and(block -> durable.map(pools -> block >= pools.end(Role.METADATA)
                    || pools.metadataAvail().contains(block, 1) || pools.metadataFreed().contains(block, 1)).orElse(true));
        } catch (DeviceException e) {
            throw new JournalException("the journal cannot be read: " + e.getMessage(), e);
        }
    }

    /// Notes events for the next [#sync].
    void add(List<ServerEvent> events) {
        pending.addAll(events);
        pendingBytes += bytesOf(events);
    }

    /// Whether these events would be one more record of the current generation.
    boolean canAppend(List<ServerEvent> events) {
        return log != null && log.hasRoomFor(pendingBytes + bytesOf(events));
    }

    public static long bytesOf(List<ServerEvent> events) {
        long bytes = 0;
        for (var event : events) {
            bytes += event.getSerializedSize() + EVENT_FRAME_BYTES;
        }
        return bytes;
    }

    /// Makes the state durable. It must have applied exactly the events that were added.
    void sync(ServerState state) throws DeviceException {
        for (var event : pending) {
            fillWithZeros(Extent.of(event.getJournalResized().getAddedList()));
        }
        if (log == null || (!pending.isEmpty() && !log.hasRoomFor(pendingBytes))) {
            beginGeneration(state);
        } else if (!pending.isEmpty()) {
            log.append(state.eventNr(), JournalRecord.newBuilder().addAllEvents(pending).build().toByteString());
        }
        pending.clear();
        pendingBytes = 0;
        durableEventNr = state.eventNr();
    }

    long durableEventNr() {
        return durableEventNr;
    }

    // A sparse file or a thin volume allocates its space now, and not in the middle of each fsync.
    private void fillWithZeros(List<Extent> extents) throws DeviceException {
        for (var extent : extents) {
            var zeros = Arena.ofAuto().allocate(MetadataBlock.BYTES, MetadataBlock.BYTES);
            for (long block = extent.start(); block < extent.end(); block++) {
                metadata.write(block * MetadataBlock.BYTES, zeros);
            }
        }
    }

    private void beginGeneration(ServerState state) throws DeviceException {
        var image = Ropes.serialize(state.snapshot());
        var space = new JournalSpace(state, current);
        var blocks = space.next(image.size());
        if (blocks.isEmpty()) {
            throw new DeviceException("%s: has no room for a journal of %d bytes; enlarge it and run 'cairn resize DIR'"
                    .formatted(metadata.name(), image.size()));
        }
        if (found.isPresent()) {
            var mended = found.get().mend();
            if (!mended.isEmpty()) {
                LOG.warn("{}: the journal's blocks {} were damaged, or torn by a crash; they are mended from their second copies",
                        metadata.name(), mended);
            }
        }
        boolean first = found.isPresent() || current.isEmpty();
        log = DeviceLog.begin(metadata, fsid, blocks, durableEventNr, state.eventNr(), image);
        current = blocks;
        found = Optional.empty();
        if (first) {
            JournalNotes.ensureAnchor(metadata, fsid, space.heads());
            JournalNotes.ensureAnchor(data, fsid, space.heads());
        }
    }
}
