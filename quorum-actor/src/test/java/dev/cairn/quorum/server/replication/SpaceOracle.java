package dev.cairn.quorum.server.replication;

import static dev.cairn.quorum.server.replication.PlacedVolume.MIB;

import com.google.protobuf.TextFormat;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.ManageCopies;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.replication.planner.Placement;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.IntPredicate;

/// Holds a [SpaceHistory] to the four rules of free space in docs/architecture.md. It goes by `df` and by the answers to orders, and
/// learns whether a rebuild fits by trying it on a copy of the volume.
final class SpaceOracle {
    static final class Violation extends AssertionError {
        private static final long serialVersionUID = 1;

        Violation(String what) {
            super(what);
        }
    }

    /// The planner rounds to 64 KiB on each disk.
    private static final long ROUNDING_BYTES = MIB;
    /// A command says "about", because the planner may leave up to a chunk of each disk unused.
    private static final long CHUNK_BYTES = 16 * MIB;

    private final PlacedVolume volume;
    private final IntPredicate judges;
    private final Set<String> met;
    private final List<String> story = new ArrayList<>();
    private Optional<CopiesReport.Outlook> announced = Optional.empty();
    /// The volume before the present background work. Empty if that work follows a failure or an order that has to move copies.
    private Optional<PlacedVolume> before = Optional.empty();
    private boolean followsDeletion;
    private boolean followsOrder;
    private long freeBytesMin;
    private long metadataBytes;
    private long movedBlocks;

    /// @param judges by its number, whether a rule counts. Rule 0 stands for an exact `df`, and for work that comes to rest
    SpaceOracle(PlacedVolume volume, IntPredicate judges, Set<String> met) {
        this.judges = judges;
        this.volume = volume;
        this.met = met;
    }

    void note(String what) {
        story.add("%s (%d of %d MiB free, %s)".formatted(what, freeBytes() / MIB, volume.totalBytes(Role.DATA) / MIB,
                volume.report().getForecast().getVerdict()));
    }

    void broken(int rule, String what) {
        note(what);
        if (judges.test(rule)) {
            throw new Violation("rule %d: %s, after:\n%s".formatted(rule, what, String.join("\n", story)));
        }
    }

    private long freeBytes() {
        var data = volume.state.report().getData();
        return (data.getTotal() - data.getUsed()) * Role.DATA.blockBytes();
    }

    private long metadataBytes() {
        return volume.map.chunks(Role.METADATA).stream().mapToLong(chunk -> chunk.bytes() * chunk.copies().size()).sum();
    }

    /// Whether copies have to be made, because a disk has died or an operator has asked for them.
    private boolean awaitsCopies() {
        var report = volume.report();
        return report.getUnderprotectedBytes() > 0 || report.getLacksRoom() || report.hasUnconvertedBytes() || report.getDevicesList()
                .stream().anyMatch(one -> (one.getDevice().getOut() || one.getDevice().getRemoving()) && one.getPlacedBytes() > 0);
    }

    // ---- events

    void delete(String what, Runnable deletion) {
        long freeBytes = freeBytes();
        deletion.run();
        note("deleting " + what);
        followsDeletion = true;
        freeBytesMin = freeBytes;
    }

    /// Programs get exactly what `df` shows.
    void write(double part) {
        var data = volume.state.report().getData();
        long wantedBlocks = (long) (part * data.getFree());
        long written = volume.write(part == 1 ? Long.MAX_VALUE : wantedBlocks);
        note("writing");
        if (written < wantedBlocks || written > data.getTotal() - data.getUsed()) {
            broken(0, "df has shown %d free blocks, and %d were written".formatted(data.getFree(), written));
        }
    }

    void forgetSize(String why) {
        announced = Optional.empty();
        note(why);
    }

