package dev.cairn.node.member;

import com.google.protobuf.ByteString;
import dev.cairn.block.DeviceLabel;
import dev.cairn.link.Keyring;
import dev.cairn.link.LinkClient;
import dev.cairn.link.LinkService;
import dev.cairn.link.LinkSettings;
import dev.cairn.link.Secret;
import dev.cairn.proto.HistoryClaim;
import dev.cairn.proto.JournalPoint;
import dev.cairn.proto.PortsProbed;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// A link on which two nodes tell each other their histories, and can do nothing else.
///
/// A recovery may not know the former secret. So the key comes from what every label of the volume has had since its creation, and
/// proves only that the other side has seen such a label.
@NullMarked
record HistoryLink(DeviceLabel label) {
    private static final Logger LOG = LoggerFactory.getLogger(HistoryLink.class);
    private static final int SERVICE = 1;
    private static final Duration ANSWER_WITHIN = Duration.ofSeconds(10);

    /// Stands in the place of the fsid, as the id of a token does.
    long id() {
        return ~label.fsid();
    }

    LinkSettings answering(UnaryOperator<HistoryClaim> answer) {
        return settings(Map.of(SERVICE, request -> request.reply(answer.apply(request.message(HistoryClaim.parser())))));
    }

    private LinkSettings settings(Map<Integer, LinkService> services) {
        var key = label.metadata().uuid() + " " + label.created().toEpochMilli();
        return new LinkSettings(id(), new Keyring(new Secret(key.getBytes(StandardCharsets.US_ASCII))), services);
    }

    static HistoryClaim signed(HistoryClaim claim, List<Secret> secrets) {
        return claim.toBuilder().addAllSignatures(secrets.stream().distinct().map(secret -> signature(claim, secret)).toList()).build();
    }

    static boolean isSigned(HistoryClaim claim, Secret secret) {
        byte[] expected = signature(claim, secret).toByteArray();
        return claim.getSignaturesList().stream().anyMatch(given -> MessageDigest.isEqual(expected, given.toByteArray()));
    }

    private static ByteString signature(HistoryClaim claim, Secret secret) {
        return ByteString.copyFrom(secret.signHistory(claim.toBuilder().clearSignatures().build().toByteArray()));
    }

    /// Empty if no node of version 0.5 or later answers there.
    Optional<HistoryClaim> exchange(PortsProbed.Port node, HistoryClaim own) {
        try (var client = LinkClient.start(settings(Map.of()),
                List.of(InetSocketAddress.createUnresolved(node.getAddress(), node.getPort())))) {
            return Optional.of(client.link().thenCompose(link -> link.ask(SERVICE, own, HistoryClaim.parser())).toCompletableFuture()
                    .orTimeout(ANSWER_WITHIN.toSeconds(), TimeUnit.SECONDS).join());
        } catch (CompletionException e) {
            LOG.debug("{} does not tell its history", node.getAddress(), e);
            return Optional.empty();
        }
    }

    /// The points of a running node's history; none if the node does not tell.
    List<JournalPoint> ask(PortsProbed.Port node) {
        return exchange(node, HistoryClaim.getDefaultInstance()).map(HistoryClaim::getDisksList).orElse(List.of());
    }
}
