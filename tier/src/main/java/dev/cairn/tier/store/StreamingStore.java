package dev.cairn.tier.store;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.time.Instant;
import java.util.Optional;

/// A store that takes an object as a stream. The length of compressed contents is known only at their end.
interface StreamingStore extends ObjectStore {
    /// Takes the next bytes of an object. The caller may use their memory again afterwards.
    interface Sink {
        void write(MemorySegment bytes) throws IOException;
    }

    interface Source {
        void writeTo(Sink sink) throws IOException;
    }

    record Retention(Instant until, boolean compliance) {}

    /// As [#put]. The source is called on the caller's thread, only once for file contents, and gives at most `bytesMax` bytes.
    void write(String key, long bytesMax, Source source) throws IOException;

    /// The lock that an object has now.
    default Optional<Retention> retention(String key) throws StoreException {
        return Optional.empty();
    }

    /// The lock that the store itself would give to an object that is stored now.
    default Optional<Retention> defaultRetention() throws StoreException {
        return Optional.empty();
    }

    /// All layers of a store share this.
    Waits waits();

    @Override
    default void put(String key, Contents contents) throws IOException {
        waits().outlastOutage(() -> KeyKinds.isSidecar(key), () -> {
            write(key, contents.size(), sink -> ReadAhead.run(contents, waits(), part -> part, sink::write));
            return null;
        });
    }

    @Override
    default Optional<String> trouble() {
        return waits().trouble();
    }
}
