package dev.cairn.tier.store;

import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.stream.Stream;

/// Debian's `radosgw` on loopback, with one bucket that has Object Lock.
public final class CephServer implements AutoCloseable {
    private final Process script;
    private final String endpoint;
    private final String credentials;

    public CephServer(Path dir) throws IOException {
        assumeTrue(Stream.of("radosgw", "ceph-mon", "ceph-osd").allMatch(tool -> Files.exists(Path.of("/usr/bin", tool))), "needs Ceph");
        try (var text = CephServer.class.getResourceAsStream("ceph.sh")) {
            Files.copy(text, dir.resolve("ceph.sh"));
        }
        var gateway = freePort();
        endpoint = "http://127.0.0.1:" + gateway;
        credentials = Files.writeString(dir.resolve("credentials"), "[default]\naws_access_key_id = test\naws_secret_access_key = test\n")
                .toString();
        var log = dir.resolve("script.log");
        script = new ProcessBuilder("bash", "ceph.sh", freePort(), gateway).directory(dir.toFile()).redirectErrorStream(true)
                .redirectOutput(log.toFile()).start();
        try (var client = S3Clients.create(bucket(""), S3Clients.credentials(credentials, Map.of()), S3Clients.ANSWER)) {
            await().atMost(Duration.ofMinutes(4)).pollInterval(Duration.ofSeconds(1)).failFast(() -> !script.isAlive()).ignoreExceptions()
                    .untilAsserted(() -> client.createBucket(create -> create.bucket("archive").objectLockEnabledForBucket(true)));
        } catch (RuntimeException e) {
            close();
            throw new IOException("Ceph does not start: " + Files.readString(log), e);
        }
    }

    private static String freePort() throws IOException {
        try (var socket = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            return Integer.toString(socket.getLocalPort());
        }
    }

    public Bucket bucket(String prefix) {
        return Bucket.of("s3://archive/" + prefix, endpoint, Bucket.DEFAULT_REGION, "", credentials);
    }

    @Override
    public void close() throws IOException {
        script.getOutputStream().close();
        script.onExit().join();
    }
}
