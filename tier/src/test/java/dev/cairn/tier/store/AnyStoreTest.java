package dev.cairn.tier.store;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.proto.CatalogueInode;
import dev.cairn.tier.Policy;
import dev.cairn.tier.store.ObjectStore.Contents;
import dev.cairn.tier.store.ObjectStore.Thaw;
import dev.cairn.tier.store.StoreException.Kind;
import dev.cairn.tier.store.StrictS3.Answer;
import dev.cairn.tier.store.StrictS3.Lock;
import dev.cairn.tier.store.StrictS3.Request;
import dev.cairn.tier.store.StrictS3.Stored;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/// The S3 client against a server that refuses what real ones refuse. Credentials come from a file, never from the default chain.
@Timeout(120)
@Tag("slow")
class AnyStoreTest {
    private static final Contents SMALL = Contents.of(new byte[] {1, 2, 3});
    /// What each pause of an upload takes on the store's clock.
    private static final Duration PAUSE = Duration.ofMinutes(35);
    private static final String KEYS = "aws_access_key_id = test\naws_secret_access_key = test\n";

    @TempDir
    Path dir;
    private StrictS3 server;
    private Bucket bucket;
    private S3Store store;
    private final AtomicReference<Instant> now = new AtomicReference<>(Instant.EPOCH);
    private final List<String> troubles = new CopyOnWriteArrayList<>();
    private volatile Runnable afterPause = () -> {};

    @BeforeEach
    void begin() throws IOException {
        System.setProperty("aws.disableEc2Metadata", "true");
        server = new StrictS3();
        System.setProperty("aws.endpointUrlSts", server.endpoint());
        open("", KEYS);
    }

    private void open(String storageClass, String profile) throws IOException {
        if (store != null) {
            store.close();
        }
        var credentials = Files.writeString(dir.resolve("credentials"), "[default]\n" + profile);
        bucket = Bucket.of("s3://archive", server.endpoint(), "us-east-1", storageClass, credentials.toString());
        store = new S3Store(bucket, new Waits(now::get, _ -> {
            troubles.add(store.trouble().orElse("none"));
            now.updateAndGet(time -> time.plus(PAUSE));
            afterPause.run();
        }));
    }

    @AfterEach
    void end() {
        server.close();
        store.close();
        System.clearProperty("aws.endpointUrlSts");
    }

    private static Contents large() {
        return Contents.of(new byte[ObjectStore.PART_BYTES + 1]);
    }

    private byte[] tail(String key) throws StoreException {
        var bytes = new byte[2];
        store.read(key, 1, MemorySegment.ofArray(bytes));
        return bytes;
    }

    private void refuse(String action, int status, String code) {
        server.odd.put(action, _ -> Answer.error(status, code));
    }

    @ParameterizedTest
    @ValueSource(strings = {"DELETE", "POST delete"})
    void one_way_to_delete_is_enough_and_the_probe_leaves_nothing(String unknown) throws IOException {
        refuse(unknown, 501, "NotImplemented");
        assertThat(store.probe().works()).containsExactly("list", "write", "read", "overwrite", "upload in parts", "delete");
        assertThat(server.objects).isEmpty();
        assertThat(server.uploads).isEmpty();
    }

    @Test
    void the_probe_says_what_costs_money() throws IOException {
        open("DEEP_ARCHIVE", KEYS);
        server.versioned = true;
        assertThat(store.probe().warnings().toString()).contains("NoncurrentVersionExpiration", "180 days", "AbortIncomplete", "thaw");
        assertThat(server.oldVersions).extracting(Stored::storageClass).containsOnly("STANDARD");
    }

