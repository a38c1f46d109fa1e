package dev.cairn.fuse.transport;

import dev.cairn.fuse.wire.InitNegotiation;
import java.util.List;
import java.util.OptionalInt;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.NullMarked;

/// Tells when the node has begun all requests that the kernel had made by some moment. Safe for all threads.
///
/// Such a request may be behind the limit of background requests, in a queue, or with a reader that the scheduler has stopped. The
/// kernel counts all unanswered requests, so the backlog is that count less the requests that have begun and now wait in the node.
/// Either of two observations is a proof:
///
/// * The backlog is empty. That never happens on a saturated mount.
/// * Each reader has since made more rounds than the backlog was long, because the queues keep their order. A request behind the
///   limit of background requests can be overtaken, so this holds only below that limit.
@NullMarked
public final class Backlog {
    /// A thread that takes requests from the kernel.
    public static final class Reader {
        private final AtomicLong rounds = new AtomicLong();
        private final Runnable wake;

        private Reader(Runnable wake) {
            this.wake = wake;
        }

        /// The reader has begun a request, or has found its queue empty. Only its own thread calls this.
        public void endRound() {
            rounds.setRelease(rounds.getPlain() + 1);
        }
    }

    private record Goal(Reader reader, long rounds) {}

    private record Sample(int unanswered, int backlog) {}

    private final Supplier<OptionalInt> unanswered;
    private final List<Reader> readers = new CopyOnWriteArrayList<>();
    /// By the kernel's numbers.
    private final Set<Long> waiting = ConcurrentHashMap.newKeySet();

    /// @param unanswered see [ConnectionFiles#unanswered]
    public Backlog(Supplier<OptionalInt> unanswered) {
        this.unanswered = unanswered;
    }

    /// @param wake makes a reader that has a queue of its own look at that queue
    public Reader addReader(Runnable wake) {
        var reader = new Reader(wake);
        readers.add(reader);
        return reader;
    }

    /// The request has begun, and will take a while.
    public void beginWait(long request) {
        waiting.add(request);
    }

    /// Call this before the reply is sent: the kernel stops counting the request then.
    public void endWait(long request) {
        waiting.remove(request);
    }

    /// Without the kernel's count, no barrier is ever passed.
    public boolean isKnown() {
        return unanswered.get().isPresent();
    }

    /// Returns a condition to poll. Once it holds, every request that the kernel had made before this call has begun.
    public BooleanSupplier barrier() {
        var first = sample();
        if (first.backlog <= 0) {
            return () -> true;
        }
        // A reader's present round may have begun before the sample, and its last one has to begin behind the backlog.
        List<Goal> goals = first.unanswered >= InitNegotiation.BACKGROUND_MAX ? List.of()
                : readers.stream().map(reader -> new Goal(reader, reader.rounds.get() + first.backlog + 2)).toList();
        return () -> sample().backlog <= 0 || areReached(goals);
    }

    private static boolean areReached(List<Goal> goals) {
        var behind = goals.stream().filter(goal -> goal.reader.rounds.get() < goal.rounds).toList();
        behind.forEach(goal -> goal.reader.wake.run());
        return !goals.isEmpty() && behind.isEmpty();
    }

    /// Only a request that waits both before and after the kernel's count is surely a part of that count.
    private Sample sample() {
        var before = List.copyOf(waiting);
        int count = unanswered.get().orElse(Integer.MAX_VALUE);
        return new Sample(count, count - (int) before.stream().filter(waiting::contains).count());
    }
}
