package dev.cairn.quorum.server.replication;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.allocator.HolderId;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.CopyBlocks;
import dev.cairn.proto.CopyJob;
import dev.cairn.proto.CopyJobEnded;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.server.decision.BackgroundWorkers;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.server.replication.ReadErrors.Phase;
import dev.cairn.quorum.server.replication.ReadErrors.Stuck;
import dev.cairn.quorum.state.Runs;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Code;
import dev.cairn.replication.map.Copy;
import dev.cairn.replication.map.DeviceTransitions;
import dev.cairn.replication.map.OverwriteRule;
import dev.cairn.replication.map.VerificationState;
import dev.cairn.replication.planner.Spread;
import dev.cairn.util.RateLimit;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.LongPredicate;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// Empties the missing sets by copy jobs, and drops the copies that are leaving. Soft state: a new server knows no job.
///
/// A missing block belongs to repair alone once the version in which it became missing is settled. From then on each write skips the
/// copy and is reported, so a job clears its blocks less those that were reported meanwhile. A later report makes them missing again.
final class CopyDesk {
    static final long JOB_BYTES_MAX = 64 << 20;
    private static final int JOB_EXTENTS_MAX = 1024;
    /// A dead machine leaves thousands of copies to fill. A tick looks at so many of them, and a claim compares the first few.
    static final int COPIES_PER_TICK = 500;
    /// A tick looks at so many missing extents, and clears as many.
    static final int EXTENTS_PER_TICK = 4096;
    private static final int DROPS_PER_TICK = 4096;
    /// Each drop is a barrier of the journal, during which the server answers nobody. So drops are gathered while jobs run.
    private static final int TICKS_BETWEEN_DROPS = 40;
    private static final int CANDIDATES_MAX = 16;
    /// A claim looks at so many copies. If none has a job for the mount, its next claim goes on behind them.
    static final int COPIES_PER_CLAIM = 128;
    /// Each gap between files would split a missing set, and an old volume has millions. That ends at so many extents in all.
    static final int SPLIT_EXTENTS_MAX = 1 << 14;
    /// A mount that finds no job asks again at its next tick, so the rate holds only over this time.
    private static final Duration BURST = Duration.ofSeconds(1);
    private static final Duration RETRY_AFTER = Duration.ofSeconds(10);

    /// @param openings  of each target's device. The next one may be that of an old image, which lacks what the job has copied
    /// @param unspoiled the job's blocks that nobody has reported since it was given out
    /// @param needsProof no verification was pending that would cover the blocks
    private record Job(long rid, CopyJob message, Copy copy, Map<Copy, Long> openings, ExtentSet unspoiled, boolean needsProof) {}

    /// The last job for a copy has failed.
    ///
    /// @param nextBlock the next job begins here, so that a bad block does not hold up those behind it
    record Trouble(String why, long retryAtNanos, long nextBlock) {}

    /// @param targets `copy`, and in a conversion the other fragments of its code
    /// @param sources the fewest whose loss destroys the blocks
    private record Candidate(Copy copy, List<Copy> targets, List<Extent> blocks, long sources, int distance, Phase phase) {}

    /// Where a mount's next claim begins, counted through the queue once for each phase.
    ///
    /// @param found its last claim has got a job there
    private record Position(int index, boolean found) {}

    final ReadErrors errors;
    private final ServerState state;
    private final MapDesk maps;
    private final DeviceDesk devices;
    private final LongPredicate works;
    private final BackgroundWorkers workerChoice;
    /// Those of the present claim.
    private List<Long> workerRids = List.of();
    /// By rid.
    private final Map<Long, Position> positions = new HashMap<>();
    /// By id.
    private final Map<Long, Job> jobs = new TreeMap<>();
    private final Map<Copy, Trouble> troubles = new TreeMap<>();
    private List<Copy> queue = List.of();
    private long queueAgeTicks;
    private long queueVersion = -1;
    private long visitedCopies;
    private long ticksUntilDrop;
    /// The next tick looks for free blocks from this copy and block on. Null: from the first copy.
    private Copy sweepCopy;
    private long sweepBlock;
    private final RateLimit limit = new RateLimit(0);
    private long jobsGiven;
    private long copiedBytes;