    @Test
    void the_probe_reads_lifecycle_rules() throws IOException {
        server.versioned = true;
        server.odd.put("GET lifecycle", _ -> Answer.ok("""
                <Rules><Rule><ID>good</ID><Status>Enabled</Status><Filter/>
                  <NoncurrentVersionExpiration><NoncurrentDays>9</NoncurrentDays></NoncurrentVersionExpiration>
                  <AbortIncompleteMultipartUpload><DaysAfterInitiation>7</DaysAfterInitiation></AbortIncompleteMultipartUpload></Rule>
                <Rule><ID>logs</ID><Status>Enabled</Status><Prefix>logs/</Prefix><Expiration><Days>1</Days></Expiration></Rule>
                <Rule><ID>bad</ID><Status>Enabled</Status><Filter><Prefix>pa</Prefix></Filter><Expiration><Days>1</Days></Expiration></Rule>
                </Rules>"""));
        assertThat(store.probe().warnings()).singleElement().asString().contains("'bad' DELETES");
    }

    @Test
    void the_probe_says_what_does_not_work() throws IOException {
        refuse("POST delete", 403, "AccessDenied");
        assertThat(store.probe().warnings().getFirst()).startsWith("cannot delete");
        open("GLAZIER", KEYS);
        assertThatThrownBy(store::probe).hasMessageContaining("no storage class GLAZIER");
        server.odd.put("GET", request -> Answer.ok(server.objects.get(request.key()).contents()));
        assertThatThrownBy(store::probe).hasMessageContainingAll("cannot read", "Range");
        refuse("PUT", 403, "AccessDenied");
        assertThatThrownBy(store::probe).hasMessageStartingWith("cannot write");
        server.objects.put("catalogue/1/1", new Stored("", "STANDARD"));
        assertThat(store.probe().warnings()).singleElement().asString().contains("You can restore");
    }

    @Test
    void only_contents_are_cold_whatever_the_class_is_called() throws IOException {
        open("TAPE", KEYS);
        store.put("catalogue/1/large", large());
        store.put("files/2/1.1.sums", SMALL);
        store.put("files/2/1.1", SMALL);
        assertThat(server.objects.values()).extracting(Stored::storageClass).containsExactly("STANDARD", "TAPE", "STANDARD");
        assertThatThrownBy(() -> tail("files/2/1.1")).hasFieldOrPropertyWithValue("kind", Kind.COLD);
        server.odd.put("POST restore", request -> {
            // Another agent was faster.
            server.usual(request);
            return server.usual(request);
        });
        assertThat(List.of(store.thaw("files/2/1.1"), store.thaw("files/2/1.1"))).containsOnly(Thaw.COMING);
        server.thaws.replaceAll((_, _) -> true);
        assertThat(store.thaw("files/2/1.1")).isEqualTo(Thaw.READY);
        assertThat(tail("files/2/1.1")).containsExactly(2, 3);
    }

    @Test
    void the_policy_can_ask_for_bulk_retrieval() throws IOException {
        server.objects.put("packs/1.1", new Stored("cold", "GLACIER"));
        server.odd.put("POST restore", request -> request.body().contains(">Bulk<") ? server.usual(request) : Answer.error(403, "Dear"));
        try (var bulk = Stores.open(Policy.parse(Policy.text(1, bucket) + "bucket.retrieval = bulk").bucket())) {
            assertThat(bulk.thaw("packs/1.1")).isEqualTo(Thaw.COMING);
        }
    }

    @Test
    void a_cold_catalogue_thaws_all_at_once() throws IOException {
        var catalogue = new Catalogue(store, "1");
        for (int ino = 1; ino <= 3; ino++) {
            catalogue.write(List.of(CatalogueInode.newBuilder().setIno(ino).setMode(0100600).build()));
        }
        server.objects.replaceAll((_, object) -> new Stored(object.contents(), "GLACIER"));
        assertThatThrownBy(() -> CatalogueTree.read(catalogue, dir, (_, _) -> {})).hasMessageContaining("3 objects");
        server.thaws.replaceAll((_, _) -> true);
        try (var tree = CatalogueTree.read(catalogue, dir, (_, _) -> {})) {
            assertThat(tree.size()).isEqualTo(3);
            assertThat(dir).as("a kill leaves no scratch file").isDirectoryNotContaining("glob:**.tree");
        }
    }

