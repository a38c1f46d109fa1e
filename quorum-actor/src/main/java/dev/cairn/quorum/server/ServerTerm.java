package dev.cairn.quorum.server;

import dev.cairn.allocator.HolderId;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerSnapshot;
import dev.cairn.quorum.MessageParts;
import dev.cairn.quorum.journal.JournalException;
import dev.cairn.quorum.journal.SnapshotPlugin;
import dev.cairn.quorum.server.ServerStatus.Phase;
import dev.cairn.quorum.server.core.ServerCore;
import dev.cairn.quorum.server.decision.Decision;
import dev.cairn.quorum.server.decision.Fencing;
import dev.cairn.quorum.server.decision.ServerSettings;
import dev.cairn.quorum.server.persistence.AnswerLease;
import dev.cairn.quorum.server.persistence.RecordedState;
import dev.cairn.quorum.server.persistence.TermJournal;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.transaction.ServerProtocol.FromMount;
import dev.cairn.transaction.ServerProtocol.ToMount;
import java.security.SecureRandom;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.Consumer;
import org.apache.pekko.actor.NoSerializationVerificationNeeded;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.PostStop;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.persistence.typed.EventAdapter;
import org.apache.pekko.persistence.typed.EventSeq;
import org.apache.pekko.persistence.typed.PersistenceId;
import org.apache.pekko.persistence.typed.RecoveryCompleted;
import org.apache.pekko.persistence.typed.SnapshotAdapter;
import org.apache.pekko.persistence.typed.SnapshotCompleted;
import org.apache.pekko.persistence.typed.SnapshotFailed;
import org.apache.pekko.persistence.typed.javadsl.CommandHandler;
import org.apache.pekko.persistence.typed.javadsl.Effect;
import org.apache.pekko.persistence.typed.javadsl.EventHandler;
import org.apache.pekko.persistence.typed.javadsl.EventSourcedBehavior;
import org.apache.pekko.persistence.typed.javadsl.SignalHandler;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// One term of the server: rebuilds the state from the journal, persists the term's beginning, and then carries out what
/// [ServerCore] decides: persist, send, in that order. It ends when persisting fails, since its state then holds
/// decisions that the journal may lack; the next term begins with what the journal has.
///
/// Every batch is persisted, and [TermJournal] decides behind the plugin where it goes.
///
/// [ServerEntity] gives it one piece of work at a time.
final class ServerTerm extends EventSourcedBehavior<ServerTerm.Command, ServerEvent, ServerState> {
    private static final Logger LOG = LoggerFactory.getLogger(ServerTerm.class);
    /// A snapshot is taken when the events since the last one outweigh it, so that writing snapshots costs at most as much
    /// as writing events; and not before there is so much of them. Replaying as much takes less than starting a JVM.
    private static final long SNAPSHOT_AFTER_BYTES_MIN = 4 << 20;
    /// See [ServerState#isReclaiming].
    private static final long SNAPSHOT_DELAY_BYTES_MAX = 64 << 20;
    private static final int EVENT_OVERHEAD_BYTES = 100;
    /// What else an event takes in each slot's heap. Its part of a flushed sector is more than that.
    private static final int EVENT_HEAP_BYTES = 300;

    sealed interface Command extends NoSerializationVerificationNeeded {}

    private enum Begin implements Command { BEGIN }

    /// @param tick whether the leases are to be looked at as well
    record Work(List<FromMount> requests, boolean tick) implements Command {}

    /// @param failure null when the storage refuses the mount now
    private record Fenced(Fencing.Mount mount, Throwable failure) implements Command {}

    private final ActorContext<Command> context;
    private final ServerEntity.Settings settings;
    private final boolean journalBorn;
    private final AnswerLease lease;
    private final Outbox outbox;
    private final ActorRef<ServerEntity.Command> front;
    /// Where each mount's latest request came from: pushes go there.
    private final Map<Long, ActorRef<ToMount>> mounts = new HashMap<>();
    private final Set<Long> beingFenced = new HashSet<>();
    private TermJournal journal;
    /// What is being persisted.
    private TermJournal.Append appending;
    /// The state from the device, until this term has made it its own.
    private ServerState adopted;
    private ServerCore core;
    private long bytesSinceSnapshot;
    private long snapshotBytes;
    private long eventsSinceSnapshot;
    private CompletableFuture<Void> snapshotSaved = CompletableFuture.completedFuture(null);
    private volatile Optional<String> snapshotTrouble = Optional.empty();
    private final LongestStep longestStep = new LongestStep();
    private long requests;
    private long batches;

