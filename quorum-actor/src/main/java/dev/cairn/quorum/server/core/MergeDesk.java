package dev.cairn.quorum.server.core;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.block.Formats;
import dev.cairn.proto.ClaimMerge;
import dev.cairn.proto.CompleteMerge;
import dev.cairn.proto.MergeAvailable;
import dev.cairn.proto.MergeJob;
import dev.cairn.proto.MergeRecorded;
import dev.cairn.proto.MergeTask;
import dev.cairn.proto.RunRef;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.quorum.server.decision.BackgroundWorkers;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.state.RunTable;
import dev.cairn.quorum.state.Runs;
import dev.cairn.quorum.state.ServerState;
import java.util.ArrayList;

/// The part of the server's core that gives merge jobs out and takes them back. What to merge is [MergePlanner]'s.
final class MergeDesk {
    /// Changes of level alone that one claim may bring with it.
    private static final int SUNK_AT_ONCE = 8;
    /// Without a commit for so long, a volume is idle and can be tidied.
    private static final long IDLE_NANOS = 3_000_000_000L;
    /// A steady writer commits every five seconds. Eager merges in each of its pauses would rewrite a large tree again and again.
    private static final long LARGE_IDLE_NANOS = 30_000_000_000L;
    /// Without one for longer than mounts leave between commits, nobody is writing, and even rewriting everything disturbs
    /// nobody. The more there is to write, the longer the wait: on average it is some 12 MiB/s, and never of a large volume.
    private static final long TIDY_NANOS = 6_000_000_000L, TIDY_NANOS_PER_BLOCK = 5_000_000L;
    static final long TIDY_BLOCKS_MAX = 4096;
    private static final int SCARCE_PART = 4;
    /// A volume that was low so short a time ago is being emptied: the rest of what was deleted does not wait until it is idle.
    private static final long EMPTIED_NANOS = 30_000_000_000L;
    private static final long OFFER_AGAIN_NANOS = 100_000_000L;
    /// An abandoned job met a damaged block or a sick device: given out again at once it would only spin.
    private static final long ABANDONED_NANOS = 5_000_000_000L;

    private final ServerState state;
    private final RequestValidator validator;
    private final ManifestNews manifest;
    private final MergePlanner planner;
    private final BackgroundWorkers workers;
    private long lastCommit;
    private long emptiedUntil;
    private long noOfferBefore;
    private long lastOffered;     // the rid that the last offer went to

    MergeDesk(ServerState state, RequestValidator validator, ManifestNews manifest, BackgroundWorkers workers) {
        this.workers = workers;
        this.state = state;
        this.validator = validator;
        this.manifest = manifest;
        planner = new MergePlanner(state);
    }

    void heardCommit(long nowNanos) {
        if (lastCommit == 0) noOfferBefore = emptiedUntil = nowNanos;
        lastCommit = nowNanos;
    }

    int slowDownPercent() {
        return planner.slowDownPercent();
    }

    private MergePlanner.Zeal zeal(long nowNanos) {
        if (state.pools().metadataLow(state.mountCount())) {
            emptiedUntil = nowNanos + EMPTIED_NANOS;
            return MergePlanner.Zeal.LOW;
        }
        long weight = state.runs().weight(), idle = nowNanos - lastCommit;
        if (weight <= TIDY_BLOCKS_MAX && idle > TIDY_NANOS + weight * TIDY_NANOS_PER_BLOCK) return MergePlanner.Zeal.TIDY;
        // Where space is getting scarce, what brings it back is worth as much trouble as on an idle volume.
        boolean scarce = state.pools().metadataFreeBlocks() < state.pools().policy().metadataBlocks() / SCARCE_PART;
        boolean rests = idle > (weight <= TIDY_BLOCKS_MAX ? IDLE_NANOS : LARGE_IDLE_NANOS);
        return scarce || nowNanos - emptiedUntil < 0 || rests ? MergePlanner.Zeal.IDLE : MergePlanner.Zeal.BUSY;
    }

