package dev.cairn.tier.agent;

import com.typesafe.config.ConfigFactory;
import dev.cairn.tier.Core;
import dev.cairn.util.Threads;
import java.io.IOException;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.Props;
import org.apache.pekko.actor.typed.javadsl.Behaviors;

/// The actors of an agent. Each holds one [Core], and hands the core's effects to threads beside the dispatcher, since they block.
/// The first effect that fails ends them all: a service manager then starts the agent again.
public final class Actors implements AutoCloseable {
    private static final Duration TICK = Duration.ofMillis(250);
    private static final String SETTINGS = """
            pekko.actor.provider = local
            pekko.actor.default-dispatcher.fork-join-executor { parallelism-min = 1, parallelism-max = 1 }
            pekko { daemonic = on, loglevel = WARNING, log-dead-letters = off, jvm-shutdown-hooks = off }
            pekko.scheduler.tick-duration = 50ms
            """;

    private final ActorSystem<Void> system = ActorSystem.create(Behaviors.empty(), "tier",
            ConfigFactory.parseString(SETTINGS).withFallback(ConfigFactory.defaultReference()));
    private final ExecutorService threads = Threads.pool("tier");
    private final CompletableFuture<Void> failure = new CompletableFuture<>();

    /// Starts an actor, and returns the way to send it events. An empty message is a tick of its timer.
    public <V, E> Consumer<V> spawn(String name, Core<V, E> core, Core.Worker<V, E> worker) {
        Behavior<Optional<V>> behavior = Behaviors.withTimers(timers -> {
            timers.startTimerWithFixedDelay(name, Optional.empty(), Duration.ZERO, TICK);
            return Behaviors.receive((context, message) -> {
                var self = context.getSelf();
                watch(() -> {
                    message.ifPresent(event -> core.on(event, System.nanoTime()));
                    for (var effect : core.due(System.nanoTime())) {
                        threads.execute(() -> watch(() -> worker.perform(effect, event -> self.tell(Optional.of(event)))));
                    }
                });
                return Behaviors.same();
            });
        });
        var actor = system.systemActorOf(behavior, name, Props.empty());
        return event -> actor.tell(Optional.of(event));
    }

    private interface Step {
        void run() throws IOException;
    }

    private void watch(Step step) {
        try {
            step.run();
        } catch (Throwable e) {
            failure.completeExceptionally(e);
            close();
        }
    }

    /// Completes, always exceptionally, when the actors have ended.
    public CompletableFuture<Void> failure() {
        return failure;
    }

    /// Effects that are under way go on until they end by themselves, or with the mount.
    @Override
    public void close() {
        failure.completeExceptionally(new IOException("the agent was stopped"));
        system.terminate();
        threads.shutdown();
    }
}
