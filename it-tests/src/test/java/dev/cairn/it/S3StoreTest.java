package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import dev.cairn.tier.store.Bucket;
import dev.cairn.tier.store.ObjectStore;
import dev.cairn.tier.store.ObjectStore.Contents;
import dev.cairn.tier.store.ObjectStore.StoredObject;
import dev.cairn.tier.store.ObjectStore.Thaw;
import dev.cairn.tier.store.S3Store;
import dev.cairn.tier.store.StoreException;
import dev.cairn.tier.store.StoreException.Kind;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.concurrent.atomic.AtomicInteger;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// The object store against a real S3 server, and against what goes wrong with one.
@Tag("slow")
class S3StoreTest {
    private static final int PART = 16 << 20;

    @TempDir
    static Path dir;
    private static S3Server server;
    private static ObjectStore store;

    @BeforeAll
    static void begin() throws Exception {
        server = new S3Server(dir.resolve("s3"));
        store = store(server.endpoint(), S3Server.BUCKET, S3Server.SECRET_KEY);
    }

    @AfterAll
    static void end() throws Exception {
        store.close();
        server.close();
    }

    private static ObjectStore store(String endpoint, String bucket, String secret) throws IOException {
        var credentials = S3Server.credentials(Files.createTempFile(dir, "credentials", ""), secret);
        return new S3Store(Bucket.of("s3://" + bucket + "/volume/one", endpoint, "us-east-1", "", credentials.toString()));
    }

    private static byte[] bytes(int size) {
        var bytes = new byte[size];
        new Random(size).nextBytes(bytes);
        return bytes;
    }

    private static byte[] read(ObjectStore store, String key, long offset, int length) throws IOException {
        var into = new byte[length];
        store.read(key, offset, MemorySegment.ofArray(into));
        return into;
    }

