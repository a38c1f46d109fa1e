package dev.cairn.quorum.access;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.block.QuorumSlot;
import dev.cairn.linux.ChildProcess;
import dev.cairn.quorum.server.decision.Fencing;
import dev.cairn.quorum.state.SlotId;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Nobody answers here: what remains is what is known, and the command.
class NodeFencingTest {
    @TempDir
    Path temporary;
    private final List<Long> gates = new ArrayList<>();

    private void refuse(int slots, Fencing.Mount mount, String command) throws Exception {
        var some = List.of(new QuorumSlot(0, "127.0.0.1", 1), new QuorumSlot(1, "127.0.0.1", 9), new QuorumSlot(2, "127.0.0.1", 19)).subList(0, slots);
        try (var identity = NodeIdentity.take(temporary.resolve("state"))) {
            new NodeFencing(slots > 1, () -> some, 0, identity, new Neighbours(), rid -> {
                gates.add(rid);
                return CompletableFuture.completedFuture(null);
            }, Optional.ofNullable(command).map(NodeFencingTest::fenceCommand)).refuse(mount).toCompletableFuture().get(20, TimeUnit.SECONDS);
        }
        assertThat(gates).contains(mount.rid());
    }

    private static FencingCommand fenceCommand(String text) {
        return new FencingCommand(text, (command, within) -> ChildProcess.run(command, within).ownCode());
    }

    @Test
    void devices_of_one_node_are_behind_its_gates() throws Exception {
        refuse(1, new Fencing.Mount(1, "other", 5, true, false, false, Set.of()), null);
    }

    @Test
    void on_shared_devices_a_process_that_has_ended_writes_no_more_and_another_may() throws Exception {
        refuse(3, new Fencing.Mount(1, "other", 5, false, true, false, Set.of()), null);
        assertThatThrownBy(() -> refuse(3, new Fencing.Mount(1, "other", 5, false, false, false, Set.of()), null)).hasMessageContaining("no fence command is configured");
    }

    /// Its end says nothing of what it had asked the slots to write.
    @Test
    void slots_write_for_a_node_without_devices() {
        assertThatThrownBy(() -> refuse(3, new Fencing.Mount(1, "other", 5, true, true, false, Set.of()), "true")).hasMessageContaining("may be writing for it");
    }

    @Test
    void a_slot_that_is_off_is_not_awaited_but_its_successor_is() throws Exception {
        refuse(3, new Fencing.Mount(1, "other", 5, true, true, false, Set.of(new SlotId(1, 0), new SlotId(2, 0))), null);
        assertThatThrownBy(() -> refuse(3, new Fencing.Mount(1, "other", 5, true, true, false, Set.of(new SlotId(1, 0), new SlotId(2, 7))), null))
                .cause().isInstanceOfSatisfying(Fencing.SilentSlot.class, silent -> assertThat(silent.nr).isEqualTo(2));
    }

    @Test
    void the_command_is_told_whom_and_its_exit_code_counts() throws Exception {
        var told = temporary.resolve("told");
        var command = Files.writeString(temporary.resolve("fence"), "echo \"$*\" > '%s'\n".formatted(told));
        refuse(3, new Fencing.Mount(0xab, "other", 5, false, false, false, Set.of()), "sh '%s' first".formatted(command));
        assertThat(told).hasContent("first other  00000000000000ab");
        assertThatThrownBy(() -> refuse(3, new Fencing.Mount(1, "other", 5, false, false, false, Set.of()), "exit 3;")).hasMessageContaining("ended with 3");
        fenceCommand("sh '%s' first".formatted(command)).letIn();
        assertThat(told).hasContent("first --join");
    }
}
