package dev.cairn.filesystem.client;

import dev.cairn.filesystem.OperationKind;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.values.Outcome;
import dev.cairn.transaction.Tx;
import java.lang.foreign.MemorySegment;
import java.util.function.Function;

/// What [VolumeClient#write] needs from its caller.
public interface WriteCaller {
    /// Runs the plan or the finish as an operation with the plan's pin, and waits for its end.
    Outcome run(OperationKind kind, DataPlan plan, Function<Tx, Outcome> attempt);

    /// Whether the plan is to be carried out. Otherwise its blocks go back.
    boolean accepts(DataPlan plan);

    /// Whether the file is to get the blocks that have been written. Otherwise they go back.
    default boolean keeps(DataPlan plan) {
        return true;
    }

    /// The bytes to write; null for a plan of zeros.
    MemorySegment contents(DataPlan plan);
}
