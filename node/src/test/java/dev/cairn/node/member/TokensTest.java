package dev.cairn.node.member;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.block.QuorumSlot;
import dev.cairn.link.Keyring;
import dev.cairn.link.Secret;
import dev.cairn.node.config.StateDirectory;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class TokensTest {
    private final Keyring keyring = new Keyring(new Secret(new byte[32]));

    @TempDir
    Path dir;

    private Inviter inviter(String address) {
        return new Inviter(new StateDirectory(dir), 7, keyring, new QuorumSlot(0, address, 65535), null);
    }

    @Test
    void aTokenNamesItsNodeAndAnyChangeOfItIsNoticed() throws IOException {
        for (var address : new String[] {"10.1.2.3", "fd00::1"}) {
            var text = inviter(address).invite(Duration.ofHours(1)).getToken();
            assertThat(JoinToken.parse(text).inviter()).isEqualTo(new QuorumSlot(0, address, 65535));
            assertThat(JoinToken.parse(text).text()).isEqualTo(text);
            for (var pasted : List.of(" " + text, text + "\r\n", "\u00a0" + text, text.substring(0, 30) + "\n  " + text.substring(30))) {
                assertThat(JoinToken.parse(pasted).text()).isEqualTo(text);
            }
            // The last character has bits to spare.
            for (int at = 0; at < text.length() - 1; at++) {
                var cut = text.substring(0, at);
                var changed = cut + (text.charAt(at) == 'A' ? 'B' : 'A') + text.substring(at + 1);
                assertThatThrownBy(() -> JoinToken.parse(cut)).hasMessageContaining("no token");
                assertThatThrownBy(() -> JoinToken.parse(changed)).hasMessageContaining("no token");
            }
        }
    }

    @Test
    void aTokenOutlivesARestartButNeitherItsTimeNorTheSecret() throws IOException {
        var expired = JoinToken.parse(inviter("10.1.2.3").invite(Duration.ZERO).getToken());
        assertThat(inviter("10.1.2.3").settings(expired.id())).isEmpty();
        var token = JoinToken.parse(inviter("10.1.2.3").invite(Duration.ofHours(1)).getToken());
        var restarted = inviter("10.1.2.3");
        var link = restarted.settings(token.id()).orElseThrow();
        assertThat(link.keyring().current()).isEqualTo(token.key());
        assertThat(link.services()).containsOnlyKeys(Inviter.SERVICE, PortProbe.SERVICE);
        assertThat(Files.readString(dir.resolve("invitations.json"))).doesNotContain(token.key().toHex());
        keyring.change(new Secret(new byte[33]).forInvitation(1));
        assertThat(restarted.settings(token.id()).orElseThrow().keyring().current()).isNotEqualTo(token.key());
    }
}
