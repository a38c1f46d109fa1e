package dev.cairn.quorum.server;

import dev.cairn.proto.VolumeGeometry;
import dev.cairn.quorum.QuorumException;
import dev.cairn.quorum.journal.JournalException;
import dev.cairn.quorum.server.ServerStatus.Phase;
import dev.cairn.quorum.server.decision.Fencing;
import dev.cairn.quorum.server.decision.ServerSettings;
import dev.cairn.quorum.server.persistence.AnswerLease;
import dev.cairn.quorum.server.persistence.JournalStore;
import dev.cairn.transaction.ServerProtocol;
import dev.cairn.transaction.ServerProtocol.FromMount;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Consumer;
import org.apache.pekko.actor.Cancellable;
import org.apache.pekko.actor.NoSerializationVerificationNeeded;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.ChildFailed;
import org.apache.pekko.actor.typed.DispatcherSelector;
import org.apache.pekko.actor.typed.PostStop;
import org.apache.pekko.actor.typed.Terminated;
import org.apache.pekko.actor.typed.javadsl.AbstractBehavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.Receive;
import org.apache.pekko.actor.typed.javadsl.TimerScheduler;
import org.apache.pekko.actor.typed.receptionist.Receptionist;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// The front of a volume's server: collects what mounts ask while the journal is busy with the batch before, hands it to
/// the running [ServerTerm], and starts a new term when one has ended.
///
///     STARTING --term recovered and persisted--> SERVING --journal failed, or a bug--> STARTING (after a pause)
///     STARTING --the journal is not the volume's--> REFUSED
///
/// Mounts find it at the receptionist only while it is SERVING. What arrives at another time is dropped: mounts repeat
/// their requests to every server that appears.
public final class ServerEntity extends AbstractBehavior<ServerEntity.Command> {
    private static final Logger LOG = LoggerFactory.getLogger(ServerEntity.class);
    /// Requests that share a journal entry. More gains nothing, and the entry is bounded.
    private static final int BATCH_REQUESTS_MAX = 256, BATCH_BYTES_MAX = 1 << 20;
    /// A reader's request does not join a longer queue.
    private static final int READERS_WAITING_MAX = 4096;
    private static final Duration PAUSE_MIN = Duration.ofMillis(100), PAUSE_MAX = Duration.ofSeconds(5);
    /// After somebody else has taken over: time enough to hear that this slot was taken for dead, and to end. A slot whose server
    /// keeps taking the journal back leaves its cluster.
    private static final Duration PAUSE_SUPERSEDED = Duration.ofSeconds(2);

    /// All stay within one JVM: mounts on other nodes send [FromMount].
    public sealed interface Command extends NoSerializationVerificationNeeded {}

    /// For the hand-over to another node and for the node's end.
    public enum Stop implements Command { STOP }

    private record Arrived(FromMount message) implements Command {}

    private enum Timer implements Command { TICK, RESTART }

    /// The term is persisted: requests may come.
    record TermBegan(ActorRef<ServerTerm.Command> term, ServerStatus status) implements Command {}

    /// The batch is persisted and answered.
    record BatchDone(ActorRef<ServerTerm.Command> term, Optional<ServerStatus> status) implements Command {}

    record TermRefused(String why) implements Command {}

    /// @param geometry        as the labels have it
    /// @param devices         hear what the journal says about the volume's size
    /// @param journalDevices  hold the journal from format 4 on, and its mark before
    /// @param slot            number of the slot that this node takes
    /// @param journalBorn     what the volume's label says: its journal has held the volume's first event
    /// @param markJournalBorn writes that into the label; called on the term's thread once the event is persisted
    public record Settings(VolumeGeometry geometry, DeviceSizes devices, JournalStore journalDevices, int slot, boolean journalBorn,
            Runnable markJournalBorn, Fencing fencing) {
        public Settings {
            Objects.requireNonNull(geometry);
            Objects.requireNonNull(devices);
            Objects.requireNonNull(markJournalBorn);
            Objects.requireNonNull(fencing);
        }

        public long fsid() {
            return geometry.getFsid();
        }
    }

    private final Settings settings;
    private final AnswerLease lease;
    private final Consumer<ServerStatus> listener;
    private final TimerScheduler<Command> timers;
    private final ActorRef<FromMount> ingress;
    private final FailedTerms failedTerms = new FailedTerms();
    private final ArrayDeque<FromMount> waiting = new ArrayDeque<>();
    private ActorRef<ServerTerm.Command> term;
    /// Of the running term; null between terms. The ingress reads it on other threads.
    private volatile Outbox outbox;
    /// Not a timer of this actor, whose thread may be inside the journal's flush.
    private Optional<Cancellable> renewing = Optional.empty();
    private ServerStatus status;
    /// Set by the first term that marks the label: a later one in this process must not be taken in by the old answer.
    private boolean journalBorn;
    private boolean busy;
    private boolean tickDue;
    private Duration pause = PAUSE_MIN;
    private int terms;

