package dev.cairn.node.member;

import com.google.protobuf.ByteString;
import dev.cairn.block.HostPort;
import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotTable;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.proto.Member;
import dev.cairn.text.Json;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/// The [Member] of a state directory. Founding and joining write it last, so the directory is a member's when the file is there.
public record MemberFile(StateDirectory state) {
    private static final String NAME = "member.json";

    public boolean exists() {
        return Files.exists(state.dir().resolve(NAME));
    }

    public Member read() throws IOException {
        var file = state.dir().resolve(NAME);
        try {
            var member = Json.read(Files.readString(file), Member.newBuilder()).build();
            member.getDisksList().forEach(MemberFile::uuid);
            address(member);
            return member;
        } catch (IOException | IllegalArgumentException e) {
            throw new IOException("%s cannot be read (%s); restore it, or join again with an empty state directory and the same disks"
                    .formatted(file, e.getMessage()), e);
        }
    }

    /// At a boot the address may come after the node.
    public void requireAddress(SlotTable slots) throws IOException {
        var member = read();
        if (member.hasSlot() && slots.all().size() > 1 && slot(member, slots).isEmpty()
                && slots.slot(member.getSlot()).filter(own -> own.since() == member.getSlotSince()).isPresent()) {
            throw new IOException("a change of this machine's address was interrupted; repeat the command with --move");
        }
        var failure = HostPort.bindFailure(member.getAddress(), 0);
        if (failure.isPresent()) {
            throw new IOException("this machine does not have its address %s (%s); bring up its network, or give it another address%s"
                    .formatted(member.getAddress(), failure.get(), slots.all().size() == 1 && slot(member, slots).isPresent()
                            ? " with 'cairn up --state STATE --listen ADDR DIR'" : ": " + Readdressing.advice(slots, member)));
        }
    }

    /// A node without a slot listens only for links.
    public static void requireFreePorts(Member member, Optional<QuorumSlot> slot) throws IOException {
        for (int port : slot.map(QuorumSlot::ports).orElse(List.of(link(member).getPort()))) {
            var failure = HostPort.bindFailure(member.getAddress(), port);
            if (failure.isPresent()) {
                throw new IOException(("port %d of %s cannot be used (%s); stop what uses it, or give the node another one with 'cairn up "
                        + "--state STATE --listen ADDR:PORT DIR', and add --join with a new token if the cluster has other machines")
                        .formatted(port, member.getAddress(), failure.get()));
            }
        }
    }

    void write(Member.Builder member) throws IOException {
        state.store(NAME, Json.pretty(member) + "\n");
    }

    /// A disk in the state directory moves with it.
    Member.Disk.Builder entry(UUID uuid, Path path) {
        return Member.Disk.newBuilder().setUuid(uuid.toString())
                .setPath((path.startsWith(state.dir()) ? state.dir().relativize(path) : path).toString());
    }

    public Path path(Member.Disk disk) {
        return state.dir().resolve(disk.getPath());
    }

    static UUID uuid(Member.Disk disk) {
        return UUID.fromString(disk.getUuid());
    }

    static UUID uuid(ByteString bytes) {
        var halves = bytes.asReadOnlyByteBuffer();
        return new UUID(halves.getLong(), halves.getLong());
    }

    /// As the chunk map has it.
    static ByteString bytes(UUID uuid) {
        return ByteString.copyFrom(ByteBuffer.allocate(16).putLong(uuid.getMostSignificantBits()).putLong(uuid.getLeastSignificantBits())
                .flip());
    }

    /// Where the member listens, in the form of a slot.
    public static QuorumSlot address(Member member) {
        return new QuorumSlot(member.getSlot(), member.getAddress(), member.getPort(), member.getSlotSince());
    }

    public static InetSocketAddress link(Member member) {
        return new InetSocketAddress(member.getAddress(), QuorumSlot.linkPort(member.getPort()));
    }

    /// The member's slot, unless another machine has taken it meanwhile.
    public static Optional<QuorumSlot> slot(Member member, SlotTable slots) {
        return Optional.of(address(member)).filter(own -> member.hasSlot() && slots.all().contains(own));
    }

    static Member.Builder taking(Member.Builder member, QuorumSlot slot) {
        return member.setAddress(slot.address()).setPort(slot.port()).setSlot(slot.nr()).setSlotSince(slot.since());
    }
}
