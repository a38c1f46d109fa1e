package dev.cairn.node.secret;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.Formats;
import dev.cairn.block.VolumeLabels;
import dev.cairn.filesystem.client.Deadline;
import dev.cairn.link.LinkRequest;
import dev.cairn.link.LinkService;
import dev.cairn.link.ReaderFilter;
import dev.cairn.node.config.Advice;
import dev.cairn.proto.ChangeSecret;
import dev.cairn.proto.MountsSeen;
import dev.cairn.proto.NextSecret;
import dev.cairn.proto.NextSecretStored;
import dev.cairn.proto.SecretChanged;
import dev.cairn.proto.SecretConfirmed;
import dev.cairn.proto.SecretRequest;
import dev.cairn.quorum.access.Neighbours;
import dev.cairn.quorum.access.Neighbours.Neighbour;
import dev.cairn.quorum.access.ServerQuestion;
import dev.cairn.quorum.server.ServerStatus;
import dev.cairn.quorum.slots.QuorumNode;
import dev.cairn.util.Poll;
import dev.cairn.util.Threads;
import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.locks.LockSupport;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// A slot's part in changing the secret. docs/design/secret.md has the steps, and why they have this order.
/// An interrupted change can be repeated: that replaces the recipients' next secret, and gives up the mounts that were left out.
public record SecretChange(SecretKeeper keeper, VolumeLabels devices, QuorumNode node, Neighbours neighbours, int slot, String nodeId)
        implements LinkService {
    private static final Logger LOG = LoggerFactory.getLogger(SecretChange.class);
    private static final Duration ANSWER_WITHIN = Duration.ofSeconds(15), LOOK_AGAIN = Duration.ofMillis(100);
    /// A mount renews its lease several times in this time.
    private static final long SILENT_AFTER_MILLIS = 5_000;

    @Override
    public void serve(LinkRequest request) throws InvalidProtocolBufferException {
        var asked = request.message(SecretRequest.parser());
        if (asked.hasConfirm()) {
            request.reply(SecretConfirmed.newBuilder().setAllPorts(node.admitsOnly(keeper.keyring.current())).build());
        } else if (asked.hasChange()) {
            Threads.start("cairn-change-secret", () -> answer(request, asked.getChange()));
        } else {
            request.fail("a slot does not take this request");
        }
    }

    private void answer(LinkRequest request, ChangeSecret asked) {
        // The lock keeps two changes apart. It also keeps the keeper from ending the link before the reply is sent.
        synchronized (keeper) {
            try {
                keeper.follow(false);
                if (!request.link().hasEnded()) {
                    request.reply(hasServer() ? change(asked) : SecretChanged.newBuilder().setNoServerHere(true).build());
                    keeper.follow(false);
                }
            } catch (IOException | RuntimeException e) {
                LOG.warn("changing the secret: {}", e.getMessage());
                request.fail(String.valueOf(e.getMessage()));
            }
        }
    }

    private boolean hasServer() {
        return node.status().phase() == ServerStatus.Phase.SERVING;
    }

    private SecretChanged change(ChangeSecret asked) throws IOException {
        var label = devices.label();
        if (label.format() < Formats.V4) {
            throw new IOException("the volume has format %d; run 'cairn upgrade DIR' first, or change the secret while no node runs"
                    .formatted(label.format()));
        }
        var without = asked.getWithoutList().stream().distinct().toList();
        long deadline = System.nanoTime() + ANSWER_WITHIN.toNanos();
        List<Neighbour> linked;
        MountsSeen seen;
        SecretPlan plan;
        while (true) {
            linked = neighbours.linked();
            seen = mounts(label);
            plan = plan(label, without, linked, seen);
            plan.check();
            if (plan.awaited().isEmpty()) {
                break;
            }
            if (System.nanoTime() - deadline > 0) {
                throw new IOException(notTold(plan.awaited().getFirst(), "it has no link to slot " + slot));
            }
            LockSupport.parkNanos(LOOK_AGAIN.toNanos());
        }
        requireSlots(label, linked);
        var recipients = linked.stream().filter(one -> !without.contains(one.who().getNodeId())).toList();
        if (!asked.getDryRun()) {
            var next = DeviceLabel.newSecret();
            deliver(next, recipients);
            leaveOut(label, without, linked);
            if (!hasServer()) {
                throw new IOException("the server has moved to another slot, and the secret is unchanged; repeat the command");
            }
            devices.changeSecret(label.secret(), next, List.of());
            LOG.info("the secret is changed; left out: {}", without);
        }
        var changed = SecretChanged.newBuilder().setChanged(!asked.getDryRun()).addAllLeftOut(without).addAllMissed(plan.missed());
        seen.getClientsList().forEach(client -> changed.addEndedClients(client.getName()));
        changed.addRecipientsBuilder().setId(nodeId);
        recipients.forEach(one -> changed.addRecipientsBuilder().setId(one.who().getNodeId()).setAddress(addressOf(one)));
        return changed.build();
    }

    private MountsSeen mounts(DeviceLabel label) throws IOException {
        var seen = new ServerQuestion(node.system(), label.fsid()).mounts(ANSWER_WITHIN).toCompletableFuture();
        Deadline.await(seen, ANSWER_WITHIN, () -> "the server does not list its mounts, and the secret is unchanged");
        return seen.join();
    }

    private SecretPlan plan(DeviceLabel label, List<String> without, List<Neighbour> linked, MountsSeen seen) {
        // A reader gets no secret, and its key ends with the change.
        var mounts = seen.getMountsList().stream().filter(mount -> !ReaderFilter.isReader(mount.getNode())).toList();
        var slots = new HashMap<String, Integer>();
        label.slots().all().forEach(other -> neighbours.ofSlot(other).ifPresent(who -> slots.put(who.getNodeId(), other.nr())));
        slots.put(nodeId, slot);
        var others = new HashSet<>(label.leftOut());
        others.addAll(neighbours.ids());
        mounts.forEach(mount -> others.add(mount.getNode()));
        var peers = linked.stream()
                .map(one -> new SecretPlan.Peer(one.who().getNodeId(), addressOf(one), one.link().address().isLoopbackAddress()));
        var served = mounts.stream().filter(mount -> mount.getServed() || (label.owned() && !mount.getNode().equals(nodeId)))
                .map(mount -> new SecretPlan.Mount(mount.getNode(), !mount.getGivenUp() && mount.getSilentMillis() < SILENT_AFTER_MILLIS));
        return new SecretPlan(without, peers.toList(), served.toList(), slots, others);
    }

    /// A slot with a label of its own cannot look up a secret that it has missed.
    private void requireSlots(DeviceLabel label, List<Neighbour> linked) throws IOException {
        for (var other : label.slots().all()) {
            if (label.owned() && other.nr() != slot
                    && linked.stream().noneMatch(one -> neighbours.ofSlot(other).equals(Optional.of(one.who())))) {
                throw new IOException(
                        "slot %d does not run, and the secret is unchanged; start its node, or run 'cairn quorum remove %d DIR'"
                        .formatted(other.nr(), other.nr()));
            }
        }
    }

    private static String addressOf(Neighbour neighbour) {
        return neighbour.link().address().getHostAddress();
    }

    private static void deliver(String secret, List<Neighbour> recipients) throws IOException {
        var next = NextSecret.newBuilder().setSecret(ByteString.copyFrom(HexFormat.of().parseHex(secret)));
        var request = SecretRequest.newBuilder().setNext(next).build();
        for (var recipient : recipients) {
            if (recipient.who().getServed()) {
                try {
                    Deadline.await(recipient.link().ask(SecretKeeper.SERVICE, request, NextSecretStored.parser()).toCompletableFuture(),
                            ANSWER_WITHIN, () -> "it has not stored it");
                } catch (IOException e) {
                    throw new IOException(notTold(recipient.who().getNodeId(), e.getMessage()), e);
                }
            }
        }
    }

    private static String notTold(String id, String why) {
        return "node %s cannot get the new secret: %s. The secret is unchanged; repeat the command, or add --without %s"
                .formatted(id, why, Advice.quote(id));
    }

    /// A node with the devices that reads its name commits and exits. It needs its links for that, so it gets some time.
    private void leaveOut(DeviceLabel label, List<String> without, List<Neighbour> linked) throws IOException {
        if (without.isEmpty()) {
            return;
        }
        devices.changeSecret(label.secret(), label.secret(), without);
        var leaving = linked.stream().filter(one -> without.contains(one.who().getNodeId()) && !one.who().getServed()).toList();
        new Poll(ANSWER_WITHIN, LOOK_AGAIN).until(() -> leaving.stream().allMatch(one -> one.link().hasEnded()));
    }
}
