package dev.cairn.block;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SequencedMap;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Stream;

/// Decides about the calls at one device: which are refused, which run, which wait, and which are past their deadlines.
/// The core of [BlockStorage]: no clock, no threads, no I/O. [IoScheduler] chooses among the waiting calls.
///
/// A call that is past its deadline is *abandoned*: its caller gets an error, and its transfer goes on. Until an abandoned write or
/// discard has ended, the same user may change nothing, because the late one could land behind a newer one.
final class DeviceQueue {
    /// Each running call takes a thread.
    static final int RUNNING_MAX = 64;
    /// A waiting call has a blocked thread or a share of a link's budget, so only a fault reaches this bound.
    static final int WAITING_MAX = 4096;

    /// A call, and the way to its caller. The queue starts it or fails it; it fails a started one only by abandoning it.
    interface Entry {
        DeviceCall call();

        long sinceNanos();

        void start();

        /// Starts a call that flushes, and has to make only these blocks durable.
        default void startRangeFlush(Extent blocks) {
            start();
        }

        void fail(DeviceException why);
    }

    private record Drain(Set<Entry> left, Runnable then) {}

    private final String name;
    private final int blockBytes;
    private final long runningBytesMax;
    private final IoScheduler scheduler;
    private final UnflushedRanges unflushed;
    private final SlowErrors slowErrors = new SlowErrors();
    /// With the times of their starts, and in that order.
    private final SequencedMap<Entry, Long> running = new LinkedHashMap<>();
    private final ArrayDeque<Entry> waiting = new ArrayDeque<>();
    private final Set<Entry> abandoned = new HashSet<>();
    private final List<Drain> drains = new ArrayList<>();
    /// By rid or session, the highest epoch that is refused.
    private final Map<Long, Long> fenced = new HashMap<>();
    private long runningBytes;
    /// Of the latest call that has come or ended.
    private long eventNanos;
    private long mapVersionMin;
    private DeviceHealth.Progress progress = DeviceHealth.Progress.NONE;
    private DeviceHealth.Failures failures = DeviceHealth.Failures.NONE;

    /// @param runningBytesMax a larger call runs alone
    /// @param writesBack      the owner submits a write-back whenever [#wantsWriteBack], so writes may be made to wait for one
    DeviceQueue(String name, int blockBytes, long runningBytesMax, boolean writesBack) {
        scheduler = new IoScheduler(writesBack, this::smallRange);
        unflushed = new UnflushedRanges(blockBytes);
        this.name = name;
        this.blockBytes = blockBytes;
        this.runningBytesMax = runningBytesMax;
    }

    /// See [BlockDevice#roundTripNanos].
    void setRoundTripNanos(long nanos) {
        scheduler.setRoundTripNanos(nanos);
    }

    void submit(Entry entry) {
        eventNanos = entry.sinceNanos();
        var refusal = refusal(entry.call());
        refusal = refusal != null ? refusal : slowErrors.expected(entry.call().operation(), entry.sinceNanos());
        if (refusal != null) {
            entry.fail(refusal);
        } else if (waiting.size() >= WAITING_MAX && !(isWriteBack(entry) && wantsWriteBack())) {
            entry.fail(new DeviceException("%s: %d calls wait for it already".formatted(name, WAITING_MAX)));
        } else {
            waiting.add(entry);
            startWhatFits();
        }
    }

    /// Null if the call is admitted.
    private DeviceException refusal(DeviceCall call) {
        // No fence may refuse a write-back, because the writes of all users wait for it.
        if (isFenced(call) && !(call.operation() instanceof DeviceOperation.StartWriteBack)) {
            return new FencedException("%s: mount %016x is fenced (epoch %d)".formatted(name, call.user().rid(), call.user().epoch()));
        }
        if (call.mapVersion() < mapVersionMin) {
            return new FencedException("%s: version %d of the chunk map is too old".formatted(name, call.mapVersion()));
        }
        if (!abandoned.isEmpty() && call.operation().changes()) {
            for (var late : abandoned) {
                if (late.call().user().equals(call.user()) && late.call().operation().changes()) {
                    return new DeadlineException(describe(late) + " is past its deadline, and has not ended yet");
                }
            }
        }
        return null;
    }

    private boolean isFenced(DeviceCall call) {
        return !fenced.isEmpty() && (call.user().epoch() <= fenced.getOrDefault(call.user().rid(), Long.MIN_VALUE)
                || (call.session() != 0 && fenced.containsKey(call.session())));
    }

    private void startWhatFits() {
        for (var entry = nextToStart(); entry != null; entry = nextToStart()) {
            waiting.remove(entry);
            running.put(entry, eventNanos);
            runningBytes += entry.call().operation().bytes();
            var range = scheduler.rangeToFlush(entry);
            scheduler.started(entry, eventNanos);
            unflushed.started(entry, range != null);
            if (range == null) {
                entry.start();
            } else {
                entry.startRangeFlush(range);
            }
        }
    }

    /// Null unless a range flush would do. On the devices of a pair, which have no map version, one user's flush may serve the others.
    private Extent smallRange(DeviceCall call) {
        var range = mapVersionMin == 0 ? null : unflushed.toFlush(call);
        return range != null && range.count() <= IoScheduler.TRACK_BYTES / blockBytes ? range : null;
    }

    /// Null if no call may start.
    private Entry nextToStart() {
        var next = waiting.isEmpty() || running.size() >= RUNNING_MAX ? null : scheduler.next(waiting, eventNanos);
        return next == null || runningBytes == 0 || runningBytes + next.call().operation().bytes() <= runningBytesMax ? next : null;
    }

