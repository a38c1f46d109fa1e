package dev.cairn.node.stopped;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.LabelProof;
import dev.cairn.block.MetadataBlock;
import dev.cairn.filesystem.DataSample;
import dev.cairn.quorum.journal.JournalNotes;
import dev.cairn.quorum.journal.LogScan;
import dev.cairn.quorum.server.persistence.RecordedState;
import dev.cairn.quorum.state.Runs;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.io.ChunkIo;
import dev.cairn.transaction.CommittedItems;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.nio.file.Path;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Recognises a device without a label by what the volume has stored on it. A metadata device has the journal or a run, and both carry
/// the fsid. A data device has blocks that match the checksums of the volume's files.
///
/// @param journals the slots' directories, which a volume before format 4 needs
public record ContentProof(List<Path> journals) implements LabelProof {
    private static final Logger LOG = LoggerFactory.getLogger(ContentProof.class);
    private static final long CACHE_BYTES = 16 << 20;

    @Override
    public boolean belongs(DeviceLabel label, Role lost, BlockDevice metadata, BlockDevice data) throws DeviceException {
        var device = lost == Role.METADATA ? metadata : data;
        boolean proved = lost == Role.METADATA ? isMetadata(label, metadata, data) : isData(label, metadata, data);
        if (proved) {
            LOG.warn("{}: has lost its label, and its contents show that it belongs to volume {}", device.name(), label.fsidText());
        }
        return proved;
    }

    private boolean isMetadata(DeviceLabel label, BlockDevice metadata, BlockDevice data) throws DeviceException {
        if (LogScan.of(metadata, data, label.fsid()).newest().isPresent()) {
            return true;
        }
        var state = state(label, metadata, data);
        if (state == null) {
            return false;
        }
        try (var arena = Arena.ofConfined()) {
            var block = arena.allocate(MetadataBlock.BYTES, MetadataBlock.BYTES);
            for (var run : state.manifest().getRunsList()) {
                for (var extent : Runs.liveBlocks(run)) {
                    long address = extent.end() - 1;
                    metadata.read(address * MetadataBlock.BYTES, block);
                    var expected = new MetadataBlock.Expected(label.fsid(), address, run.getRunId());
                    if (MetadataBlock.read(block, expected) instanceof MetadataBlock.Whole) {
                        return true;
                    }
                }
            }
        }
        return false;
    }

    private boolean isData(DeviceLabel label, BlockDevice metadata, BlockDevice data) throws DeviceException {
        if (!JournalNotes.readAnchor(data, label.fsid()).isEmpty()) {
            return true;
        }
        var state = state(label, metadata, data);
        if (state == null) {
            return false;
        }
        var io = ChunkIo.of(state.chunks(), metadata, data);
        var items = new CommittedItems(state.manifest(), io.device(Role.METADATA), label.fsid(), CACHE_BYTES).salvaging();
        return DataSample.of(items, io.device(Role.DATA)).provesOwnership();
    }

    private ServerState state(DeviceLabel label, BlockDevice metadata, BlockDevice data) throws DeviceException {
        try {
            return RecordedState.readWhatIsLeft(label, metadata, data, journals);
        } catch (IOException e) {
            throw new DeviceException("a device has lost its label, and the volume's journal cannot be read: " + e.getMessage(), e);
        }
    }
}
