package dev.cairn.quorum.journal;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import dev.cairn.block.SlotTable;
import dev.cairn.proto.JournalAppend;
import dev.cairn.proto.JournalClaim;
import dev.cairn.proto.JournalDeleteSnapshots;
import dev.cairn.proto.JournalEntry;
import dev.cairn.proto.JournalEvent;
import dev.cairn.proto.JournalImage;
import dev.cairn.proto.JournalPartialSnapshot;
import dev.cairn.proto.JournalReply;
import dev.cairn.proto.JournalReply.Outcome;
import dev.cairn.proto.JournalSaveSnapshot;
import dev.cairn.proto.JournalSnapshot;
import dev.cairn.proto.JournalStream;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Predicate;

/// What the journal holds after some prefix of its log: for each persistence id its writer's epoch, its highest sequence
/// number, and the events and snapshots that nobody has deleted. The same entries in the same order give the same state on
/// every slot and after every restart; refusing an entry is part of that. An entry may come again, since its answer can get
/// lost: it changes nothing then, however late it comes.
///
/// A complete snapshot drops the events it covers and the snapshots before it: recovery never needs them, and so the state
/// is bounded by what the server's snapshots hold and not by how long the volume has lived.
///
/// Applied by the journal's thread, read by the plugins' threads: every method takes the monitor.
final class JournalState {
    /// A follower applies an entry a little after the leader has answered it.
    private static final int EXPECTED_PARTS_MAX = 8;

    private static final class Stream {
        long epoch;
        long claimId;
        long highest;
        final NavigableMap<Long, JournalEvent> events = new TreeMap<>();
        final NavigableMap<Long, JournalSnapshot> snapshots = new TreeMap<>();
        final JournalPartialSnapshot.Builder partial = JournalPartialSnapshot.newBuilder();
    }

    private final TreeMap<String, Stream> streams = new TreeMap<>();
    private final JournalPartialSnapshot.Builder carryingOver = JournalPartialSnapshot.newBuilder();
    private final ArrayDeque<ByteString> expected = new ArrayDeque<>();
    private long eventBytes;
    private long carriedOverId;
    private SlotTable slots = new SlotTable(0, List.of());

    synchronized JournalReply apply(JournalEntry entry) {
        if (entry.hasCarryOver()) return JournalReply.newBuilder().setOutcome(carryOver(entry.getCarryOver())).build();
        if (entry.hasChangeSlots()) return JournalReply.newBuilder().setOutcome(change(SlotTable.of(entry.getChangeSlots()))).build();
        var stream = streams.computeIfAbsent(entry.getPersistenceId(), _ -> new Stream());
        var outcome = switch (entry.getBodyCase()) {
            case CLAIM -> claim(stream, entry.getClaim());
            case RENEW -> entry.getRenew().getEpoch() == stream.epoch ? Outcome.DONE : Outcome.STALE_EPOCH;
            case APPEND -> append(stream, entry.getAppend());
            case DELETE_EVENTS -> {
                stream.events.headMap(entry.getDeleteEvents().getToSequenceNr(), true).clear();
                countEvents();
                yield Outcome.DONE;
            }
            case SAVE_SNAPSHOT -> save(stream, entry.getSaveSnapshot());
            case DELETE_SNAPSHOTS -> {
                stream.snapshots.values().removeIf(selects(entry.getDeleteSnapshots()));
                yield Outcome.DONE;
            }
            // A newer version's entry. Skipping it would make this slot's state differ from the others'.
            case CARRY_OVER, CHANGE_SLOTS, BODY_NOT_SET -> throw new JournalException("the journal holds an entry that this version does not know");
        };
        return JournalReply.newBuilder().setOutcome(outcome).setEpoch(stream.epoch)
                .setHighestSequenceNr(stream.highest).build();
    }

    private static Outcome claim(Stream stream, JournalClaim claim) {
        // Format 1 wrote empty claims, and each one began an epoch.
        if (claim.equals(JournalClaim.getDefaultInstance())) {
            stream.epoch++;
            return Outcome.DONE;
        }
        if (claim.getEndedEpoch() + 1 == stream.epoch && claim.getClaimId() == stream.claimId) return Outcome.DONE;
        if (claim.getEndedEpoch() != stream.epoch) return Outcome.STALE_EPOCH;
        stream.epoch++;
        stream.claimId = claim.getClaimId();
        return Outcome.DONE;
    }

