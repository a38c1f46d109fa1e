package dev.cairn.quorum.state;

import dev.cairn.block.QuorumSlot;
import dev.cairn.proto.MountsSeen;
import dev.cairn.proto.SlotNode;
import java.util.Comparator;
import java.util.Optional;

/// Names a quorum slot without its address. `since` tells a slot from the one that it has replaced; see [QuorumSlot].
public record SlotId(int nr, long since) implements Comparable<SlotId> {
    private static final Comparator<SlotId> ORDER = Comparator.comparingInt(SlotId::nr).thenComparingLong(SlotId::since);

    public static SlotId of(SlotNode node) {
        return new SlotId(node.getSlot(), node.getSince());
    }

    public static SlotId of(QuorumSlot slot) {
        return new SlotId(slot.nr(), slot.since());
    }

    /// This slot's row in the server's table of nodes.
    public Optional<MountsSeen.Slot> findIn(MountsSeen seen) {
        return seen.getSlotsList().stream().filter(row -> equals(of(row.getNode()))).findFirst();
    }

    /// A message for this slot that names no node yet.
    public SlotNode.Builder toMessage() {
        return SlotNode.newBuilder().setSlot(nr).setSince(since);
    }

    @Override
    public int compareTo(SlotId other) {
        return ORDER.compare(this, other);
    }
}
