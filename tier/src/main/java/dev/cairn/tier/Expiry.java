package dev.cairn.tier;

import dev.cairn.proto.BatchLine;
import dev.cairn.proto.Note;
import dev.cairn.proto.StatMoreReply;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;

/// Finds files that were deleted so long ago that the tier keeps them no longer. They go into batches: who works on one forgets the files, which
/// then cannot be brought back, and after that deletes the objects that no file refers to. Twice does no harm.
record Expiry(MountedVolume volume, Tier tier, Batches batches) {
    private static final int FILES_PER_BATCH = 1000;

    void round(Duration keep) throws IOException {
        long before = System.currentTimeMillis() / 1000 - keep.toSeconds();
        var lines = new ArrayList<BatchLine>();
        volume.deleted(row -> {
            if (row.getDeletedSec() > before) return false;
            var file = StatMoreReply.newBuilder().addAllNotes(row.getNotesList()).build();
            var notes = tier.forgotten(file).stream().map(Note::getName).toList();
            if (notes.isEmpty()) return true;
            var copy = tier.copy(file);
            lines.add(BatchLine.newBuilder().setDeleted(row.getIno()).addAllNotes(notes).setLoose(copy == null ? "" : copy.object()).build());
            if (lines.size() < FILES_PER_BATCH) return true;
            batches.add(lines);
            lines.clear();
            return true;
        });
        batches.add(lines);
    }
}
