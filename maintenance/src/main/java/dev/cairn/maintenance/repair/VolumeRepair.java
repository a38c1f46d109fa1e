package dev.cairn.maintenance.repair;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.block.Formats;
import dev.cairn.filesystem.repair.AffectedFile;
import dev.cairn.filesystem.repair.Repair;
import dev.cairn.filesystem.values.Time;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.RunRef;
import dev.cairn.proto.ServerEvent;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.io.ChunkIo;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.Copy;
import dev.cairn.tier.restore.TierCatalogues;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.ScratchFile;
import dev.cairn.transaction.CommittedItems;
import dev.cairn.transaction.SnapshotTx;
import dev.cairn.transaction.run.RunScrub;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;

/// The repair of a stopped volume: planned when it is made, which only reads the devices, and carried out by [#apply].
public final class VolumeRepair implements AutoCloseable {
    /// Makes a state the volume's.
    @FunctionalInterface
    public interface Journal {
        /// @return the state as it is recorded
        ServerState replace(ServerState state) throws IOException;
    }

    /// What a repair does about the catalogues of the volume's tiers, if it needs them.
    public enum Tiers { REQUIRED, IF_REACHABLE, LEFT_OUT }

    /// @param scratch  a directory for temporary files
    /// @param uid      of the user who gets the files whose owner is lost
    /// @param trustsOlder see [Repair.Settings]
    /// @param progress hears what is being done
    public record Options(Path scratch, Tiers tiers, int uid, int gid, boolean trustsOlder, Consumer<String> progress) {}

    /// The volume as a repair would leave it, on overlays of all devices, which the receiver closes.
    public record Preview(ServerState state, Map<Integer, OverlayDevice> devices) implements AutoCloseable {
        @Override
        public void close() {
            devices.values().forEach(OverlayDevice::close);
        }
    }

    private final ServerState recorded;
    private final ServerState state;
    private final Map<Integer, BlockDevice> devices;
    private final BlockDevice data;
    private final Options options;
    private final StoredRuns stored;
    private final ScratchFile scratch;
    private final List<String> warnings = new ArrayList<>();
    private List<RunScrub.Verified> damaged;
    private Repair plan;

    private VolumeRepair(ServerState recorded, Map<Integer, BlockDevice> devices, Options options) throws IOException {
        this.recorded = recorded;
        this.devices = devices;
        data = ChunkIo.of(recorded.chunks(), devices).device(Role.DATA);
        this.options = options;
        state = RepairedState.stopped(recorded);
        stored = new StoredRuns(space(state, devices), state.geometry().getFsid());
        scratch = new ScratchFile(options.scratch);
    }

    /// Many machines keep /tmp in memory. A temporary directory that the operator has chosen stays.
    public static Path defaultScratch() {
        var temporary = Path.of(System.getProperty("java.io.tmpdir"));
        return temporary.equals(Path.of("/tmp")) && Files.isWritable(Catalogue.SCRATCH) ? Catalogue.SCRATCH : temporary;
    }

    public static VolumeRepair plan(ServerState recorded, Map<Integer, BlockDevice> devices, Options options) throws IOException {
        var repair = new VolumeRepair(recorded, devices, options);
        try {
            repair.plan();
            return repair;
        } catch (IOException | RuntimeException e) {
            repair.close();
            if (e instanceof UncheckedIOException || e instanceof CommittedItems.Unreadable || e instanceof Repair.Failed) {
                throw new IOException(e.getMessage(), e);
            }
            throw e;
        }
    }

    /// The metadata space with its copies.
    private static BlockDevice space(ServerState of, Map<Integer, ? extends BlockDevice> devices) {
        return ChunkIo.of(of.chunks(), devices).device(Role.METADATA);
    }

    private void plan() throws IOException {
        damaged = stored.damagedBlocks(state, Integer.MAX_VALUE,
                count -> options.progress.accept("verifying metadata: %d blocks".formatted(count)));
        if (planWithTiersOf(stored.items(state.manifest()))) {
            return;
        }
        // The damage has hit the tiers' own files, which the first plan may have restored.
        try (Preview first = preview()) {
            if (!planWithTiersOf(new StoredRuns(space(first.state, first.devices), state.geometry().getFsid())
                    .items(first.state.manifest()))) {
                warnings.add("the files in .cairn/tiers are damaged, so a tier's catalogue may have been left out");
            }
        }
    }

    /// @return false when the policies of the tiers were needed and could not be read
    private boolean planWithTiersOf(CommittedItems policies) throws IOException {
        List<Repair.Snapshot> snapshots = state.snapshots().all().map(info -> new Repair.Snapshot(info.getName(), info.getCreatedSeconds(),
                info.getSeq(), stored.items(state.snapshots().manifest(info.getNr())))).toList();
        warnings.clear();
        try (var catalogues = new TierCatalogues(new SnapshotTx(policies, 0, data, state.report(), 0, state.format()),
                state.geometry().getFsid(), options.scratch, options.progress, this::unreachable)) {
            var sources = new Repair.Sources(data, snapshots, ino -> options.tiers == Tiers.LEFT_OUT ? List.of() : catalogues.find(ino));
            plan = Repair.plan(stored.items(state.manifest()), new ServerAccount(state), sources, scratch,
                    new Repair.Settings(state.seqEnd(), state.nextInodeGroup(), Time.now(), options.uid, options.gid, options.trustsOlder),
                    options.progress);
            return !catalogues.policiesAreDamaged();
        }
    }