    /// Says to one mount that there is work: to `preferred`, or in turn.
    void offer(DecisionDraft draft, long preferred, long nowNanos) {
        if (nowNanos - noOfferBefore < 0 || !planner.mayWant(zeal(nowNanos))
                || planner.next(zeal(nowNanos)) == null) return;
        var rids = workers.all();
        if (rids.isEmpty()) return;
        long rid = rids.contains(preferred) ? preferred : rids.get((rids.indexOf(lastOffered) + 1) % rids.size());
        lastOffered = rid;
        noOfferBefore = nowNanos + OFFER_AGAIN_NANOS;
        draft.send(rid, ServerMessage.newBuilder().setMergeAvailable(MergeAvailable.getDefaultInstance()));
    }

    void claim(DecisionDraft draft, long rid, long nr, ClaimMerge claim, long nowNanos) {
        planner.rewrite(claim.getDamagedRunIdsList());
        var plan = workers.admits(rid) ? planner.next(zeal(nowNanos)) : null;
        for (int i = 0; i < SUNK_AT_ONCE && plan instanceof MergePlanner.Plan.Sink(RunRef run, int level); i++) {
            draft.emit(ServerEvent.newBuilder().setRunSunk(
                    ServerEvent.RunSunk.newBuilder().setRunId(run.getRunId()).setLevel(level)));
            plan = planner.next(zeal(nowNanos));
        }
        var task = plan instanceof MergePlanner.Plan.Job job ? assign(draft, rid, job) : null;
        if (task == null) {
            // Free space in too many pieces: nothing presses, and asking at every tick would not mend it.
            if (plan instanceof MergePlanner.Plan.Job job && job.tidies()) noOfferBefore = nowNanos + ABANDONED_NANOS;
            draft.reply(rid, nr, ServerReply.newBuilder().setMergeJob(MergeJob.getDefaultInstance()));
        } else {
            draft.keep(rid, nr, ServerReply.newBuilder().setMergeJob(MergeJob.newBuilder().setJobId(task.getJobId())));
            draft.reply(rid, nr, ServerReply.newBuilder().setMergeJob(message(task)));
        }
    }

    private MergeTask assign(DecisionDraft draft, long rid, MergePlanner.Plan.Job job) {
        var pools = state.pools();
        draft.swapIfDue();
        var space = draft.dataChoice.preferWritable(rid, Role.METADATA,
                pools.chooseMetadataOfBoth(job.blocks(), MergePlanner.SPACE_EXTENTS_MAX), MergePlanner.SPACE_EXTENTS_MAX);
        if (Extent.blocks(space) < (job.tidies() ? job.blocks() : MergePlanner.SPACE_BLOCKS_MIN)) return null;
        var task = MergeTask.newBuilder().setJobId(state.nextJobId()).setRid(rid)
                .addAllInputRunIds(job.inputs().stream().map(RunRef::getRunId).toList())
                .setTargetLevel(job.targetLevel()).setFromKey(job.from()).setThroughKey(job.through())
                .setOutputRunId(draft.seq()).addAllSpace(Extent.messages(space)).build();
        draft.emit(ServerEvent.newBuilder().setMergeAssigned(
                ServerEvent.MergeAssigned.newBuilder().setTask(task).addAllRoundRunIds(job.round())));
        return task;
    }

    /// The job as its first answer had it, while it is out; else the answer has arrived, and nothing is to be done.
    MergeJob again(long jobId) {
        var task = state.tasks().get(jobId);
        return task == null ? MergeJob.getDefaultInstance() : message(task);
    }

