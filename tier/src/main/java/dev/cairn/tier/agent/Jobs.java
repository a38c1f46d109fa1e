package dev.cairn.tier.agent;

import dev.cairn.text.Bytes;
import dev.cairn.tier.AgentStatus;
import dev.cairn.tier.AgentStatus.Task;
import dev.cairn.tier.Batches;
import dev.cairn.tier.BucketUsers;
import dev.cairn.tier.Core;
import dev.cairn.tier.Policy;
import dev.cairn.tier.SettingsBackup;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.TierDirectory;
import dev.cairn.tier.agent.Schedule.Effect;
import dev.cairn.tier.agent.Schedule.Event;
import dev.cairn.tier.agent.Schedule.Outcome;
import dev.cairn.tier.agent.Schedule.Run;
import dev.cairn.tier.copy.Copier;
import dev.cairn.tier.copy.KeptInodes;
import dev.cairn.tier.copy.ObjectLocks;
import dev.cairn.tier.copy.PointMaker;
import dev.cairn.tier.health.Terms;
import dev.cairn.tier.reclaim.BucketSweep;
import dev.cairn.tier.reclaim.Expiry;
import dev.cairn.tier.reclaim.HistorySweep;
import dev.cairn.tier.reclaim.KeepTimes;
import dev.cairn.tier.reclaim.Releaser;
import dev.cairn.tier.verify.Verifier;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Carries out what the [Schedule] decides.
public final class Jobs implements Core.Worker<Event, Effect> {
    private static final Logger LOG = LoggerFactory.getLogger(Jobs.class);

    private final TierContext context;
    private final AgentStatus status;
    private final Supplier<Policy> policy;
    private final boolean once;
    private final Consumer<Duration> pause;
    private final Copier copier;
    private final PointMaker points;
    private final HistorySweep history;
    private final KeepTimes keep;
    private final SettingsBackup settings;
    private final Releaser releaser;
    private final CompletableFuture<Void> finished = new CompletableFuture<>();
    /// Null unless the agent runs once.
    private final SingleRun single;
    private boolean releasing;
    /// Finding the store's other users lists every catalogue, so upkeep repeats that only when these have changed.
    private volatile List<Map<String, Instant>> seenMarkers = List.of();
    /// Batches that were as long as they can be: more changes wait behind them.
    private final AtomicLong longBatches = new AtomicLong();

    /// @param once a job that fails ends the agent
    /// @param pause waits, to keep a verification at its rate
    public Jobs(TierContext context, Supplier<Policy> policy, boolean once, Consumer<Duration> pause) throws IOException {
        keep = new KeepTimes(context, policy);
        this.context = context.withHistory(keep::history);
        settings = new SettingsBackup(this.context);
        this.policy = policy;
        this.once = once;
        this.pause = pause;
        status = context.status();
        copier = new Copier(this.context);
        points = new PointMaker(this.context, copier, pause);
        history = new HistorySweep(this.context);
        releaser = new Releaser(context);
        if (once) {
            Terms.publish(context, policy.get(), Terms.Run.SINGLE_BEGUN);
        }
        single = once ? new SingleRun(context) : null;
    }

    CompletableFuture<Void> finished() {
        return finished;
    }

    @Override
    public void perform(Effect effect, Consumer<Event> events) throws IOException {
        switch (effect) {
            case Run run -> events.accept(new Schedule.Ended(run.job(), attempt(run, events)));
            case Schedule.AwaitFull(boolean roomComes) -> {
                context.volume().awaitFull(roomComes);
                long done = status.copiedFiles.get() + status.releasedBytes.get() + longBatches.get();
                events.accept(new Schedule.Full(context.volume().space(), done));
            }
            case Schedule.Finish() -> {
                if (status.trouble(Task.LOCKING) != null) {
                    throw new IOException(status.trouble(Task.LOCKING));
                }
                var refusal = status.trouble(Task.UPLOADING);
                if (refusal != null) {
                    throw new IOException("not all files were copied: " + refusal);
                }
                single.requireAllDone(policy.get().copy(), releaser.lastRefusal());
                Terms.publish(context, policy.get(), Terms.Run.SINGLE_DONE);
                finished.complete(null);
            }
        }
    }

    private Outcome attempt(Run run, Consumer<Event> events) throws IOException {
        var task = switch (run.job()) {
            case COPY -> Task.COPYING;
            case RELEASE -> Task.RELEASING;
            case UPKEEP -> Task.EXPIRY;
            case DAMAGE -> Task.COUNTING;
            case VERIFY -> Task.VERIFYING;
            case HISTORY -> Task.HISTORY;
            case POINT -> Task.POINTS;
        };
        try {
            boolean more = switch (run.job()) {
                case COPY -> copy(run.freeBytesMin() > 0, events);
                case RELEASE -> release(run.freeBytesMin(), events);
                case UPKEEP -> upkeep();
                case DAMAGE -> {
                    Terms.publish(context, policy.get(), Terms.Run.LASTING);
                    yield countDamage();
                }
                case VERIFY -> (!once || single.mayVerify(policy.get().verify().every())) && verify();
                case POINT -> makePoint(events);
                case HISTORY -> {
                    keep.refresh();
                    history.runIfDue(once);
                    yield false;
                }
            };
            // A batch that has failed is there until some agent has done it.
            if (task != Task.COPYING || more || context.batches().isEmpty()) {
                status.works(task);
            }
            return more ? Outcome.MORE : Outcome.IDLE;
        } catch (IOException e) {
            status.fails(task, e);
            // The exit code of a single run is about copying and releasing. Health shows a verification that keeps failing.
            if ((once && task != Task.VERIFYING) || !context.state().exists(TierDirectory.POLICY)) {
                throw e;
            }
            return Outcome.FAILED;
        }
    }

