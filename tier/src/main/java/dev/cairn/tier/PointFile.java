package dev.cairn.tier;

import dev.cairn.proto.PointProgress;
import dev.cairn.proto.PointState;
import dev.cairn.text.Bytes;
import dev.cairn.text.Json;
import java.io.IOException;
import java.time.Instant;
import java.util.Optional;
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
    private static final String PROGRESS = "point-progress";

    public PointState read() throws IOException {
        var line = state.line(NAME);
        return line.isEmpty() ? PointState.getDefaultInstance() : Json.read(line, PointState.newBuilder()).build();
    }

    public void write(PointState point) throws IOException {
        state.replace(NAME, Json.sparse(point));
    }

    /// Empty unless a point is under way.
    public Optional<PointProgress> readProgress() throws IOException {
        var point = read();
        if (!point.getUnderWay()) {
            return Optional.empty();
        }
        var line = state.line(PROGRESS);
        var progress = line.isEmpty() ? PointProgress.newBuilder() : Json.read(line, PointProgress.newBuilder());
        if (progress.getStartedSec() != point.getStartedSec()) {
            progress.clear().setStartedSec(point.getStartedSec()).setUpdatedSec(point.getStartedSec());
        }
        return Optional.of(progress.build());
    }

    public void writeProgress(PointProgress progress) throws IOException {
        state.replace(PROGRESS, Json.sparse(progress));
    }

    public static String describe(PointProgress progress) {
        return "the restore point that began at %s has described %d files, and uploaded %s of the %s that they lack".formatted(
                Instant.ofEpochSecond(progress.getStartedSec()), progress.getFiles(), Bytes.human(progress.getUploadedBytes()),
                Bytes.human(progress.getLackingBytes()));
    }

    /// As [TierState#lock].
    public TierState.@Nullable Lock lock(boolean wait) throws IOException {
        state.create(NAME);
        return state.lock(NAME, wait);
    }
}
