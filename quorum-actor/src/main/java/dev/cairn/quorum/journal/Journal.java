package dev.cairn.quorum.journal;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotTable;
import dev.cairn.link.Secret;
import dev.cairn.proto.JournalClaim;
import dev.cairn.proto.JournalDeleteSnapshots;
import dev.cairn.proto.JournalEntry;
import dev.cairn.proto.JournalImage;
import dev.cairn.proto.JournalRenew;
import dev.cairn.proto.JournalReply;
import dev.cairn.proto.JournalReply.Outcome;
import dev.cairn.proto.JournalSnapshot;
import dev.cairn.proto.PersistedObject;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;

/// This slot's part of a volume's journal: a [FileJournal] when the slot has always been the only one, else a peer of a [RatisJournal].
/// Both keep the same entries and the same [JournalState]; an entry is answered when it is durable and applied.
///
/// The journal also says which slots the volume has. A change is an entry like any other ([#change]); who votes follows it, one slot
/// at a time ([#follow]).
public abstract sealed class Journal implements AutoCloseable permits FileJournal, RatisJournal {
    private static final SecureRandom RANDOM = new SecureRandom();

    /// @param directory this slot's journal directory; made when it is missing
    /// @param self the slot of this process
    /// @param slots   of the volume, as its labels say
    /// @param timeout after which an entry that no majority has acknowledged counts as failed (its fate is unknown); a group with a leader gets longer
    /// @param labels  not used by the only slot of a volume
    public record Settings(Path directory, long fsid, int self, SlotTable slots, Duration timeout, SlotLabels labels) {
        QuorumSlot slot() {
            return slots.slot(self).orElseThrow();
        }
    }

    private final Map<String, Long> claims = new ConcurrentHashMap<>();
    private final AtomicLong retaken = new AtomicLong();
    private final SlotTable labelled;
    /// Making a table checks its addresses, and each commit and tick asks for it. Null before the first change.
    private volatile SlotTable lastSlots;

    Journal(SlotTable labelled) {
        this.labelled = labelled;
    }

    /// Checks all files. Returns before a majority of the slots is there.
    ///
    /// @throws JournalException saying which file is damaged, or what else is in the way
    public static Journal open(Settings settings) {
        return RatisJournal.join(settings);
    }

    /// As [#open], for the only slot of a volume before format 4.
    public static Journal openAlone(Settings settings) {
        return FileJournal.begin(settings);
    }

    /// For the only slot of a volume of format 4, whose server keeps its state on the metadata device. It reads no file, and writes
    /// one only when the volume gets more slots.
    public static Journal openWithoutFiles(Settings settings) {
        return FileJournal.inMemory(settings);
    }

    /// Replaces the files of an only slot by those of a stream that has just this snapshot. The slot carries them over to a new group.
    public static void found(Path directory, String persistenceId, PersistedObject snapshot) throws IOException {
        var image = JournalImage.newBuilder();
        image.addStreamsBuilder().setPersistenceId(persistenceId).setHighestSequenceNr(1)
                .addSnapshotsBuilder().setSequenceNr(1).setBytes(Ropes.serialize(snapshot));
        var state = new JournalState();
        state.replaceBy(image.build());
        FileTree.create(directory);
        FileJournal.found(directory, state);
    }

    /// Deletes what [#found] has left, for a machine that joins another slot's group instead.
    public static void abandonFounding(Path directory) throws IOException {
        if (Files.isDirectory(directory) && FileJournal.leave(directory).isPresent()) FileJournal.left(directory);
    }

    /// What the journal holds of one writer's stream.
    ///
    /// @param snapshot the latest one, or null
    /// @param events   that followed it, oldest first; the bytes are what the serializers made of the objects
    public record Recorded(ByteString snapshot, List<ByteString> events) {}

    /// What the files of a slot that does not run hold; nothing is written. Of several slots each knows what it has heard.
    ///
    /// @throws JournalException saying which file is damaged
    public static Recorded recorded(Path directory, long fsid, String persistenceId) throws IOException {
        var raft = RaftFiles.of(directory, fsid);
        var state = !Files.isDirectory(raft.group()) ? FileJournal.read(directory)
                : Format1Journal.isIn(directory) ? new Format1Journal(directory).read(fsid)
                : FileJournal.isIn(directory) ? FileJournal.read(directory) : raft.read();
        var all = JournalDeleteSnapshots.newBuilder().setSequenceNrMax(Long.MAX_VALUE).setTimestampMax(Long.MAX_VALUE).build();
        var snapshot = state.latestSnapshot(persistenceId, all);
        var events = state.events(persistenceId, snapshot.map(JournalSnapshot::getSequenceNr).orElse(0L) + 1, Long.MAX_VALUE);
        try {
            return new Recorded(snapshot.isEmpty() ? null : Ropes.parse(PersistedObject.newBuilder(), snapshot.get().getBytes()).build().getBytes(),
                    events.stream().map(event -> event.getObject().getBytes()).toList());
        } catch (InvalidProtocolBufferException e) {
            throw new JournalException("the snapshot of " + persistenceId + " cannot be parsed", e);
        }
    }

    /// Who leads the slots, as far as this one knows.
    ///
    /// @param silent where this slot leads: since when each other one has not been heard
    public record Leadership(OptionalInt leader, Map<Integer, Duration> silent) {
        public static final Leadership UNKNOWN = new Leadership(OptionalInt.empty(), Map.of());
    }

