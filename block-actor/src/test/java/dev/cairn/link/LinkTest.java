package dev.cairn.link;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.StringValue;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("slow")
class LinkTest {
    private static final int ECHO = 7, SILENT = 8;
    private static final Duration SILENCE = Duration.ofSeconds(5);

    private final BlockingQueue<LinkRequest> unanswered = new ArrayBlockingQueue<>(100);
    private final Map<Integer, LinkService> services = Map.of(
            ECHO, request -> request.reply(StringValue.of("you said " + request.message(StringValue.parser()).getValue())),
            SILENT, unanswered::add);
    private LinkServer server;
    private LinkClient client;

    private static LinkSettings settings(long fsid, int secret, Duration silence, Map<Integer, LinkService> services) {
        var bytes = new byte[32];
        bytes[0] = (byte) secret;
        return new LinkSettings(fsid, new Keyring(new Secret(bytes)), silence, services);
    }

    private static InetSocketAddress local(int port) {
        return new InetSocketAddress(InetAddress.getLoopbackAddress(), port);
    }

    private void listen(int port) throws IOException {
        server = LinkServer.start(settings(1, 1, SILENCE, services), local(port));
    }

    private Link connect(long fsid, int secret, Duration silence) throws Exception {
        client = LinkClient.start(settings(fsid, secret, silence, services), List.of(local(server.port())));
        return client.link().toCompletableFuture().get(20, TimeUnit.SECONDS);
    }

    private static String ask(Link link, String what) throws Exception {
        return link.ask(ECHO, StringValue.of(what), StringValue.parser()).toCompletableFuture().get(10, TimeUnit.SECONDS).getValue();
    }

    @AfterEach
    void close() {
        if (client != null) client.close();
        if (server != null) server.close();
    }

    @Test
    void either_side_asks_and_tells() throws Exception {
        listen(0);
        var link = connect(1, 1, SILENCE);
        assertThat(ask(link, "hello")).isEqualTo("you said hello");
        var large = "x".repeat(3 << 20);
        assertThat(ask(link, large)).isEqualTo("you said " + large);
        link.tell(SILENT, StringValue.of("by the way"));
        var told = unanswered.take();
        assertThat(ask(told.link(), "you, too")).isEqualTo("you said you, too");
        var replies = IntStream.range(0, 1000).mapToObj(i -> link.ask(ECHO, StringValue.of("request " + i), StringValue.parser())
                .toCompletableFuture()).toList();
        for (int i = 0; i < 1000; i++) assertThat(replies.get(i).join().getValue()).isEqualTo("you said request " + i);
    }

    @Test
    void an_unused_link_closes_without_trouble_and_returns_when_it_is_wanted() throws Exception {
        listen(0);
        var link = connect(1, 1, SILENCE);
        var slow = link.ask(SILENT, StringValue.of("slow"), StringValue.parser()).toCompletableFuture();
        client.closeIfUnused();
        client.closeIfUnused();
        assertThat(ask(link, "still there")).isEqualTo("you said still there");
        unanswered.take().reply(StringValue.of("at last"));
        slow.get(10, TimeUnit.SECONDS);

        client.closeIfUnused();
        client.closeIfUnused();
        link.ended().toCompletableFuture().get(10, TimeUnit.SECONDS);
        assertThat(client.trouble()).isEmpty();
        assertThat(ask(client.link().toCompletableFuture().get(20, TimeUnit.SECONDS), "again")).isEqualTo("you said again");
    }

    @Test
    void who_asks_for_what_is_not_there_is_told_so() throws Exception {
        listen(0);
        var link = connect(1, 1, SILENCE);
        assertThatThrownBy(() -> link.ask(99, StringValue.of(""), StringValue.parser()).toCompletableFuture().get())
                .hasCauseInstanceOf(LinkException.class).hasMessageContaining("no service 99");
        assertThat(ask(link, "and on")).isEqualTo("you said and on");
    }

