package dev.cairn.node.restart;

import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatIOException;

import dev.cairn.node.config.NodeConfig.Http;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class SuccessorCheckTest {
    private static void move(String from, String to, int port) throws IOException {
        SuccessorCheck.requireBindable(new Http(to, port), new Http(from, port), "127.0.0.1:" + port);
    }

    @Test
    void theSamePortIsRefusedAtAnAddressWhereAnotherProgramHasIt() throws IOException {
        try (var other = new ServerSocket(0, 1, InetAddress.getByName("127.0.0.2"))) {
            assertThatIOException().isThrownBy(() -> move("127.0.0.1", "127.0.0.2", other.getLocalPort()))
                    .withMessageContaining("cannot listen on 127.0.0.2:" + other.getLocalPort());
        }
    }

    @ParameterizedTest
    @CsvSource({"127.0.0.1, 127.0.0.1", "127.0.0.1, 0.0.0.0", "0.0.0.0, 127.0.0.2", "127.0.0.1, 127.0.0.2"})
    void theNodesOwnListenerIsNoObstacle(String from, String to) throws IOException {
        try (var own = new ServerSocket(0, 1, InetAddress.getByName(from))) {
            assertThatCode(() -> move(from, to, own.getLocalPort())).doesNotThrowAnyException();
        }
    }
}
