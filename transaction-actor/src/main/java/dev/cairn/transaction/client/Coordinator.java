package dev.cairn.transaction.client;

import dev.cairn.allocator.Allocator;
import dev.cairn.allocator.AllocatorEvent;
import dev.cairn.block.CallingThread;
import dev.cairn.block.DeviceGate;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.DeviceUser;
import dev.cairn.replication.io.CopyWorker;
import dev.cairn.transaction.ServerProtocol;
import dev.cairn.transaction.mount.CommitWriter;
import dev.cairn.transaction.mount.MergeWorker;
import dev.cairn.transaction.mount.MountCore;
import dev.cairn.transaction.mount.MountEffect;
import dev.cairn.transaction.mount.MountEvent;
import dev.cairn.transaction.mount.MountSettings;
import dev.cairn.transaction.mount.MountStatus;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.LongFunction;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.DispatcherSelector;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.receptionist.Receptionist;

/// The transaction coordinator of one mount: hands events to a [MountCore], which has the rules, and carries out its effects.
///
/// Its dispatcher runs it on the sender's thread ([CallingThread]): nothing here may block.
final class Coordinator {
    sealed interface Command {}

    /// For whichever mount there is.
    record Submitted(MountEvent event) implements Command {}

    private record ServerListed(Receptionist.Listing listing) implements Command {}
    /// What a mount has begun comes back to it, also when there is another one by then.
    private record ForMount(Mount mount, MountEvent event) implements Command {}

    private static final Duration TICK = Duration.ofMillis(250);

    private final ActorContext<Command> context;
    private final LongFunction<MountSettings> settingsOf;
    private final MountClient.Options options;
    private final ScheduledExecutorService soon;
    private final Executor copying;
    private final Consumer<MountStatus> status;
    private final ActorRef<ServerProtocol.ToMount> replies;
    private Mount mount;
    private ActorRef<ServerProtocol.FromMount> server;
    private boolean serving, stopped;

    /// @param settings of a mount with this rid: one that was given up goes on with another
    /// @param soon     for waits far below the tick of Pekko's timers; nothing in it blocks
    /// @param copying  runs copy jobs
    /// @param status   told some times a second
    static Behavior<Command> create(MountClient.Options options, LongFunction<MountSettings> settings, ScheduledExecutorService soon, Executor copying,
                                    Consumer<MountStatus> status) {
        return Behaviors.setup(context -> Behaviors.withTimers(timers -> {
            timers.startTimerWithFixedDelay(new Submitted(new MountEvent.Tick()), TICK);
            var coordinator = new Coordinator(context, options, settings, soon, copying, status);
            coordinator.mount.take(new MountEvent.Start(0));
            return Behaviors.receiveMessage(coordinator::on);
        }));
    }

    private Coordinator(ActorContext<Command> context, MountClient.Options options, LongFunction<MountSettings> settings,
                        ScheduledExecutorService soon, Executor copying, Consumer<MountStatus> status) {
        this.context = context;
        this.settingsOf = settings;
        this.options = options;
        this.soon = soon;
        this.copying = copying;
        this.status = status;
        replies = context.messageAdapter(ServerProtocol.ToMount.class, m -> new Submitted(new MountEvent.Heard(m.message())));
        var listings = context.messageAdapter(Receptionist.Listing.class, ServerListed::new);
        context.getSystem().receptionist().tell(Receptionist.subscribe(ServerProtocol.serviceKey(options.fsid()), listings));
        mount = new Mount();
    }

    private Behavior<Command> on(Command command) {
        switch (command) {
            case ForMount(var addressee, var event) -> addressee.take(event);
            case Submitted(MountEvent.Stop(var done)) -> mount.take(new MountEvent.Stop(outcome -> {
                stopped = true;
                mount.discards.close();
                done.accept(outcome);
            }));
            case Submitted(MountEvent.Tick tick) -> {
                mount.take(tick);
                publishStatus();
            }
            case Submitted(var event) -> mount.take(event);
            case ServerListed listed -> listed.listing.getServiceInstances(ServerProtocol.serviceKey(options.fsid())).stream()
                    .findFirst().ifPresent(found -> {
                        server = found;
                        mount.take(new MountEvent.Connected());
                    });
        }
        // Without waiting for a tick: a node that says it is ready must not report that it has no server.
        if (!serving && (command instanceof ForMount || command instanceof Submitted(MountEvent.Heard _))) {
            publishStatus();
        }
        // Not `this`: Pekko would wrap it up anew, for each message, in what supervises it.
        return stopped ? Behaviors.stopped() : Behaviors.same();
    }

    private void publishStatus() {
        var now = mount.core.status(System.nanoTime());
        serving = now.serving();
        status.accept(now);
    }

    /// One core and its allocator, under a rid of their own.
    private final class Mount {
        private final DeviceUser caller = new DeviceUser(new SecureRandom().nextLong(), MountClient.EPOCH);
        private final MountSettings settings = settingsOf.apply(caller.rid());
        private final MountCore core = new MountCore(settings, this::later, System.nanoTime());
        /// Paces the discards of the data space as a whole. Each piece then goes to the devices of its copies.
        private final DeviceGate discards = DeviceGate.start(context.getSystem(), settings.chunkIo().device(Role.DATA));
        private final ActorRef<AllocatorEvent> allocator = context.spawn(Allocator.create(discards, caller,
                message -> later(new MountEvent.FromAllocator(message)), cause -> later(new MountEvent.Broken(cause))),
                "allocator-%016x".formatted(caller.rid()),
                DispatcherSelector.sameAsParent().withMailboxFromConfig("cairn.mailbox.allocator"));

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
                case MountEffect.Copy(var job, long term) -> copying.execute(
                        () -> later(new MountEvent.CopyEnded(CopyWorker.run(settings.chunkIo(), job, term))));
                case MountEffect.Settle(var then) -> CommitWriter.settle(settings, () -> later(then));
                // The farewell follows, and gives the mount's blocks to others.
                case MountEffect.ToAllocator(AllocatorEvent.Stop stop) -> settings.io().execute(() -> {
                    settings.data().close();
                    allocator.tell(stop);
                });
                case MountEffect.ToAllocator(var event) -> allocator.tell(event);
                case MountEffect.MountAgain(var operations, var leaseLeft) -> {
                    context.stop(allocator);
                    var next = mount = new Mount();
                    operations.forEach(next::take);
                    var leaseEnded = new CompletableFuture<Void>().completeOnTimeout(null, leaseLeft.toNanos(), TimeUnit.NANOSECONDS);
                    // The server takes the next registration as the proof that nothing of this mount is written any more.
                    discards.fence(caller.rid(), Long.MAX_VALUE).thenCombine(options.fence().apply(caller.rid()), (_, _) -> caller)
                            .thenCompose(_ -> options.letIn().get()).thenAcceptBoth(leaseEnded,
                                    (_, _) -> next.later(new MountEvent.Start(caller.rid())));
                    discards.close();
                }
            }
        }
    }
}