    /// @param works whether a mount is heard and not given up
    CopyDesk(ServerState state, MapDesk maps, DeviceDesk devices, LongPredicate works) {
        this.state = state;
        this.maps = maps;
        this.devices = devices;
        this.works = works;
        workerChoice = new BackgroundWorkers(state, works);
        errors = new ReadErrors(state);
        maps.onTouched((copy, blocks) -> {
            jobs.values().stream().filter(job -> job.copy.space() == copy.space()).forEach(job -> job.unspoiled.exclude(blocks));
            errors.forget(copy.space(), blocks);
        });
    }

    void startTerm(long nowNanos) {
        limit.restart(nowNanos);
    }

    /// What jobs have copied in this term.
    long copiedBytes() {
        return copiedBytes;
    }

    /// How many copies the claims of this term have looked at.
    long visitedCopies() {
        return visitedCopies;
    }

    Map<Copy, Trouble> troubles() {
        return troubles;
    }

    /// The mounts that have a job.
    Set<Long> workers() {
        return jobs.values().stream().map(Job::rid).collect(Collectors.toSet());
    }

    /// How many disks the jobs write to.
    int targetCount() {
        return targetDevices().size();
    }

    private Set<Integer> targetDevices() {
        return jobs.values().stream().flatMap(job -> job.openings.keySet().stream()).map(Copy::device).collect(Collectors.toSet());
    }

    /// Whether jobs have blocks to copy, apart from those that fail.
    boolean hasWork() {
        var map = maps.map();
        return unfilled(copy -> map.isIn(copy) && !troubles.containsKey(copy))
                .anyMatch(part -> !map.heldByAny(part.copies().stream().filter(map::isIn).toList(), part.blocks()).isEmpty());
    }

    /// Whether the device has all its blocks, apart from those that cannot be read.
    boolean hasFilled(int deviceNr) {
        return unfilled(copy -> copy.device() == deviceNr).findAny().isEmpty();
    }

    private Stream<Chunk> unfilled(Predicate<Copy> which) {
        var map = maps.map();
        var stuck = errors.stuckBy(Stuck::target);
        return map.missing().keySet().stream().filter(which).flatMap(copy -> map.missing().get(copy).toList().stream()
                .flatMap(blocks -> stuck.containsKey(copy) ? stuck.get(copy).outside(blocks).stream() : Stream.of(blocks))
                .flatMap(blocks -> map.chunks(copy.space(), blocks).stream())
                .filter(part -> isToBeFilled(part, copy) && !FragmentRules.awaitsAbsentFragments(map, part, copy)));
    }

    private boolean isToBeFilled(Chunk chunk, Copy copy) {
        return !chunk.leaving().contains(copy) && !OverwriteRule.withholds(maps.map(), chunk, copy);
    }

    boolean isCopying(Role space, Extent block) {
        return jobs.values().stream().anyMatch(job -> job.copy.space() == space
                && new ExtentSet(Extent.of(job.message.getTarget().getBlocksList())).overlaps(block));
    }

    /// An operator removes these devices by force. What they cannot read counts as copied, and fails its checksum from then on.
    void giveUpUnreadable(DecisionDraft draft, List<Integer> numbers) {
        giveUp(draft, errors.stuck().stream().filter(stuck -> numbers.contains(stuck.source().device())).toList());
    }

    private void giveUp(DecisionDraft draft, List<Stuck> stuck) {
        clear(draft, stuck.stream().filter(one -> repairable(List.of(one.target())).findAny().isPresent())
                .map(one -> ChunkMap.message(one.target(), List.of(one.blocks()))).toList());
    }

    private void clear(DecisionDraft draft, List<CopyBlocks> cleared) {
        if (!cleared.isEmpty()) {
            maps.change(draft, ChunkMapDelta.newBuilder().addAllCleared(cleared));
            cleared.forEach(one -> Extent.of(one.getBlocksList()).forEach(blocks -> errors.forget(Copy.of(one.getCopy()).space(), blocks)));
        }
    }

    void tick(DecisionDraft draft, long nowNanos) {
        errors.tick(nowNanos);
        giveUp(draft, errors.unused(nowNanos));
        jobs.values().removeIf(job -> !state.mounts().containsKey(job.rid));
        positions.keySet().retainAll(state.mounts().keySet());
        troubles.keySet().retainAll(maps.map().missing().keySet());
        draft.dataChoice.avoid(troubles.keySet().stream().map(Copy::device).collect(Collectors.toSet()));
        queueAgeTicks++;
        ticksUntilDrop--;
        for (var copy : sweep(draft)) {
            var remnants = draft.hasRoom() ? FragmentRules.remnants(maps.map(), copy, state.pools().dataFree()) : List.<CopyBlocks>of();
            if (!remnants.isEmpty()) {
                maps.change(draft, ChunkMapDelta.newBuilder().addAllMissed(remnants));
            }
        }
    }

