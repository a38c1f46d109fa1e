package dev.cairn.quorum.slots;

import dev.cairn.block.Formats;
import dev.cairn.block.SlotTable;
import dev.cairn.proto.SlotsChanged;
import dev.cairn.quorum.SlotChange;
import dev.cairn.quorum.journal.Journal;
import dev.cairn.quorum.journal.JournalExtension;
import dev.cairn.quorum.server.persistence.AnswerLease;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.Props;
import org.apache.pekko.actor.typed.SupervisorStrategy;
import org.apache.pekko.actor.typed.javadsl.Adapter;
import org.apache.pekko.actor.typed.javadsl.Behaviors;

/// The slot of a volume that has never had another one, and whose node has the devices for itself. It needs no cluster, and its server
/// lives in the mounts' actor system.
final class OnlySlot extends QuorumNode {
    private static final Duration SERVER_AGAIN = Duration.ofMillis(500);

    private volatile Membership membership;

    OnlySlot(Settings settings, ActorSystem<?> mounts) {
        super(settings, mounts, settings.server().geometry().getFormat() >= Formats.V4 ? Journal::openWithoutFiles : Journal::openAlone,
                OptionalInt.of(settings.self()));
    }

    @Override
    void begin() {
        var _ = journal.thenAccept(JournalExtension.of(Adapter.toClassic(mounts))::provide);
        mounts.systemActorOf(Behaviors.supervise(server(AnswerLease.ALWAYS))
                .onFailure(SupervisorStrategy.restartWithBackoff(SERVER_AGAIN, SERVER_AGAIN, 0)), "cairn-server", Props.empty());
        membership = membership();
    }

    @Override
    public SlotsChanged change(SlotChange change, Duration within) {
        var next = change.of(journal.join().slots(), Set.of(settings.self()), Set.of(settings.self()), true);
        // With an address that it does not have, the slot could not start again, and nobody else could change that.
        next.slot(settings.self()).filter(slot -> !slot.address().equals(settings.slot().address()))
                .ifPresent(slot -> checkAddress(slot, SlotTable.of(List.of())));
        return changeTo(next, within, membership::follow).setStartAgain(true).build();
    }

    @Override
    public Optional<String> waitsFor() {
        return Optional.empty();
    }
}
