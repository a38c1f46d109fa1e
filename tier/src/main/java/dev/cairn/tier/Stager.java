package dev.cairn.tier;

import static dev.cairn.tier.MountedVolume.wholeBlocks;

import dev.cairn.fuse.admin.StagingFile;
import dev.cairn.proto.AdminReply;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.AgentReport;
import dev.cairn.proto.BlockRange;
import dev.cairn.proto.FailWaits;
import dev.cairn.proto.StatMoreReply;
import dev.cairn.proto.TakeWaits;
import dev.cairn.tier.AgentStatus.Task;
import dev.cairn.tier.StagePlan.Part;
import dev.cairn.tier.store.ObjectStore;
import dev.cairn.tier.store.StoreException;
import dev.cairn.transaction.Errno;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collection;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Brings contents back that somebody waits for. One thread takes waits from the volume's queue, several bring parts of files; nothing is served
/// that does not match its sum. Who waits gets an error only when it is certain that the contents cannot come.
final class Stager {
    private static final Logger LOG = LoggerFactory.getLogger(Stager.class);
    private static final int WAITS_MAX = 64;
    private static final Duration AGAIN_AFTER = Duration.ofSeconds(2), ROOM_EVERY = Duration.ofSeconds(1),
            TOGETHER_WITHIN = Duration.ofMinutes(1);
    /// Small files are written to the volume together, so many bytes.
    private static final long TOGETHER_BYTES = 1 << 20;
    /// What is known of files that are being staged.
    private static final int PACKS_MAX = 1000, SOURCES_MAX = 32;

    private final long agent = new SplittableRandom().nextLong() | 1;
    private final MountedVolume volume;
    private final Path dir;
    private final Tier tier;
    private final ObjectStore store;
    private final AgentStatus status;
    private final Supplier<AgentReport> report;
    /// Whether there is space for what nobody waits for.
    private final BooleanSupplier room;
    private final Thaws thaws = new Thaws();
    /// By inode. The parts of one file are written one at a time, so that each finds its place beside the others.
    private final Object[] writing = Stream.generate(Object::new).limit(WAITS_MAX).toArray();
    private final ScheduledExecutorService later = Executors.newSingleThreadScheduledExecutor(Thread.ofPlatform().name("tier-later").daemon().factory());

    /// A pack from which small files are brought that nobody waits for yet.
    private static final class Pack {
        final long from, to, nanos = System.nanoTime();
        /// What somebody has needed meanwhile, and other threads have brought.
        final Set<Long> needed = new HashSet<>();
        /// From `from` on, as long as files are brought from it.
        MemorySegment bytes;

        Pack(long from, long to) {
            this.from = from;
            this.to = to;
        }
    }

    // Guarded by the plan.
    private final Map<String, Pack> packs = latest(PACKS_MAX);
    /// Packs of which somebody has needed a file, and when.
    private final Map<String, Long> packsNeeded = latest(PACKS_MAX);
    private boolean hasRoom;
    private long lookedForRoom;
    /// When somebody has last needed something; 0: never.
    private long neededNanos;
    private final StagePlan plan;
    private final Map<TierCopy, StoredCopy> sources = latest(SOURCES_MAX);

    static <K, V> Map<K, V> latest(int sizeMax) {
        return new LinkedHashMap<>() {
            @Override
            protected boolean removeEldestEntry(Map.Entry<K, V> eldest) {
                return size() > sizeMax;
            }
        };
    }

    Stager(MountedVolume volume, Path dir, Tier tier, ObjectStore store, int partsAhead, BooleanSupplier room, AgentStatus status, Supplier<AgentReport> report) {
        this.volume = volume;
        this.dir = dir;
        this.tier = tier;
        this.store = store;
        this.room = room;
        this.status = status;
        this.report = report;
        plan = new StagePlan(partsAhead);
    }

    // ---- whose waits they are

    /// For one thread, which waits in it.
    ///
    /// @throws IOException when the mount is gone
    void takeWaits() throws IOException, InterruptedException {
        while (true) {
            int more;
            synchronized (plan) {
                while ((more = WAITS_MAX - plan.urgent()) <= 0) plan.wait(AGAIN_AFTER.toMillis());
            }
            var taken = volume.get(AdminRequest.newBuilder().setTakeWaits(TakeWaits.newBuilder().setAgent(agent).setMore(more).setReport(report.get()))).getWaitsTaken();
            synchronized (plan) {
                taken.getWaitsList().forEach(plan::add);
                neededNanos = System.nanoTime();
                plan.notifyAll();
            }
        }
    }

