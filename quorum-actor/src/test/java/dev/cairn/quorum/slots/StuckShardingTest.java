package dev.cairn.quorum.slots;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.cairn.block.QuorumSlot;
import dev.cairn.block.TestPorts;
import dev.cairn.quorum.server.ServerStatus.Phase;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.IntStream;
import org.apache.pekko.actor.ActorRef;
import org.apache.pekko.actor.Address;
import org.apache.pekko.actor.typed.javadsl.Adapter;
import org.apache.pekko.cluster.ClusterEvent;
import org.apache.pekko.cluster.Member;
import org.apache.pekko.cluster.MemberStatus;
import org.apache.pekko.cluster.UniqueAddress;
import org.apache.pekko.cluster.typed.Cluster;
import org.apache.pekko.cluster.typed.Join;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A majority of the slots gets a server, whatever sharding believes about former members.
@Tag("slow")
class StuckShardingTest {
    private static final Duration WITHIN = Duration.ofSeconds(90);

    @TempDir
    Path temporary;
    private final List<TestNode> nodes = new CopyOnWriteArrayList<>();
    private final int formerPort = TestPorts.reserve();

    @AfterEach
    void killAll() {
        nodes.parallelStream().forEach(node -> node.stop(false));
    }

    /// The oldest slot lets a node in and dies. The next one downs that node before it has heard of its age.
    @Test
    void aMemberThatWasDownedWhileItJoinedHoldsUpNoServer() {
        var host = start(false, Phase.SERVING);
        tellReplicators(new ClusterEvent.MemberUp(formerMember(4, MemberStatus.up())));
        tellReplicators(new ClusterEvent.MemberRemoved(formerMember(Integer.MAX_VALUE, MemberStatus.removed()), MemberStatus.down()));
        var before = systems();

        kill(host);

        awaitHost(Phase.SERVING);
        assertThat(before).as("no slot had to give up its cluster").containsAll(systems());
    }

    @Test
    void aClusterThatPlacesNoServerIsFormedAgain() {
        var host = start(false, Phase.SERVING);
        tellReplicators(new ClusterEvent.MemberUp(formerMember(4, MemberStatus.up())));

        kill(host);

        assertThat(awaitHost(Phase.SERVING).node.status().term()).isGreaterThan(1);
    }

    @Test
    void aServerThatIsPlacedButDoesNotServeKeepsItsCluster() {
        start(true, Phase.REFUSED);
        var before = systems();

        await().during(Joining.UNPLACED.plusSeconds(5)).atMost(WITHIN).until(() -> systems().equals(before));
    }

    /// On a starved machine, the leader's time to look for a cluster ends before the others have let it in.
    @Test
    void twoClustersBecomeOneWithOneServer() {
        start(false, Phase.SERVING);
        var leader = await().atMost(WITHIN).until(() -> nodes.stream()
                .filter(node -> node.node.quorum().leader().orElse(-1) == node.node.settings.self()).findAny(), Optional::isPresent)
                .orElseThrow().cluster();
        var former = leader.system();
        former.terminate();
        var founder = Cluster.get(await().atMost(WITHIN).pollInterval(Duration.ofMillis(1))
                .until(leader::system, next -> !former.classicSystem().equals(next.classicSystem())));
        founder.manager().tell(Join.create(founder.selfMember().address()));

        await().atMost(WITHIN).until(() -> nodes.stream().map(node -> Cluster.get(node.cluster().system()).state())
                .allMatch(state -> state.getSeenBy().size() == nodes.size() && state.getUnreachable().isEmpty()));
        awaitHost(Phase.SERVING);
    }

    private TestNode start(boolean journalBorn, Phase expected) {
        var slots = IntStream.range(0, 3).mapToObj(nr -> new QuorumSlot(nr, "127.0.0.1", TestPorts.reserve())).toList();
        slots.parallelStream()
                .forEach(slot -> nodes.add(new TestNode(temporary.resolve("slot" + slot.nr()), journalBorn, slots, slot.nr(), "")));
        await().atMost(WITHIN).until(() -> nodes.stream().allMatch(node -> node.node.quorum().missing().isEmpty()
                && Cluster.get(node.cluster().system()).selfMember().status().equals(MemberStatus.up())));
        return awaitHost(expected);
    }

    private TestNode awaitHost(Phase phase) {
        return await().atMost(WITHIN)
                .until(() -> nodes.stream().filter(node -> node.node.status().phase() == phase).toList(), hosts -> hosts.size() == 1)
                .getFirst();
    }

    private void kill(TestNode node) {
        nodes.remove(node);
        node.stop(false);
    }

    /// Typed systems of one name are equal, but classic ones are not.
    private List<Object> systems() {
        return nodes.stream().<Object>map(node -> node.cluster().system().classicSystem()).toList();
    }

    private Member formerMember(int upNumber, MemberStatus status) {
        var self = Cluster.get(nodes.getFirst().cluster().system()).selfMember();
        var address = new Address("pekko", self.address().system(), "127.0.0.1", formerPort);
        return new Member(new UniqueAddress(address, 1L), upNumber, status, self.roles(), self.appVersion());
    }

    private void tellReplicators(ClusterEvent.MemberEvent event) {
        for (var node : nodes) {
            Adapter.toClassic(node.cluster().system()).actorSelection("/system/sharding/quorumReplicator").resolveOne(WITHIN)
                    .toCompletableFuture().join().tell(event, ActorRef.noSender());
        }
    }
}
