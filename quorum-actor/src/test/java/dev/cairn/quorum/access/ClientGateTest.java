package dev.cairn.quorum.access;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.link.DeviceService;
import dev.cairn.link.Keyring;
import dev.cairn.link.LinkException;
import dev.cairn.link.LinkRefusedException;
import dev.cairn.link.Secret;
import dev.cairn.proto.ClientKeyRecord;
import dev.cairn.proto.ClientKeys;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/// The test moves the clock, and answers in the server's place.
class ClientGateTest {
    private static final long KEY = 0x1234_5678_0000_0001L;
    private static final Secret SECRET = new Secret(new byte[32]);

    private final List<CompletableFuture<ClientKeys>> questions = new CopyOnWriteArrayList<>();
    private final AtomicLong nowNanos = new AtomicLong();
    private ClientGate gate;

    @BeforeEach
    void start() {
        var services = new ClientGate.Services(DeviceService.ofStopped(_ -> null), (_, _) -> {}, _ -> {});
        gate = new ClientGate(7, new Keyring(SECRET), services, _ -> {
            var answer = new CompletableFuture<ClientKeys>();
            questions.add(answer);
            return answer;
        }, nowNanos::get);
    }

    @AfterEach
    void stop() {
        gate.close();
    }

    private static ClientKeys table(long version, long... ids) {
        var table = ClientKeys.newBuilder().setVersion(version);
        for (long id : ids) {
            table.addKeys(ClientKeyRecord.newBuilder().setId(id).setName("key").setSecretId(SECRET.id()));
        }
        return table.build();
    }

    /// Returns the questions that a greeting has caused a second later. They have no answer yet.
    private List<CompletableFuture<ClientKeys>> greet() {
        nowNanos.addAndGet(Duration.ofSeconds(1).toNanos());
        questions.clear();
        var _ = gate.whenKnown(KEY);
        gate.tick();
        return new ArrayList<>(questions);
    }

    private void answer(ClientKeys table) {
        greet().forEach(question -> question.complete(table));
    }

    @Test
    void a_node_without_readers_asks_nothing() {
        nowNanos.addAndGet(Duration.ofHours(1).toNanos());
        gate.tick();
        assertThat(questions).isEmpty();
    }

    @Test
    void a_key_is_valid_only_while_the_server_confirms_it() throws LinkException {
        assertThatThrownBy(() -> gate.settings(KEY)).isNotInstanceOf(LinkRefusedException.class).hasMessageContaining("no server has");
        answer(table(1, KEY));
        nowNanos.addAndGet(ClientGate.VALID_FOR.toNanos());
        assertThat(gate.settings(KEY).keyring().current()).isEqualTo(SECRET.forClient(KEY));
        nowNanos.incrementAndGet();
        assertThatThrownBy(() -> gate.settings(KEY)).isNotInstanceOf(LinkRefusedException.class).hasMessageContaining("no server has");
    }

    @Test
    void a_late_answer_does_not_bring_a_revoked_key_back() {
        var earlier = greet();
        answer(table(2));
        earlier.forEach(question -> question.complete(table(1, KEY)));
        assertThatThrownBy(() -> gate.settings(KEY)).isInstanceOf(LinkRefusedException.class);
    }

    @Test
    void an_answer_is_as_old_as_its_question() {
        var asked = greet();
        nowNanos.addAndGet(ClientGate.VALID_FOR.toNanos() + 1);
        asked.forEach(question -> question.complete(table(1, KEY)));
        assertThatThrownBy(() -> gate.settings(KEY)).hasMessageContaining("no server has");
    }

    @Test
    void a_key_of_another_secret_is_refused() {
        answer(table(1).toBuilder().addKeys(ClientKeyRecord.newBuilder().setId(KEY).setSecretId(SECRET.id() + 1)).build());
        assertThatThrownBy(() -> gate.settings(KEY)).isInstanceOf(LinkRefusedException.class);
    }
}
