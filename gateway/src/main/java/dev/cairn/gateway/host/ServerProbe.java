package dev.cairn.gateway.host;

import dev.cairn.gateway.GaneshaConfig;
import dev.cairn.gateway.GatewayProtocol;
import dev.cairn.gateway.ObservedState;
import dev.cairn.gateway.Provision;
import dev.cairn.gateway.S3Config;
import dev.cairn.gateway.SambaConfig;
import dev.cairn.linux.ProcFiles;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.security.NoSuchAlgorithmException;
import java.time.Duration;
import java.util.Arrays;
import java.util.HexFormat;
import javax.net.ssl.SSLContext;
import org.jspecify.annotations.NullMarked;

/// Sends a server a request of its protocol that needs neither a login nor the volume.
@NullMarked
final class ServerProbe {
    private static final Duration ANSWERS_WITHIN = Duration.ofSeconds(5);
    private static final double LOAD_PER_CPU_MAX = 20;
    /// An SMB2 NEGOTIATE for the dialects 2.0.2 to 3.0.2. Even a refusal comes from the process that Samba starts for a client.
    private static final String NEGOTIATE = "0000006c" + "fe534d42" + "4000" + "0".repeat(16) + "0100" + "0".repeat(96)
            + "2400" + "0400" + "0100" + "0".repeat(60) + "0202" + "1002" + "0003" + "0203";
    /// An NFS 4.0 COMPOUND of PUTROOTFH and GETFH, without credentials.
    private static final String COMPOUND = "8000003c" + "00000001" + "00000000" + "00000002" + "000186a3" + "00000004" + "00000001"
            + "0".repeat(32) + "00000000" + "00000000" + "00000002" + "00000018" + "0000000a";
    private static final String LIST_BUCKETS = "GET / HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n";

    private ServerProbe() {}

    static ObservedState.Probe of(Provision.Server server) throws IOException {
        var config = server.protocol().read(server.config());
        var request = switch (config) {
            case SambaConfig _ -> HexFormat.of().parseHex(NEGOTIATE);
            case GaneshaConfig _ -> HexFormat.of().parseHex(COMPOUND);
            case S3Config s3 -> s3.variable("VGW_CERT").filter(file -> !file.value().isEmpty()).isPresent() ? clientHello()
                    : LIST_BUCKETS.getBytes(StandardCharsets.US_ASCII);
        };
        // An included file may set the port.
        var answer = ask(config instanceof S3Config ? config.port() : server.protocol().read(server.config() + "\n" + server.more()).port(),
                request);
        if (answer != ObservedState.Probe.SILENT) {
            return answer;
        }
        // Samba's process for a new client opens CTDB's databases, which a recovery freezes.
        return isWaiting(server.protocol()) || (server.protocol() == GatewayProtocol.SMB && Ctdb.isRecovering())
                ? ObservedState.Probe.BUSY : ObservedState.Probe.SILENT;
    }

    /// A server at its limit of connections accepts one, and closes it at once.
    private static ObservedState.Probe ask(int port, byte[] request) {
        boolean isConnected = false;
        try (var socket = new Socket()) {
            socket.connect(new InetSocketAddress(InetAddress.ofLiteral("127.0.0.1"), port), (int) ANSWERS_WITHIN.toMillis());
            isConnected = true;
            socket.setSoTimeout((int) ANSWERS_WITHIN.toMillis());
            socket.getOutputStream().write(request);
            // Unread bytes would turn the close into a reset, which the servers log.
            return socket.getInputStream().read(new byte[1 << 14]) > 0 ? ObservedState.Probe.ANSWERED : ObservedState.Probe.BUSY;
        } catch (IOException e) {
            return isConnected && !(e instanceof SocketTimeoutException) ? ObservedState.Probe.BUSY : ObservedState.Probe.SILENT;
        }
    }

    private static byte[] clientHello() throws IOException {
        try {
            var engine = SSLContext.getDefault().createSSLEngine();
            engine.setUseClientMode(true);
            var hello = ByteBuffer.allocate(engine.getSession().getPacketBufferSize());
            engine.wrap(ByteBuffer.allocate(0), hello);
            return Arrays.copyOf(hello.array(), hello.position());
        } catch (NoSuchAlgorithmException e) {
            throw new IOException("this Java has no TLS", e);
        }
    }

    /// Whether a thread of the server waits for the mount or a disk, or the machine is overloaded. Of Samba only the main process
    /// counts, because one client's wait holds no other client up.
    private static boolean isWaiting(GatewayProtocol protocol) throws IOException {
        var threads = GatewayUnits.mainPid(protocol).stream().flatMap(pid -> ProcFiles.entries(Path.of("/proc/" + pid + "/task"))).toList();
        boolean isBlocked = threads.stream().anyMatch(thread -> ProcFiles.text(thread.resolve("status")).contains("\nState:\tD")
                || ProcFiles.value(thread.resolve("wchan")).matches("request_wait_answer|.*fuse.*"));
        return isBlocked || isOverloaded();
    }

    /// The load also counts the processes that wait for memory or a disk. One looping server cannot raise it that far.
    private static boolean isOverloaded() {
        var load = ProcFiles.value(Path.of("/proc/loadavg")).split(" ", -1)[0];
        return load.matches("\\d+[.]\\d+") && Double.parseDouble(load) > LOAD_PER_CPU_MAX * Runtime.getRuntime().availableProcessors();
    }
}
