package dev.cairn.quorum.slots;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.cairn.quorum.Termination;
import dev.cairn.quorum.journal.Journals;
import dev.cairn.quorum.server.ServerStatus.Phase;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import org.apache.pekko.actor.ActorRefWithCell;
import org.apache.pekko.actor.ExtendedActorSystem;
import org.apache.pekko.actor.typed.Props;
import org.apache.pekko.actor.typed.javadsl.Adapter;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.cluster.Cluster;
import org.apache.pekko.cluster.MemberStatus;
import org.apache.pekko.remote.RemoteActorRefProvider;
import org.apache.pekko.remote.artery.ThisActorSystemQuarantinedEvent;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import scala.Option;

/// Fails when an update of Pekko changes something that docs/design/libraries.md lists.
@Tag("slow")
class PekkoInternalsTest {
    private static final Duration WITHIN = Duration.ofSeconds(90);
    private static final String WITHOUT_TIMERS = """
            pekko.cluster {
              gossip-interval = 1h
              leader-actions-interval = 1h
              typed.receptionist.distributed-data.gossip-interval = 1h
              failure-detector.acceptable-heartbeat-pause = 1h
              sharded-daemon-process.keep-alive-interval = 1h
            }""";

    private final List<TestNode> nodes = new CopyOnWriteArrayList<>();

    @BeforeEach
    void start(@TempDir Path temporary) {
        var slots = Journals.slots(3);
        slots.forEach(slot -> nodes.add(new TestNode(temporary.resolve("slot" + slot.nr()), false, slots, slot.nr(), WITHOUT_TIMERS)));
        await().atMost(WITHIN).until(() -> nodes.stream().allMatch(node -> node.node.quorum().server().isPresent()
                && node.node.quorum().missing().isEmpty() && Cluster.get(system(node)).selfMember().status().equals(MemberStatus.up())));
    }

    @AfterEach
    void killAll() {
        nodes.parallelStream().forEach(node -> node.stop(false));
    }

    private static ExtendedActorSystem system(TestNode node) {
        return (ExtendedActorSystem) node.cluster().system().classicSystem();
    }

    private TestNode host() {
        return await().atMost(WITHIN).until(() -> nodes.stream().filter(node -> node.node.status().phase() == Phase.SERVING).findAny(),
                Optional::isPresent).orElseThrow();
    }

    @Test
    void aFailoverNeedsNoneOfPekkosTimers() {
        var host = host();
        nodes.remove(host);
        var before = nodes.stream().map(PekkoInternalsTest::system).toList();
        var member = Cluster.get(system(host)).selfUniqueAddress();
        // The host stops last, because an actor system that ends in order would tell the others itself.
        await().atMost(WITHIN).until(() -> {
            nodes.forEach(node -> node.cluster().processEnded(host.node.settings.self()));
            return !Cluster.get(before.getFirst()).state().members()
                    .exists(one -> one.uniqueAddress().equals(member) && one.status().equals(MemberStatus.up()));
        });
        host.stop(false);

        assertThat(system(host())).as("the cluster was not formed again").isIn(before);
    }

    @Test
    void actorsHaveTheirPathsAndAQuarantinedSystemIsTold() {
        var host = system(host());
        assertThat(host.actorSelection(Termination.STREAMS).resolveOne(WITHIN)).succeedsWithin(WITHIN);
        var helper = host.actorSelection("/system/cairn.quorum.journal/*").resolveOne(WITHIN).toCompletableFuture().join();
        assertThat(((ActorRefWithCell) helper).underlying().props().dispatcher()).isEqualTo("cairn.waiting-dispatcher");

        var other = nodes.stream().filter(node -> !system(node).equals(host)).findAny().orElseThrow().cluster().system();
        var told = new CompletableFuture<ThisActorSystemQuarantinedEvent>();
        var listener = other.systemActorOf(Behaviors.<ThisActorSystemQuarantinedEvent>receiveMessage(event -> {
            told.complete(event);
            return Behaviors.same();
        }), "listener", Props.empty());
        other.classicSystem().getEventStream().subscribe(Adapter.toClassic(listener), ThisActorSystemQuarantinedEvent.class);
        var member = Cluster.get(other).selfUniqueAddress();
        ((RemoteActorRefProvider) host.provider()).quarantine(member.address(), Option.apply(member.longUid()), "a test");
        assertThat(told).succeedsWithin(WITHIN);
    }
}