    /// The actor that this makes only passes on: sharding knows no dispatcher for the server, which has to run on the commits' threads.
    ///
    /// @param listener hears of every [ServerStatus], on the entity's thread: must not block
    public static Behavior<Command> create(Settings settings, AnswerLease lease, Consumer<ServerStatus> listener) {
        Behavior<Command> entity = Behaviors.setup(context ->
                Behaviors.withTimers(timers -> new ServerEntity(context, timers, settings, lease, listener)));
        return Behaviors.setup(context -> {
            var started = context.spawn(entity, "server", DispatcherSelector.fromConfig("cairn.waiting-dispatcher"));
            context.watch(started);
            return Behaviors.receive(Command.class)
                    .onMessage(Command.class, command -> {
                        started.tell(command);
                        return Behaviors.same();
                    })
                    .onSignal(ChildFailed.class, failed -> {
                        throw new QuorumException("the server failed: " + failed.cause().getMessage(), failed.cause());
                    })
                    .onSignal(Terminated.class, _ -> Behaviors.stopped())
                    .build();
        });
    }

    private ServerEntity(ActorContext<Command> context, TimerScheduler<Command> timers, Settings settings, AnswerLease lease,
            Consumer<ServerStatus> listener) {
        super(context);
        this.settings = settings;
        this.lease = lease;
        this.listener = listener;
        this.timers = timers;
        this.journalBorn = settings.journalBorn;
        var self = context.getSelf();
        // On a dispatcher that never waits for the journal.
        this.ingress = context.spawn(Behaviors.<FromMount>receiveMessage(from -> {
            var current = outbox;
            if (current != null && from.request().hasRenewLease()) current.renewalArrived(ServerTerm.wayTo(from.replyTo()), from.request());
            self.tell(new Arrived(from));
            return Behaviors.same();
        }), "ingress", DispatcherSelector.fromConfig("cairn.calling-thread-dispatcher"));
        publish(ServerStatus.of(Phase.STARTING, Optional.empty(), settings.slot));
        startTerm();
    }

    @Override
    public Receive<Command> createReceive() {
        return newReceiveBuilder()
                .onMessage(Arrived.class, this::arrived)
                .onMessage(BatchDone.class, this::batchDone)
                .onMessage(TermBegan.class, this::termBegan)
                .onMessage(TermRefused.class, this::termRefused)
                .onMessageEquals(Timer.TICK, this::tick)
                .onMessageEquals(Timer.RESTART, this::restartTerm)
                .onMessageEquals(Stop.STOP, Behaviors::stopped)
                .onSignal(ChildFailed.class, failed -> termEnded(failed.getRef(), failed.cause()))
                .onSignal(Terminated.class, ended -> termEnded(ended.getRef(), null))
                .onSignal(PostStop.class, _ -> stopped())
                .build();
    }

    /// The wait ends within half a minute, because a slot gives up a cluster that has no majority behind it.
    private Behavior<Command> restartTerm() {
        if (lease.mayClaimAgain()) return startTerm();
        timers.startSingleTimer(Timer.RESTART, PAUSE_MIN);
        return this;
    }

    private Behavior<Command> startTerm() {
        busy = true;
        lease.takeLost();     // of the term before
        outbox = new Outbox(lease, System::nanoTime);
        term = getContext().spawn(ServerTerm.create(settings, journalBorn, lease, outbox, getContext().getSelf()),
                "term-" + ++terms,
                DispatcherSelector.sameAsParent().withMailboxFromConfig("cairn.mailbox.server"));
        getContext().watch(term);
        return this;
    }

    private Behavior<Command> termBegan(TermBegan began) {
        if (!began.term.equals(term)) return this;
        journalBorn = true;
        busy = false;
        pause = PAUSE_MIN;
        LOG.info("the server of volume {} serves, term {}", "%016x".formatted(settings.fsid()), began.status.term());
        publish(began.status);
        getContext().getSystem().receptionist().tell(Receptionist.register(
                ServerProtocol.serviceKey(settings.fsid()), ingress));
        var tick = ServerSettings.DEFAULT.tick();
        timers.startTimerWithFixedDelay(Timer.TICK, tick);
        var ofTerm = outbox;
        renewing = Optional.of(getContext().getSystem().scheduler().scheduleWithFixedDelay(tick, tick, () -> {
            lease.renew();
            ofTerm.flush();
        }, getContext().getSystem().executionContext()));
        next();
        return this;
    }

