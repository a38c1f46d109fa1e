package dev.cairn.node.cluster;

import static dev.cairn.gateway.GatewayState.DOWN;
import static dev.cairn.gateway.GatewayState.HOLDER;
import static dev.cairn.gateway.GatewayState.STANDBY;
import static dev.cairn.gateway.GatewayState.UNREADY;

import dev.cairn.node.status.Condition;
import dev.cairn.proto.NodeSummary;
import dev.cairn.proto.SharedAddress;
import dev.cairn.proto.SharedAddressOrBuilder;
import dev.cairn.quorum.access.NodeSummaries;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import org.jspecify.annotations.NullMarked;

/// Joins what the gateways say about their shared address. Each has CTDB's view of all machines, so a node that restarts is not missed.
@NullMarked
public final class SharedAddressView {
    private static final List<String> BEST_FIRST = List.of(HOLDER, STANDBY, UNREADY, DOWN);

    private SharedAddressView() {}

    /// Empty if the volume has no shared address.
    public static Optional<SharedAddress> of(List<NodeSummary> nodes) {
        var current = nodes.stream().filter(NodeSummaries::isCurrent).toList();
        var best = current.stream().filter(NodeSummary::hasSharedAddress).min(Comparator.comparingInt(SharedAddressView::rank)
                .thenComparingLong(NodeSummary::getAgeMillis)).map(node -> node.getSharedAddress().toBuilder());
        if (best.isEmpty()) {
            // Each node reads the volume at its own time, and the first one that misses the address is right.
            var stored = current.stream().filter(NodeSummary::hasTiers).map(node -> node.getTiers().getSharedAddress()).toList();
            return stored.stream().filter(_ -> !stored.contains("")).findFirst()
                    .map(address -> SharedAddress.newBuilder().setAddress(address).build());
        }
        for (var row : best.get().getGatewaysBuilderList()) {
            current.stream().filter(node -> node.getNode().equals(row.getNode())).flatMap(node -> ownRow(node).stream())
                    .forEach(own -> {
                        var state = row.getState();
                        row.clear().mergeFrom(own).setState(state);
                    });
        }
        nodesIn(best.get(), HOLDER).forEach(best.get()::setHolder);
        return best.map(SharedAddress.Builder::build);
    }

    /// Whether another node says that its own gateway is the holder or a standby.
    public static boolean anyServesBesides(String self, List<NodeSummary> nodes) {
        return nodes.stream().filter(node -> NodeSummaries.isCurrent(node) && !node.getNode().equals(self))
                .flatMap(node -> ownRow(node).stream()).anyMatch(row -> List.of(HOLDER, STANDBY).contains(row.getState()));
    }

    private static Optional<SharedAddress.Gateway> ownRow(NodeSummary node) {
        return node.getSharedAddress().getGatewaysList().stream().filter(row -> row.getNode().equals(node.getNode())).findFirst();
    }

    private static int rank(NodeSummary node) {
        return ownRow(node).map(row -> BEST_FIRST.indexOf(row.getState())).filter(rank -> rank >= 0).orElse(BEST_FIRST.size());
    }

    public static List<String> nodesIn(SharedAddressOrBuilder shared, String state) {
        return shared.getGatewaysList().stream().filter(row -> row.getState().equals(state)).map(SharedAddress.Gateway::getNode).toList();
    }

    public static Optional<Condition> condition(SharedAddress shared) {
        if (shared.getHolder().isEmpty()) {
            return Optional.of(new Condition(Condition.Name.ADDRESS_NO_HOLDER, "no machine has the shared address " + shared.getAddress()));
        }
        return !nodesIn(shared, STANDBY).isEmpty() ? Optional.empty() : Optional.of(new Condition(Condition.Name.ADDRESS_NO_STANDBY,
                "no machine could take the shared address %s from %s".formatted(shared.getAddress(), shared.getHolder())));
    }

    /// Such as "192.0.2.10 for smb, nfs is on a; standby: b; down: c".
    public static String text(SharedAddress shared) {
        return shared.getAddress() + (shared.getProtocolsCount() == 0 ? "" : " for " + String.join(", ", shared.getProtocolsList()))
                + " is on " + (shared.getHolder().isEmpty() ? "NO MACHINE" : shared.getHolder())
                + BEST_FIRST.stream().skip(1).filter(state -> !nodesIn(shared, state).isEmpty())
                        .map(state -> "; " + state + ": " + String.join(", ", nodesIn(shared, state))).collect(Collectors.joining());
    }
}
