package dev.cairn.quorum.access;

import dev.cairn.quorum.QuorumException;
import java.io.File;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;

/// The operator's command that decides which machines may write to shared devices: `deploy/fence-scsi` is one.
///
///     COMMAND NODE_ID HOST RID ... exit code 0: the node of that mount cannot write any more
///     COMMAND --join ............. exit code 0: the node that runs it can write
///
/// @param text for the shell
public record FencingCommand(String text) {
    private static final Duration ENDS_WITHIN = Duration.ofSeconds(60);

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
            var process = new ProcessBuilder(command).redirectErrorStream(true).redirectInput(ProcessBuilder.Redirect.from(new File("/dev/null")))
                    .redirectOutput(ProcessBuilder.Redirect.INHERIT).start();
            if (!process.waitFor(ENDS_WITHIN.toSeconds(), TimeUnit.SECONDS)) {
                // A child that lives on could shut the node out after it has come back.
                var children = process.descendants().toList();
                process.destroyForcibly();
                children.forEach(ProcessHandle::destroyForcibly);
                throw new QuorumException("the fence command has not ended within %d s".formatted(ENDS_WITHIN.toSeconds()));
            }
            if (process.exitValue() != 0)
                throw new QuorumException("the fence command ended with %d; its output is in the node's log".formatted(process.exitValue()));
        } catch (IOException e) {
            throw new QuorumException("the fence command cannot be run: " + e.getMessage(), e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new QuorumException("interrupted", e);
        }
    }
}
