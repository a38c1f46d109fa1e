package dev.cairn.quorum.journal;

import dev.cairn.proto.JournalAppend;
import dev.cairn.proto.JournalDeleteEvents;
import dev.cairn.proto.JournalEntry;
import dev.cairn.proto.JournalEvent;
import dev.cairn.proto.JournalReply;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.apache.pekko.persistence.AtomicWrite;
import org.apache.pekko.persistence.PersistentRepr;
import org.apache.pekko.persistence.journal.japi.AsyncWriteJournal;
import scala.concurrent.Future;
import scala.jdk.javaapi.CollectionConverters;
import scala.jdk.javaapi.FutureConverters;

/// The Pekko Persistence journal plugin `cairn.quorum.journal`. What Pekko hands over at once becomes one entry.
///
/// Reading the highest sequence number is what every persistent actor starts with: it claims the stream for this plugin, so
/// that an older writer on another node is refused from then on. Replays are read from this slot's memory afterwards.
public final class JournalPlugin extends AsyncWriteJournal {
    /// Stands for all events of an atomic write, and decides where they go.
    public interface Batch {
        /// Writes to the volume's devices, and gives the latest events that the slots must store now. Those are none if the devices
        /// will do, and may begin before this batch.
        Supplier<? extends List<?>> write();
    }

    private final JournalExtension extension = JournalExtension.of(context().system());
    private final Persisted persisted = new Persisted(context().system());

    private static <T> Future<T> future(CompletionStage<T> stage) {
        return FutureConverters.asScala(stage);
    }

    @Override
    public Future<Iterable<Optional<Exception>>> doAsyncWriteMessages(Iterable<AtomicWrite> writes) {
        var entries = new LinkedHashMap<String, JournalAppend.Builder>();
        int count = 0;
        for (var write : writes) {
            count++;
            for (var event : forSlots(CollectionConverters.asJava(write.payload())))
                entries.computeIfAbsent(write.persistenceId(), _ -> JournalAppend.newBuilder()).addEvents(event);
        }
        int answers = count;
        return future(extension.journal().thenCompose(journal -> {
            var submitted = new ArrayList<CompletableFuture<Void>>();
            entries.forEach((id, append) -> submitted.add(journal.submit(JournalEntry.newBuilder().setPersistenceId(id)
                    .setAppend(append.setEpoch(journal.claimed(id))).build()).thenAccept(reply -> accepted(id, append, reply))));
            return CompletableFuture.allOf(submitted.toArray(CompletableFuture[]::new));
        }).thenApply(_ -> Collections.nCopies(answers, Optional.empty())));
    }

    private List<JournalEvent> forSlots(List<PersistentRepr> events) {
        var last = events.getLast();
        if (!(last.payload() instanceof Batch batch))
            return events.stream().map(event -> stored(event, event.sequenceNr(), event.payload())).toList();
        var due = batch.write().get();
        var stored = new ArrayList<JournalEvent>();
        for (var event : due) stored.add(stored(last, last.sequenceNr() - due.size() + 1 + stored.size(), event));
        return stored;
    }

    private JournalEvent stored(PersistentRepr envelope, long sequenceNr, Object event) {
        return JournalEvent.newBuilder().setSequenceNr(sequenceNr).setWriterUuid(envelope.writerUuid()).setTimestamp(envelope.timestamp())
                .setObject(persisted.toBytes(event, envelope.manifest())).build();
    }

    /// A refusal fails the whole write, which stops the actor: its view of the world is not the journal's.
    private static void accepted(String id, JournalAppend.Builder append, JournalReply reply) {
        switch (reply.getOutcome()) {
            case DONE -> {}
            case STALE_EPOCH -> throw new JournalException.Superseded(("%s was claimed by a later writer: epoch %d, this one has %d. "
                    + "It stops").formatted(id, reply.getEpoch(), append.getEpoch()));
            case GAP, CONFLICT, UNSPECIFIED, UNRECOGNIZED -> throw new JournalException(
                    "%s wanted to write event %d, the journal is at %d (%s). It stops and recovers".formatted(id,
                            append.getEventsCount() == 0 ? 0 : append.getEvents(0).getSequenceNr(),
                            reply.getHighestSequenceNr(), reply.getOutcome()));
        }
    }

    @Override
    public Future<Void> doAsyncDeleteMessagesTo(String persistenceId, long toSequenceNr) {
        return future(extension.journal().thenCompose(journal -> journal.submit(JournalEntry.newBuilder()
                .setPersistenceId(persistenceId)
                .setDeleteEvents(JournalDeleteEvents.newBuilder().setToSequenceNr(toSequenceNr)).build()))
                .thenApply(_ -> null));
    }

    @Override
    public Future<Long> doAsyncReadHighestSequenceNr(String persistenceId, long fromSequenceNr) {
        return future(extension.journal().thenCompose(journal -> journal.claim(persistenceId))
                .thenApply(JournalReply::getHighestSequenceNr));
    }

    @Override
    public Future<Void> doAsyncReplayMessages(String persistenceId, long fromSequenceNr, long toSequenceNr, long max,
            Consumer<PersistentRepr> replay) {
        return future(extension.journal().thenApplyAsync(journal -> {
            journal.state().replay(persistenceId, fromSequenceNr, toSequenceNr).stream().limit(max).forEach(event ->
                    replay.accept(PersistentRepr.apply(persisted.toObject(event.getObject()), event.getSequenceNr(),
                            persistenceId, event.getObject().getEventManifest(), false, null, event.getWriterUuid())
                            .withTimestamp(event.getTimestamp())));
            return null;
        }));
    }
}
