package dev.cairn.node.member;

import com.google.protobuf.ByteString;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.Formats;
import dev.cairn.block.LabelFile;
import dev.cairn.block.QuorumSlot;
import dev.cairn.link.Keyring;
import dev.cairn.link.Link;
import dev.cairn.link.LinkClient;
import dev.cairn.link.LinkRefusedException;
import dev.cairn.link.LinkSettings;
import dev.cairn.node.StateDirectory;
import dev.cairn.proto.JoinGranted;
import dev.cairn.proto.JoinRequest;
import dev.cairn.proto.Member;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;

/// The joining machine's part, before its node starts. Nothing is written to a disk before the cluster has let the machine in.
public record Joining(StateDirectory state, JoinToken token, QuorumSlot address, boolean witness) {
    private static final Duration LINK_WITHIN = Duration.ofSeconds(15);

    /// Joins, or joins again: a member keeps its disks, and its slot if nobody has taken that.
    ///
    /// @param disks that the member does not have yet
    public JoinGranted run(List<Path> disks) throws IOException {
        var file = new MemberFile(state);
        var member = file.exists() ? file.read().toBuilder() : Member.newBuilder();
        try (var given = GivenDisks.open(disks, token.fsid())) {
            var request = JoinRequest.newBuilder().setClaim(claim()).setAddress(address.address()).setPort(address.port())
                    .setWitness(witness)
                    .setFormatMax(Formats.NEWEST).addAllDisks(given.known());
            member.getDisksList().forEach(disk -> request.addDisks(MemberFile.bytes(MemberFile.uuid(disk))));
            if (member.hasSlot()) {
                request.setSlot(member.getSlot()).setSlotSince(member.getSlotSince());
            }
            var granted = ask(request.build());
            var label = DeviceLabel.fromBytes(granted.getLabel().toByteArray());
            member.setFsid(token.fsid()).setInvitation(token.id()).setAddress(address.address()).setPort(address.port()).clearSlot()
                    .clearSlotSince().addAllReplacedDevices(granted.getReplacedDevicesList());
            if (granted.hasSlot()) {
                MemberFile.taking(member, label.slots().slot(granted.getSlot()).orElseThrow());
            }
            // The volume may have removed them while the machine was away. They are added anew then.
            member.getDisksBuilderList().forEach(disk -> disk.setAdded(false));
            Founding.include(member, given.label(label, file));
            LabelFile.create(state.label(), label);
            file.write(member);
            return granted;
        }
    }

    /// The same for each attempt with this state directory, and unknown to everybody else.
    private ByteString claim() throws IOException {
        return MemberFile.bytes(UUID.nameUUIDFromBytes((state.token() + token.id()).getBytes(StandardCharsets.US_ASCII)));
    }

    private JoinGranted ask(JoinRequest request) throws IOException {
        try (var client = LinkClient.start(new LinkSettings(token.id(), new Keyring(token.key()), Map.of()),
                List.of(token.inviter().link()))) {
            var link = link(client);
            try {
                return link.ask(Inviter.SERVICE, request, JoinGranted.parser()).toCompletableFuture().join();
            } catch (CompletionException e) {
                throw new IOException(link.hasEnded()
                        ? "%s has not answered; repeating the command is safe".formatted(token.inviter().hostAndPort())
                        : e.getCause().getMessage().replace(link.peer() + ": ", ""), e);
            }
        }
    }

    private Link link(LinkClient client) throws IOException {
        try {
            return client.link().toCompletableFuture().copy().orTimeout(LINK_WITHIN.toMillis(), TimeUnit.MILLISECONDS).join();
        } catch (CompletionException e) {
            throw new IOException(e.getCause() instanceof LinkRefusedException ? Inviter.SPENT
                    : "the machine that has printed the token cannot be reached (%s); start its node, or open its ports %d to %d"
                            .formatted(client.trouble().orElse("no answer"), token.inviter().port(), token.inviter().linkPort()), e);
        }
    }
}
