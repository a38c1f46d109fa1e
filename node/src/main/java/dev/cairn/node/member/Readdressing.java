package dev.cairn.node.member;

import dev.cairn.block.DeviceLabel;
import dev.cairn.block.DiskSearch;
import dev.cairn.block.LabelFile;
import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotTable;
import dev.cairn.link.Keyring;
import dev.cairn.link.LinkException;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.config.VolumeSecret;
import dev.cairn.node.stopped.StoppedVolume;
import dev.cairn.proto.Member;
import dev.cairn.quorum.access.RemoteQuorum;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import org.jspecify.annotations.NullMarked;

/// Tells one machine of a cluster the new addresses of the slots and of itself, without a server.
///
/// Each slot keeps its name in the Raft group, its log and its vote, and the table of slots keeps its version. So a commit needs the same
/// majority as before, and a machine with old or wrong addresses is merely one that is cut off.
///
/// @param before the label as it is now
/// @param slots  with their new addresses
/// @param member with its new address
@NullMarked
public record Readdressing(StateDirectory state, DeviceLabel before, SlotTable slots, Member member) {
    private static final Duration ANSWER_WITHIN = Duration.ofSeconds(10);

    /// Changes nothing, and works while the node runs.
    ///
    /// @param wanted slots that are left out keep their addresses
    /// @param listen this machine's address, which only a machine without a slot has to name
    public static Readdressing plan(StateDirectory state, List<QuorumSlot> wanted, Optional<QuorumSlot> listen) throws IOException {
        var label = DiskSearch.read(state.label()).orElseThrow(() -> new IOException(
                "%s cannot be read; restore it, or join again with an empty state directory and the same disks".formatted(state.label())));
        var member = new MemberFile(state).read();
        var slots = StoppedVolume.moved(label.slots(), wanted);
        // Not by its address: an interrupted attempt may have changed the label alone.
        var slot = slots.slot(member.getSlot()).filter(own -> member.hasSlot() && own.since() == member.getSlotSince());
        if (slot.isPresent() && listen.filter(given -> !given.hostAndPort().equals(slot.get().hostAndPort())).isPresent()) {
            throw new IOException("this machine has slot %d, which would be at %s, but --listen is %s; give its address with --move"
                    .formatted(member.getSlot(), slot.get().hostAndPort(), listen.get().hostAndPort()));
        }
        var own = slot.or(() -> listen).orElse(MemberFile.address(member));
        if (slot.isEmpty() && slots.all().stream().anyMatch(other -> other.hostAndPort().equals(own.hostAndPort()))) {
            throw new IOException("this machine has no slot, but a slot would be at its address %s; give another --listen"
                    .formatted(own.hostAndPort()));
        }
        return new Readdressing(state, label, slots, member.toBuilder().setAddress(own.address()).setPort(own.port()).build());
    }

    /// What a machine of a cluster with these slots can do when its address is gone.
    static String advice(SlotTable slots, Member member) {
        var own = MemberFile.slot(member, slots).isPresent() ? "" : " --listen ADDR";
        var moves = slots.all().stream().map(slot -> slot.nr() + ",ADDR," + slot.port()).collect(Collectors.joining(" --move "));
        var former = slots.all().stream().map(slot -> "slot " + slot.nr() + " at " + slot.address()).collect(Collectors.joining(", "));
        return ("if the other machines run, add --join with a token from one of them to 'cairn up --state STATE --listen ADDR DIR'. If "
                + "most or all addresses have changed, run 'cairn up --state STATE --move %s DIR' on each machine, with the new "
                + "addresses of %s").formatted(moves + own, former);
    }

    public boolean isDone() throws IOException {
        return slots.equals(before.slots()) && member.equals(new MemberFile(state).read());
    }

    /// Whether this machine has the only slot, and so [Founding#move] applies.
    public boolean isAlone() {
        return slots.all().size() == 1 && MemberFile.slot(member, slots).isPresent();
    }

    /// A copy of a machine must not take the place of an original that runs, because their slot would then vote twice.
    public void requireFormerSilent() throws IOException {
        var running = state.nodeAlive() ? Optional.of(MemberFile.address(new MemberFile(state).read())) : Optional.<QuorumSlot>empty();
        for (var former : before.slots().all()) {
            if (!slots.all().contains(former) && !running.equals(Optional.of(former)) && answersAs(former)) {
                throw new IOException(("slot %d still runs at %s, so nothing has been changed; stop its node first, or leave that slot "
                        + "out. If this machine is a copy, keep it apart from the original cluster")
                        .formatted(former.nr(), former.hostAndPort()));
            }
        }
    }

    /// The address may belong to another volume by now, or to another slot of this one.
    private boolean answersAs(QuorumSlot slot) {
        try {
            return StoppedVolume.listens(slot.address(), slot.linkPort()) && RemoteQuorum.describe(before.fsid(),
                    new Keyring(VolumeSecret.of(before).key()), List.of(slot.link()), ANSWER_WITHIN).label().slots().all().contains(slot);
        } catch (LinkException _) {
            return false;
        }
    }

    /// Fails while the node runs. The node's Raft files follow the label when it starts.
    public void apply() throws IOException {
        // While the label is open, no node can start with only one of the two files changed.
        try (var label = LabelFile.open(state.label())) {
            label.move(slots.all());
            var file = new MemberFile(state);
            file.write(file.read().toBuilder().setAddress(member.getAddress()).setPort(member.getPort()));
        }
    }
}
