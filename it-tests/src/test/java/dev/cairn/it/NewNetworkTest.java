package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.QuorumSlot;
import dev.cairn.it.OwnedCluster.Machine;
import dev.cairn.node.member.Readdressing;
import dev.cairn.util.Threads;
import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// All machines of a cluster get other addresses after a power failure, and the operator makes mistakes on the way.
@Tag("slow")
@Tag("cluster")
class NewNetworkTest {
    private final List<String> written = new ArrayList<>();

    @Test
    void theClusterGoesOnWithAllThatWasFsynced() throws IOException {
        try (var cluster = new OwnedCluster()) {
            var a = cluster.machine("a");
            var b = cluster.machine("b");
            var c = cluster.machine("c");
            var withoutSlot = cluster.machine("d");
            var client = cluster.machine("client");
            a.found("--data-size", "0.6G");
            for (var machine : List.of(b, c, withoutSlot)) {
                machine.join(a.invite(), "--data-size", "0.6G").orFail();
            }
            a.cairn("quorum", "remove", 3, a.mount).orFail();
            a.awaitSurvivesOneMachine();
            var secret = Files.writeString(client.home.resolve("secret"), a.cairn("secret", a.mount).orFail().out());
            TestVolume.shell("chmod 600 %s; mkdir %s".formatted(secret, client.mount)).orFail();
            // The second host stands for a name that follows its machine.
            client.cairn("mount", "-o", "secret=%s,state=%s".formatted(secret, client.state.dir()),
                    "%s,%s:/".formatted(a.listen, moved(a)), client.mount).orFail();
            var right = moves(moved(a), moved(b), moved(c));

            Scratch.refused(c.up(right), "slot 0 still runs at " + a.listen);
            write(client, "before");
            write(a, "last");
            Stream.of(a, b, c, withoutSlot).forEach(Machine::kill);

            Scratch.refused(a.up("--listen", moved(a)), "--move 0,ADDR,", "--move 2,ADDR,", "slot 1 at 127.0.0.1");
            Scratch.refused(a.up("--move", "7," + moved(a)), "there is no slot 7");
            assertThat(a.up(with(right, "--dry-run")).orFail().err()).contains("would listen at " + moved(a));
            assertThat(Files.readString(a.state.dir().resolve("member.json"))).doesNotContain("127.0.0.2");

            // Two slots serve without the third, for which one of them has a wrong address.
            Stream.of(start(a, moves(moved(a), moved(b), c.listen.replace("127.0.0.1", "127.0.0.3"))), start(b, right),
                    start(withoutSlot, with(right, "--listen", moved(withoutSlot)))).toList().forEach(CompletableFuture::join);
            write(b, "without c");
            // A move that is interrupted has changed only the label.
            var member = c.state.dir().resolve("member.json");
            var unmoved = Files.readString(member);
            Readdressing.plan(c.state, Stream.of(a, b, c).map(machine -> slotAt(List.of(a, b, c).indexOf(machine), moved(machine)))
                    .toList(), Optional.empty()).apply();
            Files.writeString(member, unmoved);
            Scratch.refused(c.up(), "repeat the command with --move");
            var late = start(c, right);
            a.up(right).orFail();
            late.join();
            long pid = b.pid();
            b.up(right).orFail();
            assertThat(b.pid()).as("the node after a repeated command").isEqualTo(pid);
            for (var machine : List.of(a, b, c, withoutSlot, client)) {
                hasEverything(machine);
            }

            // The late slot has its vote, and the client has learnt the addresses that it was not given.
            b.awaitSurvivesOneMachine();
            a.kill();
            write(client, "without a");
            a.up().orFail();
            hasEverything(a);
            a.cairn("check", a.mount).orFail();
        }
    }

    private static String moved(Machine machine) {
        return machine.listen.replace("127.0.0.1", "127.0.0.2");
    }

    private static QuorumSlot slotAt(int nr, String listen) {
        var parts = listen.split(":", -1);
        return new QuorumSlot(nr, parts[0], Integer.parseInt(parts[1]));
    }

    private static Object[] moves(String first, String second, String third) {
        return new Object[] {"--move", "0," + first, "--move", "1," + second, "--move", "2," + third};
    }

    private static Object[] with(Object[] options, Object... more) {
        return Stream.concat(Stream.of(options), Stream.of(more)).toArray();
    }

    private static CompletableFuture<TestVolume.Ran> start(Machine machine, Object... options) {
        return CompletableFuture.supplyAsync(() -> machine.up(options).orFail(), Threads.each("up-" + machine.name));
    }

    private void write(Machine machine, String name) {
        TestVolume.shell("echo %s | dd of='%s' conv=fsync".formatted(name, machine.mount.resolve(name))).orFail();
        written.add(name);
    }

    private void hasEverything(Machine machine) throws IOException {
        for (var name : written) {
            assertThat(Files.readString(machine.mount.resolve(name))).isEqualTo(name + "\n");
        }
    }
}
