package dev.cairn.it.copies;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.chunks.ChunkAudit;
import dev.cairn.chunks.ChunkIo;
import dev.cairn.chunks.ChunkMap;
import dev.cairn.filesystem.VolumeCheck;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.it.copies.Violation.Kind;
import dev.cairn.maintenance.repair.ServerAccount;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.transaction.CommittedItems;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.SnapshotTx;
import java.util.HashMap;
import java.util.List;
import java.util.function.Predicate;
import java.util.stream.Stream;

/// Reads the files of one state of the journal from the disks as they are now, with the real file system. It takes no simulated time.
final class StoredFiles {
    private final ClusterHistory world;
    private final ServerState state;
    private final SnapshotTx view;

    StoredFiles(ClusterHistory world, ServerState state) {
        this.world = world;
        this.state = state;
        var map = state.chunks().toMessage().toBuilder();
        var media = new HashMap<Integer, BlockDevice>();
        for (var device : map.getDevicesBuilderList()) {
            var disk = world.disk(device.setOut(false).getUuid());
            media.put(device.getNr(), disk.direct(disk.cached));
        }
        var io = ChunkIo.of(ChunkMap.of(map.build()), media);
        view = new SnapshotTx(new CommittedItems(state.manifest(), io.device(Role.METADATA), World.FSID, 1 << 20), 0, io.device(Role.DATA),
                state.report(), 0, state.format());
    }

    /// @param excused whether the file at a path may give an error
    void requireReadable(Kind harm, Predicate<String> excused) {
        world.ledger.contents(state).files().forEach((path, stamps) -> {
            var plan = new DataPlan();
            try {
                FileProgram.planRead(view, FileProgram.find(view, path), plan);
                FileProgram.requireContents(world, path, plan, stamps);
            } catch (DeviceException | Errno.Failure | CommittedItems.Unreadable e) {
                if (!excused.test(path)) {
                    throw new Violation(harm, "%s %s of event %d cannot be read: %s".formatted(path, stamps, state.eventNr(), e));
                }
                world.count("files damaged after a warning");
            }
        });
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
