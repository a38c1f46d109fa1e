package dev.cairn.transaction;

import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.Predicate;

/// A mount's side of its conversation with whichever server there is: numbers requests, remembers the unanswered ones for
/// resending, and takes each answer once. No clock: it is told the time.
final class ServerSession {
    static final int PROTOCOL = 1;
    private static final int SENT_COUNTS_MAX = 10;

    private static final class Asked {
        final ServerRequest request;
        final Consumer<ServerReply> then;
        long sentAtNanos;
        int sent = 1;

        Asked(ServerRequest request, Consumer<ServerReply> then, long sentAtNanos) {
            this.request = request;
            this.then = then;
            this.sentAtNanos = sentAtNanos;
        }
    }

    private final long fsid;
    private final long rid;
    private final TreeMap<Long, Asked> asked = new TreeMap<>();
    private long lastNumber;
    private long term;

    ServerSession(long fsid, long rid) {
        this.fsid = fsid;
        this.rid = rid;
    }

    /// @param body a request with only its body set
    /// @param then gets the answer, once
    /// @return the request to send now; it may be sent again until its answer is [#taken]
    ServerRequest next(ServerRequest.Builder body, long nowNanos, Consumer<ServerReply> then) {
        var request = body.setProtocol(PROTOCOL).setFsid(fsid).setRid(rid).setRequestNr(++lastNumber).build();
        asked.put(lastNumber, new Asked(request, then, nowNanos));
        return request;
    }

    /// The requests without an answer that were sent so long ago, oldest first. They count as sent now. What has been sent
    /// several times waits for something, perhaps for hours, and is repeated less often.
    List<ServerRequest> unanswered(Duration since, long nowNanos) {
        var due = new ArrayList<ServerRequest>();
        for (var one : asked.values()) {
            if (nowNanos - one.sentAtNanos < since.toNanos() * Math.min(one.sent, SENT_COUNTS_MAX)) continue;
            one.sentAtNanos = nowNanos;
            // Everything else waits for these two.
            if (!one.request.hasRenewLease() && !one.request.hasRegisterMount()) one.sent++;
            due.add(one.request);
        }
        return due;
    }

    /// Among the unanswered ones.
    Optional<ServerRequest> find(Predicate<ServerRequest> test) {
        return asked.values().stream().map(one -> one.request).filter(test).findFirst();
    }

    /// No answer to this request is of interest any more.
    void forget(long requestNr) {
        asked.remove(requestNr);
    }

    /// Whether a message of a server of this term is to be listened to. Terms only rise.
    boolean accepts(long messageTerm) {
        if (messageTerm < term) return false;
        term = messageTerm;
        return true;
    }

    long term() {
        return term;
    }

    /// Hands an answer to whoever asked; a second answer to the same request is nothing new.
    void taken(ServerReply reply) {
        var one = asked.remove(reply.getRequestNr());
        if (one != null) one.then.accept(reply);
    }
}
