package dev.cairn.gateway;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.NullMarked;

/// All that the rules can see of a gateway's machine and of its volume, and all that they can do there.
@NullMarked
public interface Host {
    interface Step {
        void run() throws IOException;
    }

    DesiredState readDesired() throws IOException;

    /// Runs the step while no other machine changes the desired state or the recorded secrets. It is not reentrant.
    void locked(Step step) throws IOException;

    /// Reads CTDB's databases of these kinds of secret.
    SecretStore readStore(Set<CredentialId.Kind> kinds) throws IOException;

    /// Empty if the file does not exist.
    Optional<String> readFile(Path file) throws IOException;

    /// The first directory above this path that some users may not enter.
    Optional<Path> closedDirectoryAbove(Path path) throws IOException;

    /// Whether users without any special right may enter this directory.
    boolean isPublic(Path directory) throws IOException;

    /// The roots of the volume's snapshots.
    List<Path> snapshots() throws IOException;

    LocalAccounts accounts();

    void apply(Action action) throws IOException;

    default void apply(List<Action> actions) throws IOException {
        for (var action : actions) {
            apply(action);
        }
    }
}
