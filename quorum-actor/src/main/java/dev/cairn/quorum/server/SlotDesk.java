package dev.cairn.quorum.server;

import dev.cairn.block.Formats;
import dev.cairn.proto.FindMount;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.SlotNode;
import dev.cairn.proto.SlotsHeard;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.quorum.state.SlotId;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/// Knows which node has each quorum slot, when some slot last heard it, and whether an operator has confirmed that its machine is off.
/// A slot may write for any served mount, so fencing such a mount waits for every slot that is not off.
///
/// A confirmation ends when the slot is heard again. The slot must ask the server before it serves a mount, and that question ends the
/// confirmation too. History that goes wrong otherwise: the machine returns, serves a mount and is paused; the old confirmation lets
/// the mount's blocks go to others, and the paused write lands on them.
///
/// From format 4 on the journal has this table. With an older format it lasts for one term.
final class SlotDesk {
    private final ServerState state;
    private final long silentAfterTicks;
    private final Map<SlotId, SlotNode> nodes;
    /// Silence is counted in ticks, so that a pause of the server is nobody's silence. A new term has heard everybody at tick 0.
    private final Map<SlotId, Long> heardAtTick = new HashMap<>();
    private long ticks;

    SlotDesk(ServerState state, ServerSettings settings) {
        this.state = state;
        silentAfterTicks = settings.lease().plus(settings.leaseGrace()).dividedBy(settings.tick());
        nodes = new TreeMap<>(state.slotNodes());
    }

    void tick() {
        ticks++;
    }

    /// A slot knows its own node best. What it says about other nodes only fills gaps, because it may be out of date.
    void heard(DecisionDraft draft, SlotsHeard report) {
        runs(draft, report.getSelf());
        report.getRunningList().forEach(other -> runs(draft, known(other)));
        report.getSilentList().forEach(other -> record(draft, known(other)));
    }

    /// A slot is about to serve a mount. Slots of Cairn 0.2 do not say who they are, so it could be any of them.
    void serves(DecisionDraft draft, FindMount find) {
        if (find.hasAsker()) {
            runs(draft, find.getAsker());
        } else {
            off().forEach(node -> record(draft, node.toBuilder().setOff(false).build()));
        }
    }

    private void runs(DecisionDraft draft, SlotNode node) {
        heardAtTick.put(SlotId.of(node), ticks);
        record(draft, node.toBuilder().setOff(false).build());
    }

    /// The table's entry for this slot. The argument supplies the node if the table has none.
    SlotNode known(SlotNode slot) {
        var known = nodes.getOrDefault(SlotId.of(slot), SlotNode.getDefaultInstance());
        return known.getNodeId().isEmpty() ? slot.toBuilder().setOff(known.getOff()).build() : known;
    }

    /// The slots that this start of a node has taken: one at most, unless the slots were changed under it.
    List<SlotNode> takenBy(String nodeId, long incarnation) {
        return nodes.values().stream().filter(node -> node.getNodeId().equals(nodeId) && node.getIncarnation() == incarnation).toList();
    }

    boolean isHeard(SlotNode node) {
        return ticks - heardAtTick.getOrDefault(SlotId.of(node), 0L) <= silentAfterTicks;
    }

    void confirmOff(DecisionDraft draft, SlotNode node) {
        record(draft, node.toBuilder().setOff(true).build());
    }

    boolean isOff(String nodeId, long incarnation) {
        return takenBy(nodeId, incarnation).stream().anyMatch(SlotNode::getOff);
    }

    List<SlotNode> off() {
        return nodes.values().stream().filter(SlotNode::getOff).toList();
    }

    private void record(DecisionDraft draft, SlotNode node) {
        nodes.put(SlotId.of(node), node);
        if (state.format() >= Formats.V4 && !node.equals(state.slotNodes().get(SlotId.of(node)))) {
            draft.emit(ServerEvent.newBuilder().setSlotNodeChanged(node));
        }
    }
}