    @Test
    void an_upload_survives_a_lost_answer_and_leaves_those_of_other_programs_alone() throws IOException {
        server.uploads.put("files/holiday.mp4", new StrictS3.Upload("STANDARD", Map.of()));
        server.uploads.put("files/7/1.1", new StrictS3.Upload("STANDARD", Map.of()));
        server.odd.put("POST uploadId", request -> {
            server.odd.clear();
            server.usual(request);
            return Answer.LOST;
        });
        store.put("files/2/1.1", large());
        assertThat(store.size("files/2/1.1")).isEqualTo(ObjectStore.PART_BYTES + 1);
        assertThat(server.uploads).containsOnlyKeys("files/holiday.mp4");
        refuse("POST uploadId", 404, "NoSuchUpload");
        assertThatThrownBy(() -> store.put("files/2/1.2", large())).hasMessageContaining("dropped an unfinished upload");
    }

    @ParameterizedTest
    @ValueSource(strings = {"PUT uploadId", "POST uploadId", "PUT"})
    void an_upload_goes_on_after_an_hour_and_sends_no_part_again(String failing) throws IOException {
        var arrived = new CopyOnWriteArrayList<String>();
        var firstArrived = new CompletableFuture<Void>();
        Function<Request, Answer> usual = request -> {
            firstArrived.complete(null);
            arrived.add(request.query().getOrDefault("partNumber", request.action()));
            return server.usual(request);
        };
        List.of("PUT uploadId", "POST uploadId", "PUT").forEach(action -> server.odd.put(action, usual));
        server.odd.put(failing, request -> now.get().isBefore(Instant.EPOCH.plusSeconds(3600))
                && !"1".equals(request.query().get("partNumber")) ? Answer.error(502, "BadGateway") : usual.apply(request));
        store.write("files/2/1.1", 2L * ObjectStore.PART_BYTES, sink -> {
            sink.write(MemorySegment.ofArray(new byte[ObjectStore.PART_BYTES + 1]));
            firstArrived.join();
        });
        store.put("files/2/1.1.sums", SMALL);
        assertThat(arrived).containsExactly("1", "2", "POST uploadId", "PUT");
        assertThat(store.size("files/2/1.1")).isEqualTo(ObjectStore.PART_BYTES + 1);
        assertThat(troubles).hasSize(2).allSatisfy(trouble -> assertThat(trouble).contains("502", "an upload waits"));
        assertThat(store.trouble()).isEmpty();
    }

    @Test
    void an_upload_does_not_wait_for_ever_nor_with_nothing_to_lose() {
        refuse("PUT", 502, "BadGateway");
        assertThatThrownBy(() -> store.put("packs/1.1", SMALL)).hasMessageContaining("502");
        assertThat(troubles).isEmpty();
        refuse("POST uploadId", 502, "BadGateway");
        afterPause = () -> now.updateAndGet(time -> time.plus(Waits.OUTAGE_MAX));
        assertThatThrownBy(() -> store.put("files/2/1.1", large())).hasMessageContaining("502");
        assertThat(server.uploads).isEmpty();
    }

