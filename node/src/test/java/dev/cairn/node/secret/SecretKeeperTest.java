package dev.cairn.node.secret;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;

import dev.cairn.link.Keyring;
import dev.cairn.link.LinkClient;
import dev.cairn.link.LinkRefusedException;
import dev.cairn.link.LinkServer;
import dev.cairn.link.LinkSettings;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.config.VolumeSecret;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

@Tag("slow")
class SecretKeeperTest {
    private static final long FSID = 7;
    private static final VolumeSecret OLD = new VolumeSecret(FSID, "01".repeat(32));
    private static final VolumeSecret NEW = new VolumeSecret(FSID, "02".repeat(32));

    @Test
    void a_slot_that_lags_behind_a_change_does_not_lead_a_served_node_back_to_the_old_secret(@TempDir Path dir) throws IOException {
        var given = Files.writeString(dir.resolve("given"), OLD.toString());
        var lagging = new LinkSettings(FSID, new Keyring(OLD.key()), Map.of());
        try (var keeper = SecretKeeper.of(given, new StateDirectory(dir));
                var slot = LinkServer.start(lagging, new InetSocketAddress("127.0.0.1", 0))) {
            keeper.store();
            // Another slot proves the new secret, and this one refuses that before the node has stored it.
            keeper.keyring.change(NEW.key());
            keeper.follow(true);

            var address = new InetSocketAddress("127.0.0.1", slot.port());
            try (var client = LinkClient.start(new LinkSettings(FSID, keeper.keyring, Map.of()), List.of(address))) {
                var failure = catchThrowable(() -> client.link().toCompletableFuture().join());
                assertThat(VolumeSecret.of(FSID, keeper.keyring.current())).isEqualTo(NEW);
                assertThat(failure).hasCauseInstanceOf(LinkRefusedException.class);
            }
        }
    }
}
