package dev.cairn.tier;

import dev.cairn.proto.PointState;
import dev.cairn.text.Json;
import java.io.IOException;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// The tier's file `point`. Only the holder of its lock changes it, or adds and deletes parts of restore points.
@NullMarked
public record PointFile(TierState state) {
    public static final String NAME = "point";
    /// An empty file that asks for a point now.
    public static final String REQUESTED = "point-requested";
    /// An empty file that asks for a point now, in a new chain.
    public static final String DAMAGED = "point-damaged";

    public PointState read() throws IOException {
        var line = state.line(NAME);
        return line.isEmpty() ? PointState.getDefaultInstance() : Json.read(line, PointState.newBuilder()).build();
    }

    public void write(PointState point) throws IOException {
        state.replace(NAME, Json.sparse(point));
    }

    /// As [TierState#lock].
    public TierState.@Nullable Lock lock(boolean wait) throws IOException {
        state.create(NAME);
        return state.lock(NAME, wait);
    }
}
