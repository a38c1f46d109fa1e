package dev.cairn.link;

import dev.cairn.link.Secret.Side;
import dev.cairn.proto.Handshake;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

import static org.assertj.core.api.Assertions.assertThat;

class GreetingTest {
    private static final Secret SECRET = secret(1), OTHER = secret(2);
    private static final byte[] CERTIFICATE = {1, 2, 3}, OTHERS_CERTIFICATE = {4, 5, 6};

    private static Secret secret(int fill) {
        var bytes = new byte[32];
        java.util.Arrays.fill(bytes, (byte) fill);
        return new Secret(bytes);
    }

    private static Greeting client(int protocol, long fsid, Secret secret, byte[] certificate) {
        return new Greeting(Side.CLIENT, protocol, fsid, List.of(secret), certificate, new byte[32]);
    }

    private static Greeting server(int protocol, long fsid, Secret secret) {
        return new Greeting(Side.SERVER, protocol, fsid, List.of(secret), CERTIFICATE, new byte[32]);
    }

    /// What became of it, on both sides: client first.
    private static List<String> play(Greeting client, Greeting server) {
        var ends = new ArrayList<String>(List.of("", ""));
        var said = client.hello(0);
        for (int turn = 1; said != null; turn = 1 - turn) {
            var step = (turn == 0 ? client : server).on(said);
            if (step.met()) ends.set(turn, "met");
            else if (step.refused().isPresent()) ends.set(turn, step.refused().get());
            said = step.send().orElse(null);
        }
        return ends;
    }

    private static void refused(Greeting client, Greeting server, String why) {
        assertThat(play(client, server)).containsExactly(why, why);
    }

    @Test
    void nodes_of_one_volume_meet() {
        assertThat(play(client(1, 7, SECRET, CERTIFICATE), server(1, 7, SECRET))).containsExactly("met", "met");
    }

    @Test
    void a_client_that_expects_a_change_meets_servers_of_either_secret_and_learns_which() {
        for (var servers : List.of(SECRET, OTHER)) {
            var client = new Greeting(Side.CLIENT, 1, 7, List.of(SECRET, OTHER), CERTIFICATE, new byte[32]);
            assertThat(play(client, server(1, 7, servers))).containsExactly("met", "met");
            assertThat(client.proved()).isEqualTo(servers);
        }
        assertThat(play(new Greeting(Side.CLIENT, 1, 7, List.of(SECRET, OTHER), CERTIFICATE, new byte[32]), server(1, 7, secret(99))))
                .doesNotContain("met");
    }

    @Test
    void both_sides_say_the_same_about_what_is_wrong() {
        refused(client(1, 7, OTHER, CERTIFICATE), server(1, 7, SECRET), "the client does not know the secret of volume 0000000000000007");
        refused(client(1, 8, SECRET, CERTIFICATE), server(1, 7, SECRET),
                "the client wants volume 0000000000000008, the server has volume 0000000000000007");
        refused(client(2, 7, SECRET, CERTIFICATE), server(1, 7, SECRET),
                "the client speaks version 2 of the link's protocol and the server version 1: update the older one");
    }

    /// He ends the client's TLS session and begins one of his own with the server, and hands on every word.
    @Test
    void somebody_in_the_middle_does_not_get_in() {
        assertThat(play(client(1, 7, SECRET, OTHERS_CERTIFICATE), server(1, 7, SECRET))).doesNotContain("met");
    }

    /// He claims to be the server, and says welcome to whatever is proved.
    @Test
    void a_server_without_the_secret_is_found_out() {
        var client = client(1, 7, SECRET, CERTIFICATE);
        var impostor = server(1, 7, OTHER);
        var proof = client.on(impostor.on(client.hello(0)).send().orElseThrow()).send().orElseThrow();
        // The client's own proof sent back is no proof of the server's.
        var echo = Handshake.newBuilder().setProtocol(1).setWelcome(proof.getProof()).build();
        assertThat(client.on(echo).refused()).contains("the server does not know the secret of volume 0000000000000007");
    }

    @Test
    void a_proof_without_a_hello_is_out_of_turn() {
        var client = client(1, 7, SECRET, CERTIFICATE);
        var proof = client.on(server(1, 7, SECRET).on(client.hello(0)).send().orElseThrow()).send().orElseThrow();
        assertThat(server(1, 7, SECRET).on(proof).refused()).contains("the client said PROOF out of turn");
    }
}
