package dev.cairn.replication.io;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.BadBlock;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.CopyBlocks;
import dev.cairn.proto.SalvageBlock;
import dev.cairn.proto.Verification;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.proto.WriteReport;
import dev.cairn.replication.io.Route.Target;
import dev.cairn.replication.map.Availability;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import dev.cairn.replication.map.OverwriteRule;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.IdentityHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Function;
import java.util.function.UnaryOperator;

/// One mount's view of where blocks are: the map, less the copies that its own writes have left behind. It routes each call, and
/// says what the server has to hear. No clock, no I/O; safe for many threads.
public final class MountChunks {
    private static final int BAD_BLOCKS_MAX = 1000;
    /// Bounds the memory that a ruined device costs. A scrub finds the rest again.
    private static final int DAMAGE_EXTENTS_MAX = 4096;

    private static final int WRITTEN_EXTENTS_MAX = 1 << 14;
    /// The writes that one flush of a space has to make durable.
    public static final class Flush {
        private List<OpenWrites.Batch> left;
    }

    /// What a flush has to do next. It is complete when both lists are empty.
    ///
    /// @param away        devices that are out, and the only ones to have some write
    /// @param replaceable some write is on several copies, so the flush may end without an answer of each device
    public record FlushStep(long version, List<VolumeDevice> devices, List<VolumeDevice> away, boolean replaceable) {}

    private final ChunkMap map = new ChunkMap();
    private final OpenWrites writes = new OpenWrites();
    /// The writes and discards that are under way, each with the version that it holds back.
    private final IdentityHashMap<Route, Long> calls = new IdentityHashMap<>();
    private final NavigableMap<Copy, ExtentSet> damaged = new TreeMap<>();
    private final NavigableMap<Copy, ExtentSet> badSectors = new TreeMap<>();
    private final Set<BadBlock> badBlocks = new LinkedHashSet<>();
    private final AtomicLong uncheckedBytes = new AtomicLong();
    /// At least the blocks that this mount has ever written.
    private final Map<Role, ExtentSet> written = Map.of(Role.METADATA, new ExtentSet(), Role.DATA, new ExtentSet());
    /// The devices with more damage than `damaged` could take.
    private final Set<Integer> overflowed = new HashSet<>();
    private final NavigableMap<Integer, Verification> verified = new TreeMap<>();
    private List<Verification> verifying = List.of();
    private final Map<Long, SalvageBlock> salvage = new TreeMap<>();
    private final Set<Runnable> listeners = new LinkedHashSet<>();
    /// Nothing is routed before the server has named a version.
    private long requiredVersion = -1;
    private long term;
    private boolean ended;
    private volatile Urgency urgency = Urgency.USUAL;
    private volatile UnaryOperator<List<Extent>> unwritten = _ -> List.of();

    public final CompactionOrders compaction = new CompactionOrders();

    /// The view of a program that has a stopped volume for itself.
    public static MountChunks of(ChunkMap map) {
        var chunks = new MountChunks();
        chunks.follow(map.toMessage());
        chunks.require(map.version(), 0);
        return chunks;
    }

    // ---- the server's side

    /// A delta that does not fit is ignored: [#isBehind] then has the whole map fetched.
    public synchronized void follow(ChunkMapDelta delta) {
        if (delta.getWhole() ? delta.getVersion() > map.version() : map.isFollowedBy(delta)) {
            map.apply(delta);
            writes.follow(map);
            changed();
        }
    }

    /// To be called for each message of the server, before the message has any effect. A lock or a manifest may build on this version.
    public synchronized void require(long version, long serverTerm) {
        requiredVersion = Math.max(requiredVersion, version);
        term = serverTerm;
    }

    public synchronized boolean isBehind() {
        return requiredVersion < 0 || map.version() < requiredVersion;
    }

    public synchronized long version() {
        return map.version();
    }

    /// Looks at the map, which must not be kept.
    public synchronized <T> T look(Function<ChunkMap, T> question) {
        return question.apply(map);
    }

    /// Every write and discard that began under an earlier version has ended, and is flushed and reported.
    public synchronized long settledVersion() {
        return calls.values().stream().reduce(Math.min(map.version(), writes.oldestVersion()), Math::min);
    }

    /// The server has to apply these before any commit or merge that may refer to their blocks.
    public synchronized List<WriteReport> reports() {
        return writes.reports();
    }

    /// The server has answered a request with the reports up to this one, and [#require] has been told of that answer.
    public synchronized void reported(long throughNr) {
        writes.reported(throughNr);
        changed();
    }

    /// A reader has found these blocks bad in this copy, and good in another one.
    public synchronized void foundDamaged(Copy copy, Extent blocks) {
        note(damaged, copy, blocks);
    }

    synchronized void foundBad(BadBlock block) {
        if (badBlocks.size() < BAD_BLOCKS_MAX) {
            badBlocks.add(block);
        }
    }