    static Behavior<Command> create(ServerEntity.Settings settings, boolean journalBorn, AnswerLease lease, Outbox outbox,
                                    ActorRef<ServerEntity.Command> front) {
        return Behaviors.setup(context -> {
            // Pekko logs each failure of a persistent actor with its stack, at every attempt; the front says it once.
            context.setLoggerName("dev.cairn.quorum.supervision");
            var term = new ServerTerm(context, settings, journalBorn, lease, outbox, front);
            return unpublished(term.apply(context));
        });
    }

    /// Pekko tells the system's event stream of every event, for projections. Nobody listens here, and each time a thread would
    /// be woken for it, in the middle of a commit. Only the Scala side has the switch.
    @SuppressWarnings("unchecked")
    private static Behavior<Command> unpublished(Behavior<Command> behavior) {
        // A trait, which Java does not know for a behavior.
        var sourced = (org.apache.pekko.persistence.typed.scaladsl.EventSourcedBehavior<Command, ServerEvent, ServerState>) (Object) behavior;
        return (Behavior<Command>) (Object) sourced.withEventPublishing(false);
    }

    private ServerTerm(ActorContext<Command> context, ServerEntity.Settings settings, boolean journalBorn,
            AnswerLease lease, Outbox outbox, ActorRef<ServerEntity.Command> front) {
        super(PersistenceId.ofUniqueId(RecordedState.persistenceId(settings.fsid())));
        this.context = context;
        this.settings = settings;
        this.journalBorn = journalBorn;
        this.lease = lease;
        this.outbox = outbox;
        this.front = front;
    }

    @Override
    public ServerState emptyState() {
        return new ServerState();
    }

    @Override
    public EventHandler<ServerState, ServerEvent> eventHandler() {
        return (state, event) -> {
            if (adopted != null) return adopted;
            state.apply(event);
            bytesSinceSnapshot += event.getSerializedSize() + EVENT_OVERHEAD_BYTES;
            eventsSinceSnapshot++;
            return state;
        };
    }

    @Override
    public boolean shouldSnapshot(ServerState state, ServerEvent event, long sequenceNr) {
        return appending.reachesSlots() && (adopted != null || snapshotSaved.isDone() && bytesSinceSnapshot > SNAPSHOT_AFTER_BYTES_MIN
                && bytesSinceSnapshot + eventsSinceSnapshot * EVENT_HEAP_BYTES > snapshotBytes
                        + (state.isReclaiming() ? SNAPSHOT_DELAY_BYTES_MAX : 0));
    }

    @Override
    public EventAdapter<ServerEvent, Object> eventAdapter() {
        return new EventAdapter<>() {
            @Override
            public Object toJournal(ServerEvent event) {
                return appending;
            }

            @Override
            public String manifest(ServerEvent event) {
                return "";
            }

            @Override
            public EventSeq<ServerEvent> fromJournal(Object stored, String manifest) {
                return EventSeq.single((ServerEvent) stored);
            }
        };
    }

    @Override
    public SnapshotAdapter<ServerState> snapshotAdapter() {
        return new SnapshotAdapter<>() {
            @Override
            public Object toJournal(ServerState state) {
                long beganNanos = System.nanoTime();
                var snapshot = state.snapshot();
                snapshotBytes = snapshot.getSerializedSize();
                bytesSinceSnapshot = eventsSinceSnapshot = 0;
                longestStep.add(beganNanos, System.nanoTime());
                if (adopted != null) return snapshot;
                snapshotSaved = new CompletableFuture<>();
                snapshotSaved.whenComplete((_, failure) -> snapshotEnded(failure));
                return new SnapshotPlugin.InBackground(snapshot, snapshotSaved);
            }

            @Override
            public ServerState fromJournal(Object from) {
                var snapshot = (ServerSnapshot) from;
                snapshotBytes = snapshot.getSerializedSize();
                return ServerState.restore(snapshot);
            }
        };
    }