    /// Clears the free blocks in the next part of the missing sets, and returns the copies whose end it has reached.
    private List<Copy> sweep(DecisionDraft draft) {
        var missing = maps.map().missing();
        long extents = missing.keySet().stream().filter(maps.map()::isIn).mapToLong(copy -> missing.get(copy).extents()).sum();
        var copies = (sweepCopy == null ? missing : missing.tailMap(sweepCopy, true)).keySet().stream().limit(COPIES_PER_TICK).toList();
        var repairable = repairable(copies).collect(Collectors.toSet());
        var cleared = new ArrayList<CopyBlocks>();
        var swept = new ArrayList<Copy>();
        int left = EXTENTS_PER_TICK;
        for (int i = 0; i < copies.size() && left > 0; i++) {
            var copy = copies.get(i);
            long from = copy.equals(sweepCopy) ? sweepBlock : 0;
            var seen = repairable.contains(copy) ? missing.get(copy).within(from, Long.MAX_VALUE, left) : List.<Extent>of();
            var free = freeAndMissing(copy, seen, extents < SPLIT_EXTENTS_MAX);
            if (!free.isEmpty()) {
                cleared.add(ChunkMap.message(copy, free));
            }
            boolean ended = seen.size() < left;
            if (ended) {
                swept.add(copy);
            }
            sweepCopy = ended ? missing.higherKey(copy) : copy;
            sweepBlock = ended ? 0 : seen.getLast().end();
            extents += free.size();
            left -= Math.max(seen.size(), free.size());
        }
        sweepCopy = copies.isEmpty() ? null : sweepCopy;
        clear(draft, cleared);
        return swept;
    }

    /// Those of the copies whose missing blocks no mount and no job writes.
    private Stream<Copy> repairable(List<Copy> copies) {
        var map = maps.map();
        long settled = maps.settledVersion();
        return copies.stream().filter(copy -> map.missing().containsKey(copy) && map.isIn(copy) && maps.missingSince(copy) <= settled
                && jobs.values().stream().noneMatch(job -> job.openings.containsKey(copy)));
    }

    private List<ExtentSet> freePools(Role space) {
        var pools = state.pools();
        return space == Role.DATA ? List.of(pools.dataFree()) : List.of(pools.metadataAvail(), pools.metadataFreed());
    }

    /// Free blocks need no I/O. Those in a share do: a write may be flushed by one commit and referred to by the next.
    ///
    /// @param maySplit otherwise a gap stays missing until the jobs have reached it
    private List<Extent> freeAndMissing(Copy copy, List<Extent> missing, boolean maySplit) {
        var free = new ArrayList<Extent>();
        for (var blocks : missing) {
            for (var pool : freePools(copy.space())) {
                int extentsMax = maySplit ? EXTENTS_PER_TICK : pool.overlaps(blocks.start(), 1) ? 1 : 0;
                free.addAll(pool.within(blocks.start(), blocks.end(), Math.clamp(EXTENTS_PER_TICK - free.size(), 0, extentsMax)));
            }
        }
        return FragmentRules.withoutSharedSectors(copy, free, maps.map().missing().get(copy));
    }

    // ---- jobs

    boolean employs(long rid) {
        return workerChoice.admits(rid);
    }

    /// A job of the mount that has not reached it, or a new one: the blocks with the fewest copies first, and of those the nearest.
    ///
    /// @param heldIds the jobs that the mount knows of
    Optional<CopyJob> claim(long rid, List<Long> heldIds, long nowNanos) {
        var own = jobs.values().stream().filter(job -> job.rid == rid).map(Job::message).toList();
        var unheard = own.stream().filter(job -> !heldIds.contains(job.getId())).findFirst();
        if (unheard.isPresent() || !limit.isDue(nowNanos) || !employs(rid)) {
            return unheard;
        }
        workerRids = workerChoice.all();
        return (own.isEmpty() ? search(rid, nowNanos) : searchIdleDisks(rid, nowNanos)).map(best -> give(rid, best, nowNanos));
    }

