package dev.cairn.it.copies;

import dev.cairn.block.DeviceException;
import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.Checksums;
import dev.cairn.filesystem.Extents;
import dev.cairn.filesystem.Inodes;
import dev.cairn.filesystem.Mapping;
import dev.cairn.filesystem.UncheckedNote;
import dev.cairn.filesystem.data.DataIo;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.data.Preallocation;
import dev.cairn.filesystem.data.WholeBlocks;
import dev.cairn.filesystem.data.Writes;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.names.Orphans;
import dev.cairn.filesystem.values.Creator;
import dev.cairn.filesystem.values.Outcome;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.mount.Operation.Hold;
import java.lang.foreign.Arena;
import java.util.List;
import java.util.stream.LongStream;

/// One restore of one file, by the steps of `RestoreExecutor`: take whole blocks back into a temporary file, copy the rest, rename.
final class SimulatedRestore {
    private final RestoreHistory world;
    private final FileProgram program;
    private final RealMount mount;
    private final long rid;
    private final int snapshotNr;
    private final List<Integer> stamps;
    private final WholeBlocks page;
    private final String temporary;
    private List<Mapping> taken = List.of();
    private long ino;

    SimulatedRestore(RestoreHistory world, Machine machine, SnapshotInfo snapshot, String path) {
        this.world = world;
        program = machine.program;
        mount = machine.mount;
        rid = mount.rid();
        snapshotNr = snapshot.getNr();
        stamps = world.ledger.snapshots.get(snapshot.getName()).get(path);
        temporary = "d" + machine.nr + "/temporary";
        var saved = world.open(snapshot);
        long savedIno = FileProgram.find(saved, path);
        page = world.omits(Omission.RESTORE_COPIES_PARTIAL_BLOCKS) ? withPartialBlocks(saved, savedIno)
                : WholeBlocks.of(saved, savedIno, 0);
    }

    private static WholeBlocks withPartialBlocks(ReadTx saved, long savedIno) {
        var file = Attributes.get(saved, savedIno);
        return new WholeBlocks(file.size, LongStream.range(0, Extents.blocks(file.size)).mapToObj(block -> new WholeBlocks.Stretch(
                Extents.at(saved, file, block).slice(block, block + 1), Checksums.get(saved, savedIno, block, block + 1))).toList(), 0);
    }

    /// Returns how many whole blocks it has had to copy.
    long restoreAs(String path) throws DeviceException {
        makeTemporary();
        program.run(Hold.ALLOCATE, null, this::takeBack, () -> taken.forEach(_ -> world.count("extents taken back")));
        long copied = 0;
        for (long block : LongStream.range(0, Extents.blocks(page.fileBytes())).toArray()) {
            if (taken.stream().noneMatch(extent -> extent.first() <= block && block < extent.end())) {
                copied += copy(block) / Sizes.BLOCK_BYTES;
            }
        }
        program.onFile(path, tx -> {
            requireSameMount();
            remove(tx, path);
            Namespace.rename(tx, program.directory(tx, temporary), FileProgram.name(temporary), program.directory(tx, path),
                    FileProgram.name(path), 0, Creator.ROOT, program.now());
        }, () -> program.changed(path, stamps));
        return copied;
    }

    /// The operation fails when it has its claim, as it does beyond a quota.
    void abandon() {
        makeTemporary();
        var error = mount.run(Hold.ALLOCATE, null, tx -> {
            takeBack(tx);
            throw Errno.EDQUOT.failure();
        }, () -> {});
        if (error != Errno.EDQUOT) {
            throw error.failure();
        }
        taken.forEach(_ -> world.count("extents abandoned"));
    }

    private void takeBack(Tx tx) {
        requireSameMount();
        taken = page.giveTo(tx, snapshotNr, ino, 0, program.now());
        // Version 0.9 sets no note, so only the server keeps a verification from missing its blocks.
        if (snapshotNr % 2 == 1 || world.omits(Omission.RESTORE_RESTARTS_VERIFICATION)) {
            UncheckedNote.remove(tx, ino, Long.MAX_VALUE);
        }
    }

    /// The bridge tells a program of the changes that an eviction has lost.
    private void requireSameMount() {
        if (rid != mount.rid()) {
            throw Errno.EIO.failure();
        }
    }

    private void makeTemporary() {
        program.run(Hold.ALLOCATE, null, tx -> {
            long directory = program.directory(tx, temporary);
            remove(tx, temporary);
            var file = Namespace.create(tx, directory, FileProgram.name(temporary), 0100644, Creator.ROOT, program.now());
            Attributes.extend(tx, file, page.fileBytes());
            Inodes.storeContents(tx, file);
            ino = file.ino;
        }, () -> {});
    }

    private void remove(Tx tx, String path) {
        long found = FileProgram.find(tx, path);
        if (found != 0) {
            Namespace.unlink(tx, program.directory(tx, path), FileProgram.name(path), program.now());
            for (long from = 0; from != Outcome.STEPS_DONE; ) {
                from = Orphans.deleteStep(tx, found, from);
            }
        }
    }

    /// Returns the bytes that the block has.
    private long copy(long block) throws DeviceException {
        int[] cells = stamps.stream().skip(block * Block.DATA_CELLS).limit(Block.DATA_CELLS).mapToInt(Integer::intValue).toArray();
        var memory = Arena.ofAuto().allocate((long) cells.length * Block.CELL_BYTES, Sizes.BLOCK_BYTES);
        world.cells.fill(memory, cells, 0);
        var plan = new DataPlan();
        try {
            program.run(Hold.ALLOCATE, null, tx -> {
                requireSameMount();
                Writes.plan(tx, ino, block * Sizes.BLOCK_BYTES, memory.byteSize(), plan, Preallocation.DEFAULT);
            }, () -> {});
            DataIo.write(plan, memory);
            program.run(Hold.MODIFY, plan.pin(), tx -> Writes.finish(tx, plan, program.now(), null), () -> {});
            return memory.byteSize();
        } catch (DeviceException e) {
            program.run(Hold.MODIFY, plan.pin(), tx -> Writes.abandon(tx, plan), () -> {});
            throw e;
        } finally {
            plan.release();
        }
    }
}
