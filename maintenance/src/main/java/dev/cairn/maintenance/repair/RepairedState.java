package dev.cairn.maintenance.repair;

import com.google.protobuf.ByteString;
import dev.cairn.allocator.ExtentSet;
import dev.cairn.allocator.HolderId;
import dev.cairn.allocator.SpacePools;
import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.filesystem.SummaryRule;
import dev.cairn.filesystem.repair.Repair;
import dev.cairn.proto.Manifest;
import dev.cairn.proto.RunRef;
import dev.cairn.proto.ServerEvent;
import dev.cairn.quorum.state.Runs;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.transaction.items.Cursor;
import dev.cairn.transaction.items.Item;
import dev.cairn.transaction.items.Key;
import dev.cairn.transaction.run.RunWriter;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.Supplier;

/// Writes the plan of a repair to free metadata blocks, and makes the server's state that refers to them.
final class RepairedState {
    private static final int EXTENTS_MAX = 256;
    private static final HolderId WRITER = HolderId.job(0);

    /// The free blocks do not hold the next run.
    private static final class NoRoom extends IOException {
        private static final long serialVersionUID = 1;

        NoRoom() {
            super("the metadata device has no room for the repair; enlarge it, mount the volume and run 'cairn resize DIR', "
                    + "or copy the files out with the mount option rescue");
        }
    }

    private final Repair plan;
    private final StoredRuns stored;
    private final BlockDevice target;
    private final VolumeRepair.Journal journal;
    private final Consumer<String> progress;
    /// Its pools are kept up to date. Its manifest and its seqs are those of the last step.
    private ServerState state;
    private final List<RunRef> runs;
    /// Their blocks become free with the next step.
    private final List<RunRef> replaced = new ArrayList<>();
    private long nextRunId;

    /// @param stopped from [#stopped]; the seq of the plan is its next one
    /// @param stored  reads the volume that was planned for
    /// @param target  the metadata space, which writes all copies
    RepairedState(ServerState stopped, Repair plan, StoredRuns stored, BlockDevice target, VolumeRepair.Journal journal,
            Consumer<String> progress) {
        this.plan = plan;
        this.stored = stored;
        this.target = target;
        this.journal = journal;
        this.progress = progress;
        state = withoutKept(stopped, plan.ownedData());
        runs = new ArrayList<>(stopped.manifest().getRunsList());
        nextRunId = stopped.seqEnd() + 1;
    }

    /// A copy of the state without mounts and merge jobs, whose free metadata blocks are exactly those that nothing else has.
    static ServerState stopped(ServerState recorded) {
        ServerState state = ServerState.restore(recorded.snapshot());
        for (long rid : recorded.mounts().keySet()) {
            state.apply(ServerEvent.newBuilder().setNr(state.eventNr() + 1).setMountGone(
                    ServerEvent.MountGone.newBuilder().setRid(rid).setCause(ServerEvent.MountGone.Cause.PROCESS_ENDED)).build());
        }
        var geometry = state.geometry();
        var avail = new ExtentSet(List.of(new Extent(geometry.getMetadataFirst(),
                geometry.getMetadataBlocks() - geometry.getMetadataFirst())));
        state.manifest().getRunsList().forEach(run -> Runs.liveBlocks(run).forEach(blocks -> avail.removeWithin(blocks)));
        state.pools().metadataSnapshots().kept().toList().forEach(blocks -> avail.removeWithin(blocks));
        state.journalBlocks().toList().forEach(blocks -> avail.removeWithin(blocks));
        state.pools().unplaced(Role.METADATA).toList().forEach(blocks -> avail.removeWithin(blocks));
        var freed = new ExtentSet();
        state.pools().metadataFreed().toList().forEach(blocks -> avail.removeWithin(blocks).forEach(freed::add));
        return ServerState.restore(state.snapshot().toBuilder().setEventNr(recorded.eventNr()).setMetadataAvail(encode(avail))
                .setMetadataFreed(encode(freed)).clearRoundRunIds().build());
    }

    private static ByteString encode(ExtentSet set) {
        return ByteString.copyFrom(set.encode());
    }

    /// A copy in which no snapshot alone keeps a data block that a live file has.
    private static ServerState withoutKept(ServerState state, ExtentSet owned) {
        var snapshot = state.snapshot().toBuilder();
        for (int i = 0; i < state.snapshots().count() && !owned.isEmpty(); i++) {
            var blocks = snapshot.getVolumeSnapshotsBuilder().getSnapshotsBuilder(i).getDataBuilder();
            ExtentSet died = ExtentSet.decode(blocks.getDied().toByteArray());
            owned.toList().forEach(extent -> died.removeWithin(extent));
            blocks.setDied(encode(died));
        }
        return ServerState.restore(snapshot.build());
    }

