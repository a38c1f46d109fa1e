package dev.cairn.node.cluster;

import dev.cairn.block.SlotMark;
import dev.cairn.node.status.Condition;
import dev.cairn.node.status.Condition.Name;
import dev.cairn.node.status.Subject;
import dev.cairn.quorum.QuorumStatus;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// The conditions of the slots, as one of them sees them.
@NullMarked
public final class SlotConditions {
    private SlotConditions() {}

    /// @param remedies what to do if the silent slots do not come back
    public static Optional<Condition> down(QuorumStatus quorum, List<String> remedies) {
        return quorum.missing().map(why -> quorum.silent().isEmpty()
                        ? new Condition(Name.SLOT_DOWN, why, "wait; if the slot does not join, its node's log says why")
                        : new Condition(Name.SLOT_DOWN, why).withLastResort(String.join(". ", remedies)))
                .map(found -> found.about(subjects(quorum, slot -> !slot.up())));
    }

    public static List<Condition> ofRunning(QuorumStatus quorum) {
        var cuts = quorum.cuts().map(why -> new Condition(Name.SLOTS_CUT, why)
                .about(subjects(quorum, slot -> quorum.reach().cuts().stream().anyMatch(cut -> cut.has(slot.slot().nr())))));
        // A full disk has its own condition until its slot goes out.
        var troubles = quorum.troubles().stream().filter(trouble -> trouble.health() != SlotMark.Health.SOUND);
        return Stream.concat(cuts.stream(), Stream.concat(troubles, quorum.behind().stream()).map(Condition::of)).toList();
    }

    private static List<Subject> subjects(QuorumStatus quorum, Predicate<QuorumStatus.Slot> isAffected) {
        return quorum.slots().stream().filter(isAffected).map(slot -> Subject.Kind.SLOT.named(slot.slot().nr())).toList();
    }
}
