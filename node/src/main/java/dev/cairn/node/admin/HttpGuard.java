package dev.cairn.node.admin;

import com.sun.net.httpserver.Headers;
import dev.cairn.linux.ProcFiles;
import dev.cairn.node.config.NodeConfig;
import java.io.IOException;
import java.net.InetAddress;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.time.Duration;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// Decides whom the HTTP port answers, and limits what its clients can take from the node.
final class HttpGuard {
    /// A waiting request keeps its connection even when its client has gone.
    static final Duration WAIT_MAX = Duration.ofMinutes(5);
    /// The JDK has no limits by default, and the journal needs descriptors too.
    private static final Map<String, String> LIMITS = Map.of(
            "jdk.httpserver.maxConnections", "256",
            "sun.net.httpserver.maxIdleConnections", "64",
            "sun.net.httpserver.maxReqTime", "10",
            "sun.net.httpserver.maxReqHeaderSize", "65536");
    private static final Pattern ADDRESS_OR_LOCALHOST = Pattern.compile("[0-9.]+|\\[[0-9a-f:.]+]|(.+\\.)?localhost");

    private final byte[] authorization;
    private final boolean onLoopback;
    private final Set<String> ownNames;

    HttpGuard(NodeConfig.Http config, InetAddress bound, String token) throws IOException {
        authorization = ("Bearer " + token).getBytes(StandardCharsets.UTF_8);
        onLoopback = bound.isLoopbackAddress();
        var machine = ProcFiles.hostName();
        ownNames = Stream.of(config.address(), machine).map(HttpGuard::hostName).collect(Collectors.toSet());
    }

    /// The JDK reads these properties once, when the process makes its first server. An operator's own values stay.
    static void limitConnections() {
        LIMITS.forEach(System.getProperties()::putIfAbsent);
    }

    boolean hasToken(Headers request) {
        var given = request.getFirst("Authorization");
        return given != null && MessageDigest.isEqual(given.getBytes(StandardCharsets.UTF_8), authorization);
    }

    /// A web page can make its own name resolve to 127.0.0.1 and then read a loopback port (DNS rebinding). Only the Host header
    /// shows that. A port on another address is open to its network by the operator's choice, under names that the node cannot know.
    boolean acceptsHost(Headers request) {
        var host = request.getFirst("Host");
        if (!onLoopback || host == null || hasToken(request)) {
            return true;
        }
        var name = hostName(host.replaceFirst(":[0-9]*$", ""));
        return ADDRESS_OR_LOCALHOST.matcher(name).matches() || ownNames.contains(name);
    }

    private static String hostName(String text) {
        return text.toLowerCase(Locale.ROOT).replaceFirst("\\.$", "");
    }
}
