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
        play(story, "");
    }

    private static void play(String story, Object argument) {
        TestVolume.program(Duration.ofMinutes(2), "bash", "rights.sh", TestVolume.launcher(), volume.mount, volume.state, story, argument)
                .orFail();
    }

    @Test
    void uid_0_without_capabilities_is_refused() {
        play("container");
    }

    @Test
    void a_node_whose_mount_is_read_only_refuses_orders_that_change_the_volume() {
        play("read_only");
    }

    @Test
    void a_node_refuses_a_secret_or_fence_command_that_others_could_have_written() throws IOException {
        play("untrusted_files", Scratch.freePort());
    }

    @Test
    void names_stay_text_in_arguments_logs_and_terminals() {
        play("names");
    }

    @Test
    void the_http_port_tells_no_paths_without_the_token_and_limits_its_clients() {
        play("http_port");
    }
}
