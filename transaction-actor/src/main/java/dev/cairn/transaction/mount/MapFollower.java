package dev.cairn.transaction.mount;

import dev.cairn.block.Extent;
import dev.cairn.proto.CopyBlocks;
import dev.cairn.proto.CopyJobEnded;
import dev.cairn.proto.FollowMap;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.replication.io.ChunkIo;
import dev.cairn.replication.io.MountChunks;
import dev.cairn.replication.map.Availability;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import dev.cairn.replication.map.MapPages;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.function.ToIntFunction;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Keeps the mount's chunk map up to date, tells the server how far the mount has followed it, and claims copy jobs.
final class MapFollower {
    private static final Logger LOG = LoggerFactory.getLogger(MapFollower.class);
    /// The server then puts the device out, unless its node says that it is busy.
    private static final Duration SLOW_AFTER = Duration.ofSeconds(5);
    /// Writes under an old map hold up repair, so they are flushed after this time, unless a commit has come first.
    private static final Duration SETTLE_AFTER = Duration.ofMillis(750);
    /// A disk that takes no writes fails hundreds of jobs for one reason.
    private static final Duration LOG_EVERY = Duration.ofMinutes(1);
    private static final Duration SPARED_FOR = Duration.ofSeconds(5);

    private final ChunkIo io;
    private final MountChunks chunks;
    private final CoordinatorMeters meters;
    private final Effects effects;
    private final ServerSession session;
    private final RoundFollower rounds;
    private final MapPages pages = new MapPages();
    private final ToIntFunction<ChunkMap> jobsMax;
    /// The ids of the jobs that run, or whose end the server has yet to be told.
    private final Set<Long> heldJobs = new TreeSet<>();
    private final ArrayDeque<CopyJobEnded> endedJobs = new ArrayDeque<>();
    private boolean asking;
    private boolean flushing;
    private long toldVersion;
    private long toldTerm;
    private long settledVersion;
    private long settledAtNanos;
    private long logAgainAtNanos;
    private long claimAgainAtNanos;

    MapFollower(ChunkIo io, CoordinatorMeters meters, Effects effects, ServerSession session, Consumer<List<Extent>> drain,
            ToIntFunction<ChunkMap> jobsMax) {
        this.jobsMax = jobsMax;
        this.meters = meters;
        this.io = io;
        this.effects = effects;
        this.session = session;
        chunks = io.chunks();
        rounds = new RoundFollower(chunks.compaction, drain);
        logAgainAtNanos = effects.nowNanos;
        claimAgainAtNanos = effects.nowNanos;
    }

    /// Comes first for each message, because whatever else it says may build on its version of the map.
    void heard(ServerMessage message) {
        chunks.require(message.getMapVersion(), message.getTerm());
        rounds.heard(message);
        if (message.hasMapDelta()) {
            if (chunks.look(map -> map.isFollowedBy(message.getMapDelta()))) {
                message.getMapDelta().getStepsList().stream().filter(step -> step.getVersion() > chunks.version())
                        .forEach(step -> step.getDevicesList().forEach(this::logChange));
                message.getMapDelta().getDevicesList().forEach(this::logChange);
            }
            chunks.follow(message.getMapDelta());
            pages.follow(message.getMapDelta());
        }
        if (message.getReply().getMapFollowed().hasPage()) {
            pages.receive(message.getReply().getMapFollowed().getPage()).ifPresent(chunks::follow);
        }
        if (message.getReply().getMapFollowed().hasMap()) {
            chunks.follow(message.getReply().getMapFollowed().getMap());
        }
    }

    /// Follows the registration with a new server, which would otherwise take this mount for an old one, and send the whole map.
    void catchUp() {
        if (chunks.isBehind()) {
            ask(false);
        }
    }

    /// The server logs a device that goes out, too, but an operator reads the log of the machine at hand.
    private void logChange(VolumeDevice device) {
        var before = chunks.look(map -> map.device(device.getNr()));
        if (before != null && Availability.isOut(before) != Availability.isOut(device)) {
            LOG.info("the server has put {} {}", ChunkIo.describe(device),
                    Availability.isIn(device) ? "in" : "out, because " + device.getWhyOut());
        }
    }

    void tick() {
        long settled = chunks.settledVersion();
        if (settled != settledVersion || settled == chunks.version()) {
            settledVersion = settled;
            settledAtNanos = effects.nowNanos;
        } else if (!flushing && effects.nowNanos - settledAtNanos > SETTLE_AFTER.toNanos()) {
            flushing = true;
            effects.add(new MountEffect.Settle(new MountEvent.Resume(() -> {
                flushing = false;
                ask(true);
            })));
        }
        ask(true);
    }