    private MergeJob message(MergeTask task) {
        var job = MergeJob.newBuilder().setJobId(task.getJobId()).setTargetLevel(task.getTargetLevel())
                .setFromKey(task.getFromKey()).setThroughKey(task.getThroughKey())
                .setOutputRunId(task.getOutputRunId()).addAllSpace(task.getSpaceList());
        for (long runId : task.getInputRunIdsList()) {
            var run = state.runs().get(runId);
            if (run != null) job.addInputs(run);
        }
        if (state.format() >= Formats.V4) {
            // The reserve counts on merges that leave no more than they began with, and a first summary adds to that.
            boolean grows = job.getInputsList().stream().anyMatch(run -> !Runs.isInline(run) && run.getSummaryBlocks() == 0);
            job.setMarksLosses(true).setWithSummary(!grows || !state.pools().metadataLow(state.mountCount()));
        }
        // Levels below hold older versions only. So do commit logs above newer ones: a round takes the oldest of them.
        for (var run : older(task))
            job.addOlder(RunRef.newBuilder().setRunId(run.getRunId()).setLevel(run.getLevel())
                    .setFirstKey(run.getFirstKey()).setLastKey(run.getLastKey()));
        return job.build();
    }

    private ArrayList<RunRef> older(MergeTask task) {
        var older = new ArrayList<RunRef>();
        for (int level = task.getTargetLevel() + 1; level <= RunTable.LEVELS_MAX; level++)
            older.addAll(state.runs().overlapping(level, task.getFromKey(), task.getThroughKey()));
        return older;
    }

    /// Refuses the request and returns null when the job is not out with this mount.
    private MergeTask taskOf(DecisionDraft draft, ServerRequest request, long jobId) {
        var task = state.tasks().get(jobId);
        if (task != null && task.getRid() == request.getRid()) return task;
        draft.invalid(request, "job %d is not out with this mount".formatted(jobId));
        return null;
    }

    void complete(DecisionDraft draft, ServerRequest request, CompleteMerge merge, long nowNanos) {
        var task = taskOf(draft, request, merge.getJobId());
        if (task == null) return;
        var wrong = validator.merge(task, merge);
        if (wrong != null) {
            // The worker is done with it either way: somebody else shall try.
            dropped(draft, task.getJobId(), nowNanos);
            draft.invalid(request, wrong);
            return;
        }
        var applied = ServerEvent.MergeApplied.newBuilder().setJobId(merge.getJobId()).addAllInputs(merge.getInputsList());
        if (merge.hasOutput()) {
            applied.setOutput(merge.getOutput());
            // Deletions in a gap stay, however often they are rewritten.
            applied.getOutputBuilder().setTidy(merge.getOutput().getDeletions() == 0 || merge.getOutput().getLostItems() > 0)
                    .setFull(full(task, merge));
            // Whatever it still calls a deletion has no victim: counted, it would be rewritten over and over.
            if (older(task).isEmpty()) applied.getOutputBuilder().clearDeletions();
        }
        draft.emit(ServerEvent.newBuilder().setMergeApplied(applied));
        recorded(draft, request, planner.next(zeal(nowNanos)) != null);
        // The blocks of what was merged are free now, and may soon have other contents.
        manifest.tellAfterMerge(draft);
    }

    /// Whether the job had the largest space there is, and it was not enough.
    private boolean full(MergeTask task, CompleteMerge merge) {
        long space = task.getSpaceList().stream().mapToLong(dev.cairn.proto.Extent::getCount).sum();
        return space >= state.pools().policy().mergeJobBlocks() && merge.getInputsList().stream()
                .anyMatch(input -> !input.getExhausted() && !Runs.before(task.getThroughKey(), input.getFirstKey()));
    }

    void abandon(DecisionDraft draft, ServerRequest request, long jobId, long nowNanos) {
        if (taskOf(draft, request, jobId) == null) return;
        dropped(draft, jobId, nowNanos);
        recorded(draft, request, false);
    }

    private void dropped(DecisionDraft draft, long jobId, long nowNanos) {
        planner.forgoRewriting(state.tasks().get(jobId).getInputRunIdsList());
        draft.emit(ServerEvent.newBuilder().setMergeDropped(ServerEvent.MergeDropped.newBuilder().setJobId(jobId)));
        noOfferBefore = nowNanos + ABANDONED_NANOS;
    }

    private static void recorded(DecisionDraft draft, ServerRequest request, boolean more) {
        draft.keepAndReply(request, ServerReply.newBuilder().setMergeRecorded(MergeRecorded.newBuilder().setMore(more)));
    }
}
