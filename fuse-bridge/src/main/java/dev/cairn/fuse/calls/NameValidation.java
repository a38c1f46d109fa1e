package dev.cairn.fuse.calls;

import dev.cairn.filesystem.OperationKind;
import dev.cairn.filesystem.feed.Listing;
import dev.cairn.fuse.cache.CachedNames;
import dev.cairn.fuse.cache.CachedNames.Name;
import dev.cairn.transaction.ReadTx;
import dev.cairn.util.Threads;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.NullMarked;

/// Takes the names that another machine has changed out of the kernel's cache. The kernel asks for the attributes of a suspect
/// directory before it uses a name there, and that request waits here. See [CachedNames].
@NullMarked
record NameValidation(Request request, CachedNames cached) {
    /// An operation starts again for each block that it lacks, and holds up the mount's other operations.
    private static final int NAMES_PER_OPERATION = 256;
    /// The least wait for the notices, which also go out for names that should have expired.
    private static final Duration NOTICES_WITHIN = Duration.ofMillis(50);

    void validate(long dir) {
        request.mayWait();
        // A rename may carry a changed entry to another name before its notice arrives.
        for (var suspects = cached.suspects(dir); suspects != null; suspects = cached.suspects(dir)) {
            var changed = changedOf(suspects.names());
            if (changed.isEmpty()) {
                cached.confirmed(suspects);
                return;
            }
            invalidate(changed);
        }
    }

    private List<Name> changedOf(List<Name> names) {
        var changed = new ArrayList<Name>();
        for (int from = 0; from < names.size(); from += NAMES_PER_OPERATION) {
            var batch = names.subList(from, Math.min(names.size(), from + NAMES_PER_OPERATION));
            changed.addAll(request.run(OperationKind.LOOKUP, tx -> batch.stream().filter(name -> hasChanged(tx, name)).toList()));
        }
        return changed;
    }

    private static boolean hasChanged(ReadTx tx, Name name) {
        tx.lockToRead(name.dir);
        return Listing.find(tx, name.dir, name.bytes()).filter(ino -> ino == name.ino).isEmpty();
    }

    /// A notice needs the kernel's lock of the directory, which this request's own caller may hold. The name's timeout ends that wait.
    private void invalidate(List<Name> changed) {
        var current = changed.stream().filter(cached::isCurrent).toList();
        request.calls.coherence.invalidate(current.stream().filter(cached::claim).toList());
        long leastEndNanos = System.nanoTime() + NOTICES_WITHIN.toNanos();
        for (var name : current) {
            long waitNanos = Math.max(cached.untilExpired(name).toNanos(), leastEndNanos - System.nanoTime());
            Threads.await(name.invalidated, Duration.ofNanos(waitNanos));
            cached.forget(name);
        }
    }
}