    private static boolean isWriteBack(Entry entry) {
        return entry.call().operation() instanceof DeviceOperation.StartWriteBack;
    }

    /// The transfer of a started call has ended.
    void ended(Entry entry, CallOutcome outcome, long nowNanos) {
        eventNanos = nowNanos;
        scheduler.ended(entry, outcome, nowNanos - running.remove(entry), nowNanos);
        unflushed.ended(entry, outcome);
        abandoned.remove(entry);
        runningBytes -= entry.call().operation().bytes();
        if (outcome instanceof CallOutcome.Done) {
            progress = progress.after(entry.call().operation(), entry.sinceNanos(), nowNanos);
        }
        // Only the gate of an owned disk sees each write that mends a sector.
        if (mapVersionMin != 0) {
            slowErrors.ended(entry.call().operation(), outcome, entry.sinceNanos(), nowNanos);
        }
        // After a fence or a restart of the serving node the device is sound, and the mount reports what it has lost.
        if (outcome instanceof CallOutcome.Failed(DeviceException why)
                && !(why instanceof FencedException || why instanceof WritesLostException)) {
            failures = new DeviceHealth.Failures(failures.count() + 1, why.getMessage(), nowNanos);
        }
        left(entry);
        startWhatFits();
    }

    /// Whether the device should begin to write its cache back. A flush that had to write gigabytes of one program's stream would
    /// keep another program's fsync waiting for seconds.
    boolean wantsWriteBack() {
        return scheduler.wantsWriteBack() && waiting.stream().noneMatch(DeviceQueue::isWriteBack);
    }

    /// Fails the calls that are past their deadlines, and starts the reads that wait for a stalled write-back.
    ///
    /// @return whether another tick is needed
    boolean tick(long nowNanos) {
        eventNanos = nowNanos;
        Predicate<Entry> timed = entry -> !entry.call().deadline().isZero() && !abandoned.contains(entry);
        for (var entry : calls().filter(timed).toList()) {
            Duration deadline = entry.call().deadline();
            if (nowNanos - entry.sinceNanos() >= deadline.toNanos()) {
                var why = new DeadlineException("%s has had no answer within %d ms".formatted(describe(entry), deadline.toMillis()));
                if (running.containsKey(entry)) {
                    abandoned.add(entry);
                    entry.fail(why);
                } else {
                    drop(entry, why);
                }
            }
        }
        dropRefused();
        return calls().anyMatch(timed) || hasWaiting();
    }

    /// Whether the owner has to call [#resume] after [Throttle#ANTICIPATION_NANOS].
    boolean isThrottling() {
        return hasWaiting() && scheduler.throttles();
    }

    /// Starts the calls that the throttle has released meanwhile.
    void resume(long nowNanos) {
        eventNanos = nowNanos;
        startWhatFits();
    }

    boolean hasWaiting() {
        return !waiting.isEmpty();
    }

    /// Refuses the calls of a mount in this and earlier epochs, or those of a session. `then` runs when none of them is left.
    void fence(long rid, long epoch, Runnable then) {
        fenced.merge(rid, epoch, Math::max);
        dropRefused();
        drain(call -> (call.user().rid() == rid && call.user().epoch() <= epoch) || (rid != 0 && call.session() == rid), then);
    }

    /// See [DeviceGate#requireMap].
    void requireMap(long version, Runnable then) {
        if (mapVersionMin == DeviceCall.ANY_MAP) {
            slowErrors.clear();
        }
        mapVersionMin = mapVersionMin == DeviceCall.ANY_MAP ? version : Math.max(mapVersionMin, version);
        dropRefused();
        drain(call -> call.mapVersion() < version, then);
    }

    /// `then` runs when the matching calls that are here now have ended.
    void drain(Predicate<DeviceCall> which, Runnable then) {
        var left = new HashSet<>(calls().filter(entry -> which.test(entry.call())).toList());
        if (left.isEmpty()) {
            then.run();
        } else {
            drains.add(new Drain(left, then));
        }
    }

    private void dropRefused() {
        for (var entry : List.copyOf(waiting)) {
            var refusal = refusal(entry.call());
            if (refusal != null) {
                drop(entry, refusal);
            }
        }
        startWhatFits();
    }

    private void drop(Entry entry, DeviceException why) {
        waiting.remove(entry);
        entry.fail(why);
        left(entry);
    }

    private void left(Entry entry) {
        for (int i = drains.size() - 1; i >= 0; i--) {
            if (drains.get(i).left.remove(entry) && drains.get(i).left.isEmpty()) {
                drains.remove(i).then.run();
            }
        }
    }

    boolean isEmpty() {
        return running.isEmpty() && waiting.isEmpty();
    }

    private Stream<Entry> calls() {
        return Stream.concat(running.keySet().stream(), waiting.stream());
    }

    /// The calls that keep a fence from holding.
    List<Entry> fencedButRunning() {
        return running.keySet().stream().filter(entry -> isFenced(entry.call())).toList();
    }

    Optional<Entry> oldest() {
        return running.isEmpty() ? Optional.empty() : Optional.of(running.firstEntry().getKey());
    }

    void worked(long nowNanos) {
        progress = progress.workedAt(nowNanos);
    }

    DeviceHealth.Progress progress() {
        return progress;
    }

    DeviceHealth.Failures failures() {
        return failures;
    }

    String describe(Entry entry) {
        return name + ": " + entry.call().operation().describe(blockBytes);
    }
}
