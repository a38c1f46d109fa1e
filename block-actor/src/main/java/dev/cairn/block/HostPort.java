package dev.cairn.block;

import io.netty.util.NetUtil;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.UnknownHostException;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;

/// `HOST[:PORT]` as people type it. An IPv6 address needs its brackets only before a port.
///
/// @param host a name or a numeric address, without brackets
public record HostPort(String host, int port) {
    private static final Pattern TEXT = Pattern.compile("(\\[(?<v6>[^]]+)]|(?<name>[^\\[\\]:/,\\s]+))(:(?<port>\\d{1,5}))?");

    public HostPort {
        if (port < 1 || port > 65535) {
            throw new IllegalArgumentException("%d is no port: want one from 1 to 65535".formatted(port));
        }
    }

    /// @throws IllegalArgumentException saying in words what is wrong
    public static HostPort parse(String typed) {
        var text = typed.strip();
        var parts = TEXT.matcher(text);
        if (parts.matches() && (parts.group("v6") == null || isNumeric(parts.group("v6")))) {
            return new HostPort(parts.group(parts.group("v6") == null ? "name" : "v6"),
                    parts.group("port") == null ? QuorumSlot.DEFAULT_PORT : Integer.parseInt(parts.group("port")));
        }
        if (!isNumeric(text)) {
            throw new IllegalArgumentException("'%s' is not a host: want HOST or HOST:PORT, an IPv6 address in brackets".formatted(text));
        }
        return new HostPort(text, QuorumSlot.DEFAULT_PORT);
    }

    public static boolean isNumeric(String host) {
        return host.matches("[0-9.]+") || NetUtil.isValidIpV6Address(host);
    }

    /// Looks the host up.
    ///
    /// @throws IllegalArgumentException when it has no address
    public List<InetAddress> addresses() {
        try {
            return List.of(InetAddress.getAllByName(host));
        } catch (UnknownHostException e) {
            throw new IllegalArgumentException("'%s' is neither a numeric IPv4 or IPv6 address nor a known host name".formatted(host), e);
        }
    }

    /// Binds the port and gives it back. With port 0, that shows whether this machine has the address.
    ///
    /// @return why that has failed
    public static Optional<String> bindFailure(String address, int port) {
        try (var socket = new ServerSocket()) {
            // As all listeners do: a port in TIME_WAIT is free.
            socket.setReuseAddress(true);
            socket.bind(new InetSocketAddress(address, port));
            return Optional.empty();
        } catch (IOException e) {
            return Optional.of(String.valueOf(e.getMessage()));
        }
    }
}
