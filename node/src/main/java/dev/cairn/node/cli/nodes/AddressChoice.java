package dev.cairn.node.cli.nodes;

import dev.cairn.block.HostPort;
import dev.cairn.block.QuorumSlot;
import io.netty.util.NetUtil;
import java.net.Inet4Address;
import java.net.InetAddress;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// Decides which address a slot gets for the host that somebody has typed. Debian's /etc/hosts gives a machine's own name the address
/// 127.0.1.1, which no other machine can use.
///
/// @param own    this machine's addresses in its networks
/// @param routed the source address of the route to the cluster, if that is known
/// @param kept   the address that this machine's slot has already
/// @param say    hears of a choice that the user may not expect
record AddressChoice(Supplier<List<InetAddress>> own, Optional<InetAddress> routed, Optional<InetAddress> kept, Consumer<String> say) {
    private static final Pattern LOCALHOST =
            Pattern.compile("(?i)((.+\\.)?localhost[46]?(\\.localdomain[46]?)?|ip6-lo(calhost|opback))\\.?");

    /// Reads a slot of `mkfs` or `quorum`.
    static QuorumSlot slot(String text, Consumer<String> say) {
        return QuorumSlot.parse(text, new AddressChoice(OwnAddresses::lasting, Optional.empty(), Optional.empty(), say)::of);
    }

    /// @throws IllegalArgumentException saying in words why there is no such address
    String of(HostPort typed) {
        return NetUtil.toAddressString(choose(typed.host(), typed.addresses()));
    }

    InetAddress choose(String host, List<InetAddress> resolved) {
        // A label has no room for the interface that a link-local address needs.
        var usable = resolved.stream().filter(one -> one instanceof Inet4Address || !one.isLinkLocalAddress()).toList();
        if (usable.isEmpty()) {
            throw new IllegalArgumentException("%s is link-local; give a global or unique local IPv6 address".formatted(host));
        }
        if (HostPort.isNumeric(host) || LOCALHOST.matcher(host).matches()) {
            return kept.filter(usable::contains).orElse(usable.getFirst());
        }
        var reachable = usable.stream().filter(one -> !one.isLoopbackAddress()).toList();
        if (reachable.isEmpty()) {
            return insteadOfLoopback(host, usable);
        }
        return Stream.of(kept.stream(), routed.stream(), reachable.stream().filter(own.get()::contains)).flatMap(some -> some)
                .filter(reachable::contains).findFirst().orElse(reachable.getFirst());
    }

    private InetAddress insteadOfLoopback(String host, List<InetAddress> resolved) {
        var cause = "%s resolves to the loopback address %s (see /etc/hosts)".formatted(host, text(resolved));
        if (kept.filter(resolved::contains).isPresent()) {
            say.accept(cause + ", and the node is there already; no other machine can join until --listen gives it a numeric address");
            return kept.get();
        }
        var all = own.get();
        boolean wantsIpv4 = routed.map(Inet4Address.class::isInstance).orElse(all.stream().anyMatch(Inet4Address.class::isInstance));
        var candidates = kept.filter(all::contains).or(() -> routed.filter(all::contains)).map(List::of)
                .orElse(all.stream().filter(one -> (one instanceof Inet4Address) == wantsIpv4).toList());
        if (candidates.size() != 1) {
            throw new IllegalArgumentException(cause + ", which other machines cannot reach; " + (all.isEmpty()
                    ? "connect this machine to its network, or give localhost for a trial on one machine"
                    : "give the one of this machine's addresses that they can: " + text(all)));
        }
        say.accept("%s; taking this machine's address %s instead".formatted(cause, text(candidates)));
        return candidates.getFirst();
    }

    private static String text(List<InetAddress> addresses) {
        return addresses.stream().map(NetUtil::toAddressString).sorted().collect(Collectors.joining(", "));
    }
}
