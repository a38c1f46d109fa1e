package dev.cairn.transaction.mount;

import dev.cairn.block.DeviceGate;
import dev.cairn.block.DeviceUser;
import dev.cairn.proto.FileLockAnswer;
import dev.cairn.proto.LockFile;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.transaction.CallingThread;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ServerProtocol;
import java.security.SecureRandom;
import java.time.Duration;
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

/// The transaction coordinator of one mount: hands events to a [MountCore], which has the rules, and carries out its effects.
///
/// Its dispatcher runs it on the sender's thread ([CallingThread]): nothing here may block.
public final class Coordinator {
    public sealed interface Command permits MountEvent, Internal {}

    /// Commits everything done so far (fsync, sync, umount). `done` is called once, with null or the error, when all of it is durable.
    public record Commit(Consumer<Errno> done) implements MountEvent {}

    /// Which of these inodes without a name are in use on other machines, which then delete them.
    public record FindUsers(long[] inos, Consumer<long[]> then) implements MountEvent {}

    /// A program locks bytes of a file, or unlocks them. `then` gets null when the mount ends before the server has answered.
    public record FileLocking(LockFile request, Consumer<FileLockAnswer> then) implements MountEvent {}

    /// Asks the server for an answer that may come late. `then` gets null when the mount ends before.
    ///
    /// @param body a request with only its body set
    public record Ask(ServerRequest body, Consumer<ServerReply> then) implements MountEvent {}

    /// See [LockFile#getWaiter].
    public record StopWaiting(long waiter) implements MountEvent {}

    /// A caller has been killed. Its request for a file lock ends, and so do cancelled operations that wait for the server or a lock.
    public record Cancel(long waiter) implements MountEvent {}

    /// Commits, says farewell to the server; `done` as for [Commit]. No operation may come any more.
    public record Stop(Consumer<Errno> done) implements MountEvent {}

    sealed interface Internal extends Command {}
    private record ServerListed(Receptionist.Listing listing, long fsid) implements Internal {}
    /// What a mount has begun comes back to it, also when there is another one by then.
    private record ForMount(Mount mount, MountEvent event) implements Internal {}

    private static final Duration TICK = Duration.ofMillis(250);

    private final ActorContext<Command> context;
    private final LongFunction<MountSettings> settingsOf;
    private final DeviceGate metadata, data;
    private final Supplier<CompletionStage<Void>> letIn;
    private final ScheduledExecutorService soon;
    private final Consumer<MountStatus> status;
    private final ActorRef<ServerProtocol.ToMount> replies;
    private Mount mount;
    private ActorRef<ServerProtocol.FromMount> server;
    private boolean stopped;

    /// @param settings of a mount with this rid: one that was given up goes on with another
    /// @param letIn    see [MountClient.Options]
    /// @param soon     for waits far below the tick of Pekko's timers; nothing in it blocks
    /// @param status   told some times a second
    static Behavior<Command> create(long fsid, LongFunction<MountSettings> settings, DeviceGate metadata, DeviceGate data,
                                    Supplier<CompletionStage<Void>> letIn, ScheduledExecutorService soon, Consumer<MountStatus> status) {
        return Behaviors.setup(context -> Behaviors.withTimers(timers -> {
            timers.startTimerWithFixedDelay(new MountEvent.Tick(), TICK);
            var coordinator = new Coordinator(context, fsid, settings, metadata, data, letIn, soon, status);
            coordinator.mount.take(new MountEvent.Start(0));
            return Behaviors.receiveMessage(coordinator::on);
        }));
    }