    public abstract Leadership leadership();

    /// How many entries each slot has not heard of, as far as this one knows.
    public abstract Map<Integer, Long> behind();

    /// The process of another slot has ended: if it has led, another one may lead at once.
    public abstract void processEnded(int slot);

    /// The slots that the volume has, as far as this one has heard.
    public SlotTable slots() {
        var changed = state().slots();
        if (changed.version() <= labelled.version()) return labelled;
        var last = lastSlots;
        if (last == null || last.version() != changed.version()) lastSlots = last = changed.at(labelled.all());
        return last;
    }

    /// Those of them whose votes count at present.
    public abstract List<QuorumSlot> voters();

    /// Whether no slot votes any more that the volume does not have.
    public abstract boolean settled();

    /// Puts the next version of the slots in place of the present one.
    ///
    /// @return false when that is not the next version any more: somebody else has changed them
    public CompletionStage<Boolean> change(SlotTable next) {
        return submitAndFollow(JournalEntry.newBuilder().setChangeSlots(next.toMessage()).build()).thenApply(reply -> reply.getOutcome() == Outcome.DONE);
    }

    /// Brings those who vote one step closer to [#slots], if this slot leads and there is something to do. May block for seconds.
    public abstract void follow();

    /// What this slot has applied; for reading only.
    abstract JournalState state();

    /// Answers when the entry is durable and has been applied, here or at the slot that leads.
    abstract CompletableFuture<JournalReply> submit(JournalEntry entry);

    /// As [#submit], and this slot has applied it: what was acknowledged before can be read from [#state].
    abstract CompletableFuture<JournalReply> submitAndFollow(JournalEntry entry);

    /// What is wrong, in words for an operator.
    public abstract Optional<String> trouble();

    /// The slots that do not take full part, as far as this one knows. A slot that has stopped may still be listed.
    public List<SlotTrouble> slotTroubles() {
        return List.of();
    }

    /// Whether the journal's port, if it has one, has no session of another secret.
    public boolean admitsOnly(Secret secret) {
        return true;
    }

    /// What a writer begins with: nobody else may write to the stream from then on.
    CompletableFuture<JournalReply> claim(String persistenceId) {
        return claim(persistenceId, state().epoch(persistenceId), RANDOM.nextLong()).thenApply(reply -> {
            var former = claims.put(persistenceId, reply.getEpoch());
            if (former != null && reply.getEpoch() > former + 1) retaken.incrementAndGet();
            return reply;
        });
    }

    private CompletableFuture<JournalReply> claim(String persistenceId, long endedEpoch, long claimId) {
        return submitAndFollow(JournalEntry.newBuilder().setPersistenceId(persistenceId)
                .setClaim(JournalClaim.newBuilder().setEndedEpoch(endedEpoch).setClaimId(claimId)).build())
                // Somebody else has claimed meanwhile, or this slot had not heard of it.
                .thenCompose(reply -> reply.getOutcome() == Outcome.STALE_EPOCH ? claim(persistenceId, reply.getEpoch(), claimId)
                        : CompletableFuture.completedFuture(reply));
    }

    /// How often this process has claimed a stream that another writer had taken from it.
    public long retaken() {
        return retaken.get();
    }

    /// The epoch that this process' latest claim of the stream was given; 0 before one, which no stream accepts.
    long claimed(String persistenceId) {
        return claims.getOrDefault(persistenceId, 0L);
    }

    /// Asks whether this process' claim of the stream is still the latest one; [#confirmed] has the answer.
    public CompletionStage<Boolean> confirm(String persistenceId) {
        return submit(renew(persistenceId)).thenApply(reply -> reply.getOutcome() == Outcome.DONE);
    }

    /// How long ago this process' claim of the stream was the latest one for certain. Every event that is taken says so, too.
    public abstract Duration confirmed(String persistenceId);

    /// As [#confirm], for a lease: while entries are too slow for that, [#polled] has the answer.
    ///
    /// @param refused runs when the claim is not the latest one any more
    public void renewLease(String persistenceId, Runnable refused) {
        confirm(persistenceId).thenAccept(latest -> {
            if (!latest) refused.run();
        });
    }

    /// As [#confirmed], but also by a poll, which leaves no trace that a successor could find.
    public Duration polled(String persistenceId) {
        return confirmed(persistenceId);
    }

    /// Asks the leader to hand over to this slot, and waits for the outcome. A failure changes nothing.
    public void requestLeadership() {}

    /// Names this slot's disk if its flushes are slow.
    public abstract Optional<String> slowDisk();

    /// How long ago, at least, whoever wrote before the latest claim was last confirmed.
    public abstract Duration sinceFormerWriter();

    /// Done when this slot has applied everything that had been acknowledged when it was asked.
    CompletableFuture<Void> caughtUp(String persistenceId) {
        return submitAndFollow(renew(persistenceId)).thenApply(_ -> null);
    }

    // An entry that changes nothing is the plain way to ask a group: read requests fail while no leader is known.
    JournalEntry renew(String persistenceId) {
        return JournalEntry.newBuilder().setPersistenceId(persistenceId)
                .setRenew(JournalRenew.newBuilder().setEpoch(claimed(persistenceId))).build();
    }

    @Override
    public abstract void close();
}
