package dev.cairn.allocator;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.CallingThread;
import dev.cairn.block.DeviceUser;
import dev.cairn.proto.SpaceGrant;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.DispatcherSelector;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("slow")
class AllocatorTest {
    private static final DispatcherSelector QUICK = DispatcherSelector.fromConfig("cairn.calling-thread-dispatcher");
    private static final DispatcherSelector BLOCKING = DispatcherSelector.fromConfig("cairn.waiting-dispatcher");

    private final ActorTestKit kit = ActorTestKit.create();

    @AfterEach
    void stop() {
        kit.shutdownTestKit();
    }

    private ActorRef<Runnable> actor(DispatcherSelector dispatcher) {
        return kit.spawn(Behaviors.<Runnable>receiveMessage(step -> {
            step.run();
            return Behaviors.same();
        }), dispatcher);
    }

    /// The server answers one commit, and sends the next mount's commit to its journal in the same turn.
    @Test
    void a_commit_is_settled_on_the_thread_of_its_answer_and_before_the_next_write_of_the_journal() {
        var steps = new ArrayList<String>();
        var caller = Thread.currentThread();
        Consumer<String> note = step -> {
            if (Thread.currentThread().equals(caller)) {
                steps.add(step);
            }
        };
        var server = actor(BLOCKING);
        var journal = actor(BLOCKING);
        var coordinator = actor(QUICK);
        var allocator = kit.spawn(Allocator.create(null, new DeviceUser(1, 1), _ -> coordinator.tell(() -> note.accept("supply")),
                broken -> note.accept(broken.toString())), QUICK);
        var committed = new AllocatorEvent.Committed(SpaceGrant.getDefaultInstance(), List.of(), false, false,
                new AllocatorEvent.Level(0, 0));
        // An actor that is still starting runs on a thread of its dispatcher.
        kit.createTestProbe().awaitAssert(Duration.ofSeconds(10), () -> {
            steps.clear();
            CallingThread.tellWaiting(server, () -> {
                coordinator.tell(() -> allocator.tell(committed));
                journal.tell(() -> note.accept("journal"));
            });
            return assertThat(steps).containsExactly("supply", "journal");
        });
    }
}