    void jobEnded(CopyJobEnded ended) {
        if (!ended.getTrouble().isEmpty() && effects.nowNanos - logAgainAtNanos >= 0) {
            logAgainAtNanos = effects.nowNanos + LOG_EVERY.toNanos();
            LOG.warn("a copy job has failed, and is tried again later: {}", ended.getTrouble());
        }
        endedJobs.add(ended);
        ask(false);
    }

    /// @param onTick a job that has copied nothing would come again at once, so the next one is claimed only with a tick
    private void ask(boolean onTick) {
        if (asking || chunks.hasEnded() || (chunks.version() == 0 && !chunks.isBehind())) {
            return;
        }
        var endedJob = endedJobs.poll();
        boolean mayClaim = (onTick && effects.nowNanos - claimAgainAtNanos >= 0) || (endedJob != null && endedJob.getCopiedCount() > 0);
        var follow = FollowMap.newBuilder().setWantsMap(chunks.isBehind()).addAllSlowDevices(slowDevices())
                .addAllVerified(chunks.takeVerified()).addAllDamaged(chunks.takeDamage()).addAllSalvage(chunks.takeSalvage())
                .addAllVerifying(chunks.takeVerifying());
        if (follow.getWantsMap()) {
            follow.setMapPosition(pages.position());
        }
        if (endedJob != null) {
            follow.setEnded(endedJob);
            heldJobs.remove(endedJob.getId());
        }
        if (mayClaim && chunks.look(map -> hasWork(map) && heldJobs.size() < jobsMax.applyAsInt(map))) {
            follow.setClaimsJob(true).addAllHeldJobs(heldJobs);
        }
        long settled = chunks.settledVersion();
        var reports = chunks.reports();
        if (follow.build().equals(FollowMap.getDefaultInstance()) && reports.isEmpty() && settled == toldVersion
                && session.term() == toldTerm && !rounds.needsServer()) {
            return;
        }
        asking = true;
        rounds.addTo(follow);
        toldVersion = settled;
        toldTerm = session.term();
        session.ask(ServerRequest.newBuilder().setFollowMap(follow.setSettledVersion(settled)
                .setVerifies(true)).addAllWrites(reports), this::answered);
    }

    private static boolean hasWork(ChunkMap map) {
        return map.missing().keySet().stream().anyMatch(map::isIn);
    }

    private List<Integer> slowDevices() {
        return io.waits().stream().filter(wait -> effects.nowNanos - wait.sinceNanos() > SLOW_AFTER.toNanos())
                .flatMap(wait -> wait.devices().stream()).map(VolumeDevice::getNr).distinct().toList();
    }

    private void answered(ServerReply reply) {
        asking = false;
        if (reply.getMapFollowed().getSparesClient()) {
            claimAgainAtNanos = effects.nowNanos + SPARED_FOR.toNanos();
        }
        reply.getMapFollowed().getHealingList().forEach(this::noteHealing);
        // A server of version 0.8 answers a further claim with the job that the mount holds.
        if (reply.getMapFollowed().hasJob() && !chunks.hasEnded() && heldJobs.add(reply.getMapFollowed().getJob().getId())) {
            effects.add(new MountEffect.Copy(reply.getMapFollowed().getJob(), session.term()));
        }
        if (chunks.isBehind() || !endedJobs.isEmpty()) {
            ask(false);
        }
    }

    private void noteHealing(CopyBlocks bad) {
        var copy = Copy.of(bad.getCopy());
        var blocks = Extent.of(bad.getBlocksList());
        meters.healed(copy.space(), Extent.blocks(blocks));
        var device = chunks.look(map -> map.device(copy.device()));
        LOG.warn("{} has {} bad blocks of {}, the first at byte {}; they are rewritten from a good copy",
                device != null && ChunkMap.isOwned(device) ? ChunkIo.describe(device) : "the " + copy.space().word() + " device",
                Extent.blocks(blocks), copy.space().word(), copy.byteOffset(blocks.getFirst().start()));
    }

    Optional<MountStatus.Wait> waiting(long nowNanos) {
        var waits = io.waits();
        return waits.stream().findFirst().map(longest -> new MountStatus.Wait("a transfer", longest.what(), waits.size(),
                Duration.ofNanos(nowNanos - longest.sinceNanos())));
    }
}
