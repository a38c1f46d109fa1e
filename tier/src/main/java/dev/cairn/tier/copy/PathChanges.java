package dev.cairn.tier.copy;

import dev.cairn.proto.BatchLine;
import dev.cairn.proto.ListChangesReply.Row;
import dev.cairn.proto.ListChangesReply.What;
import dev.cairn.tier.Batches;
import dev.cairn.tier.Batches.Batch;
import dev.cairn.tier.Policy;
import dev.cairn.tier.TierContext;
import java.io.IOException;
import java.util.Set;
import java.util.stream.Collectors;

/// Finds the files that a policy's patterns select by a path which their own change does not show.
record PathChanges(TierContext context, Policy.Copying wanted) {
    void follow(Batch batch) throws IOException {
        if (wanted.only().isEmpty() && wanted.except().isEmpty()) {
            return;
        }
        for (var line : batch.lines) {
            var change = line.getChange();
            // One selected name of a file with several is enough.
            if (change.getDir() != 0 && wanted.coversPath(change.getPath().toStringUtf8())) {
                batch.changes.put(change.getIno(), change);
            }
        }
        var deferred = deferredFiles(batch);
        for (var line : batch.lines) {
            var change = line.getChange();
            try {
                if (change.getWhat() == What.RENAMED) {
                    queueBelow(change.getIno(), deferred);
                }
            } catch (IOException e) {
                batch.changes.put(change.getIno(), change);
                batch.putOff(change.getIno(), e);
            }
        }
    }

    /// The files that this batch tries again itself. Queueing them too would add a batch with every retry while uploads fail.
    private Set<Long> deferredFiles(Batch batch) {
        return batch.lines.stream().filter(line -> line.getNotBefore() != 0).map(BatchLine::getChange)
                .filter(row -> row.getDir() != 0 && wanted.coversPath(row.getPath().toStringUtf8())).map(Row::getIno)
                .collect(Collectors.toSet());
    }

    /// The move of a directory is no change of the files below it.
    private void queueBelow(long dir, Set<Long> deferred) throws IOException {
        var queue = context.batches().new Queue();
        context.volume().filesBelow(dir, row -> {
            var file = wanted.coversPath(row.getPath().toStringUtf8()) ? context.volume().file(row.getIno()) : null;
            return file == null || !context.tier().lacksCopy(file) || deferred.contains(file.ino()) || queue.add(Batches.changed(row));
        });
        queue.flush();
    }
}
