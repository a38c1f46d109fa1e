package dev.cairn.quorum;

import dev.cairn.util.Threads;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.apache.pekko.actor.ActorRef;
import org.apache.pekko.actor.ExtendedActorSystem;
import org.apache.pekko.actor.PoisonPill;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.Props;
import org.apache.pekko.actor.typed.javadsl.Adapter;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Sees an actor system to its end, in bounded time.
///
/// Pekko 1.7.0's remoting waits for all its streams without a limit, and a TLS stream may stay open for ever when the other side is
/// silent. So the streams that are left after a short grace are aborted.
public final class Termination {
    /// The path of the actors that run the streams.
    public static final String STREAMS = "/system/Materializers/*/*";

    private static final Logger LOG = LoggerFactory.getLogger(Termination.class);
    /// Remoting takes up to a second to flush its last messages.
    private static final Duration GRACE = Duration.ofMillis(1_500);
    private static final Duration ENDED_WITHIN = GRACE.multipliedBy(9);

    private Termination() {}

    /// Completes `begun` when the system's user guardian has stopped. That is the first step of a termination, whoever asked for it.
    public static void watch(ActorSystem<?> system, CompletableFuture<Void> begun) {
        var guardian = Adapter.toTyped(((ExtendedActorSystem) system.classicSystem()).guardian());
        system.systemActorOf(Behaviors.<String>setup(context -> {
            context.watchWith(guardian, "stopped");
            return Behaviors.receiveMessage(_ -> {
                begun.complete(null);
                return Behaviors.stopped();
            });
        }), "termination-watch", Props.empty());
        system.getWhenTerminated().whenComplete((_, _) -> begun.complete(null));
    }

    /// Terminates the system, unless that has begun, and waits for its end.
    public static void finish(ActorSystem<?> system) {
        system.terminate();
        var ended = system.getWhenTerminated().toCompletableFuture();
        // This goes on after the wait. A stream that is left would keep the other slots' connections away from the next system.
        Threads.start("actor-system-end", () -> {
            while (!Threads.await(ended, GRACE)) {
                LOG.debug("aborting the streams of actor system {}", system.name());
                system.classicSystem().actorSelection(STREAMS).tell(PoisonPill.getInstance(), ActorRef.noSender());
            }
        });
        if (!Threads.await(ended, ENDED_WITHIN)) {
            LOG.warn("actor system {} did not end in time; the node goes on without it, and nothing is lost", system.name());
        }
    }
}