    private Behavior<Command> termRefused(TermRefused refused) {
        if (status.phase() != Phase.REFUSED) LOG.error(refused.why);
        publish(ServerStatus.of(Phase.REFUSED, Optional.of(refused.why), settings.slot));
        return this;
    }

    /// What it had decided but not persisted is forgotten; what the journal has, the next term finds.
    private Behavior<Command> termEnded(ActorRef<?> ended, Throwable cause) {
        if (term == null || !ended.equals(term)) return this;
        term = null;
        waiting.clear();
        timers.cancel(Timer.TICK);
        stopRenewing();
        if (status.phase() == Phase.SERVING) getContext().getSystem().receptionist().tell(Receptionist.deregister(
                ServerProtocol.serviceKey(settings.fsid()), ingress));
        if (status.phase() == Phase.REFUSED) {
            // Another slot may have the journal, and bring it when it comes: see the journal's package.
            if (lease != AnswerLease.ALWAYS) timers.startSingleTimer(Timer.RESTART, PAUSE_MAX);
            return this;
        }
        var reason = reason(cause);
        var why = reason == null ? "the server's term ended" : reason instanceof JournalException ? reason.getMessage() : reason.toString();
        boolean superseded = reason instanceof JournalException.Superseded;
        if (!superseded && status.phase() == Phase.SERVING) failedTerms.add(why, System.nanoTime());
        if (superseded) LOG.warn("the server has moved to another slot: {}", why);
        // Said once and not at every attempt: a full disk may stay full for a day.
        else if (!status.problem().equals(Optional.of(why)))
            LOG.error("the server of volume {} keeps failing to start: {}", "%016x".formatted(settings.fsid()), why,
                    reason instanceof JournalException ? null : cause);
        publish(ServerStatus.of(Phase.STARTING, superseded ? Optional.empty() : Optional.of(why), settings.slot));
        timers.startSingleTimer(Timer.RESTART, superseded ? PAUSE_SUPERSEDED : pause);
        pause = pause.multipliedBy(2).compareTo(PAUSE_MAX) > 0 ? PAUSE_MAX : pause.multipliedBy(2);
        return this;
    }

    /// Persistence wraps what went wrong; the innermost one names the file, the disk or the bug.
    private static Throwable reason(Throwable cause) {
        var reason = cause;
        while (reason != null && !(reason instanceof JournalException) && reason.getCause() != null && reason.getCause() != reason) reason = reason.getCause();
        return reason;
    }

    private Behavior<Command> arrived(Arrived arrived) {
        if (status.phase() != Phase.SERVING) {
            LOG.debug("a request came while the server is {}", status.phase());
            return this;
        }
        // The mount repeats it. The outbox has noted a renewal already, and forgets it only with the answer.
        var request = arrived.message.request();
        if (request.getOfReader() && !request.hasRenewLease() && waiting.size() >= READERS_WAITING_MAX) return this;
        waiting.add(arrived.message);
        next();
        return this;
    }

    private Behavior<Command> tick() {
        // With nothing to write it would not hear of it, and answer nobody for ever.
        if (term != null && lease.takeLost()) {
            getContext().stop(term);
            return termEnded(term, new JournalException.Superseded("the journal has not renewed its lease"));
        }
        tickDue = true;
        next();
        return this;
    }

    private Behavior<Command> batchDone(BatchDone done) {
        if (!done.term.equals(term)) return this;
        busy = false;
        done.status.ifPresent(this::publish);
        next();
        return this;
    }

    private void next() {
        if (busy || term == null || waiting.isEmpty() && !tickDue) return;
        List<FromMount> batch = new ArrayList<>(Math.min(waiting.size(), BATCH_REQUESTS_MAX));
        int bytes = 0;
        while (!waiting.isEmpty() && batch.size() < BATCH_REQUESTS_MAX && bytes < BATCH_BYTES_MAX) {
            bytes += waiting.peek().request().getSerializedSize();
            batch.add(waiting.poll());
        }
        busy = true;
        term.tell(new ServerTerm.Work(batch, tickDue));
        tickDue = false;
    }

    private void stopRenewing() {
        renewing.ifPresent(Cancellable::cancel);
        outbox = null;
    }

    private Behavior<Command> stopped() {
        stopRenewing();
        publish(ServerStatus.of(Phase.STOPPED, Optional.empty(), settings.slot));
        return this;
    }

    private void publish(ServerStatus newest) {
        status = newest;
        listener.accept(newest.withRestarts(newest.phase() == Phase.STOPPED ? "" : failedTerms.trouble(System.nanoTime())));
    }
}