    @Test
    void a_lock_is_extended_and_never_shortened_or_stricter_for_longer_than_asked() throws IOException {
        assertThat(store.hasObjectLock()).isFalse();
        refuse("GET object-lock", 403, "AccessDenied");
        assertThat(store.probe().warnings().toString()).contains("s3:GetBucketObjectLockConfiguration");
        server.odd.clear();
        server.hasObjectLock = true;
        open("", KEYS);
        assertThat(store.hasObjectLock()).isTrue();
        assertThat(store.probe().works()).contains("Object Lock");

        var date = Instant.now().plus(Duration.ofDays(9)).truncatedTo(ChronoUnit.SECONDS);
        store.put("a", SMALL);
        store.retain("a", Instant.EPOCH, false);
        assertThat(server.locks).isEmpty();
        store.retain("a", date.minusMillis(1), false);
        store.retain("a", date.minusSeconds(100), false);
        assertThat(server.locks).containsEntry("a", new Lock("GOVERNANCE", date));
        store.retain("a", date.minusSeconds(100), true);
        assertThat(server.locks).containsEntry("a", new Lock("GOVERNANCE", date));
        store.retain("a", date, true);
        assertThat(store.retain("a", Instant.MAX, false)).isEqualTo(date);
        assertThat(server.locks).containsEntry("a", new Lock("COMPLIANCE", date));
        refuse("PUT retention", 403, "AccessDenied");
        assertThatThrownBy(() -> store.retain("a", Instant.MAX, true)).hasMessageContaining("allow s3:PutObjectRetention");
        server.odd.clear();
        store.retain("a", Instant.MAX, true);
        assertThat(server.locks.get("a").until()).isEqualTo("2100-01-01T00:00:00Z");
        assertThatThrownBy(() -> store.retain("b", date, true)).hasFieldOrPropertyWithValue("kind", Kind.GONE);
    }

    @Test
    void a_cold_encrypted_copy_is_confirmed_without_a_thaw_and_locked_with_all_that_opens_it() throws IOException {
        server.hasObjectLock = true;
        open("DEEP_ARCHIVE", KEYS);
        var encrypted = Stores.prepare(bucket.withKey(KeyFile.create(dir.resolve("key")).path().toString()).withCompression(true));
        try (var layered = Stores.open(encrypted)) {
            layered.put("packs/1.1", SMALL);
            assertThat(layered.size("packs/1.1")).isEqualTo(3);
            assertThat(server.thaws).isEmpty();
            layered.retain("packs/1.1", Instant.MAX, true);
            assertThat(server.locks.keySet()).hasSize(3).containsAll(withoutSecondKeyrings());
            assertThat(layered.thaw("packs/1.1")).isEqualTo(Thaw.COMING);
            assertThat(server.thaws).containsOnlyKeys("packs/1.1.zst");
        }
        refuse("POST delete", 403, "AccessDenied");
        assertThat(Stores.changeKey(encrypted, KeyFile.create(dir.resolve("next")).path(), () -> {})).isPresent();
        assertThat(server.locks.keySet()).hasSize(4).containsAll(withoutSecondKeyrings());
    }

    private List<String> withoutSecondKeyrings() {
        return server.objects.keySet().stream().filter(key -> !key.matches("cairn-keys/.*2")).toList();
    }

    @Test
    void the_keyring_outlasts_the_default_retention_of_new_objects_and_a_longer_one_in_the_other_mode() throws IOException {
        server.hasObjectLock = true;
        server.odd.put("GET object-lock", _ -> Answer.ok("<Result><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>"
                + "<Mode>COMPLIANCE</Mode><Days>2</Days></DefaultRetention></Rule></Result>"));
        var encrypted = Stores.prepare(bucket.withKey(KeyFile.create(dir.resolve("key")).path().toString()),
                found -> assertThat(found.warnings().toString()).contains("locks each new object in compliance mode"));
        var copies = StoreFixture.keys(store, Keyring.PREFIX);
        var later = Instant.now().plus(Duration.ofDays(900)).truncatedTo(ChronoUnit.SECONDS);
        try (var layered = Stores.open(encrypted)) {
            layered.put("packs/1.1", SMALL);
            layered.retain("packs/1.1", later, false);
        }
        assertThat(server.locks.get(copies.getFirst()).mode()).isEqualTo("COMPLIANCE");
        assertThat(Duration.between(Instant.now(), server.locks.get(copies.getFirst()).until()).toHours()).isBetween(48L, 49L);
        assertThat(server.locks).containsEntry(copies.getLast(), new Lock("GOVERNANCE", later));
    }

