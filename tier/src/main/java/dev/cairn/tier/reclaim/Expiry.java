package dev.cairn.tier.reclaim;

import dev.cairn.proto.BatchLine;
import dev.cairn.proto.ListDeletedReply;
import dev.cairn.proto.Note;
import dev.cairn.tier.DirectoryEntry;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.TierFile;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;

/// Gives the files that were deleted longer ago than the policy keeps them to batches. A batch first forgets such a file, which then
/// cannot be undeleted, and only afterwards deletes its object. Doing it twice does no harm.
public record Expiry(TierContext context) {
    private static final int FILES_AT_ONCE = 20_000;

    public void round(Duration keep) throws IOException {
        long before = keep.isZero() ? context.nowSeconds() : expiredBefore(keep);
        var expired = new ArrayList<ListDeletedReply.Row>();
        context.volume().deleted(0, 0, row -> {
            if (row.getDeletedSec() <= before && context.tier().forgotten(TierFile.of(row)).getNotesCount() > 0) {
                expired.add(row);
            }
            if (expired.size() == FILES_AT_ONCE) {
                queue(expired);
                expired.clear();
            }
            return row.getDeletedSec() <= before;
        });
        if (!expired.isEmpty()) {
            queue(expired);
        }
    }

    private void queue(List<ListDeletedReply.Row> expired) throws IOException {
        var unfinished = new HashSet<Long>();
        context.batches().removedNamesInFeed().find(Set.copyOf(expired.stream().map(ListDeletedReply.Row::getIno).toList()))
                .forEach(row -> unfinished.add(row.getIno()));
        context.batches().removedNamesTaken().forEach(line -> unfinished.add(line.getChange().getIno()));
        var queue = context.batches().new Queue();
        for (var row : expired) {
            var file = TierFile.of(row);
            var notes = context.tier().forgotten(file).getNotesList().stream().map(Note::getName).toList();
            var copy = context.tier().copy(file);
            var line = BatchLine.newBuilder().setDeleted(file.ino()).addAllNotes(notes).setLoose(copy == null ? "" : copy.object());
            if (!awaitsSuccessor(row, unfinished)) {
                queue.add(line.build());
            }
        }
        queue.flush();
    }

    /// The catalogue needs a replaced file until the file that has its name now has a copy.
    private boolean awaitsSuccessor(ListDeletedReply.Row deleted, Set<Long> unfinished) throws IOException {
        return unfinished.contains(deleted.getIno())
                && new DirectoryEntry(deleted.getDir(), deleted.getName()).holder(context.volume()) != 0;
    }

    private long expiredBefore(Duration keep) throws IOException {
        var clock = new ExpiryClock(context);
        long before = clock.countedSeconds() - keep.toSeconds();
        var isDue = new AtomicBoolean();
        context.volume().deleted(0, 0, row -> {
            isDue.set(row.getDeletedSec() <= before && context.tier().forgotten(TierFile.of(row)).getNotesCount() > 0);
            return row.getDeletedSec() <= before && !isDue.get();
        });
        return isDue.get() ? clock.agreedSeconds() - keep.toSeconds() : Long.MIN_VALUE;
    }
}