    /// A mount's further job would only add seeks at a disk that is being filled, and long retries near bad sectors.
    private Optional<Candidate> searchIdleDisks(long rid, long nowNanos) {
        var busy = targetDevices();
        Predicate<Copy> isIdle = copy -> !busy.contains(copy.device());
        return best(queue().stream().limit(COPIES_PER_CLAIM).filter(isIdle).toList(), rid, Phase.SOUND_COPIES, nowNanos)
                .filter(best -> best.targets.stream().allMatch(isIdle));
    }

    private Optional<Candidate> search(long rid, long nowNanos) {
        var copies = queue();
        var phases = errors.phases();
        var last = positions.remove(rid);
        if (copies.size() <= COPIES_PER_CLAIM) {
            return phases.stream().flatMap(phase -> best(copies, rid, phase, nowNanos).stream()).findFirst();
        }
        int index = last != null && last.index < phases.size() * copies.size() ? last.index : 0;
        int first = index % copies.size();
        var window = copies.subList(first, Math.min(copies.size(), first + COPIES_PER_CLAIM));
        var best = best(window, rid, phases.get(index / copies.size()), nowNanos);
        positions.put(rid, new Position(best.isPresent() ? index : index + window.size(), best.isPresent()));
        return best;
    }

    private Optional<Candidate> best(List<Copy> copies, long rid, Phase phase, long nowNanos) {
        if (phase == Phase.BLOCK_BY_BLOCK && workers().stream().anyMatch(works::test)) {
            return Optional.empty();
        }
        var comparedExtents = new AtomicInteger();
        return ready(copies, nowNanos).flatMap(copy -> candidate(copy, rid, phase).stream())
                .filter(one -> one.targets.equals(List.of(one.copy)) || ready(one.targets, nowNanos).count() == one.targets.size())
                .limit(CANDIDATES_MAX)
                .takeWhile(one -> comparedExtents.getAndAdd(one.blocks.size()) < JOB_EXTENTS_MAX)
                .min(Comparator.comparingLong(Candidate::sources).thenComparing(one -> one.copy.space())
                        .thenComparingInt(Candidate::distance));
    }

    private Stream<Copy> ready(List<Copy> copies, long nowNanos) {
        return repairable(copies).filter(copy -> !troubles.containsKey(copy) || nowNanos - troubles.get(copy).retryAtNanos >= 0);
    }

    /// The copies that miss blocks, by the number of sources for their first ones. Equals are mixed, so that jobs go to many devices.
    private List<Copy> queue() {
        var map = maps.map();
        int count = map.missing().size();
        if (queueVersion != map.version() && (count <= COPIES_PER_CLAIM || queueAgeTicks >= Math.max(1, count / COPIES_PER_TICK))) {
            var ranks = new TreeMap<Long, List<Copy>>();
            map.missing().keySet().stream().filter(map::isIn).forEach(copy -> {
                var first = map.missing(copy).within(0, Long.MAX_VALUE, 1).getFirst();
                long sources = FragmentRules.completeSources(map, copy.space(), first);
                ranks.computeIfAbsent(2 * sources + (copy.space() == Role.METADATA ? 0 : 1), _ -> new ArrayList<>()).add(copy);
            });
            ranks.values().forEach(equals -> Collections.shuffle(equals, new Random(map.version())));
            queue = ranks.values().stream().flatMap(List::stream).toList();
            queueAgeTicks = 0;
            queueVersion = map.version();
            // The most urgent copies come first again. A mount that is still searching goes on, or it might never reach the last ones.
            positions.values().removeIf(Position::found);
        }
        return queue;
    }

    private long bytesPerSecond() {
        return Spread.repairBytesPerSecond(maps.map().policy(), maps.map().devices().size());
    }

    private Optional<Candidate> candidate(Copy copy, long rid, Phase phase) {
        visitedCopies++;
        var trouble = troubles.get(copy);
        boolean goesOn = trouble != null && trouble.nextBlock < maps.map().missing().get(copy).end();
        return goesOn ? candidate(copy, rid, phase, trouble.nextBlock).or(() -> candidate(copy, rid, phase, 0))
                : candidate(copy, rid, phase, 0);
    }

