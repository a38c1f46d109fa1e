package dev.cairn.trees.restore;

import dev.cairn.filesystem.values.Sizes;
import dev.cairn.fuse.admin.ExtentMap;
import dev.cairn.linux.HeldFile;
import dev.cairn.proto.RestoreStep;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.util.function.LongConsumer;
import org.jspecify.annotations.NullMarked;

/// Gives the temporary files of a restore their contents, and copies no more than the plan has said.
@NullMarked
final class FileFiller {
    /// What one file has got so far.
    static final class Filling {
        long takenBytes;
        /// What it has taken of [FileFiller#sparePlannedBytes].
        private long chargedBytes;
    }

    private final RestorePlan plan;
    private final RestoreHolder holder;
    private final LongConsumer doneBytes;
    /// The plan knows how many of the occupied blocks it has to copy, but not for which files. Those bytes are the only ones that a file
    /// may copy beyond its own step, so a surprise never takes the room of a later file's own copy.
    private long sparePlannedBytes;

    FileFiller(RestorePlan plan, RestoreHolder holder, LongConsumer doneBytes) {
        this.plan = plan;
        this.holder = holder;
        this.doneBytes = doneBytes.andThen(_ -> holder.requireTurn());
        plan.forEach(_ -> {}, step -> sparePlannedBytes += step.getOccupiedBytes());
        sparePlannedBytes = Math.max(0, sparePlannedBytes - plan.donatedBytes());
    }

    /// Gives the file the contents that it lacks.
    ///
    /// @param sparesLiveFile the blocks that the step's live file still has are left for a second call
    void fill(RestoreStep step, HeldFile saved, HeldFile file, Filling filling, boolean sparesLiveFile) throws IOException {
        holder.requireTurn();
        var _ = plan.attributes.unlock(file);
        long size = saved.status().bytes();
        try (var to = new RandomAccessFile(file.path().toFile(), "rw")) {
            if (to.length() == 0 && FileContents.referToTier(saved, file)) {
                return;
            }
            if (plan.takesBlocksBack && size >= Sizes.BLOCK_BYTES) {
                to.setLength(size);
                filling.takenBytes += FileContents.takeBack(saved, file, doneBytes);
            }
            // A step without a copy has expected a link, or a reference to a tier.
            long uncopiedBytes = step.getCopyBytes() == 0 ? FileContents.allocatedBytes(saved)
                    : step.getKeptBytes() + step.getOccupiedBytes() + (sparesLiveFile ? 0 : step.getSharedBytes());
            charge(filling, uncopiedBytes - filling.takenBytes);
            FileContents.copy(saved, to.getChannel(), new ExtentMap(FileContents.client(file), 0, to.length()),
                    new SharedRanges(saved, sparesLiveFile ? step.getIno() : 0), doneBytes);
            to.setLength(size);
        }
    }

    /// @param bytes all that the file has to copy beyond its own step
    private void charge(Filling filling, long bytes) throws IOException {
        long moreBytes = Math.max(0, bytes - filling.chargedBytes);
        if (moreBytes > sparePlannedBytes) {
            throw new IOException("it needs a copy that the plan has not counted, probably because another file still has its blocks: "
                    + "run the restore again");
        }
        sparePlannedBytes -= moreBytes;
        filling.chargedBytes += moreBytes;
    }

    /// Fails if the step would meet damage. The plan does not say where the blocks lie that it copies, unless that is only the last one.
    static void readWhatIsCopied(RestoreStep step, HeldFile saved) throws IOException {
        long copiedBytes = step.getCopyBytes() - step.getKeptBytes() - step.getSharedBytes() - step.getOccupiedBytes();
        long tailBytes = saved.status().bytes() % Sizes.BLOCK_BYTES;
        if (copiedBytes > 0) {
            long tailStart = saved.status().bytes() - tailBytes;
            boolean copiesOnlyTail = copiedBytes == Sizes.BLOCK_BYTES && tailBytes > 0
                    && !new ExtentMap(FileContents.client(saved), 0, saved.status().bytes()).at(tailStart).isHole();
            FileContents.requireReadable(saved, copiesOnlyTail ? tailStart : 0);
        }
    }
}
