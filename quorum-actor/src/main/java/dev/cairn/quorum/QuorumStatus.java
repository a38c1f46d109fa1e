package dev.cairn.quorum;

import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotMark;
import dev.cairn.proto.SlotReport;
import dev.cairn.quorum.journal.SlotTrouble;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// The volume's slots as one of them sees them, for an operator.
///
/// @param leader of the journal; empty while none has been elected
/// @param server the slot that hosts the volume's server; empty while there is none
/// @param term   of the latest server that was heard; 0: none yet
/// @param troubles of slots that are up
/// @param reach  which slots run, in the cluster or not, and which cannot reach each other
public record QuorumStatus(List<Slot> slots, OptionalInt leader, OptionalInt server, long term, List<SlotTrouble> troubles, SlotReach reach) {
    /// @param up    it is in the cluster and answers
    /// @param votes  it has caught up with the others since it was added
    /// @param behind journal entries that it has not heard of yet
    public record Slot(QuorumSlot slot, boolean up, boolean votes, long behind) {}

    /// A slot that works is never so far behind for long.
    public static final long BEHIND = 2_000;

    public QuorumStatus {
        slots = List.copyOf(slots);
        var up = slots.stream().filter(Slot::up).map(slot -> slot.slot.nr()).toList();
        troubles = troubles.stream().filter(trouble -> up.contains(trouble.slot())).toList();
    }

    public QuorumStatus(List<Slot> slots, OptionalInt leader, OptionalInt server, long term, List<SlotTrouble> troubles) {
        this(slots, leader, server, term, troubles, SlotReach.UNKNOWN);
    }

    /// With what other slots have said about themselves, which is more exact than their marks. It holds only while they run.
    public QuorumStatus with(List<SlotTrouble> everTold) {
        var told = everTold.stream().filter(said -> slots.stream().anyMatch(slot -> slot.slot.nr() == said.slot() && slot.up)
                || reach.running().contains(said.slot())).toList();
        var rest = troubles.stream().filter(known -> told.stream().noneMatch(said -> said.slot() == known.slot()));
        return new QuorumStatus(slots, leader, server, term, Stream.concat(rest, told.stream()).toList(), reach);
    }

    public Optional<SlotTrouble> troubleOf(int slot) {
        return troubles.stream().filter(trouble -> trouble.slot() == slot).findFirst();
    }

    /// The slots as `status` and the rules for a restart get them.
    public List<SlotReport> reports() {
        return slots.stream().map(slot -> {
            int nr = slot.slot.nr();
            return SlotReport.newBuilder().setNr(nr).setAddress(slot.slot.hostAndPort()).setUp(slot.up).setBehind(slot.behind)
                    .setLeadsJournal(leader.equals(OptionalInt.of(nr))).setHasServer(server.equals(OptionalInt.of(nr)))
                    .setVotes(slot.votes && !isOut(nr)).setLags(slot.up && !isOut(nr) && (troubleOf(nr).isPresent() || slot.behind > BEHIND))
                    .addAllCutFrom(reach.cuts().stream().filter(cut -> cut.has(nr)).map(cut -> cut.one() == nr ? cut.other() : cut.one()).toList())
                    .build();
        }).toList();
    }

    /// Whether the slot could confirm a journal entry now. A slot of Cairn 0.9 or earlier reports no `lags`.
    public static boolean canConfirm(SlotReport slot) {
        return slot.getUp() && slot.getVotes() && !slot.getLags() && slot.getBehind() <= BEHIND;
    }

    /// How many slots may fail, whichever they are, before the others are no majority. Negative if they are none now.
    public static int spare(List<SlotReport> slots) {
        // Of two slots that cannot reach each other only one counts, so that all that are left can work together.
        var counted = new ArrayList<SlotReport>();
        slots.stream().filter(QuorumStatus::canConfirm).sorted(Comparator.comparingInt(SlotReport::getCutFromCount)).forEach(slot -> {
            if (counted.stream().noneMatch(other -> slot.getCutFromList().contains(other.getNr()))) counted.add(slot);
        });
        return counted.size() - (slots.size() / 2 + 1);
    }

    /// The slot runs, but its journal counts towards no majority.
    public boolean isOut(int slot) {
        return troubles.stream().anyMatch(trouble -> trouble.slot() == slot && trouble.isOut());
    }

    /// The slots that no slot reaches, as far as this one knows.
    public List<QuorumSlot> silent() {
        return slots.stream().filter(slot -> !slot.up && !reach.running().contains(slot.slot.nr())).map(Slot::slot).toList();
    }

    /// Which slots are missing, and what that means; empty when all are there.
    public Optional<String> missing() {
        var silent = silent();
        var outside = slots.stream().filter(slot -> !slot.up).map(Slot::slot).filter(slot -> !silent.contains(slot)).toList();
        var parts = new ArrayList<String>();
        if (!silent.isEmpty()) parts.add("missing: " + named(silent));
        if (!outside.isEmpty()) parts.add(named(outside) + (outside.size() == 1 ? " runs, but is" : " run, but are") + " not joined with this node yet");
        if (parts.isEmpty()) return Optional.empty();
        boolean served = slots.stream().anyMatch(slot -> slot.up && server.equals(OptionalInt.of(slot.slot.nr())));
        var meaning = hasMajority() ? served ? "The volume is served without it" : "The others choose a server among them"
                : slots.stream().filter(slot -> slot.votes && !silent.contains(slot.slot)).count() >= majority()
                ? "This node continues when it has joined them" : "The volume is served when %d of its %d slots run".formatted(majority(), voters());
        return Optional.of(String.join("; ", parts) + ". " + meaning);
    }

    /// Which running slots cannot reach each other; empty when all can.
    public Optional<String> cuts() {
        return reach.cuts().stream().map(cut -> slots.stream().map(Slot::slot).filter(slot -> cut.has(slot.nr())).toList())
                .filter(pair -> pair.size() == 2)
                .map(pair -> "%s and %s both run, but cannot reach each other".formatted(named(pair.subList(0, 1)), named(pair.subList(1, 2))))
                .reduce((one, next) -> one + "; " + next);
    }

    private static String named(List<QuorumSlot> some) {
        return some.stream().map(slot -> "slot %d at %s".formatted(slot.nr(), slot.hostAndPort())).collect(Collectors.joining(", "));
    }

    /// Slots that are there, but do not hear the journal: one that is lost now may stop the volume.
    public List<SlotTrouble> behind() {
        return slots.stream().filter(slot -> slot.up && !isOut(slot.slot.nr()) && slot.behind > BEHIND)
                .map(slot -> new SlotTrouble(slot.slot.nr(), SlotMark.Health.CATCHING_UP,
                        "slot %d at %s lacks the journal's latest %d entries".formatted(slot.slot.nr(), slot.slot.hostAndPort(), slot.behind))).toList();
    }

    /// As [#missing], while there are too few of them to serve the volume.
    public Optional<String> waitsFor() {
        if (hasMajority()) return Optional.empty();
        return Stream.concat(missing().stream(), troubles.stream().map(SlotTrouble::what)).reduce((one, next) -> one + "; " + next);
    }

    private boolean hasMajority() {
        return slots.stream().filter(slot -> slot.up && slot.votes && !isOut(slot.slot.nr())).count() >= majority();
    }

    private long majority() {
        return voters() / 2 + 1;
    }

    private long voters() {
        return slots.stream().filter(Slot::votes).count();
    }
}
