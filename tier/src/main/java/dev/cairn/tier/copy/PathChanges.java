package dev.cairn.tier.copy;

import dev.cairn.proto.ListChangesReply.What;
import dev.cairn.tier.Batches;
import dev.cairn.tier.Batches.Batch;
import dev.cairn.tier.Policy;
import dev.cairn.tier.TierContext;
import java.io.IOException;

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
        for (var line : batch.lines) {
            var change = line.getChange();
            try {
                if (change.getWhat() == What.RENAMED) {
                    queueBelow(change.getIno());
                }
            } catch (IOException e) {
                batch.changes.put(change.getIno(), change);
                batch.putOff(change.getIno(), e);
            }
        }
    }

    /// The move of a directory is no change of the files below it.
    private void queueBelow(long dir) throws IOException {
        var queue = context.batches().new Queue();
        context.volume().filesBelow(dir, row -> {
            var file = wanted.coversPath(row.getPath().toStringUtf8()) ? context.volume().file(row.getIno()) : null;
            return file == null || !context.tier().lacksCopy(file) || queue.add(Batches.changed(row));
        });
        queue.flush();
    }
}
