package dev.cairn.it;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.linux.Libc;
import java.io.IOException;
import java.time.Duration;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Nobody gets more from a real node than they were given. The stories are in `rights.sh`, and share one volume.
@Tag("slow")
class RightsTest {
    private static TestVolume volume;

    @BeforeAll
    static void makeVolume() throws IOException {
        assumeTrue(Libc.effectiveUid() == 0, "only root can give up rights");
        volume = TestVolume.create("64M", "64M");
    }

    @AfterAll
    static void removeVolume() {
        if (volume != null) {
            volume.close();
        }
    }

    private static void play(String story) {
        TestVolume.program(Duration.ofMinutes(2), "bash", "rights.sh", TestVolume.launcher(), volume.mount, volume.state, story).orFail();
    }

    @Test
    void the_http_port_tells_no_paths_without_the_token_and_limits_its_clients() {
        play("http_port");
    }
}