    @Test
    void a_bucket_with_versions_gets_no_delete_marker_for_an_object_that_never_existed() throws IOException {
        server.versioned = true;
        var asked = new AtomicReference<String>();
        server.odd.put("POST delete", request -> {
            asked.set(request.body());
            return server.usual(request);
        });
        try (var layered = Stores.open(bucket)) {
            layered.put("files/2/1.1", SMALL);
            layered.put("files/2/1.11", SMALL);
            layered.delete(List.of("files/2/1.1.sums", "files/2/1.1.map", "files/2/1.1"));
        }
        assertThat(asked.get()).containsOnlyOnce("<Key>");
        assertThat(server.objects).containsOnlyKeys("files/2/1.11");
    }

    @ParameterizedTest
    @CsvSource({"400,RequestTimeout", "400,IncompleteBody", "524,Timeout"})
    void a_stalled_line_does_not_end_an_upload(int status, String code) throws IOException {
        refuse("PUT", status, code);
        afterPause = server.odd::clear;
        store.put("files/2/1.1.sums", SMALL);
        assertThat(troubles).singleElement().asString().contains(code, "an upload waits");
    }

    @Test
    void a_stray_object_is_no_volume_spoils_no_catalogue_and_is_not_deleted() throws IOException {
        var strays = List.of("catalogue/1/notes", "catalogue/2024/photo.jpg", "catalogue/desktop.ini");
        for (var key : Stream.concat(strays.stream(), Stream.of("catalogue/.DS_Store", "catalogue/1/@eaDir/a")).toList()) {
            store.put(key, SMALL);
        }
        var catalogue = new Catalogue(store, "1");
        catalogue.write(List.of(CatalogueInode.newBuilder().setIno(2).setMode(0100600).build()));
        assertThat(Catalogue.volumes(store)).containsOnlyKeys("1");
        catalogue.compact(dir);
        try (var tree = CatalogueTree.read(catalogue, dir, (_, _) -> {})) {
            assertThat(tree.inode(2)).isNotNull();
        }
        var found = new ArrayList<String>();
        Catalogue.strays(store, found::add);
        assertThat(found).isEqualTo(strays);
    }

    @Test
    void credentials_that_may_not_delete_work_and_do_not_multiply_the_catalogue() throws IOException {
        List.of("POST delete", "DELETE", "DELETE uploadId").forEach(action -> refuse(action, 403, "AccessDenied"));
        Stores.prepare(bucket, found -> assertThat(found.works()).contains("write", "read").doesNotContain("delete"));
        var catalogue = new Catalogue(store, "1");
        catalogue.write(List.of(CatalogueInode.newBuilder().setIno(1).setMode(0100600).build()));
        var object = server.objects.get(
                server.objects.keySet().stream().filter(key -> key.startsWith(Catalogue.PREFIX)).toList().getFirst());
        IntStream.range(0, 200).forEach(number -> server.objects.put("catalogue/1/" + number, object));
        catalogue.compactIfMany(dir);
        assertThat(catalogue.sizes().getCount()).isEqualTo(201);
    }

    @Test
    void one_refused_key_does_not_keep_the_others() throws IOException {
        store.put("a", SMALL);
        store.put("b", SMALL);
        refuse("POST delete", 501, "NotImplemented");
        server.odd.put("DELETE", request -> request.key().equals("a") ? Answer.error(403, "AccessDenied") : server.usual(request));
        assertThatThrownBy(() -> store.delete(List.of("a", "b"))).hasFieldOrPropertyWithValue("kind", Kind.DENIED);
        assertThat(server.objects).containsOnlyKeys("a");
    }

    @Test
    void a_key_that_the_server_was_too_busy_for_is_deleted_again() throws IOException {
        store.put("a", SMALL);
        server.odd.put("POST delete", _ -> {
            server.odd.clear();
            return Answer.ok("<DeleteResult><Error><Key>a</Key><Code>SlowDown</Code></Error></DeleteResult>");
        });
        store.delete(List.of("a"));
        assertThat(server.objects).isEmpty();
    }

