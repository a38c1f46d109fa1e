package dev.cairn.node.tier;

import dev.cairn.filesystem.FileSystem;
import dev.cairn.fuse.calls.StagingFile;
import dev.cairn.node.tier.Figures.Task;
import dev.cairn.node.tier.StagePlan.Contents;
import dev.cairn.node.tier.StagePlan.Part;
import dev.cairn.node.tier.store.ObjectStore;
import dev.cairn.node.tier.store.StoreException;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.AgentReport;
import dev.cairn.proto.BlockRange;
import dev.cairn.proto.FailWaits;
import dev.cairn.proto.StatMoreReply;
import dev.cairn.proto.TakeWaits;
import dev.cairn.transaction.Errno;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collection;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Brings contents back that somebody waits for. One thread takes waits from the volume's queue, several bring parts of files; nothing is served
/// that does not match its sum. Who waits gets an error only when it is certain that the contents cannot come.
final class Stager {
    private static final Logger LOG = LoggerFactory.getLogger(Stager.class);
    private static final int WAITS_MAX = 64;
    private static final Duration AGAIN_AFTER = Duration.ofSeconds(2), THAWED_AFTER = Duration.ofMinutes(1), ROOM_EVERY = Duration.ofSeconds(1),
            TOGETHER_WITHIN = Duration.ofMinutes(1);
    /// Small files are written to the volume together, so many bytes.
    private static final long TOGETHER_BYTES = 1 << 20;
    /// What is known of files that are being staged.
    private static final int KNOWN_MAX = 1000;

    /// @param sums of its parts; null when there is only one
    private record Source(Copy copy, byte[] sums) {}

    private final long agent = new SplittableRandom().nextLong() | 1;
    private final MountedVolume volume;
    private final Path dir;
    private final Tier tier;
    private final ObjectStore store;
    private final Figures figures;
    private final Supplier<AgentReport> report;
    /// Whether there is space for what nobody waits for.
    private final BooleanSupplier room;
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
    private final Map<String, Pack> packs = latest();
    /// Packs of which somebody has needed a file, and when.
    private final Map<String, Long> packsNeeded = latest();
    private boolean hasRoom;
    private long lookedForRoom;
    /// When somebody has last needed something; 0: never.
    private long neededNanos;
    private final StagePlan plan;
    private final Map<Contents, Source> sources = latest();

    private static <K, V> Map<K, V> latest() {
        return new LinkedHashMap<>() {
            @Override
            protected boolean removeEldestEntry(Map.Entry<K, V> eldest) {
                return size() > KNOWN_MAX;
            }
        };
    }

