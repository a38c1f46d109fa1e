package dev.cairn.quorum.slots;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;
import static org.awaitility.Awaitility.await;

import dev.cairn.block.Formats;
import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotTable;
import dev.cairn.link.Secret;
import dev.cairn.link.SlotTls;
import dev.cairn.quorum.journal.Journals;
import dev.cairn.quorum.journal.MemoryLabels;
import java.io.IOException;
import java.net.Socket;
import java.net.SocketException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.stream.IntStream;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLSocket;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The ports of cluster and journal, on slots in this process.
@Tag("slow")
class SlotTlsTest {
    private static final Duration LIMIT = Duration.ofSeconds(90);
    private static final int RESTARTS = System.getProperty("cairn.long") == null ? 1 : 12;
    private static final byte TLS_ALERT = 21;

    @TempDir
    Path temporary;
    private final List<QuorumSlot> slots = Journals.slots(3);
    private final MemoryLabels labels = new MemoryLabels(SlotTable.of(slots));
    private final TestNode[] nodes = new TestNode[3];

    private void start(int slot) {
        nodes[slot] = new TestNode(temporary.resolve("slot" + slot), false, labels, slot, "");
    }

    private void stop(int slot, boolean leaving) {
        var stopped = nodes[slot];
        nodes[slot] = null;
        if (stopped == null) return;
        stopped.stop(leaving);
        assertThat(stopped.cluster().system().getWhenTerminated().toCompletableFuture()).succeedsWithin(LIMIT);
    }

    @AfterEach
    void stopAll() {
        IntStream.range(0, 3).parallel().forEach(slot -> stop(slot, false));
    }

    private static SSLSocket connect(SlotTls tls, int port) throws IOException {
        var socket = (SSLSocket) tls.context().getSocketFactory().createSocket("127.0.0.1", port);
        var parameters = socket.getSSLParameters();
        parameters.setApplicationProtocols(new String[] {"h2"});
        socket.setSSLParameters(parameters);
        socket.setSoTimeout((int) LIMIT.toMillis());
        socket.startHandshake();
        return socket;
    }

    /// -1 if the slot ends the connection instead.
    private static int firstByte(SlotTls tls, int port) throws IOException {
        try (var socket = connect(tls, port)) {
            return socket.getInputStream().read();
        } catch (SSLException | SocketException refused) {
            return -1;
        }
    }

    private void assertGuarded(QuorumSlot slot) throws IOException {
        var right = SlotTls.of(labels.secret());
        var wrong = SlotTls.of(new Secret("the secret of another volume".getBytes(StandardCharsets.US_ASCII)));
        assertThat(firstByte(right, slot.journalPort())).isNotNegative();
        for (int port : new int[] {slot.port(), slot.journalPort()}) {
            assertThat(firstByte(new SlotTls(wrong.keys(), right.trust()), port)).as("another secret").isNegative();
            assertThat(firstByte(new SlotTls(null, right.trust()), port)).as("no certificate").isNegative();
            assertThatThrownBy(() -> connect(wrong, port).close()).hasMessageContaining("does not have the volume's secret");
            try (var plain = new Socket(slot.address(), port)) {
                plain.setSoTimeout((int) LIMIT.toMillis());
                plain.getOutputStream().write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".getBytes(StandardCharsets.US_ASCII));
                assertThat(plain.getInputStream().read()).isIn(-1, (int) TLS_ALERT);
            } catch (SocketException refused) {
                assertThat(refused).hasMessageContaining("reset");
            }
        }
    }

    @Test
    void clients_without_the_secret_are_refused_and_a_silent_one_does_not_keep_a_slot_from_ending() throws Exception {
        start(0);
        assertGuarded(slots.getFirst());
        try (var _ = connect(SlotTls.of(labels.secret()), slots.getFirst().port());
                var _ = new Socket("127.0.0.1", slots.getFirst().port())) {
            stop(0, false);
        }
    }

    @Test
    void a_new_secret_ends_the_sessions_of_the_old_one() throws Exception {
        start(0);
        var slot = slots.getFirst();
        var old = SlotTls.of(labels.secret());
        try (var cluster = connect(old, slot.port()); var journal = connect(old, slot.journalPort())) {
            labels.keyring().change(new Secret("the next secret of this volume".getBytes(StandardCharsets.US_ASCII)));
            await().atMost(LIMIT).until(() -> nodes[0].node.admitsOnly(labels.secret()));
            for (var session : List.of(cluster, journal)) {
                // A session that stayed open would end in a timeout.
                assertThat(catchThrowable(() -> session.getInputStream().readAllBytes()))
                        .matches(end -> end == null || end instanceof SocketException || end instanceof SSLException);
            }
        }
        for (int port : new int[] {slot.port(), slot.journalPort()}) {
            assertThat(firstByte(new SlotTls(old.keys(), SlotTls.of(labels.secret()).trust()), port)).isNegative();
        }
        assertGuarded(slot);
    }

    private void awaitServed(long term) {
        await().atMost(LIMIT).untilAsserted(() -> assertThat(nodes).extracting(node -> node.node.quorum())
                .allMatch(seen -> seen.missing().isEmpty() && seen.server().isPresent()).anyMatch(seen -> seen.term() >= term));
    }

    @Test
    void slots_switch_to_tls_when_the_format_rises_and_rejoin_after_a_restart() throws Exception {
        labels.format = Formats.V2;
        IntStream.range(0, 3).forEach(this::start);
        awaitServed(1);
        var right = SlotTls.of(labels.secret());
        assertThat(firstByte(right, slots.getFirst().journalPort())).as("format 2 speaks no TLS").isNegative();
        labels.format = Formats.V3;
        for (var slot : slots) {
            await().atMost(LIMIT).until(() -> firstByte(right, slot.journalPort()) >= 0 && nodes[slot.nr()].cluster().system()
                    .settings().config().getString("pekko.remote.artery.transport").equals("tls-tcp"));
        }
        awaitServed(2);
        assertGuarded(slots.getFirst());
        for (int round = 0; round < RESTARTS; round++) {
            stop(round % 3, round % 2 == 0);
            start(round % 3);
            awaitServed(2);
        }
    }
}