    /// Says how it goes, and that this agent lives: the request of [#takeWaits] may have been waiting for long.
    void tell() throws IOException {
        int thawing = thaws.count(System.nanoTime());
        if (thawing == 0) status.works(Task.THAWING);
        else status.fails(Task.THAWING, "readers wait while %s thaws %d of its objects, which can take hours".formatted(store, thawing));
        // Deleting a damaged file, or writing it again, ends its trouble.
        for (long ino : status.damagedFiles()) {
            var file = volume.look(ino);
            if (file != null && file.getOfflineBlocks() > 0) break;
            status.isWhole(ino);
        }
        Set<Long> known;
        synchronized (plan) {
            known = plan.waits();
            if (plan.urgent() == 0) status.works(Task.STAGING);
        }
        var taken = volume.get(AdminRequest.newBuilder().setTakeWaits(TakeWaits.newBuilder().setAgent(agent).setReport(report.get()))).getWaitsTaken();
        synchronized (plan) {
            plan.held(known, taken.getHeldList());
            plan.notifyAll();
        }
    }

    // ---- bringing

    /// For several threads, each of which stays in it.
    ///
    /// @param ahead also what nobody waits for yet. Another thread is free then for who does
    void bringParts(boolean ahead) throws IOException, InterruptedException {
        try (var staging = StagingFile.in(dir); var arena = Arena.ofConfined()) {
            var buffer = arena.allocate(PartSums.PART_BYTES, 4096);
            while (true) {
                var part = next(ahead);
                try {
                    bringOrFail(part, staging, buffer);
                    synchronized (plan) {
                        plan.brought(part);
                        plan.notifyAll();
                    }
                } catch (IOException e) {
                    status.fails(Task.STAGING, e);
                    again(part, AGAIN_AFTER);
                }
            }
        }
    }

    private void bringOrFail(Part part, StagingFile staging, MemorySegment buffer) throws IOException {
        var file = volume.look(part.of().ino());
        var copy = file == null ? null : tier.copy(file);
        if (copy == null || !copy.covers(part.of().version())) {
            notHere(part, file);
        } else if (part.nr() == StagePlan.BEHIND) {
            try {
                bringBehind(copy, staging, buffer);
            } catch (IOException e) {
                LOG.info("reading ahead is paused: {}", e.getMessage());
            }
        } else if (thaws.isCold(copy.object(), System.nanoTime())) {
            postpone(part);
        } else {
            try {
                bring(part, copy, staging, buffer);
                status.works(Task.STAGING);
            } catch (StoreException e) {
                failed(part, copy, e);
            }
        }
    }

    private Part next(boolean ahead) throws InterruptedException {
        synchronized (plan) {
            for (Part part; ; plan.wait(AGAIN_AFTER.toMillis())) if ((part = plan.next(ahead && hasRoom())) != null) return part;
        }
    }

    /// Whether there was room a moment ago.
    private boolean hasRoom() {
        if (lookedForRoom == 0 || System.nanoTime() - lookedForRoom > ROOM_EVERY.toNanos()) {
            hasRoom = room.getAsBoolean();
            lookedForRoom = System.nanoTime();
        }
        return hasRoom;
    }

    private void bring(Part part, TierCopy copy, StagingFile staging, MemorySegment buffer) throws IOException {
        long ino = part.of().ino(), start = (long) part.nr() * PartSums.PART_BYTES;
        var wanted = offline(ino, copy, start, start + PartSums.PART_BYTES);
        if (wanted.isEmpty()) return;
        if (wanted.getLast().to() > wholeBlocks(copy.size()))
            throw new StoreException(StoreException.Kind.DAMAGED, "its copy %s is shorter than its offline contents".formatted(copy.object()), null);
        var source = source(copy);
        if (wanted.stream().anyMatch(extent -> !holes(source, extent).isEmpty())) {
            restoreHoles(ino, source, staging);
            wanted = offline(ino, copy, start, start + PartSums.PART_BYTES);
            if (wanted.isEmpty()) return;
        }
        status.stagedBytes.addAndGet(isHere(copy, ino, buffer) ? copy.size() : source.readPart(part.nr(), buffer));
        thaws.ended(copy.object());
        // Whole blocks are handed over, because the file may have grown.
        for (var gap : source.layout.data.gaps(start, wanted.getLast().to())) buffer.asSlice(gap.from() - start, gap.bytes()).fill((byte) 0);
        var file = volume.look(ino);
        if (file == null) return;
        // First, so that the releaser does not take the blocks from their reader as long unused.
        volume.note(file, tier.staged(file, System.currentTimeMillis() / 1000, status.isWhole(ino, part.nr())), 0);
        synchronized (writing[Math.floorMod(ino, writing.length)]) {
            for (var extent : wanted)
                check(ino, staging.stage(ino, extent.version(), extent.from(), buffer.asSlice(extent.from() - start, extent.to() - extent.from())));
        }
        synchronized (plan) {
            if (Upload.isPack(copy.object())) {
                // One may have been opened alone. Who needs two of a pack is likely to need more.
                var before = packsNeeded.put(copy.object(), System.nanoTime());
                if (before != null && System.nanoTime() - before < TOGETHER_WITHIN.toNanos()) plan.behind(part);
            } else plan.ahead(part, (int) Math.ceilDiv(copy.size(), PartSums.PART_BYTES));
        }
    }

