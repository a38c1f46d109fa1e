package dev.cairn.gateway;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.NullMarked;

/// What a machine has made of the desired state: its accounts and the servers' files are written.
///
/// @param readNanos         when the machine began to read the volume
/// @param servers           those that this machine has
/// @param withheld          those that must not run here, because they would lack a part of their configuration
/// @param outdatedKinds     this machine's replicas of CTDB's databases may have a revoked secret of these kinds
/// @param verification      the last one that the files reflect
@NullMarked
public record Provision(DesiredState desired, long readNanos, Map<GatewayProtocol, Server> servers, Set<GatewayProtocol> withheld,
        Set<CredentialId.Kind> outdatedKinds, Optional<CredentialManager.Verification> verification, List<GatewayFault> faults) {
    /// @param config the text of the server's file
    /// @param more   the texts of the other files that the server reads
    public record Server(GatewayProtocol protocol, String config, String more) {
        /// versitygw reads its settings only at its start.
        boolean needsRestartFor(Server next) {
            return !more.equals(next.more) || switch (protocol) {
                case SMB -> new SambaConfig(config).needsRestartFor(new SambaConfig(next.config));
                case NFS -> new GaneshaConfig(config).needsRestartFor(new GaneshaConfig(next.config));
                case S3 -> true;
            };
        }

        /// The texts have secrets.
        @Override
        public String toString() {
            return protocol.word();
        }
    }

    Set<CredentialId.Kind> secretKinds() {
        return GatewayProtocol.secretKinds(servers.keySet());
    }
}
