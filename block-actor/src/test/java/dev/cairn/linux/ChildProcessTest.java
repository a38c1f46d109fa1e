package dev.cairn.linux;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("slow")
class ChildProcessTest {
    @Test
    void a_program_tells_its_output_and_code_and_inherits_no_socket() throws IOException {
        int[] sockets = MountCalls.socketPair(MountCalls.SOCK_STREAM);
        var script = "cat; echo $A$NOTIFY_SOCKET; [ -e /proc/$$/fd/%d ] || echo closed >&2; exit 3".formatted(sockets[0]);
        assertThat(ChildProcess.run(List.of("sh", "-c", script), Map.of("A", "a", "NOTIFY_SOCKET", "b"), Duration.ofMinutes(1)))
                .isEqualTo(new ChildProcess.Result(3, "a\nclosed\n", false));
        IntStream.of(sockets).forEach(Libc::close);
    }

    @Test
    void a_late_program_and_a_missing_one_are_errors() {
        assertThatThrownBy(() -> ChildProcess.run(List.of("sleep", "600"), Duration.ofMillis(50)).orThrow("sleep"))
                .hasMessage("sleep has not ended in time");
        assertThatThrownBy(() -> ChildProcess.run(List.of("no-such-program"), Duration.ZERO)).hasMessageContaining("not installed");
    }
}