    private Optional<Candidate> candidate(Copy copy, long rid, Phase phase, long from) {
        var map = maps.map();
        var missing = map.missing().get(copy);
        for (var next = missing.within(from, missing.end(), 1); !next.isEmpty(); ) {
            var chunk = map.chunkAt(copy.space(), next.getFirst().start());
            var found = !isToBeFilled(chunk, copy) ? Optional.<Candidate>empty()
                    : candidateIn(chunk.part(next.getFirst().start(), chunk.blocks().end()), copy, rid, phase);
            if (found.isPresent()) {
                return found;
            }
            next = chunk.blocks().end() < missing.end() ? missing.within(chunk.blocks().end(), missing.end(), 1) : List.of();
        }
        return Optional.empty();
    }

    private Optional<Candidate> candidateIn(Chunk part, Copy copy, long rid, Phase phase) {
        var map = maps.map();
        var sources = part.copies().stream().filter(other -> !other.equals(copy) && map.isIn(other)).toList();
        int distance = distance(copy, sources, state.mounts().get(rid).nodeId);
        var missing = map.missing().get(copy).within(part.blocks().start(), part.blocks().end(), MapDesk.EXTENTS_MAX);
        var targets = List.of(copy);
        var blocks = obtainable(rid, targets, copy.isFragment() ? FragmentRules.ofCode(copy, sources) : sources, missing, distance, phase);
        if (blocks.isEmpty() && copy.isFragment() && part.hasOtherCodeThan(copy.k())) {
            targets = FragmentRules.ofCode(copy, part.staying()).stream().filter(map::isIn).toList();
            blocks = !Copy.areDecodable(targets) ? List.of()
                    : obtainable(rid, targets, sources, FragmentRules.blank(map, part, copy, missing).toList(), distance, phase);
        }
        return blocks.isEmpty() ? Optional.empty()
                : Optional.of(new Candidate(copy, targets, blocks,
                        FragmentRules.completeSources(map, copy.space(), blocks.getFirst()), distance, phase));
    }

    private ExtentSet share(long rid, Role space) {
        return space == Role.DATA ? state.pools().dataShare(HolderId.mount(rid)) : state.pools().metadataShare(HolderId.mount(rid));
    }

    private List<Extent> inShare(long rid, Role space, List<Extent> extents) {
        var share = share(rid, space);
        return extents.stream().flatMap(blocks -> share.within(blocks.start(), blocks.end(), JOB_EXTENTS_MAX).stream()).toList();
    }

    /// Of the missing blocks, as many as make a job: they are not free, and some source has them. A worker's share is left to that
    /// mount, which knows the blocks that it has never written.
    private List<Extent> obtainable(long rid, List<Copy> targets, List<Copy> sources, List<Extent> all, int distance, Phase phase) {
        var target = targets.getFirst();
        var space = target.space();
        var missing = distance < 0 ? inShare(rid, space, all) : all;
        if (missing.isEmpty()) {
            return List.of();
        }
        long blocksLeft = Math.max(1, Math.min(JOB_BYTES_MAX, bytesPerSecond()) / target.bytes(targets.size()));
        var blocks = new ArrayList<Extent>();
        var passed = new ArrayList<>(freePools(space));
        workerRids.stream().filter(other -> other != rid).forEach(one -> passed.add(share(one, space)));
        for (int i = 0; i < missing.size() && blocksLeft > 0 && blocks.size() < JOB_EXTENTS_MAX; i++) {
            for (var held : errors.readable(target, sources, missing.get(i), phase).toList()) {
                for (long at = held.start(); at < held.end() && blocksLeft > 0 && blocks.size() < JOB_EXTENTS_MAX; ) {
                    var gap = firstOfAny(passed, at, held.end());
                    long count = Math.min(blocksLeft, gap.map(Extent::start).orElse(held.end()) - at);
                    if (count > 0) {
                        blocks.add(new Extent(at, count));
                        blocksLeft -= count;
                    }
                    at = gap.orElse(held).end();
                }
            }
        }
        if (!target.isFragment() || blocks.isEmpty()) {
            return Collections.unmodifiableList(blocks);
        }
        var neighbours = new ExtentSet(all);
        var sectors = new ExtentSet();
        blocks.stream().map(target::roundedOutwards).flatMap(one -> neighbours.within(one.start(), one.end(), Integer.MAX_VALUE).stream())
                .forEach(one -> errors.readable(target, sources, one, phase).toList().forEach(sectors::include));
        return sectors.toList();
    }

    private static Optional<Extent> firstOfAny(List<ExtentSet> sets, long from, long to) {
        return sets.stream().flatMap(set -> set.within(from, to, 1).stream()).min(Comparator.comparingLong(Extent::start));
    }

