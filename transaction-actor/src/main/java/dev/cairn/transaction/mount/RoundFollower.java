package dev.cairn.transaction.mount;

import dev.cairn.block.Extent;
import dev.cairn.proto.CompactionRound;
import dev.cairn.proto.FollowMap;
import dev.cairn.proto.ServerMessage;
import dev.cairn.replication.io.CompactionOrders;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.NullMarked;

/// Follows the server's round of compaction. Every message names the round, so the share stops draining before a grant can bring it
/// blocks of the round's ranges.
@NullMarked
final class RoundFollower {
    private final CompactionOrders orders;
    private final Consumer<List<Extent>> drain;
    private long knownId;
    private long announcedId;
    private FollowMap told = FollowMap.getDefaultInstance();

    RoundFollower(CompactionOrders orders, Consumer<List<Extent>> drain) {
        this.orders = orders;
        this.drain = drain;
    }

    void heard(ServerMessage message) {
        announcedId = message.getCompactionRound();
        var round = message.getReply().getMapFollowed().getRound();
        if (announcedId != knownId && round.getId() != knownId) {
            knownId = round.getId();
            drain.accept(Extent.of(round.getBlocksList()));
            orders.assign(round.getWorkerRid() == message.getRid() ? round : CompactionRound.getDefaultInstance());
        }
    }

    boolean needsServer() {
        return announcedId != knownId || !told.equals(orders.answer());
    }

    void addTo(FollowMap.Builder follow) {
        told = orders.answer();
        follow.mergeFrom(told).setKnownRound(knownId);
    }
}