    private List<MountedVolume.Extent> offline(long ino, TierCopy copy, long from, long to) throws IOException {
        return volume.extents(ino, from, to).stream().filter(extent -> extent.offline() && copy.covers(extent.version())).toList();
    }

    private static Ranges holes(StoredCopy source, MountedVolume.Extent extent) {
        var holes = new Ranges();
        source.layout.data.gaps(extent.from(), extent.to()).forEach(gap -> holes.add(wholeBlocks(gap.from()), gap.to()));
        return holes;
    }

    /// A restored or undeleted file begins as one offline extent.
    private void restoreHoles(long ino, StoredCopy source, StagingFile staging) throws IOException {
        for (var extent : offline(ino, source.copy, 0, wholeBlocks(source.copy.size())))
            for (var hole : holes(source, extent)) check(ino, staging.stageHole(ino, extent.version(), hole.from(), hole.bytes()));
    }

    private static void check(long ino, AdminReply reply) throws IOException {
        if (!MountedVolume.isGone(reply) && reply.getErrno() != 0)
            throw new IOException("cannot stage inode %d: %s".formatted(ino,
                    reply.getErrno() == Errno.ENOSPC.number() ? "there is no space; it waits until something is released" : reply.getWhy()));
    }

    private void notHere(Part part, StatMoreReply file) throws IOException {
        if (file != null && tier.hasLost(file, part.of().version())) {
            fail(part, Errno.ENODATA);
            return;
        }
        Set<Long> waits;
        synchronized (plan) {
            waits = plan.drop(part.of());
        }
        // They are in another archive: its agents shall have them.
        if (!waits.isEmpty()) volume.get(AdminRequest.newBuilder().setTakeWaits(TakeWaits.newBuilder().setAgent(agent).addAllNotMine(waits)));
    }

    /// The server offers these waits again later. Until then they take no room from others.
    private void postpone(Part part) throws IOException {
        Set<Long> waits;
        synchronized (plan) {
            waits = plan.postpone(part.of());
        }
        volume.get(AdminRequest.newBuilder().setTakeWaits(TakeWaits.newBuilder().setAgent(agent).addAllPostponed(waits)));
    }

    /// Brings what lies behind a file in its pack by one read, unless that has just been done. What does not match is left to who needs it.
    private void bringBehind(TierCopy first, StagingFile staging, MemorySegment buffer) throws IOException {
        var pack = new Pack(first.offset() + first.size(), first.offset() + first.size() + PartSums.PART_BYTES);
        synchronized (plan) {
            var before = packs.get(first.object());
            if (before != null && pack.from >= before.from && pack.from < before.to && pack.nanos - before.nanos < TOGETHER_WITHIN.toNanos()) return;
            packs.put(first.object(), pack);
        }
        long bytes = Math.min(pack.to, store.size(first.object())) - pack.from;
        if (bytes <= 0) return;
        // Before anything else: whoever reads goes on meanwhile, and need not ask the store for each file.
        var read = MemorySegment.ofArray(new byte[Math.toIntExact(bytes)]);
        store.read(first.object(), pack.from, read);
        synchronized (plan) {
            pack.bytes = read;
        }
        try {
            var files = new TreeMap<Long, StatMoreReply>();
            volume.having(tier.reference(first.object()), ino -> {
                var file = volume.look(ino);
                var copy = file == null ? null : tier.copy(file);
                if (copy != null && copy.object().equals(first.object()) && copy.offset() >= pack.from && copy.offset() + copy.size() <= pack.from + bytes && file.getOfflineBlocks() > 0)
                    files.put(copy.offset(), file);
            });
            bringAll(files.values(), pack, staging, buffer);
        } finally {
            synchronized (plan) {
                pack.bytes = null;
            }
        }
    }

    private void bringAll(Collection<StatMoreReply> files, Pack pack, StagingFile staging, MemorySegment buffer) throws IOException {
        var together = new LinkedHashMap<StatMoreReply, Long>();
        long end = 0;
        for (var file : files) {
            var copy = tier.copy(file);
            synchronized (plan) {
                if (pack.needed.contains(file.getIno())) continue;
            }
            var contents = pack.bytes.asSlice(copy.offset() - pack.from, copy.size());
            if (!PartSums.of(contents).equals(copy.sum())) continue;
            if (end + copy.size() > TOGETHER_BYTES) {
                bringTogether(together, staging, buffer.asSlice(0, end));
                together.clear();
                end = 0;
            }
            together.put(file, end);
            buffer.asSlice(end).copyFrom(contents);
            long next = end + wholeBlocks(copy.size());
            // Its last block is the file's own: nothing of another one may follow.
            buffer.asSlice(end + copy.size(), next - end - copy.size()).fill((byte) 0);
            end = next;
        }
        bringTogether(together, staging, buffer.asSlice(0, end));
    }