    /// 0 when the mount's node has the target, 1 when it has a source, 2 when the bytes would cross the network twice. In that case it is
    /// -1 if the target's node has a mount that can do better.
    private int distance(Copy copy, List<Copy> sources, String node) {
        var owner = maps.map().device(copy.device()).getNodeId();
        if (owner.isEmpty() || owner.equals(node)) {
            return 0;
        }
        if (sources.stream().anyMatch(source -> maps.map().device(source.device()).getNodeId().equals(node))) {
            return 1;
        }
        return workerRids.stream().anyMatch(rid -> state.mounts().get(rid).nodeId.equals(owner)) ? -1 : 2;
    }

    private CopyJob give(long rid, Candidate best, long nowNanos) {
        var device = maps.map().device(best.copy.device());
        boolean moves = !maps.map().chunkAt(best.copy.space(), best.blocks.getFirst().start()).leaving().isEmpty();
        boolean lastCopy = best.sources < 2 && ChunkMap.isOwned(device)
                && (best.copy.space() == Role.METADATA || maps.map().policy().getDataCopies() != 1);
        var job = CopyJob.newBuilder().setId((state.term() << 32) | ++jobsGiven).setTarget(ChunkMap.message(best.copy, best.blocks))
                .setYields(!lastCopy && !maps.map().policy().getRepairFirst())
                .setPieceBlocks(best.phase == Phase.BLOCK_BY_BLOCK ? 1 : 0)
                .addAllAlso(Copy.messages(best.targets.stream().filter(target -> !target.equals(best.copy)).toList()))
                .addAllInShare(Extent.messages(Code.wholeSectors(best.copy.k(), inShare(rid, best.copy.space(), best.blocks))))
                .setReadsBack(moves && best.targets.stream().map(target -> maps.map().device(target.device()))
                        .map(VerificationState::of).anyMatch(VerificationState::hasBegun));
        boolean needsProof = ChunkMap.isOwned(device) && !best.targets.stream().map(target -> maps.map().device(target.device()))
                .map(VerificationState::of)
                .allMatch(one -> one == VerificationState.SUSPECT || (moves && one == VerificationState.UNVERIFIED));
        // A cross-check would read the bad sectors that the job goes round.
        job.setCrossChecks(needsProof && !errors.areKnownIn(best.copy.space(), best.blocks));
        var openings = new TreeMap<Copy, Long>();
        best.targets.forEach(target -> openings.put(target, maps.map().device(target.device()).getOpening()));
        jobs.put(job.getId(), new Job(rid, job.build(), best.copy, openings, new ExtentSet(best.blocks), needsProof));
        long bytes = best.copy.bytes(Extent.blocks(best.blocks)) * best.targets.size();
        limit.charge(bytesPerSecond(), bytes, nowNanos - BURST.toNanos(), nowNanos);
        return job.build();
    }

    void ended(DecisionDraft draft, long rid, CopyJobEnded ended, long nowNanos) {
        var job = jobs.get(ended.getId());
        if (job == null || job.rid != rid) {
            return;
        }
        jobs.remove(ended.getId());
        var targets = job.openings.keySet();
        for (var target : targets) {
            var device = maps.map().device(target.device());
            if (device == null || device.getOpening() != job.openings.get(target)) {
                return;
            }
        }
        var failing = targets.stream().filter(target -> ended.hasFailedDevice() && target.device() == ended.getFailedDevice()).findFirst()
                .orElse(job.copy);
        ended.getUnreadableList().forEach(failed -> unreadable(draft, job, failed, nowNanos));
        var cleared = new ArrayList<Extent>();
        for (var extent : ended.getCopiedList().stream().filter(one -> !Runs.badExtent(one)).map(Extent::of).toList()) {
            cleared.addAll(job.unspoiled.within(extent.start(), extent.end(), Integer.MAX_VALUE));
            copiedBytes += job.copy.bytes(extent.count()) * targets.size();
        }
        if (!cleared.isEmpty()) {
            clear(draft, targets.stream().map(target -> ChunkMap.message(target, cleared)).toList());
            clearGaps(draft, List.copyOf(targets), Extent.of(job.message.getTarget().getBlocksList()));
        }
        if (job.needsProof && !cleared.isEmpty()) {
            verifyUnconfirmed(draft, job, job.message.getCrossChecks() ? ended.getUnconfirmedList() : Extent.messages(cleared));
        }
        if (ended.getTrouble().isEmpty() || (ended.getUnreadableCount() > 0 && !ended.getTargetFailed())) {
            targets.forEach(troubles::remove);
        } else {
            long end = Extent.of(job.message.getTarget().getBlocksList().getLast()).end();
            troubles.put(failing, new Trouble(ended.getTrouble(), nowNanos + RETRY_AFTER.toNanos(), end));
        }
        if (ended.getTargetFailed()) {
            devices.refusedWrite(draft, failing.device(), ended.getTrouble());
        }
    }

