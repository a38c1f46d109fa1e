package dev.cairn.gateway.host;

import dev.cairn.proto.GatewaySetup;
import java.io.IOException;
import java.net.DatagramSocket;
import java.net.Inet4Address;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.NetworkInterface;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.NullMarked;

/// This machine's interfaces and neighbours.
@NullMarked
final class LocalNetwork {
    private static final Duration PROBE_FOR = Duration.ofSeconds(2);
    private static final int CTDB_PORT = 4379;

    private LocalNetwork() {}

    static boolean has(String address) throws IOException {
        return NetworkInterface.getByInetAddress(InetAddress.ofLiteral(address)) != null;
    }

    /// Finds the interface whose network has room for the setup's address.
    static void chooseInterface(GatewaySetup.Builder setup) throws IOException {
        int wanted = bits(InetAddress.ofLiteral(setup.getAddress()));
        var networks = new ArrayList<String>();
        for (var device : NetworkInterface.networkInterfaces().toList()) {
            for (var own : device.getInterfaceAddresses()) {
                if (own.getAddress() instanceof Inet4Address address && !device.isLoopback()) {
                    int hostMask = (int) (0xffff_ffffL >> own.getNetworkPrefixLength());
                    if (((bits(address) ^ wanted) & ~hostMask) == 0 && (wanted & hostMask) != 0 && (wanted & hostMask) != hostMask) {
                        setup.setInterfaceName(device.getName()).setPrefixBits(own.getNetworkPrefixLength());
                        return;
                    }
                    networks.add("%s/%d on %s".formatted(address.getHostAddress(), own.getNetworkPrefixLength(), device.getName()));
                }
            }
        }
        throw new IOException("%s fits no interface; choose a free address in a network of this machine, which has %s"
                .formatted(setup.getAddress(), networks.isEmpty() ? "none" : String.join(", ", networks)));
    }

    private static int bits(InetAddress address) {
        return ByteBuffer.wrap(address.getAddress()).getInt();
    }

    /// A machine behind a firewall still answers ARP.
    static boolean isTaken(String address) throws IOException {
        HostTools.run("ip", "neighbour", "flush", "to", address);
        return InetAddress.ofLiteral(address).isReachable((int) PROBE_FOR.toMillis())
                || HostTools.run("ip", "neighbour", "show", "to", address).contains("lladdr");
    }

    /// The address from which this machine reaches one of these hosts. Nothing is sent.
    static String sourceFor(List<String> hosts) throws IOException {
        for (var host : hosts) {
            try (var socket = new DatagramSocket()) {
                socket.connect(new InetSocketAddress(host, CTDB_PORT));
                if (!socket.getLocalAddress().isLoopbackAddress()) {
                    return socket.getLocalAddress().getHostAddress();
                }
            }
        }
        throw new IOException("no other machine can reach this volume; see docs/getting-started/cluster.md");
    }
}
