package dev.cairn.node.repair;

import dev.cairn.block.Extent;
import dev.cairn.filesystem.VolumeCheck;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.transaction.Totals;
import java.util.function.BiConsumer;

/// What the server's state says of a volume's data blocks and totals.
public record ServerAccount(ServerState state) implements VolumeCheck.Account {
    @Override
    public long dataBlocks() {
        return state.geometry().getDataBlocks();
    }

    @Override
    public long dataFirst() {
        return state.geometry().getDataFirst();
    }

    @Override
    public Totals totals() {
        return state.totals();
    }

    @Override
    public void unusedData(BiConsumer<String, Extent> visitor) {
        state.unusedData(visitor);
    }
}
