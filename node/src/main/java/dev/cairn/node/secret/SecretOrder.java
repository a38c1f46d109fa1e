package dev.cairn.node.secret;

import dev.cairn.block.QuorumSlot;
import dev.cairn.link.Keyring;
import dev.cairn.link.Link;
import dev.cairn.link.LinkClient;
import dev.cairn.link.LinkRefusedException;
import dev.cairn.link.LinkSettings;
import dev.cairn.link.Secret;
import dev.cairn.proto.ChangeSecret;
import dev.cairn.proto.ConfirmSecret;
import dev.cairn.proto.ManageClients;
import dev.cairn.proto.MountsSeen;
import dev.cairn.proto.SecretChanged;
import dev.cairn.proto.SecretConfirmed;
import dev.cairn.proto.SecretRequest;
import dev.cairn.quorum.QuorumException;
import dev.cairn.quorum.access.ServerQuestion;
import dev.cairn.util.Poll;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/// The operator's order to change the secret, on any node. The slot that has the server makes the change ([SecretChange]). This
/// node then waits until the volume works with the new secret and the nodes that are left out hold nothing.
public record SecretOrder(SecretKeeper keeper, List<QuorumSlot> slots, ServerQuestion server, String nodeId) {
    private static final Duration LINK_WITHIN = Duration.ofSeconds(5), STEP_WITHIN = Duration.ofSeconds(60);
    private static final Duration ANSWER_WITHIN = Duration.ofSeconds(2), LOOK_AGAIN = Duration.ofMillis(200);
    private static final String REPEAT = "; look at 'cairn status --state STATE', and repeat the command";

    public SecretChanged run(ChangeSecret asked) throws IOException {
        if (asked.getWithoutList().contains(nodeId)) {
            throw new IOException("node %s is this node: run the command on a node that stays".formatted(nodeId));
        }
        keeper.follow(false);
        var before = keeper.keyring.current();
        var changed = await("no slot that has the server can be reached, and the secret is unchanged", () -> change(asked)).toBuilder();
        if (changed.getChanged()) {
            var secret = await("the secret is changed, but this node has not got it", () -> {
                keeper.follow(false);
                return Optional.of(keeper.keyring.current()).filter(now -> !now.equals(before));
            });
            keeper.store();
            for (var slot : slots) {
                if (!confirms(slot, secret)) {
                    changed.addSilentSlots(slot.nr());
                }
            }
            changed.addAllUnsettled(await("the secret is changed, but the server has not finished the change", () -> settle(asked)));
        }
        return changed.build();
    }

    /// Empty when no slot has the server at the moment.
    private Optional<SecretChanged> change(ChangeSecret asked) throws IOException {
        var request = SecretRequest.newBuilder().setChange(asked).build();
        for (var slot : slots) {
            try (var client = connect(slot, keeper.keyring.current())) {
                var link = linkOf(client);
                if (link.isEmpty()) {
                    continue;
                }
                try {
                    var reply = link.get().ask(SecretKeeper.SERVICE, request, SecretChanged.parser()).toCompletableFuture().join();
                    if (!reply.getNoServerHere()) {
                        return Optional.of(reply);
                    }
                } catch (CompletionException e) {
                    throw new IOException(link.get().hasEnded()
                            ? "slot %d has not answered, so the secret may have changed or not; repeat the command".formatted(slot.nr())
                            : e.getCause().getMessage().replace(link.get().peer() + ": ", ""), e);
                }
            }
        }
        return Optional.empty();
    }

    /// With a keyring of its own: the node's would end the link at the change, perhaps before the reply has arrived.
    private LinkClient connect(QuorumSlot slot, Secret secret) {
        return LinkClient.start(new LinkSettings(keeper.fsid, new Keyring(secret), Map.of()), List.of(slot.link()));
    }

    /// Empty when the slot cannot be reached, or does not have the secret in time.
    private static Optional<Link> linkOf(LinkClient client) {
        long deadline = System.nanoTime() + LINK_WITHIN.toNanos();
        while (true) {
            try {
                return Optional.of(within(client.link().toCompletableFuture(), LINK_WITHIN));
            } catch (CompletionException e) {
                if (!(e.getCause() instanceof LinkRefusedException) || System.nanoTime() - deadline > 0) {
                    return Optional.empty();
                }
            }
        }
    }

    private boolean confirms(QuorumSlot slot, Secret secret) {
        var request = SecretRequest.newBuilder().setConfirm(ConfirmSecret.getDefaultInstance()).build();
        long deadline = System.nanoTime() + STEP_WITHIN.toNanos();
        try (var client = connect(slot, secret)) {
            for (var link = linkOf(client); link.isPresent() && System.nanoTime() - deadline < 0; link = linkOf(client)) {
                var reply = link.get().ask(SecretKeeper.SERVICE, request, SecretConfirmed.parser());
                if (reply.thenApply(SecretConfirmed::getAllPorts).exceptionally(_ -> false).toCompletableFuture().join()) {
                    return true;
                }
                LockSupport.parkNanos(LOOK_AGAIN.toNanos());
            }
            return false;
        }
    }

    /// Empty while no server answers, or while it is still fencing. Otherwise it says which mounts cannot be fenced.
    private Optional<List<String>> settle(ChangeSecret asked) {
        try {
            var seen = server.giveUp(asked.getWithoutList(), ANSWER_WITHIN);
            if (seen.getClientsCount() > 0) {
                // The nodes refuse these keys already. This takes them off the list, and gives up their mounts.
                server.manage(ManageClients.newBuilder().setSecretId(keeper.keyring.current().id()).build(), ANSWER_WITHIN);
            }
            var left = seen.getMountsList().stream()
                    .filter(mount -> asked.getWithoutList().contains(mount.getNode())).map(MountsSeen.Mount::getInTheWay).toList();
            return left.contains("") ? Optional.empty() : Optional.of(left);
        } catch (QuorumException _) {
            return Optional.empty();    // the slots are electing the next server
        }
    }

    private static <T> T within(CompletableFuture<T> future, Duration time) {
        return future.copy().orTimeout(time.toMillis(), TimeUnit.MILLISECONDS).join();
    }

    private static <T> T await(String failure, Poll.Attempt<Optional<T>, IOException> attempt) throws IOException {
        return new Poll(STEP_WITHIN, LOOK_AGAIN).until(attempt, Optional::isPresent).orElseThrow(() -> new IOException(failure + REPEAT));
    }
}