    Stager(MountedVolume volume, Path dir, Tier tier, ObjectStore store, int partsAhead, BooleanSupplier room, Figures figures, Supplier<AgentReport> report) {
        this.volume = volume;
        this.dir = dir;
        this.tier = tier;
        this.store = store;
        this.room = room;
        this.figures = figures;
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
        var taken = volume.get(AdminRequest.newBuilder().setTakeWaits(TakeWaits.newBuilder().setAgent(agent).setReport(report.get()))).getWaitsTaken();
        synchronized (plan) {
            plan.held(taken.getHeldList());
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
                } catch (IOException e) {
                    figures.fails(Task.STAGING, e);
                    again(part, AGAIN_AFTER);
                }
            }
        }
    }

    private void bringOrFail(Part part, StagingFile staging, MemorySegment buffer) throws IOException {
        try {
            bring(part, staging, buffer);
            figures.works(Task.STAGING);
        } catch (StoreException e) {
            failed(part, e);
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

    private void bring(Part part, StagingFile staging, MemorySegment buffer) throws IOException {
        var source = source(part.of());
        if (source == null) {
            notHere(part);
            return;
        }
        if (part.nr() == StagePlan.BEHIND) {
            try {
                bringBehind(source.copy, staging, buffer);
            } catch (IOException e) {
                LOG.info("reading ahead is paused: {}", e.getMessage());
            }
            synchronized (plan) {
                plan.brought(part);
            }
            return;
        }
        var copy = source.copy;
        long offset = (long) part.nr() * PartSums.PART_BYTES;
        var contents = buffer.asSlice(0, Math.min(PartSums.PART_BYTES, copy.size() - offset));
        fetch(source, part, contents);
        var reply = staging.stage(part.of().ino(), part.of().version(), offset, contents);
        if (!MountedVolume.isGone(reply) && reply.getErrno() != 0)
            throw new IOException("cannot stage inode %d: %s".formatted(part.of().ino(),
                    reply.getErrno() == Errno.ENOSPC.number() ? "there is no space; it waits until something is released" : reply.getWhy()));
        figures.stagedBytes.addAndGet(contents.byteSize());
        synchronized (plan) {
            plan.brought(part);
            if (MountedVolume.isGone(reply)) plan.drop(part.of());
            else if (Upload.isPack(copy.object())) {
                // One may have been opened alone. Who needs two of a pack is likely to need more.
                var before = packsNeeded.put(copy.object(), System.nanoTime());
                if (before != null && System.nanoTime() - before < TOGETHER_WITHIN.toNanos()) plan.behind(part);
            } else plan.ahead(part, (int) Math.ceilDiv(copy.size(), PartSums.PART_BYTES));
            plan.notifyAll();
        }
    }

    private void notHere(Part part) throws IOException {
        var file = volume.look(part.of().ino());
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
        synchronized (plan) {
            plan.brought(part);
        }
    }

    /// Brings what lies behind a file in its pack by one read, unless that has just been done. What does not match is left to who needs it.
    private void bringBehind(Copy first, StagingFile staging, MemorySegment buffer) throws IOException {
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

    private static long wholeBlocks(long bytes) {
        return Math.ceilDiv(bytes, FileSystem.BLOCK_BYTES) * FileSystem.BLOCK_BYTES;
    }

    /// @param files and where each begins in `contents`
    private void bringTogether(Map<StatMoreReply, Long> files, StagingFile staging, MemorySegment contents) throws IOException {
        if (files.isEmpty()) return;
        long from = staging.write(contents);
        for (var file : files.entrySet()) {
            var copy = tier.copy(file.getKey());
            volume.note(file.getKey(), tier.online(file.getKey(), System.currentTimeMillis() / 1000), 0);
            // Whole blocks: another file follows.
            var reply = staging.handOver(from + file.getValue(), wholeBlocks(copy.size()), file.getKey().getIno(), copy.version(), 0);
            if (reply.getErrno() == 0) figures.stagedBytes.addAndGet(copy.size());
            else if (!MountedVolume.isGone(reply)) throw new IOException("cannot stage inode %d: %s".formatted(file.getKey().getIno(), reply.getWhy()));
        }
    }

    /// A transfer may have gone wrong: it is tried twice.
    private void fetch(Source source, Part part, MemorySegment into) throws StoreException {
        var copy = source.copy;
        for (int tries = 0; tries < 2; tries++) {
            if (tries > 0 || !isHere(copy, part.of().ino(), into)) store.read(copy.object(), copy.offset() + (long) part.nr() * PartSums.PART_BYTES, into);
            if (source.sums == null ? PartSums.of(into).equals(copy.sum()) : PartSums.matches(source.sums, part.nr(), into)) {
                figures.isWhole(copy.object());
                return;
            }
        }
        throw new StoreException(StoreException.Kind.DAMAGED, "%s in %s has other contents than were stored: part %d does not match its sum".formatted(copy.object(), store, part.nr()), null);
    }

    /// Its pack is being brought.
    private boolean isHere(Copy copy, long ino, MemorySegment into) {
        synchronized (plan) {
            var pack = packs.get(copy.object());
            if (pack == null) return false;
            pack.needed.add(ino);
            long at = copy.offset() - pack.from;
            if (pack.bytes == null || at < 0 || at + copy.size() > pack.bytes.byteSize()) return false;
            into.copyFrom(pack.bytes.asSlice(at, copy.size()));
            return true;
        }
    }

    /// Null when the file wants no contents that this tier has.
    private Source source(Contents contents) throws IOException {
        synchronized (plan) {
            var known = sources.get(contents);
            if (known != null) return known;
        }
        var file = volume.look(contents.ino());
        var copy = file == null ? null : tier.copy(file);
        if (copy == null || copy.version() != contents.version()) return null;
        byte[] sums = null;
        if (!PartSums.hasOnePart(copy.size())) {
            sums = new byte[PartSums.tableBytes(copy.size())];
            store.read(PartSums.besides(copy.object()), 0, MemorySegment.ofArray(sums));
            if (!PartSums.belongs(sums, copy))
                throw new StoreException(StoreException.Kind.DAMAGED, "%s in %s is not what was stored".formatted(PartSums.besides(copy.object()), store), null);
        }
        volume.note(file, tier.online(file, System.currentTimeMillis() / 1000), 0);
        var source = new Source(copy, sums);
        synchronized (plan) {
            sources.put(contents, source);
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

    private void failed(Part part, StoreException e) throws IOException {
        Source known;
        synchronized (plan) {
            known = sources.remove(part.of());
        }
        if (e.mayWorkLater()) {
            figures.fails(Task.STAGING, e);
            again(part, AGAIN_AFTER);
            return;
        }
        var file = volume.look(part.of().ino());
        var copy = file == null ? null : tier.copy(file);
        // It has been copied anew meanwhile, and the old object was deleted.
        boolean changed = known != null && !known.copy.equals(copy);
        if (copy != null && e.kind() == StoreException.Kind.COLD) {
            if (store.thaw(copy.object()) == ObjectStore.Thaw.COMING) figures.fails(Task.THAWING, copy.object() + " thaws in " + store + ", which takes hours; readers wait");
            else figures.works(Task.THAWING);
            again(part, THAWED_AFTER);
            return;
        }
        if (changed) {
            again(part, Duration.ZERO);
            return;
        }
        if (copy != null) figures.isDamaged(copy.object(), e.getMessage());
        fail(part, Errno.EIO);
    }

    /// Who waits for it gets an error.
    private void fail(Part part, Errno errno) throws IOException {
        long blocks = PartSums.PART_BYTES / 4096;
        volume.get(AdminRequest.newBuilder().setFailWaits(FailWaits.newBuilder().setDataVersion(part.of().version()).setErrno(errno.number())
                .setRange(BlockRange.newBuilder().setIno(part.of().ino()).setFirst(part.nr() * blocks).setCount(blocks))));
        synchronized (plan) {
            plan.brought(part);
            plan.drop(part.of());
        }
    }
}
