package dev.cairn.transaction.mount;

import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import java.time.Duration;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.Predicate;

/// A mount's side of its conversation with whichever server there is: numbers requests, repeats the unanswered ones, and takes each
/// answer once.
final class ServerSession {
    static final int PROTOCOL = 1;
    private static final int SENT_COUNTS_MAX = 10;

    static final class Asked {
        final ServerRequest request;
        /// Gets the answer to a question. Null for the mount's own requests, whose answers [MountCore] hands out.
        final Consumer<ServerReply> asker;
        final long atNanos;
        private long sentAtNanos;
        private int sent = 1;

        private Asked(ServerRequest request, Consumer<ServerReply> asker, long atNanos) {
            this.request = request;
            this.asker = asker;
            this.atNanos = sentAtNanos = atNanos;
        }
    }

    private final long fsid;
    private final long rid;
    private final Effects effects;
    private final TreeMap<Long, Asked> asked = new TreeMap<>();
    /// The askers who are told when the mount ends before they have an answer.
    private final Set<Consumer<ServerReply>> awaiting = new LinkedHashSet<>();
    private long lastNumber;
    private long term;
    private boolean registered;
    private boolean ended;

    ServerSession(long fsid, long rid, Effects effects) {
        this.fsid = fsid;
        this.rid = rid;
        this.effects = effects;
    }

    /// @param body a request with only its body set
    /// @return the request's number
    long send(ServerRequest.Builder body) {
        return ask(body, null);
    }

    /// As [#send], for a question: `asker` gets the answer once, unless it is a refusal.
    long ask(ServerRequest.Builder body, Consumer<ServerReply> asker) {
        var request = body.setProtocol(PROTOCOL).setFsid(fsid).setRid(rid).setRequestNr(++lastNumber).build();
        asked.put(lastNumber, new Asked(request, asker, effects.nowNanos));
        transmit(request);
        return lastNumber;
    }

    /// Sends once, and ignores any answer. So the refusal of an older server, which has taken over meanwhile, does no harm.
    void tell(ServerRequest.Builder body) {
        transmit(body.setProtocol(PROTOCOL).setFsid(fsid).setRid(rid).build());
    }

    /// Before the registration the server would refuse anything else, and the mount would take that for having been given up.
    private void transmit(ServerRequest request) {
        if (registered || request.hasRegisterMount()) effects.add(new MountEffect.Send(request));
    }

    /// The server knows the mount: sends the requests that were held back.
    void registered() {
        registered = true;
        resend(Duration.ZERO);
    }

    /// As [#ask], but `asker` gets null when the mount ends before there is an answer.
    void await(ServerRequest.Builder body, Consumer<ServerReply> asker) {
        if (ended) {
            asker.accept(null);
            return;
        }
        awaiting.add(asker);
        ask(body, reply -> {
            if (awaiting.remove(asker)) asker.accept(reply);
        });
    }

    /// The mount has failed or was given up.
    void end() {
        ended = true;
        var unanswered = List.copyOf(awaiting);
        awaiting.clear();
        unanswered.forEach(asker -> asker.accept(null));
    }

    /// Repeats the unanswered requests that were sent so long ago, oldest first. What has been sent several times waits for something,
    /// perhaps for hours, and is repeated less often.
    void resend(Duration since) {
        for (var one : asked.values()) {
            if (effects.nowNanos - one.sentAtNanos < since.toNanos() * Math.min(one.sent, SENT_COUNTS_MAX)) continue;
            one.sentAtNanos = effects.nowNanos;
            // Everything else waits for these two.
            if (!one.request.hasRenewLease() && !one.request.hasRegisterMount()) one.sent++;
            transmit(one.request);
        }
    }

    /// Among the unanswered ones.
    Optional<ServerRequest> find(Predicate<ServerRequest> test) {
        return asked.values().stream().map(one -> one.request).filter(test).findFirst();
    }

    /// The oldest first.
    List<Asked> unanswered(Predicate<ServerRequest> test) {
        return asked.values().stream().filter(one -> test.test(one.request)).toList();
    }

    /// The request is answered, or no longer of interest.
    ///
    /// @return null when it was taken before
    Asked take(long requestNr) {
        return asked.remove(requestNr);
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
}