    /// Runs on any thread.
    private void snapshotEnded(Throwable failure) {
        snapshotTrouble = Optional.ofNullable(failure).map(why -> "the server's snapshot could not be written: " + why.getMessage());
        snapshotTrouble.ifPresent(LOG::warn);
    }

    @Override
    public SignalHandler<ServerState> signalHandler() {
        return newSignalHandlerBuilder()
                .onSignal(RecoveryCompleted.class, (_, _) -> context.getSelf().tell(Begin.BEGIN))
                .onSignal(PostStop.class, (_, _) -> {
                    if (journal != null) journal.close();
                })
                .onSignal(SnapshotCompleted.class, (_, _) -> {
                    if (adopted != null) context.getSelf().tell(Begin.BEGIN);
                })
                .onSignal(SnapshotFailed.class, (_, failed) -> {
                    if (adopted != null) throw new JournalException("the slots cannot take over the journal from the metadata device: "
                            + failed.getFailure().getMessage(), failed.getFailure());
                    snapshotSaved.completeExceptionally(failed.getFailure());
                })
                .build();
    }

    @Override
    public CommandHandler<Command, ServerEvent, ServerState> commandHandler() {
        return (state, command) -> switch (command) {
            case Begin _ -> begin(state);
            case Work work -> work(state, work);
            case Fenced fenced -> fenced(state, fenced);
        };
    }

    private Effect<ServerEvent, ServerState> begin(ServerState state) {
        if (journal != null) return startTerm(state);
        journal = settings.journalDevices().beginTerm(settings.fsid(), lease);
        ServerState newest;
        try {
            newest = journal.recover(state, settings.devices().capacity().getFormat(), journalBorn);
        } catch (JournalException.Incomplete e) {
            front.tell(new ServerEntity.TermRefused(e.getMessage()));
            return Effect().stop();
        }
        if (newest == state) return startTerm(state);
        adopted = newest;
        appending = journal.adopt();
        var persisted = Effect().persist(appending.events());
        return appending.reachesSlots() ? persisted : persisted.thenRun(_ -> context.getSelf().tell(Begin.BEGIN));
    }

    private Effect<ServerEvent, ServerState> startTerm(ServerState state) {
        adopted = null;
        core = new ServerCore(state, ServerSettings.DEFAULT, settings.devices()::capacity, System::currentTimeMillis,
                () -> new SecureRandom().nextLong() | 1);
        if (lease == AnswerLease.ALWAYS) core.expectNoOtherSlots();
        var started = core.startTerm(settings.geometry(), settings.slot(), System.nanoTime());
        var decision = journal.outlivesDirectMounts() ? started.then(core.directMountsEnded()) : started;
        core.leasesOlderBy(lease.sinceFormerAnswers());
        return record(state, decision, false, (_, _) -> Optional.empty(), () -> {
            followLabels(state);
            // Before anything is served: a volume that has given away space must not look unborn.
            if (!journalBorn) settings.markJournalBorn().run();
            lease.renew();
            front.tell(new ServerEntity.TermBegan(context.getSelf(), status(state)));
            send(decision.sends());
        });
    }

    /// Labels of format 4 promise a journal on the device, so they change only when that has been written.
    private void followLabels(ServerState state) {
        settings.devices().follow(state.geometry());
        journal.labelsFollowed(state);
    }

    /// Runs `then` when the decision's events are durable.
    private Effect<ServerEvent, ServerState> record(ServerState state, Decision decision, boolean tick, ServerCore.Renewer meanwhile,
                                                    Runnable then) {
        outbox.beginWait(meanwhile);
        appending = journal.append(state, decision.events(), tick);
        var persisted = appending.events().isEmpty() ? Effect().none() : Effect().persist(appending.events());
        return persisted.thenRun(_ -> {
            appending.finish().run();
            core.waitedForJournal(outbox.endWait());
            then.run();
        });
    }

