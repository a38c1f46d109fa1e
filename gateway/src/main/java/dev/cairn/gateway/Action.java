package dev.cairn.gateway;

import dev.cairn.proto.GatewaySettings;
import java.nio.file.Path;
import java.util.List;
import org.jspecify.annotations.NullMarked;

/// One change of a gateway's machine or of the volume. A crash may come between any two.
@NullMarked
public sealed interface Action {
    // ---- The following ones never wait for the volume or for CTDB.

    record StartCtdb() implements Action {}

    record StartServer(GatewayProtocol protocol) implements Action {}

    record StopServer(GatewayProtocol protocol) implements Action {}

    /// The server reads its configuration again, and keeps its clients.
    record ReloadServer(GatewayProtocol protocol) implements Action {}

    /// Ends CTDB and all servers.
    record StopAll() implements Action {}

    record DropAddress() implements Action {}

    /// Deletes this machine's replicas of CTDB's persistent databases. CTDB must not run.
    record DiscardDatabases() implements Action {}

    /// @param mode as in `rw-r--r--`
    /// @param uid  of the owner
    record WriteFile(Path file, String text, String mode, int uid) implements Action {
        public static final String PUBLIC = "rw-r--r--";
        public static final String PRIVATE = "rw-------";

        public WriteFile(Path file, String text, String mode) {
            this(file, text, mode, 0);
        }

        /// The text may have secrets.
        @Override
        public String toString() {
            return "WriteFile[" + file + "]";
        }
    }

    record MoveFile(Path from, Path to) implements Action {}

    record DeleteFile(Path file) implements Action {}

    /// Gives the machine exactly the users and groups of these settings, beside its own.
    record InstallAccounts(GatewaySettings settings) implements Action {}

    /// Stops a unit whose place the gateway takes, and keeps it from starting.
    record DisplaceUnit(String unit, boolean masks) implements Action {}

    record RestoreUnit(String unit, boolean starts) implements Action {}

    record EnableSupervisor(boolean restarts) implements Action {}

    record DisableSupervisor() implements Action {}

    /// systemd reads its units again.
    record ReloadUnits() implements Action {}

    // ---- The following ones need CTDB.

    /// Changes what the servers accept. An empty secret removes the credential.
    record SetSecret(CredentialId id, String secret) implements Action {
        @Override
        public String toString() {
            return "SetSecret[" + id + "]";
        }
    }

    /// Sets many passwords at once.
    record ImportPasswords(List<SmbPassword> passwords) implements Action {}

    /// Notes in CTDB which version a secret has.
    record RecordSecret(CredentialId id, Credential credential) implements Action {}

    record EndSessions(int uid) implements Action {}

    /// Samba's clients have to connect to these shares again, and so meet their new rules.
    record CloseShares(List<String> shares) implements Action {}

    // ---- The following ones need the volume and its lock.

    record WriteSettings(GatewaySettings settings) implements Action {}

    /// It needs no free space, unless the credential is new.
    record SetVersion(CredentialId id, CredentialVersion version) implements Action {}
}
