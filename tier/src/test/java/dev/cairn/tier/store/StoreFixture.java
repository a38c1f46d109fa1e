package dev.cairn.tier.store;

import static org.assertj.core.api.Assertions.catchThrowableOfType;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;

/// What the tests of the stores share.
final class StoreFixture {
    private StoreFixture() {}

    static byte[] noise(int size) {
        var bytes = new byte[size];
        new SplittableRandom(size).nextBytes(bytes);
        return bytes;
    }

    /// Numbered lines, which compress and differ from place to place.
    static byte[] text(int size) {
        var text = new StringBuilder();
        for (int line = 0; text.length() < size; line++) {
            text.append("a secret line of an archived file, with the number ").append(line).append('\n');
        }
        return text.substring(0, size).getBytes(StandardCharsets.US_ASCII);
    }

    static void put(ObjectStore store, String key, byte[] bytes) throws IOException {
        store.put(key, ObjectStore.Contents.of(bytes));
    }

    static byte[] read(ObjectStore store, String key, long offset, int length) throws StoreException {
        var into = new byte[length];
        store.read(key, offset, MemorySegment.ofArray(into));
        return into;
    }

    static List<String> keys(ObjectStore store, String prefix) throws StoreException {
        var keys = new ArrayList<String>();
        store.list(prefix, object -> keys.add(object.key()));
        return keys;
    }

    static List<Path> files(Path dir) throws IOException {
        try (var found = Files.walk(dir)) {
            return found.filter(Files::isRegularFile).sorted().toList();
        }
    }

    static StoreException failure(ThrowingCallable call) {
        return catchThrowableOfType(StoreException.class, call);
    }

    /// Each call that could make an agent release a file, or take its copy for lost.
    static List<ThrowingCallable> calls(ObjectStore store, String key) {
        return List.of(() -> store.size(key), () -> read(store, key, 0, 1), () -> put(store, "packs/9.9", new byte[1]),
                () -> keys(store, ""), () -> store.delete(List.of(key)));
    }
}