    private boolean copy(boolean hurry, Consumer<Event> events) throws IOException {
        var wanted = policy.get().copy();
        try (var batch = context.batches().next(wanted, hurry)) {
            if (batch == null) {
                if (!wanted.after().isZero()) {
                    copier.markReplaced();
                }
                if (context.batches().isEmpty()) {
                    status.works(Task.UPLOADING);
                }
                return false;
            }
            var toldSeconds = new AtomicLong();
            // Once a second is enough, and each message wakes a thread.
            Runnable progress = () -> {
                long now = context.nowSeconds();
                if (toldSeconds.getAndSet(now) != now) {
                    events.accept(new Schedule.Progress(batch.nr, false));
                }
            };
            try {
                progress.run();
                copier.work(batch, wanted, progress);
                longBatches.addAndGet(batch.lines.size() / Batches.ROWS);
                return true;
            } finally {
                events.accept(new Schedule.Progress(batch.nr, true));
            }
        }
    }

    private boolean release(long freeBytesMin, Consumer<Event> events) throws IOException {
        // A single run releases when all is copied. Another agent may have a batch, and may leave it unfinished.
        while (once && !releasing) {
            if (!copy(false, events)) {
                releasing = !single.othersWork();
                pause.accept(Duration.ofSeconds(releasing ? 0 : 1));
            }
        }
        return releaser.round(policy.get().release(), freeBytesMin, once);
    }

    private boolean makePoint(Consumer<Event> events) throws IOException {
        // A point leaves batches, and a single run has no other copier by now.
        boolean more = points.runIfDue(policy.get(), once) && once && !context.batches().due().isEmpty();
        while (more) {
            more = copy(false, events);
        }
        return false;
    }

    private boolean upkeep() throws IOException {
        copier.queueDamaged();
        keep.refresh();
        new Expiry(context).round(keep.deleted());
        var sweep = new BucketSweep(context);
        var markers = new BucketUsers(context.store(), context.volume().id()).markers();
        if (!markers.equals(seenMarkers)) {
            sweep.isShared();
            seenMarkers = markers;
        }
        if (!once) {
            sweep.lookIfDue();
        }
        if (!once) {
            KeptInodes.catchUp(context, policy.get().copy());
        }
        settings.save(policy.get(), keep.deleted());
        new ObjectLocks(context).catchUp();
        new ObjectLocks(context).renew();
        return false;
    }

    /// Any agent or command may have found the damage, and deleting or rewriting a file ends it.
    private boolean countDamage() throws IOException {
        var found = new ArrayList<String>();
        context.volume().having(context.tier().damaged(), ino -> {
            var file = context.volume().file(ino);
            if (file != null && file.hasOffline() && context.tier().damage(file) != null) {
                found.add(context.tier().damage(file).why());
            }
            return found.size() < AgentStatus.DAMAGED_MAX;
        });
        var last = Verifier.last(context.volume(), context.tier());
        status.verifiedSeconds.set(last.getFinishedSec());
        status.damaged(found.size() + last.getUnnotedFiles(),
                found.isEmpty() ? "the copy of a deleted file or of a file in a snapshot is missing or damaged" : found.getFirst());
        return false;
    }

    /// Makes one step of the verification that the policy schedules.
    private boolean verify() throws IOException {
        var wanted = policy.get().verify();
        var verifier = new Verifier(context);
        try (var lock = wanted.every() == null ? null : verifier.lock(false)) {
            if (lock == null) {
                return false;
            }
            var pass = verifier.current();
            if (wanted.isDue(pass, context.nowSeconds())) {
                pass = verifier.plan(wanted.readPercent());
                LOG.info("verifying the copies of {} files, and reading {} of them", pass.getFiles(), Bytes.human(pass.getPlannedBytes()));
                verifier.save(pass);
            }
            if (Verifier.isUnderWay(pass)) {
                var settings = new Verifier.Settings(wanted.bytesPerSecond(), false, pause, (path, why) -> LOG.error("{}: {}", path, why));
                long damagedBefore = pass.getDamagedFiles();
                pass = verifier.step(pass, settings);
                if (pass.getFinishedSec() != 0 ? pass.getDamagedFiles() > 0 : damagedBefore == 0 && pass.getDamagedFiles() > 0) {
                    copier.queueDamaged();
                }
            }
            if (pass.getRefusedFiles() > 0 && !Verifier.isUnderWay(pass)) {
                throw new IOException("the store refused to show the copies of %d files: check its permissions, and verify again"
                        .formatted(pass.getRefusedFiles()));
            }
            if (Verifier.catalogueProblem(pass) != null) {
                throw new IOException(Verifier.catalogueProblem(pass));
            }
            return Verifier.isUnderWay(pass);
        }
    }
}
