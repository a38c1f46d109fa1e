package dev.cairn.tier.stage;

import dev.cairn.filesystem.values.Sizes;
import dev.cairn.proto.BlockRange;
import dev.cairn.proto.FailWaits;
import dev.cairn.proto.TakeWaits;
import dev.cairn.text.Reason;
import dev.cairn.tier.AgentStatus;
import dev.cairn.tier.AgentStatus.Task;
import dev.cairn.tier.Batches;
import dev.cairn.tier.BucketUsers;
import dev.cairn.tier.Core;
import dev.cairn.tier.Lookups;
import dev.cairn.tier.PartSums;
import dev.cairn.tier.Policy;
import dev.cairn.tier.Ranges;
import dev.cairn.tier.StoredCopy;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.TierCopy;
import dev.cairn.tier.Volume;
import dev.cairn.tier.stage.StageCore.Effect;
import dev.cairn.tier.stage.StageCore.Event;
import dev.cairn.tier.stage.StageCore.Fetched;
import dev.cairn.tier.stage.StageCore.Outcome;
import dev.cairn.tier.stage.StagePlan.Part;
import dev.cairn.tier.store.RecentMap;
import dev.cairn.tier.store.StoreException;
import dev.cairn.tier.store.StoreException.Kind;
import dev.cairn.transaction.Errno;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.Collections;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Carries out what the [StageCore] decides. It stages nothing that does not match its sum.
public final class Fetcher implements Core.Worker<Event, Effect>, AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(Fetcher.class);

    /// What one fetch needs for itself.
    private record Slot(Volume.Staging staging, MemorySegment buffer) {}

    private final TierContext context;
    private final Volume volume;
    private final Tier tier;
    private final AgentStatus status;
    private final long agent;
    private final Supplier<Policy.Releasing> policy;
    private final Runnable readersWait;
    private final PackReader packs;
    private final Deque<Slot> slots = new ConcurrentLinkedDeque<>();
    private final Map<TierCopy, StoredCopy> sources = Collections.synchronizedMap(new RecentMap<>(32));
    /// By inode. The parts of one file are written one at a time, so that each finds its place beside the others.
    private final Object[] writing = Stream.generate(Object::new).limit(64).toArray();
    private volatile boolean closed;
    private volatile boolean hasRoom;
    private volatile long roomSeconds;

    /// @param agent       the number by which the server knows this agent
    /// @param readersWait runs when waits have come and there is room for their contents
    public Fetcher(TierContext context, long agent, Supplier<Policy.Releasing> policy, Runnable readersWait) {
        this.context = context;
        this.agent = agent;
        this.policy = policy;
        this.readersWait = readersWait;
        volume = context.volume();
        tier = context.tier();
        status = context.status();
        packs = new PackReader(context);
    }

    @Override
    public void perform(Effect effect, Consumer<Event> events) throws IOException {
        var request = TakeWaits.newBuilder().setAgent(agent);
        switch (effect) {
            case StageCore.Fetch(var part, boolean needed) -> events.accept(attempt(part, needed));
            case StageCore.GiveBack(var waits, boolean postponed) ->
                    volume.takeWaits((postponed ? request.addAllPostponed(waits) : request.addAllNotMine(waits)).build());
            case StageCore.Take(int more) -> {
                var taken = volume.takeWaits(request.setMore(more).setReport(status.report(tier, context.store())).build());
                events.accept(new StageCore.Taken(taken.getWaitsList()));
                if (hasRoom()) {
                    readersWait.run();
                }
            }
            case StageCore.Probe() -> events.accept(new StageCore.Probed(storeWorks()));
            case StageCore.Report(var known, long thawing, boolean failing) -> {
                if (thawing == 0) {
                    status.works(Task.THAWING);
                } else {
                    status.fails(Task.THAWING,
                            "readers wait while %s thaws %d of its objects, which can take hours".formatted(context.store(), thawing));
                }
                if (!failing) {
                    status.works(Task.STAGING);
                }
                var taken = volume.takeWaits(request.setReport(status.report(tier, context.store())).build());
                events.accept(new StageCore.Held(known, taken.getHeldList()));
            }
        }
    }

    private boolean storeWorks() {
        try {
            context.store().size(BucketUsers.key(volume.id()));
            return true;
        } catch (IOException e) {
            status.fails(Task.STAGING, e);
            return false;
        }
    }

    /// Whether there was room within this second for what nobody waits for.
    private boolean hasRoom() throws IOException {
        if (roomSeconds != context.nowSeconds()) {
            var space = volume.space();
            hasRoom = policy.get().wanted(space.totalBytes(), space.usableBytes()) == 0;
            roomSeconds = context.nowSeconds();
        }
        return hasRoom;
    }

    private Fetched attempt(Part part, boolean needed) {
        var slot = slots.poll();
        try {
            var file = needed || hasRoom() ? volume.file(part.of().ino()) : null;
            var copy = file == null ? null : tier.copy(file);
            if (copy == null || !copy.covers(part.of().version())) {
                boolean lost = file != null && tier.hasLost(file, part.of().version());
                return new Fetched(part, lost ? fail(part, Errno.ENODATA) : needed ? Outcome.ELSEWHERE : Outcome.DONE, null);
            }
            if (part.nr() != StagePlan.BEHIND && packs.isStaging(copy)) {
                return new Fetched(part, Outcome.WITH_PACK, null);
            }
            slot = slot != null ? slot : new Slot(volume.staging(tier), Arena.ofAuto().allocate(PartSums.PART_BYTES, Sizes.BLOCK_BYTES));
            if (part.nr() == StagePlan.BEHIND) {
                packs.stageBehind(copy, slot.staging, slot.buffer);
                return new Fetched(part, Outcome.DONE, null);
            }
            try {
                return new Fetched(part, stage(part, copy, tier.damage(file) != null, slot), copy);
            } catch (StoreException e) {
                return new Fetched(part, failed(part, copy, e), copy);
            }
        } catch (IOException e) {
            status.fails(Task.STAGING, e);
            boolean refused = e instanceof StoreException trouble && trouble.mayWorkLater() && trouble.kind() != Kind.UNREACHABLE;
            return new Fetched(part, !refused ? Outcome.FAILED : storeWorks() ? Outcome.REFUSED : Outcome.SHUT_OUT, null);
        } finally {
            Stream.ofNullable(slot).forEach(slots::push);
            if (closed) {
                close();
            }
        }
    }

    private Outcome stage(Part part, TierCopy copy, boolean damaged, Slot slot) throws IOException {
        long ino = part.of().ino();
        long start = (long) part.nr() * PartSums.PART_BYTES;
        var wanted = offline(ino, copy, start, start + PartSums.PART_BYTES);
        if (wanted.isEmpty()) {
            return Outcome.DONE;
        }
        if (wanted.getLast().to() > Volume.wholeBlocks(copy.size())) {
            throw new StoreException(Kind.DAMAGED, "its copy %s is shorter than its offline contents".formatted(copy.object()), null);
        }
        var source = source(copy);
        if (wanted.stream().anyMatch(extent -> !holes(source, extent).isEmpty())) {
            // A restored or undeleted file begins as one offline extent.
            for (var extent : offline(ino, copy, 0, Volume.wholeBlocks(copy.size()))) {
                for (var hole : holes(source, extent)) {
                    slot.staging.stageHole(ino, extent.version(), hole.from(), hole.bytes());
                }
            }
            wanted = offline(ino, copy, start, start + PartSums.PART_BYTES);
            if (wanted.isEmpty()) {
                return Outcome.DONE;
            }
        }
        status.stagedBytes.addAndGet(source.readPart(part.nr(), slot.buffer));
        // Whole blocks are handed over, because the file may have grown.
        source.layout.data.gaps(start, wanted.getLast().to())
                .forEach(gap -> slot.buffer.asSlice(gap.from() - start, gap.bytes()).fill((byte) 0));
        // One sound part does not show that a cut object or its sums have been put back.
        boolean refutesDamage = damaged && new Lookups(context.store()).confirm(copy) == null;
        // The note comes first, so that the releaser does not take the blocks from their reader as long unused.
        var file = volume.file(ino);
        if (file != null && copy.equals(tier.copy(file))) {
            long now = context.nowSeconds();
            volume.note(ino, refutesDamage ? tier.staged(file, part.nr(), now) : tier.listed(file, now));
        }
        synchronized (writing[Math.floorMod(ino, writing.length)]) {
            for (var one : wanted) {
                slot.staging.stage(ino, one.version(), one.from(), slot.buffer.asSlice(one.from() - start, one.to() - one.from()));
            }
        }
        status.works(Task.STAGING);
        return Outcome.STAGED;
    }

    private List<Volume.Extent> offline(long ino, TierCopy copy, long from, long to) throws IOException {
        return volume.extents(ino, from, to, false).stream().filter(extent -> extent.offline() && copy.covers(extent.version())).toList();
    }

    private static Ranges holes(StoredCopy source, Volume.Extent extent) {
        var holes = new Ranges();
        source.layout.data.gaps(extent.from(), extent.to()).forEach(gap -> holes.add(Volume.wholeBlocks(gap.from()), gap.to()));
        return holes;
    }

    private StoredCopy source(TierCopy copy) throws StoreException {
        var known = sources.get(copy);
        var source = known != null ? known : new StoredCopy(context.store(), copy);
        if (copy.keys().size() > 1) {
            sources.put(copy, source);
        }
        return source;
    }

    private Outcome failed(Part part, TierCopy copy, StoreException why) throws IOException {
        if (why.mayWorkLater()) {
            throw why;
        }
        var file = volume.file(part.of().ino());
        if (file == null || !copy.equals(tier.copy(file))) {
            return Outcome.MOVED;
        }
        if (why.kind() == Kind.COLD) {
            try {
                StoredCopy.thaw(context.store(), copy);
                return Outcome.COLD;
            } catch (StoreException refused) {
                if (refused.kind() != Kind.GONE) {
                    throw refused;
                }
                return failed(part, copy, refused);
            }
        }
        // The note comes first: of two agents with damaged copies, at least one then sees that the other cannot help.
        try {
            var damage = Tier.Damage.of(why, part.nr());
            if (!volume.note(file.ino(), tier.foundDamaged(file, damage))) {
                return Outcome.MOVED;
            }
            status.damaged(1, why.getMessage());
            if (tier.damage(file) == null) {
                LOG.error("the copy of inode {} cannot be read: {}", file.ino(), why.getMessage());
                context.batches().add(List.of(Batches.changed(file.ino())));
            }
        } catch (IOException e) {
            LOG.error("the copy of inode {} cannot be read ({}), and that cannot be noted: {}", file.ino(), why.getMessage(), Reason.of(e));
        }
        var noted = volume.file(file.ino());
        var others = Stream.ofNullable(noted).flatMap(now -> now.suppliers(part.of().version()).stream());
        return volume.hasAgent(others.filter(name -> !name.equals(tier.name())).toList()) ? Outcome.ELSEWHERE : fail(part, Errno.EIO);
    }

    private Outcome fail(Part part, Errno errno) throws IOException {
        long blocks = PartSums.PART_BYTES / Sizes.BLOCK_BYTES;
        volume.failWaits(FailWaits.newBuilder().setDataVersion(part.of().version()).setErrno(errno.number())
                .setRange(BlockRange.newBuilder().setIno(part.of().ino()).setFirst(part.nr() * blocks).setCount(blocks)).build());
        return Outcome.DONE;
    }

    @Override
    public void close() {
        closed = true;
        for (var slot = slots.poll(); slot != null; slot = slots.poll()) {
            slot.staging.close();
        }
    }
}
