package dev.cairn.node.member;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.DeviceLayer;
import dev.cairn.block.DeviceOperation;
import dev.cairn.block.Disk;
import dev.cairn.block.Extent;
import dev.cairn.block.MetadataBlock;
import dev.cairn.filesystem.DataSample;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.journal.JournalArea;
import dev.cairn.quorum.state.Runs;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.io.ChunkIo;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import dev.cairn.replication.map.DeviceTransitions;
import dev.cairn.transaction.CommittedItems;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Tests a guess of which disk is which against what the volume has stored. Writes nothing.
///
/// @param disks by number, those that this machine has
@NullMarked
record DiskProof(ServerState state, Map<Integer, BlockDevice> disks) {
    private static final long CACHE_BYTES = 16 << 20;
    private static final int METADATA_SAMPLES_MAX = 64;

    /// Holds blocks that are read or decoded from this device against the checksums of their files. The sample is empty if it would
    /// need the disks of other machines.
    DataSample sampleData(int nr) throws DeviceException {
        // The copy that lies furthest from its disk's start is the most likely to be whole.
        var metadata = view(Role.METADATA, chunk -> present(chunk)
                .max(Comparator.comparingLong(Copy::shiftBytes)).stream().toList(), 0);
        var items = new CommittedItems(state.manifest(), metadata, state.geometry().getFsid(), CACHE_BYTES).salvaging();
        return DataSample.of(items, view(Role.DATA, chunk -> fewestCopiesWith(nr, chunk), Disk.GUARD_BYTES));
    }

    private Stream<Copy> present(Chunk chunk) {
        return chunk.copies().stream().filter(copy -> disks.containsKey(copy.device()));
    }

    private List<Copy> fewestCopiesWith(int nr, Chunk chunk) {
        var copies = new ArrayList<Copy>();
        present(chunk).filter(copy -> copy.device() == nr).findFirst().ifPresent(own -> {
            copies.add(own);
            present(chunk).filter(copy -> copy.k() == own.k() && copy.index() != own.index()).limit(own.k() - 1L).forEach(copies::add);
        });
        return copies;
    }

    /// A space with only the chosen copies. A block reads as zeros if they cannot give it, or if it lies before `firstByte` of a disk.
    private BlockDevice view(Role space, Function<Chunk, List<Copy>> chosen, long firstByte) {
        var whole = state.chunks();
        var change = ChunkMapDelta.newBuilder().setVersion(whole.version() + 1);
        whole.devices().forEach(device -> change.addDevices(DeviceTransitions.assumeIn(device)));
        whole.chunks(space).stream().map(chunk -> chunk.with(chosen.apply(chunk), List.of()))
                .filter(chunk -> Copy.areDecodable(chunk.copies())).forEach(chunk -> change.addChunks(chunk.toMessage()));
        var map = ChunkMap.of(whole.toMessage());
        map.apply(change.build());
        return new DeviceLayer(ChunkIo.of(map, disks).device(space)) {
            @Override
            protected void carryOut(DeviceOperation operation) throws DeviceException {
                var read = (DeviceOperation.Read) operation;
                var blocks = new Extent(read.byteOffset() / space.blockBytes(), Math.ceilDiv(read.bytes(), space.blockBytes()));
                if (whole.chunks(space, blocks).stream().allMatch(this::isReadable)) {
                    read.applyTo(device);
                } else {
                    read.into().fill((byte) 0);
                }
            }

            @Override
            public boolean readWithoutWaiting(long byteOffset, MemorySegment into) {
                return false;
            }

            @Override
            public void probe(long byteOffset, MemorySegment block) throws DeviceException {
                readUncached(byteOffset, block);
            }

            private boolean isReadable(Chunk part) {
                var copies = chosen.apply(part);
                return whole.heldByAny(copies, part.blocks()).contains(part.blocks())
                        && copies.stream().allMatch(copy -> copy.byteOffset(part.blocks().start()) >= firstByte);
            }
        };
    }

    /// Whether the disk has a run where this device has it, or the journal if the device has no runs.
    /// Another device may have them there too.
    static boolean hasMetadataOf(ServerState state, VolumeDevice device, BlockDevice disk) throws DeviceException {
        long fsid = state.geometry().getFsid();
        var block = Arena.ofAuto().allocate(MetadataBlock.BYTES, MetadataBlock.BYTES);
        var samples = state.manifest().getRunsList().stream().flatMap(run -> Runs.liveBlocks(run).stream()
                .map(extent -> new MetadataBlock.Expected(fsid, extent.end() - 1, run.getRunId())))
                .flatMap(expected -> state.chunks().chunkAt(Role.METADATA, expected.address()).copies().stream()
                        .filter(copy -> copy.device() == device.getNr())
                        .map(copy -> Map.entry(copy.byteOffset(expected.address()), expected)))
                .filter(sample -> sample.getKey() >= Disk.GUARD_BYTES).limit(METADATA_SAMPLES_MAX).toList();
        for (var sample : samples) {
            disk.read(sample.getKey(), block);
            if (MetadataBlock.read(block, sample.getValue()) instanceof MetadataBlock.Whole) {
                return true;
            }
        }
        return samples.isEmpty() && device.getJournalReady() && JournalArea.of(device).scan(disk, fsid).newest().isPresent();
    }
}
