package dev.cairn.node.cli.nodes;

import dev.cairn.block.QuorumSlot;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.NetworkInterface;
import java.net.SocketException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HexFormat;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;

/// Asks the kernel for this machine's addresses.
final class OwnAddresses {
    /// The bridges that Docker, Podman, libvirt, LXC and Kubernetes make for their own guests.
    private static final Pattern FOR_GUESTS = Pattern.compile("(docker|podman|virbr|lxcbr|lxdbr|incusbr|cni).*|br-[0-9a-f]{12}");
    private static final Path IPV6 = Path.of("/proc/net/if_inet6");
    /// IFA_F_TEMPORARY, IFA_F_DADFAILED and IFA_F_DEPRECATED.
    private static final int SHORT_LIVED = 0x01 | 0x08 | 0x20;

    private OwnAddresses() {}

    /// Those that other machines can use, also tomorrow.
    static List<InetAddress> lasting() {
        try {
            var found = new LinkedHashSet<InetAddress>();
            for (var device : NetworkInterface.networkInterfaces().toList()) {
                if (device.isUp() && !FOR_GUESTS.matcher(device.getName()).matches()) {
                    device.inetAddresses().filter(one -> !one.isLoopbackAddress() && !one.isLinkLocalAddress()).forEach(found::add);
                }
            }
            for (var line : Files.exists(IPV6) ? Files.readAllLines(IPV6) : List.<String>of()) {
                var fields = line.split(" +", -1);
                if ((Integer.parseInt(fields[4], 16) & SHORT_LIVED) != 0) {
                    found.remove(InetAddress.getByAddress(HexFormat.of().parseHex(fields[0])));
                }
            }
            return List.copyOf(found);
        } catch (IOException e) {
            throw new UncheckedIOException("this machine's addresses cannot be listed", e);
        }
    }

    /// The source address of the route to a peer, if there is a route. Connecting a datagram socket sends nothing.
    static Optional<InetAddress> towards(QuorumSlot peer) {
        try (var socket = new DatagramSocket()) {
            socket.connect(new InetSocketAddress(peer.address(), peer.port()));
            return Optional.of(socket.getLocalAddress());
        } catch (SocketException _) {
            return Optional.empty();
        }
    }
}