    private Coordinator(ActorContext<Command> context, long fsid, LongFunction<MountSettings> settings, DeviceGate metadata, DeviceGate data,
                        Supplier<CompletionStage<Void>> letIn, ScheduledExecutorService soon, Consumer<MountStatus> status) {
        this.context = context;
        this.settingsOf = settings;
        this.metadata = metadata;
        this.data = data;
        this.letIn = letIn;
        this.soon = soon;
        this.status = status;
        replies = context.messageAdapter(ServerProtocol.ToMount.class, m -> new MountEvent.Heard(m.message()));
        var listings = context.messageAdapter(Receptionist.Listing.class, listing -> new ServerListed(listing, fsid));
        context.getSystem().receptionist().tell(Receptionist.subscribe(ServerProtocol.serviceKey(fsid), listings));
        mount = new Mount();
    }

    private Behavior<Command> on(Command command) {
        switch (command) {
            case Operation operation -> mount.take(operation);
            case ForMount(var addressee, var event) -> addressee.take(event);
            case Stop(var done) -> mount.take(new Stop(outcome -> {
                stopped = true;
                done.accept(outcome);
            }));
            case MountEvent.Tick tick -> {
                mount.take(tick);
                status.accept(mount.core.status(System.nanoTime()));
            }
            case MountEvent event -> mount.take(event);
            case ServerListed listed -> listed.listing.getServiceInstances(ServerProtocol.serviceKey(listed.fsid)).stream()
                    .findFirst().ifPresent(found -> {
                        server = found;
                        mount.take(new MountEvent.Connected());
                    });
        }
        // Not `this`: Pekko would wrap it up anew, for each message, in what supervises it.
        return stopped ? Behaviors.stopped() : Behaviors.same();
    }

    /// One core, under a rid of its own.
    private final class Mount {
        private final DeviceUser caller = new DeviceUser(new SecureRandom().nextLong(), MountClient.EPOCH);
        private final MountSettings settings = settingsOf.apply(caller.rid());
        private final MountCore core = new MountCore(settings, this::later, System.nanoTime());

        void take(MountEvent event) {
            var effects = core.on(event, System.nanoTime());
            // The threads of a mount that has stopped take no more work.
            for (int i = 0; i < effects.size() && !stopped; i++) {
                try {
                    carryOut(effects.get(i));
                } catch (RuntimeException e) {
                    later(new MountEvent.Broken(e));
                }
            }
        }

        private void later(MountEvent event) {
            CallingThread.tell(context.getSelf(), new ForMount(this, event));
        }

        private void carryOut(MountEffect effect) {
            switch (effect) {
                case MountEffect.Send(var request) -> {
                    if (server != null) server.tell(new ServerProtocol.FromMount(request, replies));
                }
                case MountEffect.After(var time, var then) -> soon.schedule(() -> later(then), time.toNanos(), TimeUnit.NANOSECONDS);
                case MountEffect.Load(var needs, var then) -> settings.cache().load(needs, settings.io(), result -> later(then.apply(result)));
                // The thread that has written may do all that follows, however long it takes.
                case MountEffect.WriteCommit commit -> CommitWriter.start(settings, commit,
                        written -> CallingThread.tellWaiting(context.getSelf(), new ForMount(this, written)));
                case MountEffect.Merge(var job) -> MergeWorker.start(settings, job, this::later);
                case MountEffect.Discard(var blocks) -> data.discard(caller, blocks, () -> later(new MountEvent.Discarded(blocks)));
                case MountEffect.ForgoDiscard _ -> data.forgoDiscard(caller);
                case MountEffect.DeferDiscards _ -> data.fsynced();
                case MountEffect.EndDiscards(var then) -> data.endDiscards(caller, () -> later(then));
                case MountEffect.MountAgain(var operations) -> {
                    var next = mount = new Mount();
                    operations.forEach(next::take);
                    // The server takes the next registration as the proof that nothing of this mount is written any more.
                    metadata.fence(caller.rid(), Long.MAX_VALUE).thenCombine(data.fence(caller.rid(), Long.MAX_VALUE), (_, _) -> caller)
                            .thenCompose(_ -> letIn.get()).thenRun(() -> next.later(new MountEvent.Start(caller.rid())));
                }
            }
        }
    }
}