    private Outcome append(Stream stream, JournalAppend append) {
        if (append.getEpoch() != stream.epoch) return Outcome.STALE_EPOCH;
        var events = append.getEventsList();
        for (int i = 1; i < events.size(); i++)
            if (events.get(i).getSequenceNr() != events.get(i - 1).getSequenceNr() + 1) return Outcome.GAP;
        if (events.isEmpty()) return Outcome.DONE;
        long first = events.getFirst().getSequenceNr();
        if (first > stream.highest + 1) return Outcome.GAP;
        if (first <= stream.highest) {
            // A resend, whose first sending was applied and whose answer was lost. Anything else is another history.
            for (var event : events)
                if (!event.equals(stream.events.get(event.getSequenceNr()))) return Outcome.CONFLICT;
            return Outcome.DONE;
        }
        for (var event : events) {
            stream.events.put(event.getSequenceNr(), event);
            eventBytes += event.getSerializedSize();
        }
        stream.highest = events.getLast().getSequenceNr();
        return Outcome.DONE;
    }

    private Outcome save(Stream stream, JournalSaveSnapshot save) {
        var latest = stream.snapshots.lastEntry();
        if (latest != null && (latest.getKey() > save.getSequenceNr() || latest.getKey() == save.getSequenceNr()
                && latest.getValue().getTimestamp() == save.getTimestamp())) return Outcome.DONE;
        if (!add(stream.partial, save)) return Outcome.GAP;
        if (stream.partial.getReceivedCount() < save.getParts()) return Outcome.DONE;
        var bytes = ByteString.copyFrom(stream.partial.getReceivedList());
        stream.partial.clear();
        stream.snapshots.headMap(save.getSequenceNr(), true).clear();
        stream.events.headMap(save.getSequenceNr(), true).clear();
        countEvents();
        expected.clear();
        stream.snapshots.put(save.getSequenceNr(), JournalSnapshot.newBuilder().setSequenceNr(save.getSequenceNr())
                .setTimestamp(save.getTimestamp()).setBytes(bytes).build());
        return Outcome.DONE;
    }

    /// Whether the part follows those that are there, or is one of them.
    private boolean add(JournalPartialSnapshot.Builder partial, JournalSaveSnapshot save) {
        boolean same = partial.getSequenceNr() == save.getSequenceNr() && partial.getTimestamp() == save.getTimestamp();
        if (same && save.getPart() < partial.getReceivedCount()) return true;
        if (save.getPart() == 0) partial.clear().setSequenceNr(save.getSequenceNr()).setTimestamp(save.getTimestamp())
                .setParts(save.getParts());
        else if (!same || save.getPart() != partial.getReceivedCount()) return false;
        partial.addReceived(expected.stream().filter(save.getBytes()::equals).findFirst().orElseGet(() -> Ropes.inPieces(save.getBytes())));
        return true;
    }

    /// All or nothing, with the last part. Servers that found nothing here may have claimed; whoever has written an event
    /// has begun another volume's history, which nothing may replace.
    private Outcome carryOver(JournalSaveSnapshot part) {
        if (carriedOverId == part.getTimestamp()) return Outcome.DONE;
        if (carriedOverId != 0 || streams.values().stream().anyMatch(stream -> stream.highest > 0)) return Outcome.CONFLICT;
        if (!add(carryingOver, part)) return Outcome.GAP;
        if (carryingOver.getReceivedCount() < part.getParts()) return Outcome.DONE;
        long claimed = streams.values().stream().mapToLong(stream -> stream.epoch).max().orElse(0);
        try {
            replaceBy(Ropes.parse(JournalImage.newBuilder(), ByteString.copyFrom(carryingOver.getReceivedList())).build());
        } catch (InvalidProtocolBufferException e) {
            throw new JournalException("the journal that was carried over cannot be parsed", e);
        }
        // Those who claimed before have not seen what is here now.
        streams.values().forEach(stream -> {
            stream.epoch = Math.max(stream.epoch, claimed) + 1;
            stream.claimId = 0;
        });
        carryingOver.clear();
        carriedOverId = part.getTimestamp();
        return Outcome.DONE;
    }

    /// One change at a time: of two that were made from the same version the second one has to be thought over.
    private Outcome change(SlotTable next) {
        if (next.equals(slots)) return Outcome.DONE;
        // A group that was founded anew begins at the version of its labels, in which all slots are new.
        boolean follows = next.version() == slots.version() + 1 || next.version() > slots.version() && next.all().stream()
                .allMatch(slot -> slot.since() > slots.version());
        if (!follows) return Outcome.CONFLICT;
        slots = next;
        return Outcome.DONE;
    }