    private void unreachable(String tier, IOException why) {
        String what = "the catalogue of tier %s cannot be read: %s".formatted(tier, why.getMessage());
        if (options.tiers == Tiers.REQUIRED) {
            throw new UncheckedIOException(what + "; it may have what the volume has lost, but --without-tiers goes on without it", why);
        }
        warnings.add(what);
    }

    private List<RunRef> damagedRuns() {
        return state.manifest().getRunsList().stream()
                .filter(run -> run.getLostItems() > 0 || damaged.stream().anyMatch(block -> StoredRuns.has(run, block))).toList();
    }

    public boolean isNeeded() {
        return !problems().isEmpty();
    }

    /// What is wrong with the volume, a sentence each.
    public List<String> problems() {
        var problems = new ArrayList<String>();
        StoredRuns.usedBy(state.manifest(), damaged).forEach(block -> problems.add(block.damage()));
        try {
            recorded.verify();
        } catch (IllegalStateException e) {
            problems.add(e.getMessage());
        }
        if (plan.hasLosses()) {
            problems.add("items of the volume are lost");
            return problems;
        }
        problems.addAll(plan.before().problems());
        if (plan.before().count() > plan.before().problems().size()) {
            problems.add("... and %d more".formatted(plan.before().count() - plan.before().problems().size()));
        }
        if (problems.isEmpty() && (plan.changesAnything() || !damagedRuns().isEmpty())) {
            problems.add("some runs still have marks of earlier damage, or items of format 1");
        }
        return problems;
    }

    /// What the user should know beside the affected files.
    public List<String> notes() {
        var notes = new ArrayList<>(warnings);
        notes.addAll(stored.snapshotLosses(state, damaged));
        notes.addAll(stored.copyNotes());
        long gone = -plan.after().missing().inodes();
        if (gone > 0 && plan.hasLosses()) {
            notes.add("the number of files falls by %d".formatted(gone));
        }
        recorded.mounts().values().stream().filter(mount -> mount.served || recorded.writers().size() > 1).forEach(mount ->
                notes.add("the mount of node %s was not unmounted; its node must have ended before the volume starts again"
                        .formatted(mount.nodeId)));
        return notes;
    }

    /// How much the repaired volume has, as a check counts it.
    public Map<String, Long> checked() {
        return plan.after().checked();
    }

    public void forEachAffected(Consumer<AffectedFile> visitor) {
        plan.forEachAffected(visitor);
    }

    /// Writes the repair to the metadata device.
    ///
    /// @return the repaired state
    public ServerState apply(Journal journal) throws IOException {
        return new RepairedState(state, plan, stored, space(state, devices), journal, options.progress).write(damagedRuns());
    }

    /// Writes the repair to an overlay. That is larger than the device, so it never lacks room.
    public Preview preview() throws IOException {
        Preview before = unrepaired(recorded, devices, options.scratch);
        try {
            return !isNeeded() ? before : new Preview(new RepairedState(before.state, plan, stored, space(before.state, before.devices),
                    next -> next, options.progress).write(damagedRuns()), before.devices);
        } catch (IOException | RuntimeException e) {
            before.close();
            throw e;
        }
    }

    /// The volume as it is, on overlays: for one that cannot be repaired. The metadata space doubles behind the first device's end.
    public static Preview unrepaired(ServerState recorded, Map<Integer, BlockDevice> devices, Path scratch) throws IOException {
        var first = recorded.chunks().devices().iterator().next();
        long blocks = recorded.geometry().getMetadataBlocks();
        long endBlock = Math.max(blocks, Math.ceilDiv(first.getEndByte() + first.getJournalBytes(), Role.METADATA.blockBytes()));
        var added = Copy.at(Role.METADATA, blocks, first.getNr(), endBlock * Role.METADATA.blockBytes());
        var overlays = new HashMap<Integer, OverlayDevice>();
        for (var entry : devices.entrySet()) {
            var device = entry.getValue();
            long grown = entry.getKey() == added.device() ? added.byteOffset(2 * blocks) / device.blockBytes() : 0;
            overlays.put(entry.getKey(), new OverlayDevice(device, Math.max(device.blocks(), grown), scratch));
        }
        return new Preview(withFormat4(RepairedState.stopped(recorded), 2 * blocks, added), overlays);
    }

    private static ServerState withFormat4(ServerState state, long metadataBlocks, Copy place) {
        ServerState copy = ServerState.restore(state.snapshot());
        copy.apply(ServerEvent.newBuilder().setNr(copy.eventNr() + 1).setVolumeGrown(ServerEvent.VolumeGrown.newBuilder()
                .setMetadataBlocks(metadataBlocks).setDataBlocks(state.geometry().getDataBlocks())).build());
        copy.apply(ServerEvent.newBuilder().setNr(copy.eventNr() + 1)
                .setFormatRaised(ServerEvent.FormatRaised.newBuilder().setFormat(Math.max(state.format(), Formats.V4))).build());
        // The added blocks are only in the overlay, so one copy is enough.
        if (copy.chunks().version() > 0) {
            long formerEnd = state.geometry().getMetadataBlocks();
            var added = new Chunk(Role.METADATA, new Extent(formerEnd, metadataBlocks - formerEnd), List.of(place), List.of());
            copy.apply(ServerEvent.newBuilder().setNr(copy.eventNr() + 1).setChunkMapChanged(
                    ChunkMapDelta.newBuilder().setVersion(copy.chunks().version() + 1).addChunks(added.toMessage())).build());
        }
        return copy;
    }

    @Override
    public void close() {
        scratch.close();
    }
}
