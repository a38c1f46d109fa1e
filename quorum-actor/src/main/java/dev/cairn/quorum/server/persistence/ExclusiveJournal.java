package dev.cairn.quorum.server.persistence;

import dev.cairn.block.Formats;
import dev.cairn.proto.ServerEvent;
import dev.cairn.quorum.state.ServerState;
import java.util.List;

/// The journal of an only slot that has the two devices for itself. Before format 4 the slot's files have it, and the device has the mark.
final class ExclusiveJournal extends PairJournal {
    /// Whether the next start would look at the files. It does until the labels promise a journal on the device.
    private boolean filesCount = true;

    ExclusiveJournal(JournalDevices node, JournalDevices.OfTerm devices, long fsid) {
        super(node, devices, fsid, false);
    }

    @Override
    public ServerState recover(ServerState recovered, int labelledFormat, boolean born) {
        filesCount = labelledFormat < Formats.V4 || !born;
        return super.recover(recovered, labelledFormat, born);
    }

    @Override
    public Append adopt() {
        return new Append(List.of(NO_OP), filesCount, () -> List.of(NO_OP), () -> {});
    }

    @Override
    public boolean outlivesDirectMounts() {
        return !filesCount && !node.hasServed();
    }

    @Override
    public void labelsFollowed(ServerState state) {
        super.labelsFollowed(state);
        filesCount = state.format() < Formats.V4;
    }

    @Override
    public Append append(ServerState state, List<ServerEvent> events, boolean tick) {
        var batch = withRoom(state, events, tick);
        Runnable write = () -> {
            sync(state, batch, tick);
            mark(state, batch, tick);
        };
        return filesCount || batch.isEmpty() ? Append.toSlots(batch, write) : new Append(batch, false, () -> {
            write.run();
            return List.of();
        }, () -> {});
    }
}