    /// @param files and where each begins in `contents`
    private void bringTogether(Map<StatMoreReply, Long> files, StagingFile staging, MemorySegment contents) throws IOException {
        if (files.isEmpty()) return;
        long from = staging.write(contents);
        for (var file : files.entrySet()) {
            var copy = tier.copy(file.getKey());
            volume.note(file.getKey(), tier.staged(file.getKey(), System.currentTimeMillis() / 1000, true), 0);
            // Whole blocks: another file follows.
            var reply = staging.handOver(from + file.getValue(), wholeBlocks(copy.size()), file.getKey().getIno(), copy.version(), 0);
            if (reply.getErrno() == 0) status.stagedBytes.addAndGet(copy.size());
            check(file.getKey().getIno(), reply);
        }
    }

    /// Its pack is being brought.
    private boolean isHere(TierCopy copy, long ino, MemorySegment into) {
        synchronized (plan) {
            var pack = packs.get(copy.object());
            if (pack == null) return false;
            pack.needed.add(ino);
            long at = copy.offset() - pack.from;
            if (pack.bytes == null || at < 0 || at + copy.size() > pack.bytes.byteSize()) return false;
            into.copyFrom(pack.bytes.asSlice(at, copy.size()));
        }
        return PartSums.of(into.asSlice(0, copy.size())).equals(copy.sum());
    }

    private StoredCopy source(TierCopy copy) throws StoreException {
        synchronized (plan) {
            var known = sources.get(copy);
            if (known != null) return known;
        }
        var source = new StoredCopy(store, copy);
        synchronized (plan) {
            if (copy.keys().size() > 1) sources.put(copy, source);
        }
        return source;
    }

    /// Returns when nobody has needed anything for a moment.
    ///
    /// @param most but not later than this
    void awaitQuiet(Duration most) throws InterruptedException {
        long began = System.nanoTime();
        synchronized (plan) {
            while (System.nanoTime() - began < most.toNanos() && neededNanos != 0 && System.nanoTime() - neededNanos < AGAIN_AFTER.toNanos() && hasRoom())
                plan.wait(AGAIN_AFTER.toMillis() / 4);
        }
    }

    // ---- when it does not work

    private void again(Part part, Duration after) {
        later.schedule(() -> {
            synchronized (plan) {
                plan.putOff(part);
                plan.notifyAll();
            }
        }, after.toMillis(), TimeUnit.MILLISECONDS);
    }

    /// @throws IOException when the part is to be tried again
    private void failed(Part part, TierCopy copy, StoreException e) throws IOException {
        if (e.mayWorkLater()) throw e;
        var file = volume.look(part.of().ino());
        if (file == null || !copy.equals(tier.copy(file))) {
            // It has been copied again meanwhile, and the old object was deleted.
            synchronized (plan) {
                plan.renew(part);
            }
        } else if (e.kind() == StoreException.Kind.COLD) {
            try {
                StoredCopy.thaw(store, copy);
            } catch (StoreException refused) {
                if (refused.kind() != StoreException.Kind.GONE) throw refused;
                failed(part, copy, refused);
                return;
            }
            thaws.asked(copy.object(), System.nanoTime());
            postpone(part);
        } else {
            status.isDamaged(file.getIno(), part.nr(), e.getMessage());
            boolean elsewhere = false;
            try {
                // Noted first: of two agents with damaged copies at least one then sees that the other cannot help.
                var noted = volume.note(file, tier.unreadable(file), 0) ? volume.look(file.getIno()) : null;
                elsewhere = noted != null && Recalls.hasAgent(volume, Recalls.suppliers(noted, part.of().version()));
            } finally {
                if (elsewhere) notHere(part, file);
                else fail(part, Errno.EIO);
            }
        }
    }

    /// Who waits for it gets an error.
    private void fail(Part part, Errno errno) throws IOException {
        long blocks = PartSums.PART_BYTES / 4096;
        volume.get(AdminRequest.newBuilder().setFailWaits(FailWaits.newBuilder().setDataVersion(part.of().version()).setErrno(errno.number())
                .setRange(BlockRange.newBuilder().setIno(part.of().ino()).setFirst(part.nr() * blocks).setCount(blocks))));
    }
}
