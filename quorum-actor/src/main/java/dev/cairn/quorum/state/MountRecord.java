package dev.cairn.quorum.state;

import dev.cairn.link.ReaderFilter;
import dev.cairn.proto.KeptReply;
import dev.cairn.proto.ServerReply;
import java.util.TreeMap;

/// What the server remembers of one mount, besides its share of the space.
public final class MountRecord {
    /// A mount has a handful of requests under way; a repeat of an older one has been answered and acknowledged long ago.
    public static final int REPLIES_KEPT = 64;

    public final long rid;
    public final String nodeId;
    public final long nodeIncarnation;
    /// Its node has no devices.
    public final boolean served;
    /// Its node has a client key instead of the secret.
    public final boolean isReader;
    private final TreeMap<Long, ServerReply> kept = new TreeMap<>();
    private long forgottenNr;

    MountRecord(long rid, String nodeId, long nodeIncarnation, boolean served) {
        this.rid = rid;
        this.nodeId = nodeId;
        this.nodeIncarnation = nodeIncarnation;
        this.served = served;
        isReader = ReaderFilter.isReader(nodeId);
    }

    void restore(long forgotten, Iterable<KeptReply> replies) {
        forgottenNr = forgotten;
        for (var reply : replies) kept.put(reply.getRequestNr(), reply.getReply());
    }

    /// The first answer to a request that changed something; null when there was none.
    public ServerReply kept(long requestNr) {
        return kept.get(requestNr);
    }

    /// Whether an answer to this request may have been given and forgotten.
    public boolean forgotten(long requestNr) {
        return Long.compareUnsigned(requestNr, forgottenNr) <= 0;
    }

    void keep(long requestNr, ServerReply reply) {
        kept.put(requestNr, reply);
        if (kept.size() > REPLIES_KEPT) forgottenNr = Math.max(forgottenNr, kept.pollFirstEntry().getKey());
    }

    long forgottenNr() {
        return forgottenNr;
    }

    TreeMap<Long, ServerReply> kept() {
        return kept;
    }
}
