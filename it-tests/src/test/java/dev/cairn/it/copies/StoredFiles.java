package dev.cairn.it.copies;

import static dev.cairn.it.copies.Block.DATA_CELLS;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.VolumeCheck;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.data.FileData;
import dev.cairn.it.copies.Violation.Kind;
import dev.cairn.maintenance.repair.ServerAccount;
import dev.cairn.proto.Manifest;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.io.ChunkIo;
import dev.cairn.replication.map.ChunkAudit;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.transaction.CommittedItems;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.SnapshotTx;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.BiConsumer;
import java.util.function.Predicate;
import java.util.stream.Stream;

/// Reads the files of one state of the journal from the disks as they are now, with the real file system. It takes no simulated time.
final class StoredFiles {
    private final ClusterHistory world;
    private final ServerState state;
    private final ChunkIo metadataIo;
    private final ChunkIo dataIo;
    private final SnapshotTx view;

    StoredFiles(ClusterHistory world, ServerState state) {
        this(world, state, List.of());
    }

    StoredFiles(ClusterHistory world, ServerState state, List<Disk> lost) {
        this(world, state, lost, lost);
    }

    StoredFiles(ClusterHistory world, ServerState state, List<Disk> lostForMetadata, List<Disk> lostForData) {
        this.world = world;
        this.state = state;
        metadataIo = without(lostForMetadata);
        dataIo = without(lostForData);
        view = open(state.manifest());
    }

    private ChunkIo without(List<Disk> lost) {
        var map = state.chunks().toMessage().toBuilder();
        var media = new HashMap<Integer, BlockDevice>();
        for (var device : map.getDevicesBuilderList()) {
            var disk = world.disk(device.getUuid());
            device.setOut(lost.contains(disk));
            media.put(device.getNr(), disk.direct(disk.cached));
        }
        return ChunkIo.of(ChunkMap.of(map.build()), media);
    }

    SnapshotTx open(Manifest manifest) {
        return new SnapshotTx(new CommittedItems(manifest, metadataIo.device(Role.METADATA), World.FSID, 1 << 20), 0,
                dataIo.device(Role.DATA), state.report(), 0, state.format());
    }

    /// @param excused whether the file at a path may give an error
    void requireReadable(Kind harm, Predicate<String> excused) {
        requireReadable(view, world.ledger.contents(state).files(), harm, excused);
    }

    private void requireReadable(SnapshotTx tx, Map<String, List<Integer>> files, Kind harm, Predicate<String> excused) {
        files.forEach((path, stamps) -> {
            var plan = new DataPlan();
            try {
                FileProgram.planRead(tx, FileProgram.find(tx, path), plan);
                FileProgram.requireContents(world, path, plan, stamps);
            } catch (DeviceException | Errno.Failure | CommittedItems.Unreadable e) {
                if (!excused.test(path)) {
                    throw new Violation(harm, "%s %s of event %d cannot be read: %s".formatted(path, stamps, state.eventNr(), e));
                }
                world.count("files damaged after a warning");
            }
        });
    }

    /// What programs, the change feed and tiers see of these files.
    List<String> attributes(Collection<String> paths) {
        return paths.stream().map(path -> Attributes.get(view, FileProgram.find(view, path))).map(inode ->
                List.of(inode.ino, inode.size, inode.dataVersion, inode.dataSeq, inode.metaSeq, inode.ctimeSec, inode.mtimeSec).toString())
                .toList();
    }

    void requireSnapshots() {
        forEachSnapshot((tx, files) -> requireReadable(tx, files, Kind.SILENT_LOSS, _ -> false));
    }

    private void forEachSnapshot(BiConsumer<SnapshotTx, Map<String, List<Integer>>> action) {
        var table = state.snapshots();
        table.all().forEach(info -> action.accept(open(table.manifest(info.getNr())), world.ledger.snapshots.get(info.getName())));
    }

    /// The written blocks of all files, in the snapshots too.
    List<Block> blocks() {
        var blocks = new LinkedHashSet<Block>();
        addBlocks(view, world.ledger.contents(state).files(), blocks);
        forEachSnapshot((tx, files) -> addBlocks(tx, files, blocks));
        return List.copyOf(blocks);
    }

    private static void addBlocks(SnapshotTx tx, Map<String, List<Integer>> files, Set<Block> blocks) {
        files.forEach((path, stamps) -> FileData.mapExtents(tx, FileProgram.find(tx, path), 0, (logical, place, count, unwritten, _) -> {
            for (int i = 0; i < count && !unwritten; i++) {
                blocks.add(new Block(Role.DATA, place + i,
                        stamps.stream().skip((logical + i) * DATA_CELLS).limit(DATA_CELLS).mapToInt(Integer::intValue).toArray()));
            }
            return true;
        }));
    }

    /// What `cairn check` finds.
    List<String> problems() {
        state.verify();
        try {
            return Stream.concat(ChunkAudit.problems(state.chunks()).stream(),
                    VolumeCheck.run(view.committed(), new ServerAccount(state)).problems().stream()).toList();
        } catch (CommittedItems.Unreadable e) {
            return List.of(e.getMessage());
        }
    }
}
