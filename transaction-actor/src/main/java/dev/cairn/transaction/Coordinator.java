package dev.cairn.transaction;

import dev.cairn.block.Caller;
import dev.cairn.block.DeviceGate;
import dev.cairn.block.Extent;
import dev.cairn.proto.FileLockAnswer;
import dev.cairn.proto.LockFile;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.LongFunction;
import java.util.function.Supplier;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.receptionist.Receptionist;

/// The transaction coordinator of one mount: the mailbox, timers and addresses of a [MountCore], which has the rules.
///
/// Its dispatcher runs it on the sender's thread ([CallingThread]): nothing here may block.
public final class Coordinator {
    public sealed interface Command permits Operation, Commit, FindUsers, FileLocking, Ask, StopWaiting, Cancel, Stop, Internal {}

    /// See [MountCore#commit].
    public record Commit(Consumer<Errno> done) implements Command {}

    /// See [MountCore#findUsers].
    public record FindUsers(long[] inos, Consumer<long[]> then) implements Command {}

    /// See [MountCore#lockFile].
    public record FileLocking(LockFile request, Consumer<FileLockAnswer> then) implements Command {}

    /// See [MountCore#ask].
    public record Ask(ServerRequest body, Consumer<ServerReply> then) implements Command {}

    /// See [MountCore#stopWaiting].
    public record StopWaiting(long waiter) implements Command {}

    /// See [MountCore#cancel].
    public record Cancel(long waiter) implements Command {}

    /// See [MountCore#stop].
    public record Stop(Consumer<Errno> done) implements Command {}

    sealed interface Internal extends Command {}
    private record ServerListed(Receptionist.Listing listing, long fsid) implements Internal {}
    private record FromServer(ServerMessage message) implements Internal {}
    private record Step(MountCore core, Runnable step) implements Internal {}
    private enum Timer implements Internal { TICK }

    private static final Duration TICK = Duration.ofMillis(250);

    private final ActorContext<Command> context;
    private final LongFunction<MountSettings> settings;
    private final DeviceGate metadata, data;
    private final Supplier<CompletionStage<Void>> letIn;
    private final ScheduledExecutorService soon;
    private final Consumer<MountStatus> status;
    private final ActorRef<ServerProtocol.ToMount> replies;
    private MountCore core;
    private ActorRef<ServerProtocol.FromMount> server;
    private boolean stopped;

    /// @param settings of a mount with this rid: one that was given up goes on with another
    /// @param letIn    see [MountClient.Options]
    /// @param soon     for waits far below the tick of Pekko's timers; nothing in it blocks
    /// @param status   told some times a second
    static Behavior<Command> create(long fsid, LongFunction<MountSettings> settings, DeviceGate metadata, DeviceGate data,
                                    Supplier<CompletionStage<Void>> letIn, ScheduledExecutorService soon, Consumer<MountStatus> status) {
        return Behaviors.setup(context -> Behaviors.withTimers(timers -> {
            timers.startTimerWithFixedDelay(Timer.TICK, TICK);
            var coordinator = new Coordinator(context, fsid, settings, metadata, data, letIn, soon, status);
            coordinator.mount(List.of()).start();
            return Behaviors.receiveMessage(coordinator::on);
        }));
    }

    private Coordinator(ActorContext<Command> context, long fsid, LongFunction<MountSettings> settings, DeviceGate metadata, DeviceGate data,
                        Supplier<CompletionStage<Void>> letIn, ScheduledExecutorService soon, Consumer<MountStatus> status) {
        this.context = context;
        this.settings = settings;
        this.metadata = metadata;
        this.data = data;
        this.letIn = letIn;
        this.soon = soon;
        this.status = status;
        replies = context.messageAdapter(ServerProtocol.ToMount.class, m -> new FromServer(m.message()));
        var listings = context.messageAdapter(Receptionist.Listing.class, listing -> new ServerListed(listing, fsid));
        context.getSystem().receptionist().tell(Receptionist.subscribe(ServerProtocol.serviceKey(fsid), listings));
    }

    /// It has to be started; operations wait until then.
    private MountCore mount(List<Operation> operations) {
        long rid = new SecureRandom().nextLong();
        var surroundings = new Outside(rid);
        core = surroundings.core = new MountCore(settings.apply(rid), surroundings);
        operations.forEach(core::run);
        return core;
    }

    private Behavior<Command> on(Command command) {
        switch (command) {
            case Operation operation -> core.run(operation);
            case Commit commit -> core.commit(commit.done);
            case FindUsers find -> core.findUsers(find.inos, find.then);
            case FileLocking locking -> core.lockFile(locking.request, locking.then);
            case Ask ask -> core.ask(ask.body, ask.then);
            case StopWaiting stop -> core.stopWaiting(stop.waiter);
            case Cancel cancel -> core.cancel(cancel.waiter);
            case Stop stop -> core.stop(outcome -> {
                stopped = true;
                stop.done.accept(outcome);
            });
            case Step step -> step.core.guarded("a step", step.step);
            case FromServer from -> core.heard(from.message);
            case ServerListed listed -> listed.listing.getServiceInstances(ServerProtocol.serviceKey(listed.fsid)).stream()
                    .findFirst().ifPresent(found -> {
                        server = found;
                        core.connected();
                    });
            case Timer.TICK -> {
                core.tick();
                status.accept(core.status());
            }
        }
        // Not `this`: Pekko would wrap it up anew, for each message, in what supervises it.
        return stopped ? Behaviors.stopped() : Behaviors.same();
    }

    /// What one core needs. What it has begun comes back to it, also when there is another one by then.
    private final class Outside implements Surroundings {
        private final Caller caller;
        private MountCore core;

        Outside(long rid) {
            caller = new Caller(rid, MountClient.EPOCH);
        }

        @Override
        public long nanoTime() {
            return System.nanoTime();
        }

        @Override
        public void later(Runnable step) {
            CallingThread.tell(context.getSelf(), new Step(core, step));
        }

        @Override
        public void laterAfterCommit(Runnable step) {
            CallingThread.tellWaiting(context.getSelf(), new Step(core, step));
        }

        @Override
        public Runnable after(Duration time, Runnable step) {
            var timer = soon.schedule(() -> later(step), time.toNanos(), TimeUnit.NANOSECONDS);
            return () -> timer.cancel(false);
        }

        @Override
        public void send(ServerRequest request) {
            if (server != null) server.tell(new ServerProtocol.FromMount(request, replies));
        }

        // The server takes the next registration as the proof that nothing of this mount is written any more.
        @Override
        public void givenUp(List<Operation> operations) {
            var next = mount(operations);
            metadata.fence(caller.rid(), Long.MAX_VALUE).thenCombine(data.fence(caller.rid(), Long.MAX_VALUE), (_, _) -> caller).thenCompose(_ -> letIn.get())
                    .thenRun(() -> CallingThread.tell(context.getSelf(), new Step(next, () -> next.startInsteadOf(caller.rid()))));
        }

        @Override
        public void discard(List<Extent> freed, Runnable then) {
            data.discard(caller, freed, then);
        }

        @Override
        public void forgoDiscard() {
            data.forgoDiscard(caller);
        }

        @Override
        public void fsynced() {
            data.fsynced();
        }

        @Override
        public void endDiscards(Runnable then) {
            data.endDiscards(caller, then);
        }
    }
}
