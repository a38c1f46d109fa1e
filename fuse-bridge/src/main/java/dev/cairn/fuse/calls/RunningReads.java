package dev.cairn.fuse.calls;

import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.NullMarked;

/// The reads whose bytes are on their way. Over a slow link that takes many seconds, so they give up their pins when another mount
/// waits. docs/design/slow-clients.md has the design. Safe for all threads.
@NullMarked
public final class RunningReads {
    /// For an unpinned read, the result of [Request#exemptPages].
    private final Map<Request, Optional<Runnable>> reads = new ConcurrentHashMap<>();

    void begin(Request request) {
        reads.put(request, Optional.empty());
    }

    /// Returns whether the read has lost its pin.
    boolean end(Request request) {
        var exemption = reads.remove(request);
        if (exemption == null || exemption.isEmpty()) {
            return false;
        }
        exemption.get().run();
        return true;
    }

    /// It takes the reads of all files, because a lock may need a commit, and a commit waits for every pin.
    public void unpinAll() {
        for (var request : reads.keySet()) {
            reads.computeIfPresent(request, (_, exemption) -> exemption.or(() -> Optional.of(unpin(request))));
        }
    }

    private static Runnable unpin(Request request) {
        var exemption = request.exemptPages();
        request.plan.unpin();
        return exemption;
    }
}
