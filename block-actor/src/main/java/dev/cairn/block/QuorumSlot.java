package dev.cairn.block;

import io.netty.util.NetUtil;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.function.Function;
import java.util.stream.Stream;

/// A member of the volume's quorum, as mkfs or `cairn quorum` was told; see [SlotTable].
///
/// @param nr      0 to 14
/// @param address a numeric IPv4 or IPv6 address, as Java writes it: without brackets and without `::`
/// @param port    of the actor system, that is of the cluster; the journal takes the next one, and other nodes' links the one after
/// @param since   version of the table that brought it: tells it from an earlier slot of its number, whose machine may come back
public record QuorumSlot(int nr, String address, int port, long since) {
    public static final int NR_MAX = 14;
    public static final int DEFAULT_PORT = 12345;

    public QuorumSlot {
        if (nr < 0 || nr > NR_MAX)
            throw new IllegalArgumentException("quorum slot number %d is not within 0 and %d".formatted(nr, NR_MAX));
        if (port < 1 || port > 65535)
            throw new IllegalArgumentException("port %d of quorum slot %d is not within 1 and 65535"
                    .formatted(port, nr));
        try {
            address = InetAddress.ofLiteral(address).getHostAddress();
        } catch (IllegalArgumentException e) {
            throw new IllegalArgumentException("address '%s' of quorum slot %d is not a numeric IPv4 or IPv6 address"
                    .formatted(address, nr), e);
        }
    }

    public QuorumSlot(int nr, String address, int port) {
        this(nr, address, port, 0);
    }

    /// Reads `NR,HOST[,PORT]` or `NR,HOST:PORT`. A host name is looked up now, and the slot keeps the address.
    ///
    /// @throws IllegalArgumentException saying in words what is wrong
    public static QuorumSlot parse(String text) {
        return parse(text, typed -> addressOf(typed.addresses().toArray(InetAddress[]::new)));
    }

    /// @param resolver gives the numeric address of a host
    public static QuorumSlot parse(String text, Function<HostPort, String> resolver) {
        var parts = text.strip().split(",", -1);
        if (parts.length < 2 || parts.length > 3 || parts[1].isEmpty())
            throw new IllegalArgumentException("quorum slot '" + text + "' is not NR,ADDR,PORT or NR,ADDR, as 0,127.0.0.1,12345");
        try {
            var typed = HostPort.parse(parts[1]);
            int nr = Integer.parseInt(parts[0]), port = parts.length == 3 ? Integer.parseInt(parts[2].strip()) : typed.port();
            if (typed.port() != port && typed.port() != DEFAULT_PORT) throw new IllegalArgumentException("it has two ports");
            return new QuorumSlot(nr, resolver.apply(typed), port);
        } catch (NumberFormatException e) {
            throw new IllegalArgumentException("quorum slot '" + text + "': number and port must be decimal numbers", e);
        } catch (IllegalArgumentException e) {
            throw new IllegalArgumentException("quorum slot '%s': %s".formatted(text, e.getMessage()), e);
        }
    }

    /// Many machines resolve their own name to a loopback address as well, which is of no use to the others.
    static String addressOf(InetAddress... found) {
        return Stream.of(found).filter(address -> !address.isLoopbackAddress()).findFirst().orElse(found[0]).getHostAddress();
    }

    /// Whether only its own machine can reach it.
    public boolean isLoopback() {
        return InetAddress.ofLiteral(address).isLoopbackAddress();
    }

    /// Of the journal's Raft peer; not opened while the slot is the only one.
    public int journalPort() {
        return port == 65535 ? port - 1 : port + 1;
    }

    /// Where mounts of other nodes reach the server, and this node's devices.
    public int linkPort() {
        return linkPort(port);
    }

    /// The same with the address.
    public InetSocketAddress link() {
        return InetSocketAddress.createUnresolved(address, linkPort());
    }

    /// Of a slot with this port.
    public static int linkPort(int port) {
        return port >= 65534 ? port - 2 : port + 2;
    }

    /// The host of a URI, as Pekko compares it: an IPv6 address stands in brackets.
    public String uriHost() {
        return address.contains(":") ? "[" + address + "]" : address;
    }

    /// Of the cluster, the journal and the links.
    public List<Integer> ports() {
        return List.of(port, journalPort(), linkPort());
    }

    /// As `cairn mount` takes it: an IPv6 address stands in brackets.
    public String hostAndPort() {
        return NetUtil.toSocketAddressString(new InetSocketAddress(InetAddress.ofLiteral(address), port));
    }

    /// As on the command line of mkfs.
    @Override
    public String toString() {
        return nr + "," + address + "," + port;
    }
}
