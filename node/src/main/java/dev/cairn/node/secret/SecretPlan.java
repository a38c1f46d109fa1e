package dev.cairn.node.secret;

import dev.cairn.node.config.Advice;
import dev.cairn.quorum.QuorumException;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Stream;

/// Decides who gets a new secret. It has no clock and does no I/O.
///
/// @param without the ids of the nodes to leave out
/// @param linked  the nodes that have a link to this slot now
/// @param served  the mounts of nodes without devices
/// @param slots   the slot's number for each id of a node that is known to have one
/// @param others  further ids that are known: of all mounts, of nodes that have ended, and of nodes that were left out before
record SecretPlan(List<String> without, List<Peer> linked, List<Mount> served, Map<String, Integer> slots, Set<String> others) {
    /// @param address where the link comes from, without the port
    record Peer(String id, String address, boolean loopback) {}

    /// @param heard its lease has not ended
    record Mount(String node, boolean heard) {}

    /// @throws QuorumException saying why the secret cannot be changed like this
    void check() {
        var known = new TreeSet<>(others);
        known.addAll(slots.keySet());
        linked.forEach(peer -> known.add(peer.id));
        for (var id : without) {
            // A mistyped name would hand the secret to the very node that was meant.
            if (!known.contains(id)) {
                throw new QuorumException("no node has the id %s; the volume knows %s. A node that is not running need not be named"
                        .formatted(id, String.join(", ", known)));
            }
            if (slots.containsKey(id)) {
                throw new QuorumException("node %s has quorum slot %d; first run 'cairn quorum remove %d DIR'"
                        .formatted(id, slots.get(id), slots.get(id)));
            }
        }
        for (var peer : linked) {
            if (gets(peer.id) && !peer.loopback && named().anyMatch(other -> other.address.equals(peer.address))) {
                throw new QuorumException("node %s connects from %s, as a node does that is to be left out; add --without %s"
                        .formatted(peer.id, peer.address, Advice.quote(peer.id)));
            }
        }
    }

    private Stream<Peer> named() {
        return linked.stream().filter(peer -> !gets(peer.id));
    }

    boolean gets(String id) {
        return !without.contains(id);
    }

    /// The nodes that work and cannot be told. The change would take the volume away from their programs.
    List<String> awaited() {
        return unlinked().filter(Mount::heard).map(Mount::node).distinct().toList();
    }

    /// The nodes that the operator has to give the secret to.
    List<String> missed() {
        return unlinked().map(Mount::node).distinct().toList();
    }

    private Stream<Mount> unlinked() {
        return served.stream().filter(mount -> gets(mount.node) && linked.stream().noneMatch(peer -> peer.id.equals(mount.node)));
    }
}
