package dev.cairn.transaction.mount;

import dev.cairn.proto.GetTotals;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.TotalCounts;
import dev.cairn.transaction.Total;
import dev.cairn.transaction.state.KnownLimits;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;

/// Asks the server about the totals that have limits, and keeps the answers in [KnownLimits].
final class LimitQuestions {
    private static final Total FIRST = new Total(TotalCounts.Kind.UNSPECIFIED, 0), LAST = new Total(TotalCounts.Kind.XATTR, -1, -1, -1);
    private static final int AT_ONCE = 1000;

    private final ServerSession session;
    private final KnownLimits known;
    private boolean following;

    LimitQuestions(ServerSession session, KnownLimits known) {
        this.session = session;
        this.known = known;
    }

    /// @param afterAllCommits all mounts have just committed what they had open
    void lookAt(Total total, boolean afterAllCommits, Runnable then) {
        ask(total, total, limited -> {
            known.looked(total, limited.isEmpty() ? null : limited.getFirst(), afterAllCommits);
            then.run();
        });
    }

    /// Every renewal of the lease names the last change of a limit.
    void follow(long setBy) {
        if (setBy == known.setBy() || following) return;
        following = true;
        readAll(setBy, () -> following = false);
    }

    void readAll(long setBy, Runnable then) {
        readFrom(FIRST, setBy, new ArrayList<>(), then);
    }

    private void readFrom(Total first, long setBy, List<TotalCounts> read, Runnable then) {
        ask(first, LAST, limited -> {
            read.addAll(limited);
            if (limited.size() == AT_ONCE) {
                readFrom(Total.of(limited.getLast()), setBy, read, then);
                return;
            }
            known.replace(setBy, read);
            then.run();
        });
    }

    private void ask(Total first, Total last, Consumer<List<TotalCounts>> then) {
        var range = GetTotals.newBuilder().setFirst(first.message()).setLast(last.message()).setMost(AT_ONCE).setLimited(true);
        session.ask(ServerRequest.newBuilder().setGetTotals(range), reply -> then.accept(reply.getTotalsRead().getTotalsList()));
    }
}
