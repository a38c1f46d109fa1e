package dev.cairn.tier.history;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.cairn.proto.CatalogueInode;
import dev.cairn.tier.PartSums;
import dev.cairn.tier.PointFile;
import dev.cairn.tier.Policy;
import dev.cairn.tier.StoredCopy;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.TierCopy;
import dev.cairn.tier.agent.Jobs;
import dev.cairn.tier.agent.Schedule;
import dev.cairn.tier.reclaim.HistorySweep;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.CephServer;
import dev.cairn.tier.store.HistoryPolicy;
import dev.cairn.tier.store.KeyFile;
import dev.cairn.tier.store.ObjectStore;
import dev.cairn.tier.store.RestorePoints;
import dev.cairn.tier.store.RestoreSource;
import dev.cairn.tier.store.Stores;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import java.util.TreeMap;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.junit.jupiter.api.io.TempDir;

/// The long form against a real server. Ceph 16 keeps 32 bits of a lock's date, and gives an object a new time with each lock.
@Tag("slow")
@Timeout(3600)
@EnabledIfSystemProperty(named = "cairn.long", matches = ".*")
class CephTest {
    private static final Tier TIER = new Tier("cold", 255);

    @TempDir
    static Path dir;
    private static CephServer ceph;

    @BeforeAll
    static void start() throws IOException {
        ceph = new CephServer(dir);
    }

    @AfterAll
    static void stop() throws IOException {
        if (ceph != null) {
            ceph.close();
        }
    }

    /// `-Dcairn.seed=N` chooses another policy than that of a new tier, and `-Dcairn.days=N` a shorter year.
    @Test
    void a_tier_can_be_left_alone_for_a_year() throws IOException {
        try (var store = Stores.open(ceph.bucket("year"))) {
            System.out.println(new Year(Long.getLong("cairn.seed", 1)).on(store).play(Integer.getInteger("cairn.days", 366)));
        }
    }

    @Test
    void a_restore_point_comes_back_although_every_key_is_overwritten() throws IOException {
        var bucket = Stores.prepare(ceph.bucket("points").withKey(KeyFile.create(dir.resolve("point-key")).path().toString()));
        var volume = new FeedVolume(new Turns(), InstantSource.system());
        volume.states.put(TIER, new ModelState(volume, new Turns()));
        volume.write("busy");
        long version = volume.file(volume.find("busy")).version();
        volume.snapshotMade = _ -> volume.write("busy");
        var times = new ArrayList<Long>();
        try (var store = Stores.open(bucket); var bare = Stores.openForListing(bucket)) {
            // The longer time renews the lock of the first point's part.
            for (int days : new int[] {30, 90}) {
                var policy = Policy.parse("bucket.url = \"s3://model\", history { lock = compliance, keep = " + days + " days }");
                var agent = new Jobs(TierContext.of(volume, TIER, store, InstantSource.system(), new SplittableRandom(days)), () -> policy,
                        false, _ -> {});
                volume.state(TIER.name()).create(PointFile.REQUESTED);
                agent.perform(new Schedule.Run(Schedule.Job.POINT, 0), _ -> {});
                agent.perform(new Schedule.Run(Schedule.Job.HISTORY, 0), _ -> {});
                times.add(System.currentTimeMillis());
                await().until(() -> System.currentTimeMillis() > times.getLast() + 2000);
            }
            overwriteAll(bare);
        }
        try (var source = new RestoreSource(bucket, times.getFirst(), false, _ -> {})) {
            var markers = new RestorePoints(source.store(), "1").markers();
            assertThat(markers).hasSize(1);
            try (var versions = source.versions("1", dir, (_, _) -> {}, Catalogue.Unreadable.FAIL);
                    var tree = new RestorePoints(source.store(), "1").tree(markers.getFirst(), versions, dir)) {
                var copy = TierCopy.of(tree.inode(volume.find("busy")));
                assertThat(copy.version()).isEqualTo(version);
                assertThat(StoredCopy.readBack(source.store(), copy)).as("its damage").isNull();
            }
        }
    }

    @Test
    void a_lock_without_end_holds() throws IOException {
        try (var store = Stores.open(ceph.bucket("forever"))) {
            store.put("a", ObjectStore.Contents.of(new byte[1]));
            assertThat(store.retain("a", Instant.MAX, false)).isEqualTo("2100-01-01T00:00:00Z");
        }
    }

    @Test
    void each_state_comes_back_after_renewals_although_every_key_is_overwritten() throws IOException {
        var bucket = Stores.prepare(ceph.bucket("renewed").withKey(KeyFile.create(dir.resolve("key")).path().toString()));
        var volume = new ModelVolume(new Turns(), InstantSource.system(), null);
        volume.states.put(TIER, new ModelState(volume, new Turns()));
        var states = new TreeMap<Long, TierCopy>();
        try (var store = Stores.open(bucket); var bare = Stores.openForListing(bucket)) {
            for (int version = 1; version <= 3; version++) {
                // The server's clock cannot be moved, so a longer time brings each renewal about.
                var policy = new HistoryPolicy(Duration.ofDays(30L << version), HistoryPolicy.Lock.COMPLIANCE);
                var context = TierContext.of(volume, TIER, store, InstantSource.system(), new SplittableRandom(1))
                        .withHistory(() -> policy);
                var copy = copy(context, version);
                new HistorySweep(context).runIfDue(true);
                states.put(System.currentTimeMillis(), copy);
                await().until(() -> System.currentTimeMillis() > states.lastKey() + 3000);
            }
            assertThat(HistorySweep.last(volume.state("cold")).getStoreMovesTimes()).isTrue();
            overwriteAll(bare);
        }
        for (var state : states.entrySet()) {
            for (boolean byWrittenTimes : new boolean[] {false, true}) {
                try (var source = new RestoreSource(bucket, state.getKey(), byWrittenTimes, _ -> {});
                     var tree = source.tree("1", dir, (_, _) -> {}, Catalogue.Unreadable.FAIL)) {
                    assertThat(TierCopy.of(tree.inode(2))).isEqualTo(state.getValue());
                    assertThat(StoredCopy.readBack(source.store(), state.getValue())).as("its damage").isNull();
                }
            }
        }
    }

    private static TierCopy copy(TierContext context, int version) throws IOException {
        var contents = MemorySegment.ofArray(new byte[] {(byte) version});
        var copy = new TierCopy(version, 1, "packs/1." + version, 0, PartSums.of(contents));
        context.store().put(copy.object(), ObjectStore.Contents.of(contents));
        var lines = List.of(CatalogueInode.newBuilder().setIno(2).setSeq(version).setMode(0100644).setCopy(copy.toString()).build());
        HistorySweep.added(context, context.catalogue().write(lines), lines);
        return copy;
    }

    private static void overwriteAll(ObjectStore bare) throws IOException {
        var keys = new ArrayList<String>();
        bare.list("", object -> keys.add(object.key()));
        for (var key : keys) {
            bare.put(key, ObjectStore.Contents.of(new byte[9]));
        }
    }
}
