package dev.cairn.node.cli.nodes;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.node.config.StateDirectory;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Path;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

@Tag("slow")
class NodeClientTest {
    /// The client repeats a request that got no byte of an answer, so the node drops two connections before its port closes.
    @ParameterizedTest
    @ValueSource(strings = {"", "HTTP/1.1 200 OK\r\nContent-Length: 500\r\n\r\n{\"mounts\": ["})
    void another_node_that_ends_while_it_is_asked_fails_no_command(String lastWords, @TempDir Path dir) throws Exception {
        var state = new StateDirectory(dir);
        try (var _ = state.lock().orElseThrow().channel()) {
            var port = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
            state.token();
            state.announce(1, "127.0.0.1:" + port.getLocalPort());
            var node = new FutureTask<Void>(() -> {
                port.accept().close();
                try (var connection = port.accept(); port) {
                    assertThat(connection.getInputStream().read(new byte[4096])).isPositive();
                    connection.getOutputStream().write(lastWords.getBytes(UTF_8));
                }
                return null;
            });
            Thread.ofPlatform().daemon().start(node);

            assertThat(NodeClient.mountsOf(state, 1)).isEmpty();
            node.get();
        }
    }
}