    @Test
    void a_wrong_secret_and_another_volume_are_refused_in_words() throws Exception {
        listen(0);
        assertThatThrownBy(() -> connect(1, 2, SILENCE)).isInstanceOf(ExecutionException.class)
                .hasCauseInstanceOf(LinkRefusedException.class).hasMessageContaining("does not know the secret of volume 0000000000000001");
        client.close();
        assertThatThrownBy(() -> connect(2, 1, SILENCE)).isInstanceOf(ExecutionException.class)
                .hasCauseInstanceOf(LinkRefusedException.class).hasMessageContaining("wants volume 0000000000000002");
        assertThat(client.trouble().orElseThrow()).contains("wants volume 0000000000000002");
    }

    @Test
    void a_dead_address_does_not_hide_a_refusal() throws Exception {
        listen(0);
        try (var dead = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            dead.setSoTimeout(20_000);
            client = LinkClient.start(settings(2, 1, SILENCE, services),
                    List.of(local(server.port()), local(dead.getLocalPort()), local(dead.getLocalPort())));
            dead.accept().close();
            try (var _ = dead.accept()) {
                assertThat(client.trouble().orElseThrow()).contains("wants volume");
            }
        }
    }

    @Test
    void an_unanswered_request_fails_with_its_link_and_the_client_connects_again() throws Exception {
        listen(0);
        int port = server.port();
        var link = connect(1, 1, SILENCE);
        var each = new ArrayBlockingQueue<Link>(10);
        client.eachLink(each::add);
        assertThat(each.poll(10, TimeUnit.SECONDS)).isSameAs(link);
        var asked = link.ask(SILENT, StringValue.of(""), StringValue.parser()).toCompletableFuture();
        unanswered.take();
        server.close();
        assertThatThrownBy(asked::get).hasCauseInstanceOf(LinkException.class);
        assertThatThrownBy(() -> ask(link, "gone")).hasCauseInstanceOf(LinkException.class);
        await().until(() -> client.trouble().isPresent());
        listen(port);
        assertThat(ask(client.link().toCompletableFuture().get(10, TimeUnit.SECONDS), "again")).isEqualTo("you said again");
        assertThat(client.trouble()).isEmpty();
        assertThat(each.poll(10, TimeUnit.SECONDS)).isSameAs(client.link().toCompletableFuture().join());
    }

    @Test
    void an_idle_link_lives_on_heartbeats() throws Exception {
        server = LinkServer.start(settings(1, 1, Duration.ofMillis(600), services), local(0));
        var idle = connect(1, 1, Duration.ofMillis(600));
        // Three times the silence that ends a link.
        assertThatThrownBy(() -> idle.ended().toCompletableFuture().get(1800, TimeUnit.MILLISECONDS))
                .isInstanceOf(TimeoutException.class);
        assertThat(ask(idle, "still there")).isEqualTo("you said still there");
    }

    /// As a machine that is stopped and goes on: its kernel has kept what came, and the other side has long gone on elsewhere.
    @Test
    void what_came_during_a_long_pause_is_not_served() throws Exception {
        var pause = new CountDownLatch(1);
        LinkService pauses = _ -> {
            try {
                pause.await();
            } catch (InterruptedException e) {
                throw new AssertionError(e);
            }
        };
        var served = new LinkedBlockingQueue<String>();
        server = LinkServer.start(settings(1, 1, Duration.ofMillis(600), Map.of(ECHO, pauses,
                SILENT, request -> served.add(request.message(StringValue.parser()).getValue()))), local(0));
        var link = connect(1, 1, Duration.ofMillis(600));
        link.tell(ECHO, StringValue.of("pause"));
        link.tell(SILENT, StringValue.of("late"));
        link.ended().toCompletableFuture().get(10, TimeUnit.SECONDS);
        pause.countDown();
        await().until(() -> {
            client.link().thenAccept(next -> next.tell(SILENT, StringValue.of("anew")));
            return served.contains("anew");
        });
        assertThat(served).doesNotContain("late");
    }

    /// A slow link needs seconds for a write of 1 MiB, and so does TCP's slow start at a long round trip.
    @Test
    void a_message_that_takes_longer_than_the_silence_to_arrive_is_served() throws Exception {
        listen(0);
        try (var network = new CuttingProxy(server.port())) {
            var link = connectThrough(network);
            network.slow(SILENCE.dividedBy(Frame.BULK_MAX / CuttingProxy.PIECE_BYTES));
            var large = "x".repeat(Frame.BULK_MAX);
            assertThat(ask(link, large)).isEqualTo("you said " + large);
        }
    }

