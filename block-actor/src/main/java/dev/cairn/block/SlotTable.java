package dev.cairn.block;

import com.google.protobuf.ByteString;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;

/// The volume's quorum slots. mkfs makes version 0, each change by `cairn quorum` the next one. The journal says which one counts;
/// labels hold a copy, which tells a node that starts whom to ask.
///
/// @param all by number
public record SlotTable(long version, List<QuorumSlot> all) {
    /// @throws IllegalArgumentException when two slots have one number, or one address and port
    public SlotTable {
        all = all.stream().sorted(Comparator.comparingInt(QuorumSlot::nr)).toList();
        var numbers = new HashSet<Integer>();
        var places = new HashMap<String, Integer>();
        for (var slot : all) {
            if (!numbers.add(slot.nr()))
                throw new IllegalArgumentException("quorum slot " + slot.nr() + " is given twice; number them differently");
            var other = places.put(slot.address() + " port " + slot.port(), slot.nr());
            if (other != null)
                throw new IllegalArgumentException("quorum slots %d and %d have the same address %s and port %d"
                        .formatted(other, slot.nr(), slot.address(), slot.port()));
        }
    }

    /// As mkfs makes it.
    public static SlotTable of(List<QuorumSlot> slots) {
        return new SlotTable(0, slots);
    }

    public Optional<QuorumSlot> slot(int nr) {
        return all.stream().filter(slot -> slot.nr() == nr).findFirst();
    }

    /// Whether several nodes open the devices, each by itself. That stays so when a change leaves one slot: the others may have
    /// mounts still.
    public boolean isShared() {
        return version > 0 || all.size() > 1;
    }

    /// The next version, in which the slot is new, whatever had its number before.
    public SlotTable with(QuorumSlot slot) {
        var next = new ArrayList<>(without(slot.nr()).all);
        next.add(new QuorumSlot(slot.nr(), slot.address(), slot.port(), version + 1));
        return new SlotTable(version + 1, next);
    }

    /// The next version, in which all slots are new and found a group without any earlier journal.
    public SlotTable refounded() {
        return new SlotTable(version + 1, all.stream().map(slot -> new QuorumSlot(slot.nr(), slot.address(), slot.port(), version + 1)).toList());
    }

    /// Whether all slots have come with this version, by mkfs or by [#refounded].
    public boolean isFounding() {
        return all.stream().allMatch(slot -> slot.since() == version);
    }

    /// The same version with the addresses that `moved` has for the same slots. A slot that moves keeps its journal and its vote.
    public SlotTable at(List<QuorumSlot> moved) {
        return new SlotTable(version, all.stream().map(slot ->
                moved.stream().filter(other -> other.nr() == slot.nr() && other.since() == slot.since()).findFirst().orElse(slot)).toList());
    }

    /// The next version, which has no slot of this number.
    public SlotTable without(int nr) {
        return new SlotTable(version + 1, all.stream().filter(slot -> slot.nr() != nr).toList());
    }

    public dev.cairn.proto.SlotTable toMessage() {
        var message = dev.cairn.proto.SlotTable.newBuilder().setVersion(version);
        for (var slot : all) message.addSlotsBuilder().setNr(slot.nr()).setAddress(ByteString.copyFrom(InetAddress.ofLiteral(slot.address()).getAddress()))
                .setPort(slot.port()).setSince(slot.since());
        return message.build();
    }

    /// @throws IllegalArgumentException saying which field makes no sense
    public static SlotTable of(dev.cairn.proto.SlotTable message) {
        var slots = new ArrayList<QuorumSlot>();
        try {
            for (var slot : message.getSlotsList()) slots.add(new QuorumSlot(slot.getNr(),
                    InetAddress.getByAddress(slot.getAddress().toByteArray()).getHostAddress(), slot.getPort(), slot.getSince()));
        } catch (UnknownHostException e) {
            throw new IllegalArgumentException("a slot's address: " + e.getMessage(), e);
        }
        return new SlotTable(message.getVersion(), slots);
    }
}
