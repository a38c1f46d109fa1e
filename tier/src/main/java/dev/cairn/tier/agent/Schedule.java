package dev.cairn.tier.agent;

import dev.cairn.tier.Core;
import dev.cairn.tier.Volume;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;

/// Decides which of an agent's jobs runs when, and whether writers on a full data device should wait for the agent.
///
/// Each job repeats at its own interval, and at once while it has more to do. An agent that runs once goes through upkeep, copying,
/// releasing, the restore point, the history and verification in that order, and then finishes.
public final class Schedule implements Core<Schedule.Event, Schedule.Effect> {
    public enum Job { UPKEEP, COPY, RELEASE, DAMAGE, VERIFY, HISTORY, POINT }

    public enum Outcome { MORE, IDLE, FAILED }

    public sealed interface Event {}

    public record Ended(Job job, Outcome outcome) implements Event {}

    /// A batch has begun or has read more contents, or it has `ended`.
    public record Progress(long batch, boolean ended) implements Event {}

    /// Writers find no blocks. `done` is a count that rises with all useful work.
    public record Full(Volume.Space space, long done) implements Event {}

    /// Somebody reads offline files, and there is room for them.
    public record ReadersWait() implements Event {}

    public sealed interface Effect {}

    /// @param freeBytesMin above 0 while the device is full: young files are copied too, and this much is freed
    public record Run(Job job, long freeBytesMin) implements Effect {}

    public record AwaitFull(boolean roomComes) implements Effect {}

    public record Finish() implements Effect {}

    private static final long SECOND = Duration.ofSeconds(1).toNanos();
    /// On a full device an eighth is freed, up to this, whatever the policy says: mounts get their blocks in large shares.
    private static final long FULL_FREE_BYTES_MAX = 4L << 30;
    private static final int BACKOFFS_MAX = 3;

    private final int copiers;
    private final boolean once;
    private final RoomOutlook outlook = new RoomOutlook();
    /// A job without an entry does not start.
    private final Map<Job, Long> dueNanos = new EnumMap<>(Job.class);
    private final List<Job> running = new ArrayList<>();
    private final List<Effect> pending = new ArrayList<>();
    private boolean backlog = true;
    private int copyFailures;
    private long freeBytesMin;
    private long readersNanos;
    private long copyBeganNanos;

    public Schedule(int copiers, boolean once, long nowNanos) {
        this.copiers = copiers;
        this.once = once;
        readersNanos = nowNanos - interval(Job.COPY);
        copyBeganNanos = nowNanos;
        (once ? List.of(Job.UPKEEP) : List.of(Job.values())).forEach(job -> dueNanos.put(job, nowNanos));
        if (!once) {
            pending.add(new AwaitFull(true));
        }
    }

    private static long interval(Job job) {
        return SECOND * switch (job) {
            case COPY, RELEASE -> 2;
            case DAMAGE, VERIFY, HISTORY, POINT -> 30;
            case UPKEEP -> 600;
        };
    }

    @Override
    public void on(Event event, long nowNanos) {
        switch (event) {
            case Ended(var job, var outcome) -> ended(job, outcome, nowNanos);
            case Progress(long batch, boolean ended) when ended -> outlook.ended(batch);
            case Progress(long batch, _) -> outlook.progress(batch, nowNanos);
            case Full(var space, long done) -> full(space, done, nowNanos);
            case ReadersWait() -> readersNanos = nowNanos;
        }
    }

    private void ended(Job job, Outcome outcome, long nowNanos) {
        running.remove(job);
        if (job == Job.COPY) {
            copyFailures = outcome == Outcome.FAILED ? copyFailures + 1 : 0;
            backlog = outcome == Outcome.MORE;
        }
        if (outcome == Outcome.MORE) {
            dueNanos.put(job, nowNanos);
        } else if (job == Job.COPY && outcome == Outcome.FAILED) {
            dueNanos.put(job, nowNanos + (interval(job) << Math.min(copyFailures, BACKOFFS_MAX)));
        } else if (!once) {
            dueNanos.putIfAbsent(job, nowNanos + interval(job));
        } else if (job == Job.POINT) {
            dueNanos.put(Job.HISTORY, nowNanos);
        } else if (job == Job.HISTORY) {
            dueNanos.put(Job.VERIFY, nowNanos);
        } else if (job == Job.VERIFY) {
            pending.add(new Finish());
        } else if (running.isEmpty()) {
            dueNanos.clear();
            dueNanos.put(job == Job.UPKEEP ? Job.COPY : job == Job.COPY ? Job.RELEASE : Job.POINT, nowNanos);
        }
    }

    private void full(Volume.Space space, long done, long nowNanos) {
        freeBytesMin = Math.min(space.totalBytes() / 8, FULL_FREE_BYTES_MAX);
        // An idle mount is short of blocks until it asks for more.
        boolean hasRoom = space.freeBytes() >= freeBytesMin;
        boolean makesRoom = !hasRoom && outlook.full(space.freeBytes(), done, nowNanos);
        pending.add(new AwaitFull(hasRoom || makesRoom));
        if (makesRoom) {
            (copyFailures > 0 ? List.of(Job.RELEASE) : List.of(Job.COPY, Job.RELEASE)).forEach(job -> dueNanos.put(job, nowNanos));
        }
    }

    @Override
    public List<Effect> due(long nowNanos) {
        var effects = new ArrayList<>(pending);
        pending.clear();
        boolean full = outlook.isFull(nowNanos);
        // Readers go first, for a minute at most: what they bring back shows as changes, which copying would look at.
        boolean readersFirst = !once && !full && nowNanos - readersNanos < 2 * SECOND && nowNanos - copyBeganNanos < 60 * SECOND;
        for (var job : List.copyOf(dueNanos.keySet())) {
            int free = (job == Job.COPY ? copiers : 1) - Collections.frequency(running, job);
            if (free == 0 || nowNanos - dueNanos.get(job) < 0 || (job == Job.COPY && readersFirst)) {
                continue;
            }
            dueNanos.remove(job);
            int count = job == Job.COPY && backlog ? free : 1;
            running.addAll(Collections.nCopies(count, job));
            effects.addAll(Collections.nCopies(count, new Run(job, full ? freeBytesMin : 0)));
            if (job == Job.COPY) {
                // A long batch hands some of its files to new batches, so the other copiers go on looking.
                dueNanos.put(job, nowNanos + interval(job));
                backlog = false;
                copyBeganNanos = nowNanos;
            }
        }
        return effects;
    }
}
