package dev.cairn.quorum.history;

import dev.cairn.proto.VolumeHistory;
import dev.cairn.quorum.state.ServerState;
import java.security.SecureRandom;
import java.time.Instant;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// A history that is about to begin.
///
/// @param id random, and not 0
@NullMarked
public record NewHistory(long id, VolumeHistory.Cause cause, Instant began, String host) {
    /// With these bounds a history fits into a stamp.
    private static final int ANCESTORS_MAX = 16;
    private static final int HOST_CHARS_MAX = 40;

    public static NewHistory now(VolumeHistory.Cause cause, String host) {
        return new NewHistory(new SecureRandom().nextLong() | 1, cause, Instant.now(), host);
    }

    /// Returns `first` as a state of this history. Only a recovery may begin with an outdated state, so only it ends the client keys.
    ///
    /// @param parent the state that the history comes from
    public ServerState begin(ServerState parent, ServerState first) {
        return begin(parent, first, cause == VolumeHistory.Cause.RECOVERY);
    }

    /// @param endsKeys the state may be older than a revocation
    public ServerState begin(ServerState parent, ServerState first, boolean endsKeys) {
        var lineage = parent.geometry().getLineageList();
        var ancestors = Stream.concat(Stream.of(0L), lineage.stream().map(VolumeHistory::getId))
                .skip(Math.max(0, lineage.size() + 1 - ANCESTORS_MAX)).toList();
        var snapshot = first.snapshot().toBuilder();
        if (endsKeys && snapshot.hasClientKeys()) {
            snapshot.getClientKeysBuilder().clearKeys().setVersion(snapshot.getClientKeys().getVersion() + 1);
        }
        snapshot.getGeometryBuilder().clearLineage().addAllLineage(lineage).addLineageBuilder().setId(id).setCause(cause)
                .addAllAncestors(ancestors).setForkEventNr(parent.eventNr()).setForkContents(JournalPoints.contents(parent))
                .setBeganUnixSeconds(began.getEpochSecond()).setHost(host.substring(0, Math.min(host.length(), HOST_CHARS_MAX)));
        return ServerState.restore(snapshot.build());
    }
}