    /// @param damaged the runs that have damaged blocks or lost items
    /// @return the last state that the journal has got
    ServerState write(List<RunRef> damaged) throws IOException {
        correctAccount();
        progress.accept("writing the corrections");
        Item[] correction = {null};
        List<RunRef> logs = write(() -> correction[0] = plan.correctionFrom(correction[0] == null ? Key.MIN : correction[0].key().next()),
                0, 0);
        runs.addAll((int) runs.stream().filter(run -> run.getLevel() == 0).count(), logs);
        for (RunRef run : damaged) {
            progress.accept("rewriting damaged runs: %d of %d".formatted(damaged.indexOf(run) + 1, damaged.size()));
            try {
                rewrite(run);
            } catch (NoRoom e) {
                if (replaced.isEmpty()) {
                    throw e;
                }
                commit();
                rewrite(run);
            }
        }
        commit();
        return state;
    }

    private void correctAccount() {
        SpacePools pools = state.pools();
        pools.join(WRITER);
        for (Extent owned : plan.ownedData().toList()) {
            for (Extent free : pools.dataFree().within(owned.start(), owned.end(), Integer.MAX_VALUE)) {
                pools.grant(WRITER, List.of(), List.of(free));
                pools.useData(WRITER, free);
            }
        }
        plan.leakedData().toList().forEach(blocks -> pools.freeDataInto(WRITER, blocks));
        pools.giveBack(WRITER);
        state.totals().add(plan.after().missing().messages());
    }

    /// The corrections override each lost item and whatever lies below a gap, so the new run needs no marks.
    private void rewrite(RunRef run) throws IOException {
        var all = stored.items(run).scan(Key.MIN, Key.MAX).withLost().withDeletions();
        List<RunRef> sound = write(() -> {
            while (all.next()) {
                if (!all.lost()) {
                    return new Item(all.key(), all.seq(), all.value());
                }
            }
            return null;
        }, run.getOwnerRid(), run.getLevel());
        int at = runs.indexOf(run);
        runs.remove(at);
        runs.addAll(at, sound);
        replaced.add(run);
    }

    /// Writes items to as many runs as they need. Their blocks are taken from the pools only when all are written.
    ///
    /// @param items gives them in order, and then null
    private List<RunRef> write(Supplier<Item> items, long ownerRid, int level) throws IOException {
        SpacePools pools = state.pools();
        var free = new ExtentSet(pools.metadataAvail().toList());
        pools.metadataFreed().forEach(free::add);
        var written = new ArrayList<RunRef>();
        for (Item item = items.get(); item != null; ) {
            List<Extent> space = free.take(pools.policy().mergeJobBlocks(), EXTENTS_MAX);
            if (space.isEmpty()) {
                throw new NoRoom();
            }
            try (var writer = new RunWriter(target, state.geometry().getFsid(), nextRunId++, space, SummaryRule.INSTANCE)) {
                for (; item != null && writer.fits(item.deleted() ? 0 : item.value().length); item = items.get()) {
                    writer.add(item.key(), item.seq(), item.value());
                }
                if (writer.items() == 0) {
                    throw new NoRoom();
                }
                written.add(writer.finish(ownerRid, level));
            }
            space.forEach(free::add);
            Runs.liveBlocks(written.getLast()).forEach(free::remove);
        }
        pools.join(WRITER);
        for (Extent blocks : written.stream().flatMap(run -> Runs.liveBlocks(run).stream()).toList()) {
            pools.grant(WRITER, pools.metadataAvail().within(blocks.start(), blocks.end(), Integer.MAX_VALUE), List.of());
            pools.grant(WRITER, pools.metadataFreed().within(blocks.start(), blocks.end(), Integer.MAX_VALUE), List.of());
            pools.useMetadata(WRITER, blocks);
        }
        pools.giveBack(WRITER);
        return written;
    }

    private void commit() throws IOException {
        replaced.forEach(run -> Runs.liveBlocks(run).forEach(state.pools()::freeMetadata));
        replaced.clear();
        Manifest manifest = Manifest.newBuilder().setVersion(state.manifest().getVersion() + 1).addAllRuns(runs).build();
        ServerState next = ServerState.restore(state.snapshot().toBuilder().setManifest(manifest).setSeqEnd(nextRunId)
                .setNextInodeGroup(plan.freeInodeGroup()).build());
        next.verify();
        target.flush();
        requirePlanned(manifest);
        state = journal.replace(next);
    }

    private void requirePlanned(Manifest manifest) throws IOException {
        progress.accept("verifying what was written");
        Cursor written = new StoredRuns(target, state.geometry().getFsid()).items(manifest).scan(Key.MIN, Key.MAX).withLost();
        Cursor planned = plan.items().scan(Key.MIN, Key.MAX);
        while (planned.next()) {
            if (!written.next() || written.lost() || !written.key().equals(planned.key())
                    || !Arrays.equals(written.value(), planned.value())) {
                throw notPlanned(planned.key());
            }
        }
        if (written.next()) {
            throw notPlanned(written.key());
        }
    }

    private IOException notPlanned(Key key) {
        return new IOException("%s does not return what the repair has written, at item %s; check the device and repair again"
                .formatted(target.name(), key));
    }
}
