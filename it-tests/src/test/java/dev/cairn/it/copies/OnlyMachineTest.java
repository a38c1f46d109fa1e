package dev.cairn.it.copies;

import static dev.cairn.it.copies.Scheduler.SECOND;
import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.function.BiConsumer;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Scripted mistakes with a volume's only machine. The [Ledger] fails a history that loses an fsync.
@Tag("background")
class OnlyMachineTest {
    /// Every third seed has an only machine. It decides only the timing here.
    private static final long SEED = 3;

    private static void play(BiConsumer<ClusterHistory, Machine> script) {
        new Seeds((seed, omission, log) -> new ClusterHistory(seed, omission, log) {
            @Override
            void happen() {
                // Such changes need no disk, and move no chunk that would give an old state away.
                onlyEmptyFiles = true;
                found();
                assertThat(original.running()).hasSize(1);
                script.accept(this, machines.getFirst());
            }
        }).assertSound(SEED, SEED);
    }

    @Test
    void disks_that_leave_a_running_machine_have_all_its_fsyncs() {
        play((world, machine) -> {
            var spare = world.machines.getLast();
            for (var disk : world.ownedDisks()) {
                machine.unplug(disk);
                spare.plugIn(disk);
                world.time.sleep(10 * SECOND);
            }
            machine.stop(true);

            assertThat(world.commands.recover(spare, world.ownedDisks(), false) && world.commands.up(spare)).isTrue();
            world.checkTheEnd(spare.directory.quorum);
        });
    }

    /// The restored state directory is so young that the rule of histories lets it pass.
    @Test
    void a_new_address_takes_a_later_term_from_the_disks() {
        play((world, machine) -> {
            var backup = machine.directory.backup();
            long term = world.original.term.state.term();
            world.original.term.end();
            world.await("no new term begins", () -> world.original.serves() && world.original.term.state.term() > term);
            world.awaitFsyncs(world.original);
            world.commands.down(List.of(machine));
            machine.directory = backup;

            assertThat(world.commands.upAtNewAddress(machine)).isTrue();
            world.checkTheEnd(machine.directory.quorum);
        });
    }
}
