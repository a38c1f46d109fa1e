package dev.cairn.quorum.access;

import dev.cairn.quorum.QuorumException;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalInt;

/// The operator's command that decides which machines may write to shared devices: `deploy/fence-scsi` is one.
///
///     COMMAND NODE_ID HOST RID ... exit code 0: the node of that mount cannot write any more
///     COMMAND --join ............. exit code 0: the node that runs it can write
///
/// @param text for the shell
public record FencingCommand(String text, Runner runner) {
    private static final Duration ENDS_WITHIN = Duration.ofSeconds(60);

    public interface Runner {
        /// Returns the exit code, or nothing for a late command. That must be killed with its children, which could otherwise shut the
        /// node out after it has come back.
        OptionalInt run(List<String> command, Duration within) throws IOException;
    }

    /// @param host may be empty
    void shutOut(String nodeId, String host, long rid) {
        run(nodeId, host, "%016x".formatted(rid));
    }

    /// Nothing may be on its way to the devices that this node began before it was shut out.
    ///
    /// @throws QuorumException says why it is not let in
    public void letIn() {
        run("--join");
    }

    private void run(String... arguments) {
        var command = new ArrayList<>(List.of("/bin/sh", "-c", text + " \"$@\"", "fence"));
        command.addAll(List.of(arguments));
        try {
            int code = runner.run(command, ENDS_WITHIN)
                    .orElseThrow(() -> new QuorumException("the fence command has not ended within %d s".formatted(ENDS_WITHIN.toSeconds())));
            if (code != 0) throw new QuorumException("the fence command ended with %d; its output is in the node's log".formatted(code));
        } catch (IOException e) {
            throw new QuorumException("the fence command cannot be run: " + e.getMessage(), e);
        }
    }
}
