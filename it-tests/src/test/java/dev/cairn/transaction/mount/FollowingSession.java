package dev.cairn.transaction.mount;

import dev.cairn.proto.CopyJobEnded;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.replication.io.ChunkIo;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.time.Duration;
import java.util.function.Consumer;
import java.util.function.LongSupplier;

/// The parts of [MountCore] that talk to the server and follow the chunk map, for a scripted mount in another package.
public final class FollowingSession {
    private static final CoordinatorMeters METERS = new CoordinatorMeters(new SimpleMeterRegistry());

    private final ChunkIo io;
    private final LongSupplier clock;
    private final Consumer<MountEffect> carryOut;
    private final Effects effects;
    private final ServerSession session;
    private final MapFollower follower;

    public FollowingSession(long fsid, long rid, ChunkIo io, LongSupplier clock, Consumer<MountEffect> carryOut, int copyJobsMax) {
        this.io = io;
        this.clock = clock;
        this.carryOut = carryOut;
        effects = new Effects(_ -> {}, clock.getAsLong());
        session = new ServerSession(fsid, rid, effects);
        follower = new MapFollower(io, METERS, effects, session, _ -> {}, _ -> copyJobsMax);
        io.chunks().compaction.setAble(false);
    }

    /// Runs a step at the present time, and carries out its effects.
    public void run(Runnable step) {
        effects.nowNanos = clock.getAsLong();
        step.run();
        effects.take().forEach(carryOut);
    }

    /// @return the request's number
    public long ask(ServerRequest.Builder body, Consumer<ServerReply> asker) {
        run(() -> session.ask(body, asker));
        return body.getRequestNr();
    }

    public void forget(long requestNr) {
        session.take(requestNr);
    }

    public void registered() {
        run(session::registered);
    }

    public void resend(Duration since) {
        run(() -> session.resend(since));
    }

    public void tick() {
        run(follower::tick);
    }

    public void jobEnded(CopyJobEnded ended) {
        run(() -> follower.jobEnded(ended));
    }

    /// @return false for a message of an earlier server
    public boolean heard(ServerMessage message) {
        boolean accepted = session.accepts(message.getTerm());
        if (accepted) {
            run(() -> {
                follower.heard(message);
                follower.catchUp();
            });
        }
        return accepted;
    }

    /// Hands the reply to its asker.
    ///
    /// @return the request if it is refused, else null
    public ServerRequest replied(ServerReply reply) {
        var asked = session.take(reply.getRequestNr());
        if (asked == null || reply.hasRefused()) {
            return asked == null ? null : asked.request;
        }
        if (asked.request.getWritesCount() > 0) {
            io.chunks().reported(asked.request.getWritesList().getLast().getNr());
        }
        run(() -> asked.asker.accept(reply));
        return null;
    }
}