    private static StoreException failure(ThrowingCallable call) {
        return catchThrowableOfType(StoreException.class, call);
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 1, PART, PART + 1, 2 * PART + 5})
    void what_was_stored_comes_back(int size) throws Exception {
        var bytes = bytes(size);
        store.put("files/" + size, Contents.of(bytes));
        assertThat(store.size("files/" + size)).isEqualTo(size);
        assertThat(read(store, "files/" + size, 0, size)).isEqualTo(bytes);
        int middle = size / 2;
        assertThat(read(store, "files/" + size, middle, size - middle)).isEqualTo(Arrays.copyOfRange(bytes, middle, size));
    }

    @ParameterizedTest
    @ValueSource(strings = {"a b", "a+b%20c", "ä€𝄞", "a&b=c?d#e", "a\"<b>'", "tab\there", "~!@$^*()[]{}|;:,"})
    void keys_may_have_any_characters(String key) throws Exception {
        store.put("odd/" + key, Contents.of(bytes(10)));
        assertThat(read(store, "odd/" + key, 0, 10)).isEqualTo(bytes(10));
        assertThat(keys("odd/")).containsExactly("odd/" + key);
        store.delete(List.of("odd/" + key));
        assertThat(store.size("odd/" + key)).isEqualTo(-1);
    }

    private static List<String> keys(String prefix) throws StoreException {
        var found = new ArrayList<StoredObject>();
        store.list(prefix, found::add);
        return found.stream().map(StoredObject::key).toList();
    }

    @Test
    void all_of_10_000_objects_are_listed_in_order_and_deleted() throws Exception {
        var expected = new ArrayList<String>();
        Files.createDirectories(server.file("volume/one/many"));
        for (int i = 0; i < 10_000; i++) {
            expected.add("many/%05d".formatted(i));
            Files.createFile(server.file("volume/one/" + expected.getLast()));
        }
        assertThat(keys("many/")).isEqualTo(expected);
        store.delete(expected);
        assertThat(keys("many/")).isEmpty();
    }

    @Test
    void a_failure_says_what_to_do() throws Exception {
        try (var wrong = store(server.endpoint(), S3Server.BUCKET, "not the secret")) {
            for (int size : new int[] {10, PART + 1}) {
                var denied = failure(() -> wrong.put("secret", Contents.of(bytes(size))));
                assertThat(denied.kind()).isEqualTo(Kind.DENIED);
                assertThat(denied).hasMessageStartingWith("s3://archive/volume/one refuses the credentials (403 SignatureDoesNotMatch");
            }
            assertThat(failure(() -> wrong.size("secret")).kind()).isEqualTo(Kind.DENIED);
        }
        try (var gone = store(server.endpoint(), "gone", S3Server.SECRET_KEY)) {
            for (var call : List.<ThrowingCallable>of(() -> gone.put("a", Contents.of(bytes(10))), () -> gone.size("a"),
                    () -> gone.put("a", Contents.of(bytes(PART + 1))), () -> read(gone, "a", 0, 1), () -> gone.list("", _ -> {})))
                assertThat(failure(call).kind()).isEqualTo(Kind.NO_BUCKET);
        }
        assertThat(failure(() -> read(store, "nothing", 0, 1)).kind()).isEqualTo(Kind.GONE);
        try (var nobody = store("http://127.0.0.1:1", S3Server.BUCKET, S3Server.SECRET_KEY)) {
            var silent = failure(() -> nobody.size("a"));
            assertThat(silent.kind()).isEqualTo(Kind.UNREACHABLE);
            assertThat(silent).hasMessage("s3://archive/volume/one does not answer (Connection refused): look at the network, the endpoint and the server");
        }
        try (var unknown = new S3Store(Bucket.of("s3://archive", server.endpoint(), "us-east-1", "", dir.resolve("missing").toString()))) {
            assertThat(failure(() -> unknown.size("a"))).hasMessageContaining("without credentials").extracting(StoreException::kind).isEqualTo(Kind.DENIED);
        }
    }

    @Test
    void an_object_that_somebody_has_shortened_is_damaged() throws Exception {
        store.put("changed", Contents.of(bytes(1000)));
        server.put("volume/one/changed", bytes(500));
        assertThat(failure(() -> read(store, "changed", 0, 1000)).kind()).isEqualTo(Kind.DAMAGED);
        assertThat(failure(() -> read(store, "changed", 600, 100)).kind()).isEqualTo(Kind.DAMAGED);
    }

    /// The network cuts connections after some bytes, as often as it likes; the fourth try is not made.
    @Test
    void a_cut_connection_is_made_up_for_until_it_is_too_much() throws Exception {
        try (var network = new CutNetwork(server.port()); var store = store(network.endpoint(), S3Server.BUCKET, S3Server.SECRET_KEY)) {
            var bytes = bytes(2 * PART + 100);
            network.cutSent(2, 5 << 20);
            store.put("cut", Contents.of(bytes));
            network.cutReceived(2, 5 << 20);
            assertThat(read(store, "cut", 0, bytes.length)).isEqualTo(bytes);

            // No part arrives, so the upload has no reason to wait.
            network.cutSent(100, 5 << 20);
            assertThat(failure(() -> store.put("never", Contents.of(bytes(2 * PART)))).kind()).isEqualTo(Kind.UNREACHABLE);
            network.cutSent(0, 0);
            network.cutReceived(100, 5 << 20);
            assertThat(failure(() -> read(store, "cut", 0, bytes.length)).kind()).isEqualTo(Kind.UNREACHABLE);
        }
        assertThat(store.size("never")).isEqualTo(-1);
        assertThat(server.blobs().listMultipartUploads(S3Server.BUCKET)).isEmpty();
    }

    @Test
    void what_the_contents_throw_comes_through_and_nothing_is_left() throws Exception {
        var reads = new AtomicInteger();
        var contents = new Contents() {
            @Override
            public long size() {
                return 2L * PART;
            }

            @Override
            public void read(long offset, MemorySegment into) throws IOException {
                if (reads.incrementAndGet() == 2) throw new IOException("the file is shorter by now");
            }
        };
        assertThatThrownBy(() -> store.put("broken", contents)).isExactlyInstanceOf(IOException.class).hasMessage("the file is shorter by now");
        assertThat(store.size("broken")).isEqualTo(-1);
        assertThat(server.blobs().listMultipartUploads(S3Server.BUCKET)).isEmpty();
    }

    @Test
    void what_is_not_cold_can_be_read_at_once() throws Exception {
        store.put("warm", Contents.of(bytes(1)));
        assertThat(store.thaw("warm")).isEqualTo(Thaw.READY);
    }
}