    /// The job may have spread rot, which only the checksums can tell. A pass that is under way goes on, and another one follows it.
    private void verifyUnconfirmed(DecisionDraft draft, Job job, List<dev.cairn.proto.Extent> unconfirmed) {
        var space = job.copy.space();
        var inUse = unconfirmed.stream().filter(one -> !Runs.badExtent(one)).map(Extent::of)
                .flatMap(blocks -> job.unspoiled.within(blocks.start(), blocks.end(), Integer.MAX_VALUE).stream());
        for (var unused : HealingDesk.unused(state.pools(), space)) {
            inUse = inUse.flatMap(blocks -> unused.outside(blocks).stream());
        }
        // The pass over one fragment reads all others too.
        var copies = inUse.findAny().map(blocks -> maps.map().chunkAt(space, blocks.start()))
                .map(chunk -> job.copy.isFragment() ? List.of(job.copy) : chunk.copies()).orElse(List.of());
        // An outdated device would wait for that verification after each job, so the request waits for the end of repair.
        boolean defers = maps.map().device(job.copy.device()).getOutdated() != VolumeDevice.Outdated.CURRENT;
        for (var copy : copies) {
            var device = maps.map().device(copy.device());
            var next = defers || VerificationState.of(device).isRunning() ? DeviceTransitions.suspectLater(device)
                    : DeviceTransitions.suspect(device);
            if (!next.equals(device)) {
                maps.change(draft, next);
            }
        }
    }

    /// Clears the free blocks between those of a job. A sweep passes over a copy that has a job, so they would pile up in its missing set.
    private void clearGaps(DecisionDraft draft, List<Copy> targets, List<Extent> ofJob) {
        clear(draft, repairable(targets).map(copy -> {
            var gaps = maps.map().missing(copy).within(ofJob.getFirst().start(), ofJob.getLast().end(), JOB_EXTENTS_MAX);
            return ChunkMap.message(copy, freeAndMissing(copy, gaps, false));
        }).filter(free -> free.getBlocksCount() > 0).toList());
    }

    /// The source is verified when repair has ended, which heals the blocks or names their files. Until then jobs prefer other sources.
    private void unreadable(DecisionDraft draft, Job job, CopyBlocks failed, long nowNanos) {
        var source = Copy.of(failed.getCopy());
        for (var blocks : failed.getBlocksList().stream().filter(one -> !Runs.badExtent(one)).map(Extent::of).toList()) {
            var device = maps.map().device(source.device());
            if (device != null && job.unspoiled.overlaps(blocks) && errors.add(source, blocks, job.message.getPieceBlocks() == 1, nowNanos)
                    && ChunkMap.isOwned(device) && !VerificationState.of(device).suspectsAll()) {
                maps.change(draft, DeviceTransitions.suspect(device));
            }
        }
    }

    // ---- drops

    /// Drops the leaving copies that the [DropRule] approves.
    void dropLeaving(DecisionDraft draft, VerificationDesk verification) {
        if (maps.map().chunksWithLeavingCopies().isEmpty() || !draft.hasRoom() || (ticksUntilDrop > 0 && !jobs.isEmpty())) {
            return;
        }
        long settled = maps.settledVersion();
        var change = ChunkMapDelta.newBuilder();
        var rule = verification.dropRule();
        for (var chunk : maps.map().chunksWithLeavingCopies()) {
            if (change.getChunksCount() == DROPS_PER_TICK) {
                break;
            }
            var dropped = rule.approved(chunk, copy -> maps.unchangedSince(copy) <= settled, verification.isPossible());
            if (!dropped.isEmpty()) {
                verification.dropping(draft, chunk);
                change.addChunks(chunk.without(dropped).toMessage());
            }
        }
        if (change.getChunksCount() > 0) {
            ticksUntilDrop = change.getChunksCount() < DROPS_PER_TICK ? TICKS_BETWEEN_DROPS : 0;
            maps.change(draft, change);
        }
    }
}
