package dev.cairn.quorum.server;

import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerRequest;
import dev.cairn.quorum.server.core.ServerCore;
import dev.cairn.quorum.server.persistence.AnswerLease;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Sends the messages of one term under its [AnswerLease], and keeps the mounts' leases alive while the term waits for its journal.
/// Safe for many threads, because the term's own thread may be inside a flush.
final class Outbox {
    private static final Logger LOG = LoggerFactory.getLogger(Outbox.class);
    /// Mounts repeat their requests, so a dropped answer costs only time.
    static final int KEPT_MAX = 1024;
    /// A renewal waits for a batch that takes less.
    private static final Duration SLOW_BATCH = Duration.ofMillis(100);

    private record Addressed(Consumer<ServerMessage> mount, ServerMessage message) {}

    private record Renewal(Consumer<ServerMessage> mount, ServerRequest request) {}

    private final AnswerLease lease;
    private final LongSupplier nanos;
    private final ArrayDeque<Addressed> kept = new ArrayDeque<>();
    /// By rid, the renewals that have no answer yet.
    private final Map<Long, Renewal> renewals = new HashMap<>();
    /// Null unless the term waits for its journal.
    private ServerCore.Renewer renewer;
    private long waitsSinceNanos;
    private boolean overflowed;

    Outbox(AnswerLease lease, LongSupplier nanos) {
        this.lease = lease;
        this.nanos = nanos;
    }

    synchronized void send(Consumer<ServerMessage> mount, ServerMessage message) {
        renewals.computeIfPresent(message.getRid(),
                (_, asked) -> asked.request.getRequestNr() == message.getReply().getRequestNr() ? null : asked);
        if (kept.size() == KEPT_MAX) {
            kept.poll();
            if (!overflowed) {
                LOG.warn("answers are not sent: the journal has not confirmed lately that this server is the latest one");
            }
            overflowed = true;
        }
        kept.add(new Addressed(mount, message));
        flush();
    }

    /// The term gets the request too, and the mount ignores the second answer.
    synchronized void renewalArrived(Consumer<ServerMessage> mount, ServerRequest request) {
        renewals.put(request.getRid(), new Renewal(mount, request));
        flush();
    }

    /// The term must leave its core alone until [#endWait].
    synchronized void beginWait(ServerCore.Renewer meanwhile) {
        renewer = meanwhile;
        waitsSinceNanos = nanos.getAsLong();
    }

    /// Returns how long the wait has lasted.
    synchronized Duration endWait() {
        renewer = null;
        return Duration.ofNanos(nanos.getAsLong() - waitsSinceNanos);
    }

    /// Sends whatever may be sent now.
    synchronized void flush() {
        while (!kept.isEmpty() && lease.held()) {
            var next = kept.poll();
            overflowed = false;
            next.mount.accept(bounded(next.message));
        }
        if (renewer != null && nanos.getAsLong() - waitsSinceNanos > SLOW_BATCH.toNanos() && lease.held()) {
            for (var asked : renewals.values()) {
                renewer.renew(asked.request, nanos.getAsLong()).map(this::bounded).ifPresent(asked.mount);
            }
            renewals.clear();
        }
    }

    /// A successor that finds no recent entry of this server waits only half a lease for a mount ([LeaseDesk#olderBy]).
    private ServerMessage bounded(ServerMessage message) {
        var reply = message.getReply();
        if (!(reply.hasLeaseRenewed() || reply.hasRegistered()) || lease.isJournalled()) {
            return message;
        }
        var halved = message.toBuilder();
        if (reply.hasLeaseRenewed()) {
            halved.getReplyBuilder().getLeaseRenewedBuilder().setLeaseMillis(reply.getLeaseRenewed().getLeaseMillis() / 2);
        } else {
            halved.getReplyBuilder().getRegisteredBuilder().setLeaseMillis(reply.getRegistered().getLeaseMillis() / 2);
        }
        return halved.build();
    }
}