    void order(ManageCopies.Builder dryRun, ManageCopies.Builder order) {
        long version = volume.map.version();
        var tried = volume.order(dryRun);
        if (volume.map.version() != version) {
            broken(4, "a dry run has changed the map");
        }
        var done = volume.order(order);
        note(TextFormat.printer().emittingSingleLine(true).printToString(order) + done.getRefused().getWhy());
        if (tried.hasRefused() != done.hasRefused()
                || tried.getCopiesReport().getOutlook().getDataBytes() != done.getCopiesReport().getOutlook().getDataBytes()) {
            broken(4, "the dry run and the real run announce different sizes");
        }
        if (!done.hasRefused()) {
            // Metadata that waits for room will take more than a command can know, because its own reserve grows with it.
            announced = Optional.of(done.getCopiesReport().getOutlook()).filter(_ -> !Placement.isMetadataTight(volume.state.pools()));
            followsOrder = true;
        }
    }

    // ---- background work

    void beginBackgroundWork() {
        // The next tick may already grow the metadata, and the size follows only with the tick after that.
        metadataBytes = metadataBytes();
        if (!followsDeletion) {
            // The reserve follows an order or the metadata within a tick.
            volume.tick();
            freeBytesMin = freeBytes();
        }
        movedBlocks = 0;
        before = Optional.of(volume).filter(_ -> !awaitsCopies()).map(PlacedVolume::fork);
    }

    void moved(long blocks, long twiceBlocks) {
        movedBlocks += blocks;
        freeBytesMin -= twiceBlocks * Role.DATA.blockBytes();
        if (twiceBlocks > 0) {
            note("draining");
            boolean reserves = volume.map.policy().getReservedDisks() > 0;
            if (!reserves && !awaitsCopies()) {
                broken(2, "%d blocks are stored twice, without a reserve or a rebuild".formatted(twiceBlocks));
            }
            met.add(reserves ? "draining for a reserve" : "draining for a rebuild");
        }
    }

    void endBackgroundWork() {
        long grownBytes = metadataBytes() - metadataBytes;
        // With parity, the disk that has got the metadata limits all others.
        if (before.isPresent() && !followsOrder && freeBytes() < freeBytesMin - Math.max(0, 2 * grownBytes) - ROUNDING_BYTES) {
            broken(followsDeletion ? 1 : 2, "%d MiB should have stayed free".formatted(freeBytesMin / MIB));
        }
        if (judges.test(3) && movedBlocks > 0 && grownBytes <= 0) {
            before.ifPresent(this::requireRebuildsAsBefore);
        }
        if (!awaitsCopies()) {
            announced.ifPresent(this::requireSize);
        }
        followsDeletion = false;
        followsOrder = false;
        note("at rest");
    }

    private void requireRebuildsAsBefore(PlacedVolume former) {
        var working = volume.map.devices().stream().filter(device -> !device.getOut()).map(VolumeDevice::getNr).toList();
        int nr = working.get(story.size() % working.size());
        met.add("tried rebuilds");
        if (!rebuilds(volume.fork(), nr) && rebuilds(former, nr)) {
            broken(3, "device %d can no longer be rebuilt".formatted(nr));
        }
    }

    /// No mount compacts there, as if a lasting snapshot had just been made.
    private static boolean rebuilds(PlacedVolume fork, int nr) {
        fork.setOut(nr, true);
        fork.settle();
        return fork.report().getUnderprotectedBytes() == 0;
    }

    /// Files that have outgrown the limit make the size fall further when they are deleted, and the command has said how far.
    private void requireSize(CopiesReport.Outlook outlook) {
        long bytes = volume.totalBytes(Role.DATA);
        met.add(outlook.getDataLimitBytes() < outlook.getDataBytes() ? "outgrown limits" : "announced sizes");
        if (bytes < outlook.getDataLimitBytes() - CHUNK_BYTES * volume.map.devices().size()
                || bytes > outlook.getDataBytes() + 2 * CHUNK_BYTES) {
            broken(4, "the command has announced %d MiB".formatted(outlook.getDataBytes() / MIB));
        }
    }
}