    /// The blocks of which readers have found no good copy since the last call.
    public synchronized List<BadBlock> takeBadBlocks() {
        var taken = List.copyOf(badBlocks);
        badBlocks.clear();
        return taken;
    }

    /// Counts what this mount's restores have taken back unread, so that its status need not wait for the node that checks it.
    public AtomicLong uncheckedBytes() {
        return uncheckedBytes;
    }

    /// The medium cannot read the sectors in which this fragment has these blocks. Only a write of a whole sector mends one.
    synchronized void foundBadSectors(Copy copy, Extent blocks) {
        note(badSectors, copy, copy.roundedOutwards(blocks));
    }

    private void note(Map<Copy, ExtentSet> findings, Copy copy, Extent blocks) {
        var set = findings.computeIfAbsent(copy, _ -> new ExtentSet());
        if (set.extents() < DAMAGE_EXTENTS_MAX) {
            set.include(blocks);
        } else {
            overflowed.add(copy.device());
        }
    }

    /// A pass that began when the device's record had this `verifyVersion` has ended, and has skipped nothing.
    public synchronized void verified(int deviceNr, long verifyVersion) {
        verified.putIfAbsent(deviceNr, Verification.newBuilder().setDevice(deviceNr).setVersion(verifyVersion)
                .setIncomplete(overflowed.remove(deviceNr)).build());
    }

    /// To be called before [#takeDamage], so that the server hears of a pass only with all that it has found.
    public synchronized List<Verification> takeVerified() {
        var taken = List.copyOf(verified.values());
        verified.clear();
        return taken;
    }

    /// How far this node's passes have come.
    public synchronized void verifying(List<Verification> passes) {
        verifying = passes;
    }

    public synchronized List<Verification> takeVerifying() {
        var taken = verifying;
        verifying = List.of();
        return taken;
    }

    /// The scrub repeats the request until the map shows its effect.
    public synchronized void salvage(SalvageBlock request) {
        salvage.put(request.getBlock(), request);
    }

    public synchronized List<SalvageBlock> takeSalvage() {
        var taken = List.copyOf(salvage.values());
        salvage.clear();
        return taken;
    }

    /// Whether a scrub may yet find the route's blocks on an outdated device. A stopped volume has no server for that.
    synchronized boolean awaitsSalvage(Route route) {
        return term != 0 && !OverwriteRule.salvageable(map, route.space(), route.blocks().start()).isEmpty();
    }

    public synchronized List<CopyBlocks> takeDamage() {
        var taken = new ArrayList<CopyBlocks>();
        damaged.forEach((copy, blocks) -> taken.add(ChunkMap.message(copy, blocks.toList())));
        badSectors.forEach((copy, blocks) -> taken.add(ChunkMap.message(copy, blocks.toList()).toBuilder().setBadSectors(true).build()));
        damaged.clear();
        badSectors.clear();
        return taken;
    }

    public Urgency urgency() {
        return urgency;
    }

    /// The node calls this with each report that it gets from the server.
    public void setUrgency(Urgency latest) {
        urgency = latest;
    }

    /// Whether a write that has returned is on too few copies now. The mount has to begin anew then.
    public synchronized boolean hasLostWrites() {
        return writes.isLost();
    }

    /// The mount has stopped, failed or been given up, so no newer map will come.
    public synchronized void end() {
        ended = true;
        changed();
    }

    public synchronized boolean hasEnded() {
        return ended;
    }

    /// Runs `listener` once, at the next change that may end a call's wait. It must not block.
    synchronized void onNextChange(Runnable listener) {
        listeners.add(listener);
    }

    /// Wakes the calls that wait.
    public synchronized void changed() {
        listeners.forEach(Runnable::run);
        listeners.clear();
    }

    // ---- calls

    /// The route of a read. Null while the map is behind, or the server has to answer a report first. Blocks that have no place get a
    /// route without targets.
    public synchronized Route route(Role space, Extent blocks) {
        if (isBehind()) {
            return null;
        }
        var chunk = map.chunkAt(space, blocks.start());
        if (chunk == null) {
            return new Route(map.version(), space, blocks, List.of(), List.of(), false);
        }
        long start = blocks.start();
        long end = Math.min(blocks.end(), chunk.blocks().end());
        var targets = new ArrayList<Target>(chunk.copies().size());
        var away = new ArrayList<Target>(0);
        for (var copy : chunk.copies()) {
            boolean lacks = false;
            for (var set : writes.lacking(copy, map)) {
                for (var first : set.within(start, end, 1)) {
                    lacks |= first.start() == start;
                    end = first.start() == start ? first.end() : first.start();
                }
            }
            if (!lacks) {
                (map.isIn(copy) ? targets : away).add(new Target(copy, map.device(copy.device())));
            }
        }
        if (!Target.areDecodable(targets)) {
            targets.addAll(away);
            if (!Target.areDecodable(targets)) {
                if (!map.heldByAny(chunk.copies(), new Extent(start, 1)).isEmpty()) {
                    return null;
                }
                away.clear();
            }
            targets.clear();
        }
        return new Route(map.version(), space, new Extent(start, end - start), targets, away, targets.size() == chunk.copies().size());
    }

