package dev.cairn.tier.history;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.proto.CatalogueInode;
import dev.cairn.text.Json;
import dev.cairn.tier.Batches;
import dev.cairn.tier.KeepFile;
import dev.cairn.tier.KeepRules;
import dev.cairn.tier.PartSums;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.TierCopy;
import dev.cairn.tier.TierDirectory;
import dev.cairn.tier.reclaim.HistorySweep;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.HistoryPolicy;
import dev.cairn.tier.store.ObjectKeys;
import dev.cairn.tier.store.ObjectStore;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/// Cases that the seeded histories seldom reach.
class HistorySweepTest {
    private static final Tier TIER = new Tier("cold", 255);

    private Instant now = Instant.ofEpochSecond(1000);
    private HistoryPolicy policy = new HistoryPolicy(Duration.ofDays(30), HistoryPolicy.Lock.NONE);
    private final ModelStore store = new ModelStore(() -> now);
    private TierContext context;
    private boolean replacesWhileListing;
    private long reads;

    @BeforeEach
    void begin() throws IOException {
        var volume = new ModelVolume(new Turns(), () -> now, null);
        volume.states.put(TIER, new ModelState(volume, new Turns()));
        var watched = (ObjectStore) Proxy.newProxyInstance(getClass().getClassLoader(), new Class<?>[] {ObjectStore.class},
                (_, method, args) -> {
                    if (replacesWhileListing && method.getName().equals("list") && args[0].equals(ObjectKeys.PACKS)) {
                        copy(8);
                        copy(9);
                    }
                    reads += method.getName().equals("read") ? 1 : 0;
                    try {
                        return method.invoke(store, args);
                    } catch (InvocationTargetException e) {
                        throw e.getCause();
                    }
                });
        context = TierContext.of(volume, TIER, watched, () -> now, new SplittableRandom(1)).withHistory(() -> policy);
    }

    private String copy(int version) throws IOException {
        now = now.plus(Duration.ofDays(1));
        var contents = MemorySegment.ofArray(new byte[] {(byte) version});
        var copy = new TierCopy(version, 1, "packs/2000." + version, 0, PartSums.of(contents));
        store.put(copy.object(), ObjectStore.Contents.of(contents));
        return context.catalogue().write(List.of(CatalogueInode.newBuilder().setIno(2).setSeq(version).setMode(0100644)
                .setCopy(copy.toString()).build()));
    }

    private void sweep() throws IOException {
        HistorySweep.request(context);
        new HistorySweep(context).runIfDue(true);
    }

    @Test
    void a_copy_that_comes_and_is_replaced_during_a_pass_stays() throws IOException {
        copy(1);
        copy(2);
        now = now.plus(Duration.ofDays(31));
        replacesWhileListing = true;
        sweep();
        assertThat(store.deleted).containsExactly("packs/2000.1");
    }

    @Test
    void a_damaged_catalogue_stops_the_deleting_but_not_the_locking() throws IOException {
        policy = new HistoryPolicy(policy.keep(), HistoryPolicy.Lock.COMPLIANCE);
        store.objects.get(copy(1))[20] ^= 1;
        copy(2);
        assertThatThrownBy(this::sweep).hasMessageContaining("cairn tier verify");
        assertThat(store.deleted).isEmpty();
        assertThat(store.lockedUntil.get("packs/2000.2")).isBetween(now.plus(Duration.ofDays(37)), now.plus(Duration.ofDays(45)));
    }

    @Test
    void refused_locks_of_contents_do_not_let_the_catalogue_grow() throws IOException {
        policy = new HistoryPolicy(policy.keep(), HistoryPolicy.Lock.COMPLIANCE);
        copy(1);
        copy(2);
        for (int probe = 0; probe < 200; probe++) {
            context.catalogue().write(List.of());
        }
        store.refused = ObjectKeys.PACKS;
        assertThatThrownBy(this::sweep).hasMessageContaining("packs/2000.");
        assertThat(context.catalogue().sizes().getCount()).isEqualTo(1);
        context.catalogue().list(object -> assertThat(store.lockedUntil.get(object.key())).isAfter(now.plus(policy.keep())));
    }

    @Test
    void a_restore_does_not_read_what_has_been_put_together() throws IOException {
        policy = new HistoryPolicy(policy.keep(), HistoryPolicy.Lock.COMPLIANCE);
        var first = copy(1);
        long then = now.toEpochMilli();
        copy(2);
        context.catalogue().compact(Catalogue.SCRATCH);
        store.objects.put(first, new byte[1]);
        store.states.requireRestorable(store, then);
    }

    @Test
    void a_missing_version_is_counted() throws IOException {
        copy(1);
        copy(2);
        store.objects.remove("packs/2000.1");
        sweep();
        assertThat(HistorySweep.last(context.state()).getMissingObjects()).isEqualTo(1);
    }

    /// Returns the days, counted from 1, on which a pass has read the catalogue.
    private List<Integer> daysWithPass(int days, int batchesPerDay) throws IOException {
        var found = new ArrayList<Integer>();
        for (int day = 1; day <= days; day++) {
            now = now.plus(Duration.ofDays(1));
            for (int i = 0; i < batchesPerDay; i++) {
                context.batches().take(context.batches().add(List.of(Batches.changed(2)))).done();
                HistorySweep.request(context);
            }
            new KeepFile(context.state()).update(keep -> KeepRules.confirmClock(keep, now.getEpochSecond()), false);
            long before = reads;
            new HistorySweep(context).runIfDue(false);
            if (reads > before) {
                found.add(day);
            }
        }
        return found;
    }

    @Test
    void an_idle_tier_reads_its_catalogue_only_when_a_version_expires() throws IOException {
        copy(1);
        copy(2);
        now = now.plus(Duration.ofDays(10));
        sweep();
        assertThat(daysWithPass(19, 0)).isEmpty();
        assertThat(daysWithPass(25, 0)).containsExactly(1, 2);
        assertThat(store.deleted).containsExactly("packs/2000.1");
    }

    @Test
    void changes_pay_for_reading_a_large_catalogue() throws IOException {
        copy(1);
        daysWithPass(1, 1);
        pretendCatalogueOf(49L << 30);
        assertThat(daysWithPass(30, 10)).containsExactly(30);
        pretendCatalogueOf(6 << 20);
        assertThat(daysWithPass(40, 1)).as("with a queue").containsExactly(40);
        pretendCatalogueOf(6 << 20);
        assertThat(daysWithPass(30, 10)).containsExactly(30);
        pretendCatalogueOf(49L << 30);
        assertThat(daysWithPass(365, 1)).containsExactly(365);
    }

    private void pretendCatalogueOf(long bytes) throws IOException {
        var pass = HistorySweep.last(context.state()).toBuilder().setCatalogueBytes(bytes);
        context.state().replace(TierDirectory.HISTORY, Json.sparse(pass));
    }
}