    @ParameterizedTest
    @CsvSource({"301,PermanentRedirect,but in eu-west-1", "400,AuthorizationHeaderMalformed,but in eu-west-1", "507,Full,is full",
        "404,XAdminUserNotFound,refuses the credentials", "404,NoSuchBucket,there is no bucket", "404,,check the endpoint"})
    void trouble_of_the_bucket_is_named_and_is_never_a_lost_object(int status, String code, String message) {
        var body = code == null ? "<html/>" : Answer.error(status, code).body();
        for (var action : List.of("HEAD", "GET", "GET list-type")) {
            server.odd.put(action, _ -> new Answer(status, body, Map.of("x-amz-bucket-region", "eu-west-1")));
        }
        assertThatThrownBy(() -> store.size("a")).hasMessageContaining(message);
        assertThatThrownBy(() -> tail("a")).hasMessageContaining(message).matches(e -> ((StoreException) e).mayWorkLater());
    }

    @Test
    void a_file_that_is_too_large_is_refused_before_it_is_read() {
        assertThatThrownBy(() -> store.put("files/2/1.1", new Contents() {
            @Override
            public long size() {
                return 20L << 40;
            }

            @Override
            public void read(long offset, MemorySegment into) {
                throw new AssertionError("read");
            }
        })).hasFieldOrPropertyWithValue("kind", Kind.TOO_LARGE);
    }

    @Test
    void credentials_that_others_could_have_written_run_no_command() throws IOException {
        var ran = dir.resolve("ran");
        var helper = Files.writeString(dir.resolve("helper"), "touch " + ran);
        for (var loose : new Path[] {dir.resolve("credentials"), helper}) {
            open("", "credential_process = sh " + helper + "\n");
            Files.setAttribute(loose, "unix:mode", 0666);
            assertThatThrownBy(() -> store.size("a")).hasMessageContaining(loose + " is not trusted");
            assertThat(ran).doesNotExist();
            Files.setAttribute(loose, "unix:mode", 0600);
        }
        assertThatThrownBy(() -> store.size("a")).hasMessageContaining("without credentials");
        assertThat(ran).exists();
    }

    @Test
    void a_profile_may_assume_a_role() throws IOException {
        open("", "role_arn = arn:aws:iam::123456789012:role/r\nregion = us-east-1\nsource_profile = base\n[base]\n" + KEYS);
        refuse("POST", 403, "AccessDenied");
        assertThatThrownBy(() -> store.size("a")).hasMessageContainingAll("without credentials", "403");
        server.odd.put("POST", _ -> Answer.ok("""
                <AssumeRoleResponse><AssumeRoleResult><Credentials><AccessKeyId>role</AccessKeyId><SecretAccessKey>s</SecretAccessKey>
                <SessionToken>of-the-role</SessionToken><Expiration>2200-01-01T00:00:00Z</Expiration></Credentials>
                </AssumeRoleResult></AssumeRoleResponse>"""));
        server.odd.put("PUT", request ->
                "of-the-role".equals(request.headers().get("x-amz-security-token")) ? server.usual(request) : Answer.error(403, "Denied"));
        store.put("a", SMALL);
        assertThat(tail("a")).containsExactly(2, 3);
    }

    @Test
    void a_lock_counts_when_it_has_been_read_back() throws IOException {
        server.hasObjectLock = true;
        store.put("a", SMALL);
        server.odd.put("PUT retention", _ -> Answer.ok(""));
        assertThatThrownBy(() -> store.retain("a", Instant.MAX, false)).hasMessageContaining("has no lock, although the server accepted");

        server.odd.put("PUT retention", put -> put.body().contains("2100-") ? Answer.error(400, "InvalidRequest") : server.usual(put));
        assertThat(store.retain("a", Instant.MAX, false)).isEqualTo(server.locks.get("a").until())
                .isBetween(Instant.now().plus(Duration.ofDays(2800)), Instant.now().plus(Duration.ofDays(3000)));
    }
}