    /// For each chunk of the blocks, the copies that are in and lack none of them. This knows of failed writes before the map does.
    public synchronized List<List<Copy>> holders(Role space, Extent blocks) {
        return map.chunks(space, blocks).stream().map(part -> part.copies().stream().filter(copy -> map.isIn(copy)
                && writes.lacking(copy, map).stream().noneMatch(set -> set.overlaps(part.blocks()))).toList()).toList();
    }

    /// Whether what was read from a target counts. The copy may have been dropped meanwhile, and its place used again.
    public synchronized boolean stillHolds(Route route, Target target) {
        if (route.version() == map.version()) {
            return true;
        }
        var chunks = map.chunks(route.space(), route.blocks());
        return !chunks.isEmpty() && chunks.stream().allMatch(chunk -> chunk.copies().contains(target.copy()))
                && writes.lacking(target.copy(), map).stream().noneMatch(set -> set.overlaps(route.blocks()));
    }

    /// The route of a write or a discard. One that is not null has to be given to [#endChange].
    public synchronized Route beginChange(Role space, Extent blocks) {
        var route = route(space, blocks);
        if (route != null) {
            calls.put(route, writes.versionOf(route, map));
        }
        return route;
    }

    /// As [#beginChange] for a piece of a copy job. The route's targets are the sources.
    ///
    /// @return null when the job cannot go on: its server has gone, one of its copies has the blocks, or a device has gone out
    synchronized Route beginCopy(long jobTerm, List<Target> filled, Extent blocks) {
        boolean valid = jobTerm == term && !ended && filled.stream()
                .allMatch(target -> !hasGoneOut(target.device()) && map.missesAny(target.copy(), new Extent(blocks.start(), 1)));
        return valid ? beginChange(filled.getFirst().copy().space(), blocks) : null;
    }

    /// To be called when each target has answered or [has gone out][#hasGoneOut].
    public synchronized void endChange(Route route) {
        calls.remove(route);
    }

    /// As [#endChange], for a write.
    ///
    /// @param holders the targets that have acknowledged it; none if it is tried again
    /// @param durable they have flushed it, too
    /// @return whether a write counts. It does not when the holders are too few, or one has been dropped or has fallen behind meanwhile
    synchronized boolean endWrite(Route route, List<Target> holders, boolean durable) {
        long version = calls.remove(route);
        for (var holder : holders) {
            if (!stillHolds(route, holder)) {
                return false;
            }
        }
        boolean counts = Target.areDecodable(holders);
        if (counts) {
            writes.add(route, version, holders, durable, map);
            noteWritten(route.space(), route.blocks());
        }
        return counts;
    }

    private void noteWritten(Role space, Extent blocks) {
        var set = written.get(space);
        set.include(blocks);
        if (set.extents() > WRITTEN_EXTENTS_MAX) {
            set.include(new Extent(0, set.end()));
        }
    }

    /// Some of those blocks that no write of this mount has ended on.
    synchronized List<Extent> neverWritten(Role space, Extent blocks) {
        return written.get(space).outside(blocks);
    }

    /// @param finder says which of some data blocks files have allocated and not written, as seen under their locks. It may wait
    public void findUnwrittenWith(UnaryOperator<List<Extent>> finder) {
        unwritten = finder;
    }

    /// A write of this mount may have been reported, and have yet to change its file's extents. So its blocks are left out.
    List<Extent> unwrittenInFiles(List<Extent> blocks) {
        return unwritten.apply(blocks).stream().flatMap(found -> neverWritten(Role.DATA, found).stream()).toList();
    }

    /// Whether a call at this device may be abandoned. The device comes in again only when that call has ended or is refused.
    public synchronized boolean hasGoneOut(VolumeDevice before) {
        var now = map.device(before.getNr());
        return now == null || Availability.isOut(now) || now.getSinceVersion() != before.getSinceVersion();
    }

    synchronized boolean hasUnflushed(Role space) {
        return writes.hasUnflushed(space);
    }

    public synchronized Flush beginFlush(Role space) {
        var flush = new Flush();
        flush.left = writes.seal(space);
        return flush;
    }

    /// To be called again after the answers of the step's devices, until nothing is left or [writes are lost][#hasLostWrites].
    public synchronized FlushStep next(Flush flush) {
        flush.left = writes.resolve(flush.left, map);
        var devices = writes.unflushedDevices(flush.left).stream().map(map::device).toList();
        return new FlushStep(map.version(), devices.stream().filter(Availability::isIn).toList(),
                devices.stream().filter(Availability::isOut).toList(), flush.left.stream().anyMatch(batch -> batch.holders.size() > 1));
    }

    /// @param succeeded false when the device has failed the flush, so that its unflushed writes are gone
    public synchronized void flushed(Flush flush, VolumeDevice device, boolean succeeded) {
        writes.flushed(flush.left, device.getNr(), device.getOpening(), succeeded);
    }
}
