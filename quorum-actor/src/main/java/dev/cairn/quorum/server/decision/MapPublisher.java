package dev.cairn.quorum.server.decision;

import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.ServerMessage;
import dev.cairn.quorum.state.RecentMapChanges;
import dev.cairn.quorum.state.ServerState;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.LongPredicate;
import org.jspecify.annotations.NullMarked;

/// Tells the mounts what has changed in the chunk map: each before a message that may build on the changes, and the others with the
/// next tick, in one delta. So a copy job or a missed write costs no message to a mount that has nothing to do with it.
///
/// Soft state. A mount before Cairn 0.9 does not subscribe, and gets each version at once.
@NullMarked
public final class MapPublisher {
    /// Generations alone are no news. But a mount that is behind the server's checkpoint needs the whole map after a failover.
    private static final int QUIET_TICKS_MAX = 10;
    private static final int GATHERED_BYTES_MAX = RecentMapChanges.BYTES_MAX / 4;

    private final ServerState state;
    private final DecisionDraft draft;
    /// By rid of a subscriber, the last version that it was told.
    private final Map<Long, Long> told = new TreeMap<>();
    private LongPredicate lives = _ -> true;
    /// Most mounts get the same one.
    private ChunkMapDelta lastDelta = ChunkMapDelta.getDefaultInstance();
    private long gatheredBytes;
    private long ticks;
    private boolean due;

    MapPublisher(ServerState state, DecisionDraft draft) {
        this.state = state;
        this.draft = draft;
    }

    /// For a mount that registers, and so hears the present version.
    public void subscribe(long rid) {
        if (state.chunks().version() > 0) {
            told.putIfAbsent(rid, state.chunks().version());
        }
    }

    public boolean isSubscriber(long rid) {
        return told.containsKey(rid);
    }

    /// @param isAlive whether a mount is not given up. One that is given up must hear of no newer map, because that is its fence
    public void changed(ChunkMapDelta delta, LongPredicate isAlive) {
        lives = isAlive;
        for (long rid : state.mounts().keySet()) {
            if (!isSubscriber(rid) && lives.test(rid)) {
                draft.send(rid, ServerMessage.newBuilder().setMapDelta(delta));
            }
        }
        due |= isAwaited(delta);
        gatheredBytes += delta.getSerializedSize();
        if (gatheredBytes > GATHERED_BYTES_MAX) {
            tellAll(state.mapChanges.significantVersion());
        }
    }

    /// Calls wait for a device that goes out or comes in, and for the empty change with which a fence raises the gates.
    private static boolean isAwaited(ChunkMapDelta delta) {
        return delta.getMissedCount() + delta.getClearedCount() + delta.getDevicesCount() == 0
                || delta.getDevicesList().stream().anyMatch(device -> device.getSinceVersion() == delta.getVersion());
    }

    /// Sends what the message may build on, and returns the version that the message names.
    long prepare(long rid, ServerMessage.Builder message) {
        if (message.getReply().getMapFollowed().hasPage() || message.getReply().getMapFollowed().hasMap()) {
            tell(rid, state.chunks().version());
        } else if (mayBuildOnMap(message)) {
            tell(rid);
        }
        return told.getOrDefault(rid, state.chunks().version());
    }

    private static boolean mayBuildOnMap(ServerMessage.Builder message) {
        var reply = message.getReply();
        var followed = reply.getMapFollowed();
        return reply.hasMapFollowed() ? followed.hasJob() || followed.hasRound() || followed.getHealingCount() > 0
                : !message.hasMapDelta() && !reply.hasLeaseRenewed() && !reply.hasSpaceReport();
    }

    public void tell(long rid) {
        tell(rid, state.mapChanges.significantVersion());
    }

    private void tell(long rid, long neededVersion) {
        long version = told.getOrDefault(rid, neededVersion);
        if (version < neededVersion && !catchUp(rid, version)) {
            // The next message shows the mount that it is behind.
            told.put(rid, state.chunks().version());
        }
    }

    /// Sends all changes since a version that the mount has. Returns false if the mount needs the whole map instead.
    public boolean catchUp(long rid, long version) {
        boolean same = version > 0 && lastDelta.getFromVersion() == version && lastDelta.getVersion() == state.chunks().version();
        var delta = !isSubscriber(rid) || !lives.test(rid) ? Optional.<ChunkMapDelta>empty()
                : same ? Optional.of(lastDelta) : state.mapChanges.since(version);
        delta.ifPresent(found -> {
            lastDelta = found;
            told.put(rid, found.getVersion());
            draft.send(rid, ServerMessage.newBuilder().setMapDelta(found));
        });
        return delta.isPresent();
    }

    public void tick() {
        told.keySet().retainAll(state.mounts().keySet());
        ticks++;
        tellAll(ticks % QUIET_TICKS_MAX == 0 ? state.chunks().version() : state.mapChanges.significantVersion());
    }

    void endDecision() {
        if (due) {
            tellAll(state.mapChanges.significantVersion());
        }
    }

    private void tellAll(long neededVersion) {
        due = false;
        gatheredBytes = 0;
        told.keySet().forEach(rid -> tell(rid, neededVersion));
    }
}
