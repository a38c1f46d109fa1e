package dev.cairn.maintenance.repair;

import com.google.protobuf.ByteString;
import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.Extent;
import dev.cairn.filesystem.VolumeCheck;
import dev.cairn.proto.ServerSnapshot;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.transaction.Totals;
import java.util.function.BiConsumer;

/// What the server's state says of a volume's data blocks and totals.
///
/// @param encodedFree the free data blocks that were left out of the state
public record ServerAccount(ServerState state, ByteString encodedFree) implements VolumeCheck.Account {
    private static final ByteString NONE = ByteString.copyFrom(new ExtentSet().encode());

    public ServerAccount(ServerState state) {
        this(state, NONE);
    }

    /// Leaves the free data blocks encoded, where they take a quarter of the memory.
    public static ServerAccount of(ServerSnapshot snapshot) {
        return new ServerAccount(ServerState.restore(snapshot.toBuilder().setDataFree(NONE).build()), snapshot.getDataFree());
    }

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
        ExtentSet.decode(encodedFree).forEach((start, count) -> visitor.accept("free", new Extent(start, count)));
        state.unusedData(visitor);
    }
}
