package dev.cairn.quorum.journal;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import dev.cairn.proto.JournalDeleteSnapshots;
import dev.cairn.proto.JournalEntry;
import dev.cairn.proto.JournalReply;
import dev.cairn.proto.JournalSaveSnapshot;
import dev.cairn.proto.JournalSnapshot;
import dev.cairn.proto.PersistedObject;
import dev.cairn.util.Threads;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import org.apache.pekko.persistence.SelectedSnapshot;
import org.apache.pekko.persistence.SnapshotMetadata;
import org.apache.pekko.persistence.SnapshotSelectionCriteria;
import org.apache.pekko.persistence.snapshot.japi.SnapshotStore;
import scala.concurrent.Future;
import scala.jdk.javaapi.FutureConverters;

/// The Pekko Persistence snapshot plugin `cairn.quorum.snapshot`, in the same log as the events. Saving one drops the
/// events it covers and older snapshots.
public final class SnapshotPlugin extends SnapshotStore {
    private static final int PART_BYTES = 1 << 20;
    /// The journal's copy, the server's own, and room to work.
    private static final int HEAP_PER_STORED_BYTE = 3;

    /// A snapshot for which its actor does not wait. Pekko holds back every command until the plugin has answered, so the plugin
    /// answers at once, and completes `saved` later.
    public record InBackground(Object snapshot, CompletableFuture<Void> saved) {}

    private final JournalExtension extension = JournalExtension.of(context().system());
    private final Persisted persisted = new Persisted(context().system());

    private static <T> Future<T> future(CompletionStage<T> stage) {
        return FutureConverters.asScala(stage);
    }

    private static JournalDeleteSnapshots among(SnapshotSelectionCriteria criteria) {
        return JournalDeleteSnapshots.newBuilder().setSequenceNrMin(Math.max(0, criteria.minSequenceNr()))
                .setSequenceNrMax(criteria.maxSequenceNr()).setTimestampMin(criteria.minTimestamp())
                .setTimestampMax(criteria.maxTimestamp()).build();
    }

    /// Recovery reads the snapshot before it claims the stream: on a slot that lags it is an older one, and the events that
    /// followed it may be gone. So a read waits until this slot has applied what the group had acknowledged.
    @Override
    public Future<Optional<SelectedSnapshot>> doLoadAsync(String persistenceId, SnapshotSelectionCriteria criteria) {
        return future(extension.journal().thenCompose(journal -> journal.caughtUp(persistenceId).thenApply(_ ->
                journal.state().latestSnapshot(persistenceId, among(criteria)).map(snapshot ->
                        SelectedSnapshot.create(new SnapshotMetadata(persistenceId, snapshot.getSequenceNr(),
                                snapshot.getTimestamp()), parse(snapshot))))));
    }

    private Object parse(JournalSnapshot snapshot) {
        long neededBytes = (long) HEAP_PER_STORED_BYTE * snapshot.getBytes().size();
        // A node whose heap runs out ends with its mount, and says nothing of the cause.
        if (neededBytes > Runtime.getRuntime().maxMemory())
            throw new JournalException("the server's state of %d MiB does not fit into this node's heap; start the node with CAIRN_HEAP=%dg"
                    .formatted(snapshot.getBytes().size() >> 20, Math.ceilDiv(3 * neededBytes, 1L << 30)));
        try {
            return persisted.toSnapshot(Ropes.parse(PersistedObject.newBuilder(), snapshot.getBytes()).build());
        } catch (InvalidProtocolBufferException e) {
            throw new JournalException("snapshot " + snapshot.getSequenceNr() + " cannot be parsed", e);
        }
    }

    @Override
    public Future<Void> doSaveAsync(SnapshotMetadata metadata, Object snapshot) {
        if (!(snapshot instanceof InBackground background)) return future(extension.journal().thenCompose(journal -> save(journal, metadata, snapshot)));
        extension.journal().thenComposeAsync(journal -> save(journal, metadata, background.snapshot), Threads.each("journal-snapshot"))
                .whenComplete((_, failure) -> {
                    if (failure == null) background.saved.complete(null);
                    else background.saved.completeExceptionally(RatisJournal.cause(failure));
                });
        return future(CompletableFuture.completedFuture(null));
    }

    private CompletionStage<Void> save(Journal journal, SnapshotMetadata metadata, Object snapshot) {
        long epoch = journal.state().epoch(metadata.persistenceId());
        var bytes = Ropes.serialize(persisted.toBytes(snapshot, ""));
        return savePart(journal, metadata, epoch, bytes, 0, Math.max(1, Math.ceilDiv(bytes.size(), PART_BYTES)));
    }

    private static CompletionStage<Void> savePart(Journal journal, SnapshotMetadata metadata, long epoch, ByteString bytes, int part,
            int parts) {
        if (journal.state().epoch(metadata.persistenceId()) != epoch)
            return CompletableFuture.failedFuture(new JournalException.Superseded("a later writer has claimed the journal"));
        int from = part * PART_BYTES;
        var save = JournalSaveSnapshot.newBuilder().setSequenceNr(metadata.sequenceNr()).setTimestamp(metadata.timestamp())
                .setPart(part).setParts(parts).setBytes(bytes.substring(from, from + Math.min(PART_BYTES, bytes.size() - from)));
        journal.state().expect(save.getBytes());
        return journal.submit(JournalEntry.newBuilder().setPersistenceId(metadata.persistenceId()).setSaveSnapshot(save)
                .build()).thenCompose(reply -> {
            if (reply.getOutcome() != JournalReply.Outcome.DONE) return CompletableFuture.failedFuture(
                    new JournalException("snapshot %d of %s: part %d of %d was refused (%s)".formatted(metadata.sequenceNr(),
                            metadata.persistenceId(), part, parts, reply.getOutcome())));
            return part + 1 == parts ? CompletableFuture.completedFuture(null)
                    : savePart(journal, metadata, epoch, bytes, part + 1, parts);
        });
    }

    @Override
    public Future<Void> doDeleteAsync(SnapshotMetadata metadata) {
        return delete(metadata.persistenceId(), JournalDeleteSnapshots.newBuilder()
                .setSequenceNrMin(metadata.sequenceNr()).setSequenceNrMax(metadata.sequenceNr())
                .setTimestampMin(0).setTimestampMax(Long.MAX_VALUE).build());
    }

    @Override
    public Future<Void> doDeleteAsync(String persistenceId, SnapshotSelectionCriteria criteria) {
        return delete(persistenceId, among(criteria));
    }

    private Future<Void> delete(String persistenceId, JournalDeleteSnapshots which) {
        return future(extension.journal().thenCompose(journal -> journal.submit(JournalEntry.newBuilder()
                .setPersistenceId(persistenceId).setDeleteSnapshots(which).build())).thenApply(_ -> null));
    }
}
