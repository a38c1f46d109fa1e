package dev.cairn.quorum;

import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotTable;
import dev.cairn.proto.SlotReport;
import java.util.Collection;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;

/// One change of the volume's quorum slots, as an operator asks for it, and what speaks against it. No clock, no I/O.
public sealed interface SlotChange {
    /// The number of the slot that changes.
    int nr();

    record Add(QuorumSlot slot) implements SlotChange {
        @Override
        public int nr() {
            return slot.nr();
        }
    }

    /// Another address, or a slot that begins anew at the same one: its journal was lost.
    record Replace(QuorumSlot slot) implements SlotChange {
        @Override
        public int nr() {
            return slot.nr();
        }
    }

    record Remove(int nr) implements SlotChange {}

    /// @param action add, replace or remove
    /// @param slot   as [QuorumSlot#parse]; to be removed: its number
    /// @throws IllegalArgumentException saying in words what is wrong
    static SlotChange parse(String action, String slot) {
        return switch (action) {
            case "add" -> new Add(QuorumSlot.parse(slot));
            case "replace" -> new Replace(QuorumSlot.parse(slot));
            case "remove" -> {
                if (!slot.matches("\\d{1,2}")) throw new IllegalArgumentException("'%s' is not the number of a slot".formatted(slot));
                yield new Remove(Integer.parseInt(slot));
            }
            default -> throw new IllegalArgumentException("'%s' is none of add, replace and remove".formatted(action));
        };
    }

    /// @param voters numbers of the slots whose votes count
    /// @param up     numbers of those that run
    /// @param alone  the volume has one slot and its devices for itself, until its node is started again
    /// @return the next version of the table
    /// @throws QuorumException saying in words why not
    default SlotTable of(SlotTable now, Set<Integer> voters, Set<Integer> up, boolean alone) {
        var next = switch (this) {
            case Add(var slot) -> {
                now.slot(slot.nr()).ifPresent(there -> {
                    throw new QuorumException("slot %d is there already, at %s port %d. To move it, run 'cairn quorum replace %s DIR'"
                            .formatted(there.nr(), there.address(), there.port(), slot));
                });
                yield with(now, slot);
            }
            case Replace(var slot) -> {
                mustBeThere(now, slot.nr());
                // The node that has the journal stays the same, and only its address changes.
                if (!alone || !voters.contains(slot.nr())) mustDoWithout(slot.nr(), voters, up);
                yield with(now, slot);
            }
            case Remove(int nr) -> {
                mustBeThere(now, nr);
                mustDoWithout(nr, voters, up);
                yield now.without(nr);
            }
        };
        var here = next.all().stream().filter(QuorumSlot::isLoopback).findFirst();
        var elsewhere = next.all().stream().filter(slot -> !slot.isLoopback()).findFirst();
        if (here.isPresent() && elsewhere.isPresent() && !(this instanceof Remove)) throw new QuorumException(
                "slot %d at %s cannot be reached from the machine of slot %d. Move it first to an address that can: 'cairn quorum replace %d,ADDR,%d DIR'"
                        .formatted(here.get().nr(), here.get().address(), elsewhere.get().nr(), here.get().nr(), here.get().port()));
        return next;
    }

    private static SlotTable with(SlotTable now, QuorumSlot slot) {
        try {
            return now.with(slot);
        } catch (IllegalArgumentException e) {
            throw new QuorumException(e.getMessage(), e);
        }
    }

    private static void mustBeThere(SlotTable now, int nr) {
        if (now.slot(nr).isEmpty()) throw new QuorumException("there is no slot %d; the volume has %s"
                .formatted(nr, named(now.all().stream().map(QuorumSlot::nr).toList())));
    }

    /// The rule for a removal, by a node's report, so that a command can apply it before its first change.
    static void requireMajorityWithout(int nr, Collection<SlotReport> slots) {
        // A slot that runs without a vote is out or about to vote, so it makes the majority larger.
        mustDoWithout(nr, slots.stream().filter(slot -> slot.getVotes() || slot.getUp()).map(SlotReport::getNr).collect(Collectors.toSet()),
                slots.stream().filter(slot -> slot.getVotes() && slot.getUp()).map(SlotReport::getNr).collect(Collectors.toSet()));
    }

    /// The others go on without it: more than half of them run.
    private static void mustDoWithout(int nr, Set<Integer> voters, Set<Integer> up) {
        var others = new TreeSet<>(voters);
        others.remove(nr);
        if (others.isEmpty()) throw new QuorumException(
                "slot %d is the only one that has the volume's journal: add another one first, and start its node".formatted(nr));
        var running = others.stream().filter(up::contains).toList();
        int majority = others.size() / 2 + 1;
        if (running.size() < majority) throw new QuorumException("without slot %d the volume would stand still: of %s %s, and %d have to. Start the others first"
                .formatted(nr, named(others), running.isEmpty() ? "none runs" : "only " + named(running) + (running.size() == 1 ? " runs" : " run"), majority));
    }

    private static String named(Collection<Integer> slots) {
        return (slots.size() == 1 ? "slot " : "slots ") + slots.stream().map(String::valueOf).collect(Collectors.joining(", "));
    }
}
