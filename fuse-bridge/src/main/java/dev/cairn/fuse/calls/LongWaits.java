package dev.cairn.fuse.calls;

import com.google.protobuf.ByteString;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;

/// The requests that wait for other programs: for a file lock, for an archive, or for an agent's work. A restart hands them over.
final class LongWaits {
    private final Set<Request> waiting = new LinkedHashSet<>();
    /// Not null: a request whose wait ends stays here until this completes.
    private CompletableFuture<Void> thawed;

    <T> T await(Request request, CompletableFuture<T> answer) {
        synchronized (this) {
            waiting.add(request);
        }
        try {
            return answer.join();
        } finally {
            for (var frozen = leave(request); frozen != null; frozen = leave(request)) {
                frozen.join();
            }
        }
    }

    private synchronized CompletableFuture<Void> leave(Request request) {
        if (thawed == null) {
            waiting.remove(request);
        }
        return thawed;
    }

    synchronized void freeze() {
        thawed = new CompletableFuture<>();
    }

    synchronized void thaw() {
        if (thawed != null) {
            thawed.complete(null);
        }
        thawed = null;
    }

    synchronized int count() {
        return waiting.size();
    }

    synchronized List<ByteString> unanswered() {
        return waiting.stream().flatMap(request -> request.unanswered().stream()).toList();
    }
}
