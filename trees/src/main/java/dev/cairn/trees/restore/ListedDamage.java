package dev.cairn.trees.restore;

import dev.cairn.filesystem.values.Sizes;
import dev.cairn.linux.HeldFile;
import dev.cairn.proto.ScrubFindings;
import dev.cairn.transaction.SnapshotNodes;
import dev.cairn.trees.tree.FileHandle;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.nio.file.Files;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import org.jspecify.annotations.NullMarked;

/// Lets a plan foresee the damage that the nodes have listed for its files. An entry may be outdated, or concern another version of the
/// file, so it only says where to read.
@NullMarked
final class ListedDamage {
    private final Map<Long, Set<Long>> offsetsByIno = new HashMap<>();

    void add(List<ScrubFindings> findings) {
        findings.stream().flatMap(record -> record.getBlocksList().stream()).filter(block -> block.getOffset() >= 0)
                .forEach(block -> offsetsByIno.computeIfAbsent(block.getIno(), _ -> new TreeSet<>()).add(block.getOffset()));
    }

    boolean isDamaged(HeldFile live) {
        return failure(live, live.status().ino()).isPresent();
    }

    void requireSound(HeldFile saved) throws IOException {
        var failure = failure(saved, SnapshotNodes.ino(saved.status().ino()));
        if (failure.isPresent()) {
            throw new IOException("the snapshot's version is damaged (%s): restore it from another snapshot, a tier or a backup"
                    .formatted(RestorePlan.reason(failure.get())), failure.get());
        }
    }

    private Optional<IOException> failure(HeldFile file, long ino) {
        var offsets = offsetsByIno.get(ino);
        if (offsets == null || file.status().type() != HeldFile.REGULAR || !Files.isReadable(file.path())) {
            return Optional.empty();
        }
        // The kernel may have cached the block before it went bad.
        try (var contents = new FileHandle(file.path(), FileHandle.UNCACHED); var arena = Arena.ofConfined()) {
            var block = arena.allocate(Sizes.BLOCK_BYTES, Sizes.BLOCK_BYTES);
            for (long offset : offsets) {
                long start = offset - offset % Sizes.BLOCK_BYTES;
                if (start < file.status().bytes()) {
                    contents.read(block, start, 1);
                }
            }
            return Optional.empty();
        } catch (IOException e) {
            return Optional.of(e);
        }
    }
}
