package dev.cairn.tier.store;

import static dev.cairn.tier.store.StoreFixture.calls;
import static dev.cairn.tier.store.StoreFixture.failure;
import static dev.cairn.tier.store.StoreFixture.files;
import static dev.cairn.tier.store.StoreFixture.keys;
import static dev.cairn.tier.store.StoreFixture.noise;
import static dev.cairn.tier.store.StoreFixture.put;
import static dev.cairn.tier.store.StoreFixture.read;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.linux.MountTable;
import dev.cairn.tier.store.StoreException.Kind;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import java.util.List;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DirectoryStoreTest {
    private static final String KEY = "files/7/1.1";

    @TempDir
    Path dir;
    private Path root;
    private Bucket bucket;
    private ObjectStore store;

    @BeforeEach
    void begin() throws IOException {
        root = dir.resolve("nas");
        bucket = Stores.prepare(Bucket.directory(root));
        store = Stores.open(bucket);
    }

    @Test
    void an_object_is_a_private_file_and_leaves_nothing_when_it_is_deleted() throws IOException {
        put(store, KEY, noise(1000));
        put(store, KEY + ".sums", noise(64));
        Files.writeString(root.resolve("files/.DS_Store"), "of a client");
        assertThat(root.resolve(KEY)).hasBinaryContent(noise(1000));
        assertThat(Files.getAttribute(root.resolve(KEY), "unix:mode")).isEqualTo(0100600);
        assertThat(keys(store, "")).containsExactlyInAnyOrder(KEY, KEY + ".sums");
        assertThat(keys(store, KEY + ".s")).containsExactly(KEY + ".sums");
        assertThat(keys(store, "packs/")).isEmpty();
        assertThat(failure(() -> read(store, KEY, 999, 2)).kind()).isEqualTo(Kind.DAMAGED);

        store.delete(List.of(KEY, KEY + ".sums", "packs/1.1"));
        assertThat(root.resolve("files/7")).doesNotExist();
        assertThat(store.size(KEY)).isEqualTo(-1);
        assertThat(failure(() -> read(store, KEY, 0, 1)).kind()).isEqualTo(Kind.GONE);
        assertThatThrownBy(() -> store.size("files/../../outside")).isInstanceOf(IllegalArgumentException.class);
    }

    @Test
    void a_bare_mount_point_has_lost_nothing_and_is_not_written_to() throws IOException {
        put(store, KEY, noise(10));
        var disk = Files.move(root, dir.resolve("unmounted"));
        refusesEverything("is not mounted");
        assertThat(root).doesNotExist();
        Files.createDirectory(root);
        refusesEverything("is not mounted");
        assertThat(root).isEmptyDirectory();
        Stores.prepare(Bucket.directory(root));
        refusesEverything("holds another store");

        Files.move(root, dir.resolve("other disk"));
        Files.move(disk, root);
        assertThat(read(store, KEY, 0, 10)).isEqualTo(noise(10));
    }

    private void refusesEverything(String why) {
        for (var call : calls(store, KEY)) {
            assertThat(failure(call)).hasMessageStartingWith(root + " " + why).matches(StoreException::mayWorkLater);
        }
    }

    @Test
    void an_object_appears_whole_or_not_at_all() throws IOException {
        var broken = new ObjectStore.Contents() {
            @Override
            public long size() {
                return ObjectStore.PART_BYTES + 1;
            }

            @Override
            public void read(long offset, MemorySegment into) throws IOException {
                if (offset > 0) {
                    throw new IOException("no space left on device");
                }
            }
        };
        assertThatThrownBy(() -> store.put(KEY, broken)).as("the file's failure is not the store's").isExactlyInstanceOf(IOException.class);
        assertThat(files(root)).containsExactly(root.resolve("cairn-store"), root.resolve("partial/.reserve"));
    }

    @Test
    void what_a_killed_agent_left_is_deleted_after_a_day() throws IOException {
        var young = Files.writeString(root.resolve("partial/young"), "being written");
        var old = Files.setLastModifiedTime(Files.writeString(root.resolve("partial/old"), "left"), FileTime.fromMillis(0));
        put(store, KEY, noise(10));
        assertThat(old).doesNotExist();
        assertThat(young).exists();
        assertThat(keys(store, "")).containsExactly(KEY);
    }

    @Test
    void a_link_in_the_store_leads_no_write_elsewhere() throws IOException {
        var outside = Files.createDirectory(dir.resolve("outside"));
        Files.createSymbolicLink(root.resolve("packs"), outside);
        assertThat(failure(() -> put(store, "packs/1.1", noise(1)))).hasMessageContaining("packs is not a directory");
        assertThat(outside).isEmptyDirectory();
    }

    @Test
    void a_new_store_is_not_made_where_a_mount_is_missing() throws IOException {
        var point = Files.createDirectory(dir.resolve("mount point"));
        var fstab = Files.writeString(dir.resolve("fstab"), "# disks\nnas:/export " + dir + "/mount\\040point nfs4 nofail 0 0\n");
        assertThatThrownBy(new DirectoryProbe(point.resolve("archive"), MountTable.read(), fstab)::run)
                .hasMessageContaining("but is not mounted");
        assertThatThrownBy(() -> Stores.prepare(Bucket.directory(point.resolve("a/b")))).hasMessageContaining("does not exist");
        assertThat(point).isEmptyDirectory();
        assertThat(Stores.prepare(Bucket.directory(root))).as("a store keeps its id").isEqualTo(bucket);
    }

    @Test
    void a_call_that_hangs_gets_a_name() throws IOException {
        var now = new AtomicReference<>(Instant.EPOCH);
        var waits = new Waits(now::get, _ -> {});
        waits.watch("the NAS is silent", () -> {
            assertThat(waits.trouble()).isEmpty();
            now.set(Instant.EPOCH.plusSeconds(61));
            return assertThat(waits.trouble()).hasValue("the NAS is silent");
        });
        assertThat(waits.trouble()).isEmpty();
    }

    @Test
    void on_ltfs_an_object_is_stored_only_with_the_index_of_the_tape() throws IOException {
        var mounts = MountTable.parse("9 1 0:9 / " + dir.toRealPath() + " rw - fuse ltfs:/dev/sg3 rw\n");
        put(new DirectoryStore(root, bucket.id(), new Waits(), () -> mounts), KEY, noise(10));
        assertThat(Files.readAttributes(dir, "user:*")).containsKey("ltfs.sync");
    }

    @Test
    void a_stray_file_in_the_place_of_a_directory_costs_one_object() throws IOException {
        put(store, "files/8/1.1", noise(10));
        Files.writeString(root.resolve("files/7"), "stray");
        assertThat(failure(() -> put(store, KEY, noise(10))).mayWorkLater()).isFalse();
        failure(() -> store.delete(List.of(KEY, "files/8/1.1")));
        assertThat(keys(store, "")).containsExactly("files/7");
    }
}
