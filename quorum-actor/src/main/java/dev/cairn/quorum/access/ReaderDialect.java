package dev.cairn.quorum.access;

import dev.cairn.link.ReaderFilter;
import dev.cairn.proto.CopyBlocks;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerRequest;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Translates between the mounts of a node that has a client key and what the [ReaderFilter] passes. So no mount has to know the key.
/// Nothing depends on it but the reader's own work. One thread.
@NullMarked
final class ReaderDialect {
    private static final Logger LOG = LoggerFactory.getLogger(ReaderDialect.class);

    /// By the rid that the server knows, the one that the mount has chosen.
    private final Map<Long, Long> ownRids = new HashMap<>();

    ServerRequest toServer(ServerRequest request, long keyId) {
        for (CopyBlocks bad : request.getFollowMap().getDamagedList()) {
            LOG.warn("device {} has bad blocks, and another copy was read instead; a read-only key cannot have them rewritten, "
                    + "but a scrub will", bad.getCopy().getDevice());
        }
        // An order that had lost its fields would seem to succeed.
        var sent = (request.hasManageCopies() ? request : ReaderFilter.stripped(request)).toBuilder();
        sent.setRid(ReaderFilter.rid(keyId, request.getRid()));
        if (request.getRegisterMount().getRefusedRid() != 0) {
            sent.getRegisterMountBuilder().setRefusedRid(ReaderFilter.rid(keyId, request.getRegisterMount().getRefusedRid()));
        }
        ownRids.put(sent.getRid(), request.getRid());
        return sent.build();
    }

    ServerMessage fromServer(ServerMessage message) {
        var ownRid = ownRids.get(message.getRid());
        if (ownRid == null) {
            return message;
        }
        // A refusal by the filter belongs to no server's term, so a mount would not look at it.
        if (message.getTerm() == 0 && message.getReply().hasRefused() && message.getReply().getRequestNr() != 0) {
            LOG.warn(message.getReply().getRefused().getWhy());
        }
        var own = message.toBuilder().setRid(ownRid);
        if (message.getReply().getFileLock().getHolder().getRid() == message.getRid()) {
            own.getReplyBuilder().getFileLockBuilder().getHolderBuilder().setRid(ownRid);
        }
        return own.build();
    }

    void retain(Set<Long> rids) {
        ownRids.values().retainAll(rids);
    }
}
