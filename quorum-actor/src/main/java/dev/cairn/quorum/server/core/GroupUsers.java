package dev.cairn.quorum.server.core;

import dev.cairn.proto.AskInUse;
import dev.cairn.proto.InUse;
import dev.cairn.proto.ServerMessage;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.transaction.GroupFilter;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.SequencedMap;
import org.jspecify.annotations.NullMarked;

/// Knows which mounts may use the files of an inode group, so that [OpenFilesDesk] leaves the others alone. Soft state.
///
/// A mount gets to know an inode only under its group's lock. But its kernel may know inodes from before a failover, a restart or an
/// eviction. So a mount counts as a user of everything until it has named its groups to this server.
@NullMarked
final class GroupUsers {
    private static final int CLOSED_GROUPS_MAX = 256;
    private static final int ASK_EVERY_PUSHES_MAX = 512;
    private static final long CONFIRMED = 0;
    private static final long UNASKED = Long.MAX_VALUE;

    private static final class User {
        final GroupFilter groups = new GroupFilter();
        /// The groups whose lock the mount has not had since a question about growth. Each has that question's number, or [#CONFIRMED]
        /// after the answer that no file is open.
        final SequencedMap<Long, Long> closed = new LinkedHashMap<>();
        /// The same for the root's group, and the answer that the kernel knows none of its files. Every kernel knows the root itself.
        long rootQuestion = UNASKED;
        boolean hasNamedGroups;
        long pushes;
    }

    private final ServerState state;
    private final Map<Long, User> users = new HashMap<>();

    GroupUsers(ServerState state) {
        this.state = state;
    }

    private User user(long rid) {
        return users.computeIfAbsent(rid, _ -> new User());
    }

    void add(long rid, long group) {
        var user = user(rid);
        user.groups.add(group);
        user.closed.remove(group);
        if (group == 0) {
            user.rootQuestion = UNASKED;
        }
    }

    boolean mayUse(long rid, long group) {
        return !hasNamedGroups(rid) || (group == 0 ? user(rid).rootQuestion != CONFIRMED : user(rid).groups.mayContain(group));
    }

    /// Mounts before version 0.9 never do.
    boolean hasNamedGroups(long rid) {
        return user(rid).hasNamedGroups;
    }

    /// Each second. A mount that does not name its groups is asked less and less often.
    void push(DecisionDraft draft) {
        users.keySet().retainAll(state.mounts().keySet());
        for (long rid : state.mounts().keySet()) {
            var user = user(rid);
            if (!user.hasNamedGroups && (Long.bitCount(++user.pushes) <= 2 || user.pushes % ASK_EVERY_PUSHES_MAX == 0)) {
                var ask = AskInUse.newBuilder().setQuestion(question()).setWantsGroups(true);
                draft.send(rid, ServerMessage.newBuilder().setAskInUse(ask));
            }
        }
    }

    /// No seq is negative. An answer to an earlier server would lack the groups that the mount has used since.
    private long question() {
        return -state.term();
    }

    void heard(long rid, InUse answer) {
        if (answer.getQuestion() == question() && answer.getInosCount() > 0) {
            user(rid).groups.addWords(answer.getInosList());
            user(rid).hasNamedGroups = true;
        }
    }

    /// For a mount without the root's lock.
    void askedForRootFiles(long rid, long question) {
        user(rid).rootQuestion = Math.min(user(rid).rootQuestion, question);
    }

    void foundNoRootFile(long rid, long question) {
        if (user(rid).rootQuestion <= question) {
            user(rid).rootQuestion = CONFIRMED;
        }
    }

    // ---- growth, which concerns only open files

    boolean hasNoOpenFile(long rid, long group) {
        return user(rid).closed.getOrDefault(group, -1L) == CONFIRMED;
    }

    /// For a mount without the group's lock, which it needs to open a file.
    void askedForOpenFiles(long rid, long group, long question) {
        var closed = user(rid).closed;
        if (hasNamedGroups(rid) && closed.putIfAbsent(group, question) == null && closed.size() > CLOSED_GROUPS_MAX) {
            closed.pollFirstEntry();
        }
    }

    void foundNoOpenFile(long rid, long group, long question) {
        user(rid).closed.computeIfPresent(group, (_, first) -> first <= question ? CONFIRMED : first);
    }
}