    private Effect<ServerEvent, ServerState> work(ServerState state, Work work) {
        long now = System.nanoTime();
        var renewer = core.renewer(now);
        var decision = Decision.NOTHING;
        boolean waits = false;
        batches++;
        for (var from : work.requests) {
            var request = from.request();
            requests++;
            boolean syncs = request.getManageCopies().getSyncJournal() || !request.getManageClients().getRevoke().isEmpty();
            if (syncs) journal.requestSync();
            waits |= syncs;
            mounts.put(request.getRid(), from.replyTo());
            decision = decision.then(core.decide(request, now));
            waits |= !decision.events().isEmpty() || !decision.fences().isEmpty();
            // Up to the first event the state is durable, so a lock need not wait for a commit that has come after it.
            if (!waits) {
                send(decision.sends());
                decision = Decision.NOTHING;
            }
        }
        if (work.tick) decision = decision.then(core.tick(now));
        decision.fences().forEach(this::fence);
        var effect = carryOut(state, decision, work.tick, renewer);
        longestStep.add(now, System.nanoTime());
        return effect;
    }

    // A second order for the same mount does no harm: the first may have failed.
    private void fence(Fencing.Mount mount) {
        // Mounts that talk to a successor seem silent to a server that was paused: it must not shut them out.
        if (lease.held() && beingFenced.add(mount.rid()))
            context.pipeToSelf(settings.fencing().refuse(mount), (_, failure) -> new Fenced(mount, failure));
    }

    private Effect<ServerEvent, ServerState> fenced(ServerState state, Fenced fenced) {
        long rid = fenced.mount.rid();
        beingFenced.remove(rid);
        if (fenced.failure != null) {
            var cause = fenced.failure instanceof CompletionException wrapped && wrapped.getCause() != null ? wrapped.getCause() : fenced.failure;
            if (!fenced.mount.askOnly()) core.notFenced(rid, cause).ifPresent(LOG::error);
            return Effect().none();
        }
        var renewer = core.renewer(System.nanoTime());
        var decision = core.shutOut(settings.fencing().shutOut()).then(core.fenced(rid));
        decision.fences().forEach(this::fence);
        if (decision.events().isEmpty()) return Effect().none();
        return record(state, decision, false, renewer, () -> {
            send(decision.sends());
            mounts.remove(rid);
        });
    }

    private Effect<ServerEvent, ServerState> carryOut(ServerState state, Decision decision, boolean tick, ServerCore.Renewer renewer) {
        return record(state, decision, tick, renewer, () -> done(state, decision, tick));
    }

    private void done(ServerState state, Decision decision, boolean tick) {
        // Before anybody hears of new blocks. A failure ends the term, and the next one begins with this.
        if (decision.events().stream().anyMatch(event -> event.hasVolumeGrown() || event.hasFormatRaised())) followLabels(state);
        send(decision.sends());
        // Nodes and operators ask as well, each time under another name.
        if (mounts.size() > state.mounts().size()) mounts.keySet().retainAll(state.mounts().keySet());
        front.tell(new ServerEntity.BatchDone(context.getSelf(),
                tick ? Optional.of(status(state)) : Optional.empty()));
    }

    private void send(List<ServerMessage> messages) {
        for (var message : messages) {
            var mount = mounts.get(message.getRid());
            // Known from before this term, and silent since: it will ask.
            if (mount != null && !journal.withholds(message)) outbox.send(wayTo(mount), message);
        }
    }

    static Consumer<ServerMessage> wayTo(ActorRef<ToMount> mount) {
        return mount.path().address().hasLocalScope() ? message -> mount.tell(new ToMount(message))
                : message -> MessageParts.split(message).forEach(part -> mount.tell(new ToMount(part)));
    }

    private ServerStatus status(ServerState state) {
        var runs = state.runs();
        var runsByLevel = new ArrayList<Integer>();
        runsByLevel.add(runs.logs().size());
        for (int level = 1; level <= runs.deepest(); level++) runsByLevel.add(runs.level(level).size());
        var space = state.report();
        return new ServerStatus(Phase.SERVING, snapshotTrouble.or(core::inTheWay), Instant.now(), state.term(), settings.slot(),
                state.mounts().size(), space, state.pools().metadataLow(state.mountCount()),
                state.writers().keySet().stream().anyMatch(rid -> state.pools().dataExhausted(HolderId.mount(rid))), core.dataComes(System.nanoTime()),
                List.copyOf(runsByLevel), runs.weight(0), state.mergeJobsOut(), requests, batches, state.limits().exceeded(),
                core.archive(System.nanoTime()), core.snapshotTrouble(System.nanoTime()), longestStep.get(), "", core.evictions(),
                state.snapshots().heldByRestores(), core.guardReport(System.nanoTime()));
    }
}