    /// The latest change; version 0 while there has been none.
    synchronized SlotTable slots() {
        return slots;
    }

    private static Predicate<JournalSnapshot> selects(JournalDeleteSnapshots which) {
        return snapshot -> snapshot.getSequenceNr() >= which.getSequenceNrMin()
                && snapshot.getSequenceNr() <= which.getSequenceNrMax()
                && snapshot.getTimestamp() >= which.getTimestampMin()
                && snapshot.getTimestamp() <= which.getTimestampMax();
    }

    synchronized long highestSequenceNr(String persistenceId) {
        var stream = streams.get(persistenceId);
        return stream == null ? 0 : stream.highest;
    }

    synchronized long epoch(String persistenceId) {
        var stream = streams.get(persistenceId);
        return stream == null ? 0 : stream.epoch;
    }

    synchronized List<JournalEvent> events(String persistenceId, long from, long to) {
        var stream = streams.get(persistenceId);
        if (stream == null || from > to) return List.of();
        return new ArrayList<>(stream.events.subMap(from, true, to, true).values());
    }

    /// As [#events], for a writer that recovers. Its predecessor may have completed a snapshot since the writer has loaded one.
    synchronized List<JournalEvent> replay(String persistenceId, long from, long to) {
        var stream = streams.get(persistenceId);
        if (stream != null && from <= to && stream.snapshots.ceilingKey(from) != null)
            throw new JournalException.Superseded("a snapshot has replaced event %d during the recovery".formatted(from));
        return events(persistenceId, from, to);
    }

    /// This process is about to submit this part of a snapshot. The state keeps these bytes instead of their copy from the log,
    /// because they share their memory with the server's sets of extents.
    synchronized void expect(ByteString part) {
        expected.addFirst(part);
        if (expected.size() > EXPECTED_PARTS_MAX) expected.removeLast();
    }

    private void countEvents() {
        eventBytes = streams.values().stream().flatMap(stream -> stream.events.values().stream()).mapToLong(JournalEvent::getSerializedSize).sum();
    }

    /// About the size of the [#image].
    synchronized long bytes() {
        long bytes = eventBytes + bytesWhenWhole(carryingOver);
        for (var stream : streams.values()) {
            bytes += bytesWhenWhole(stream.partial);
            for (var snapshot : stream.snapshots.values()) bytes += snapshot.getBytes().size();
        }
        return bytes;
    }

    private static long bytesWhenWhole(JournalPartialSnapshot.Builder partial) {
        return partial.getReceivedCount() == 0 ? 0 : (long) partial.getParts() * partial.getReceived(0).size();
    }

    synchronized Optional<JournalSnapshot> latestSnapshot(String persistenceId, JournalDeleteSnapshots among) {
        var stream = streams.get(persistenceId);
        if (stream == null) return Optional.empty();
        return stream.snapshots.descendingMap().values().stream().filter(selects(among)).findFirst();
    }

    synchronized JournalImage image() {
        var image = JournalImage.newBuilder().setCarriedOverId(carriedOverId);
        if (carryingOver.getParts() > 0) image.setCarryingOver(carryingOver);
        if (slots.version() > 0) image.setSlots(slots.toMessage());
        streams.forEach((persistenceId, stream) -> {
            var one = JournalStream.newBuilder().setPersistenceId(persistenceId).setEpoch(stream.epoch).setClaimId(stream.claimId)
                    .setHighestSequenceNr(stream.highest).addAllEvents(stream.events.values())
                    .addAllSnapshots(stream.snapshots.values());
            if (stream.partial.getParts() > 0) one.setPartial(stream.partial);
            image.addStreams(one);
        });
        return image.build();
    }

    synchronized void replaceBy(JournalImage image) {
        streams.clear();
        carriedOverId = image.getCarriedOverId();
        carryingOver.clear().mergeFrom(image.getCarryingOver());
        slots = SlotTable.of(image.getSlots());
        for (var one : image.getStreamsList()) {
            var stream = new Stream();
            stream.epoch = one.getEpoch();
            stream.claimId = one.getClaimId();
            stream.highest = one.getHighestSequenceNr();
            one.getEventsList().forEach(event -> stream.events.put(event.getSequenceNr(), event));
            one.getSnapshotsList().forEach(snapshot -> stream.snapshots.put(snapshot.getSequenceNr(), snapshot));
            stream.partial.mergeFrom(one.getPartial());
            streams.put(one.getPersistenceId(), stream);
        }
        countEvents();
    }
}