    @Test
    void a_message_with_a_long_gap_inside_is_not_served() throws Exception {
        listen(0);
        try (var network = new CuttingProxy(server.port())) {
            var link = connectThrough(network);
            link.tell(SILENT, StringValue.of("early"));
            var accepted = accepted();
            // After half of the silence, the client may have given the link up.
            network.slow(SILENCE.multipliedBy(6).dividedBy(10));
            link.tell(SILENT, StringValue.of("x".repeat(CuttingProxy.PIECE_BYTES)));
            accepted.ended().toCompletableFuture().get(20, TimeUnit.SECONDS);
            assertThat(unanswered).isEmpty();
        }
    }

    private Link connectThrough(CuttingProxy network) throws Exception {
        client = LinkClient.start(settings(1, 1, SILENCE, services), List.of(network.address()));
        return client.link().toCompletableFuture().get(20, TimeUnit.SECONDS);
    }

    @Test
    void the_next_link_goes_to_the_addresses_that_count_by_then() throws Exception {
        listen(0);
        connect(1, 1, SILENCE);
        try (var before = server) {
            listen(0);
            client.use(List.of(local(server.port())));
            assertThat(client.link().toCompletableFuture().get(10, TimeUnit.SECONDS).peer()).contains(":" + before.port());
        }
        await().ignoreExceptions().until(() -> ask(client.link().toCompletableFuture().get(1, TimeUnit.SECONDS), "there").equals("you said there"));
    }

    /// The kernel accepts, and nobody says a word.
    @Test
    void silence_is_trouble_in_words() throws Exception {
        try (var mute = new ServerSocket(0, 10, InetAddress.getLoopbackAddress())) {
            client = LinkClient.start(settings(1, 1, Duration.ofMillis(200), services), List.of(local(mute.getLocalPort())));
            await().until(() -> client.trouble().orElse("").contains("does not answer"));
        }
    }

    private Link accepted() throws InterruptedException {
        return unanswered.poll(30, TimeUnit.SECONDS).link();
    }

    @Test
    void a_close_proves_an_exit_and_a_reset_does_not() throws Exception {
        listen(0);
        try (var firewall = new CuttingProxy(server.port())) {
            client = LinkClient.start(settings(1, 1, SILENCE, services), List.of(firewall.address()));
            client.eachLink(link -> {
                link.quiet();
                link.tell(SILENT, StringValue.of(""));
            });
            var first = accepted();
            first.quiet();
            firewall.reset();
            first.ended().toCompletableFuture().get(30, TimeUnit.SECONDS);
            assertThat(first.how().provesExit()).isFalse();

            var second = accepted();
            second.quiet();
            client.close();
            second.ended().toCompletableFuture().get(30, TimeUnit.SECONDS);
            assertThat(second.how().provesExit()).isTrue();
        }
    }

    @Test
    void unfinished_greetings_are_limited_and_keep_no_node_out() throws Exception {
        server = LinkServer.start(settings(1, 1, Duration.ofMinutes(5), services), local(0));
        var idle = new ArrayList<Socket>();
        try {
            for (int i = 0; i <= LinkServer.GREETINGS_MAX; i++) idle.add(new Socket(InetAddress.getLoopbackAddress(), server.port()));
            assertThat(ask(connect(1, 1, Duration.ofMinutes(5)), "hello")).isEqualTo("you said hello");
            // Each thread of the server has an oldest connection. TLS alone would close them only after ten seconds.
            await().atMost(Duration.ofSeconds(8)).until(() -> isClosed(idle.get(0)) || isClosed(idle.get(1)));
        } finally {
            for (var socket : idle) socket.close();
        }
    }

    private static boolean isClosed(Socket socket) throws IOException {
        socket.setSoTimeout(10);
        try {
            socket.getInputStream().readAllBytes();
            return true;
        } catch (SocketTimeoutException e) {
            return false;
        }
    }
}
