package dev.cairn.tier.health;

import dev.cairn.proto.ListChanges;
import dev.cairn.proto.ListChangesReply;
import dev.cairn.tier.TierFile;
import dev.cairn.tier.TierState;
import dev.cairn.tier.Volume;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.util.List;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// A tier as a program sees it through a mount.
@NullMarked
public record MountedTier(Volume volume, TierState state) implements TierView {
    @Override
    public List<String> list(String directory) throws IOException {
        return state.list(directory);
    }

    @Override
    public List<String> lines(String name) throws IOException {
        try {
            return state.lines(name);
        } catch (IOException e) {
            requireGone(name, e);
            return List.of();
        }
    }

    @Override
    public long createdSeconds(String name) throws IOException {
        try {
            return state.createdSeconds(name);
        } catch (IOException e) {
            requireGone(name, e);
            return 0;
        }
    }

    private void requireGone(String name, IOException failure) throws IOException {
        if (!(failure instanceof NoSuchFileException) && state.exists(name)) {
            throw failure;
        }
    }

    @Override
    public ListChangesReply changes(ListChanges question) throws IOException {
        return volume.changes(question);
    }

    @Override
    public @Nullable TierFile file(long ino) throws IOException {
        return volume.file(ino);
    }
}
