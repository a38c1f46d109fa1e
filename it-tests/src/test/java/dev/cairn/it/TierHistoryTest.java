package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.it.stress.RandomWrites;
import dev.cairn.tier.TierCopy;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.CatalogueTree;
import dev.cairn.tier.store.ObjectStore;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.TreeSet;
import java.util.stream.LongStream;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/// Random histories of writers, agents, a bucket and an operator, on a volume and then on its drill as well. At any call of the bucket an
/// agent may be killed, or stand still while others act.
///
/// The model is a plain directory with the same contents, and the set of last copies: the objects that offline files or the catalogue of
/// a living volume name. After every step all of them exist. At the end everything reads back, and the bucket holds nothing else.
@Tag("slow")
class TierHistoryTest {
    private static final int STEPS = 100;

    private static final class Killed extends RuntimeException {
        private static final long serialVersionUID = 1;
    }

    @TempDir
    Path directory;
    private final MemoryBucket bucket = new MemoryBucket();
    private final List<TieredVolume> living = new ArrayList<>();
    private final List<String> history = new ArrayList<>();
    private final Map<TieredVolume, RandomWrites> writers = new HashMap<>();
    private SplittableRandom random;
    /// An agent's step is open to interference.
    private boolean exposed;

    static LongStream seeds() {
        Long seed = Long.getLong("cairn.seed");
        return seed != null ? LongStream.of(seed) : LongStream.rangeClosed(1, System.getProperty("cairn.long") == null ? 2 : 30);
    }

    @ParameterizedTest
    @MethodSource("seeds")
    void no_last_copy_is_ever_lost(long seed) throws Exception {
        random = new SplittableRandom(seed);
        var test = Thread.currentThread();
        bucket.betweenCalls = () -> {
            if (test.equals(Thread.currentThread()) && exposed) interfere();
        };
        try (var origin = new TieredVolume(directory, 1, bucket); var drill = new TieredVolume(directory, 2, bucket)) {
            living.add(origin);
            origin.change("for i in 0 1 2 3 4 5; do noise 30000 $i > f$i; done");
            play(STEPS);
            origin.archive();
            drill.restore(origin);
            living.add(drill);
            play(STEPS / 2);
            var gone = living.remove((int) (seed % 2));
            gone.isComplete();
            var survivor = living.getFirst();
            survivor.agent.forget(gone.agent.id(), true);
            play(STEPS / 2);
            // Reading ahead and deleting files go on in the background.
            Awaitility.await().pollInSameThread().atMost(Duration.ofMinutes(1)).untilAsserted(() -> {
                survivor.agent.expire();
                survivor.agent.findLeftovers();
                survivor.archive();
                for (var name : survivor.names()) assertThat(survivor.agent.stat(name).getOnlineBlocks()).as(name).isZero();
                assertThat(bucket.contents()).containsExactlyElementsOf(copies(survivor, false));
            });
            survivor.isComplete();
        } catch (AssertionError | IOException e) {
            throw new AssertionError("seed " + seed + ": " + e + " after " + history, e);
        }
    }

    private void play(int steps) throws IOException {
        for (int i = 0; i < steps; i++) {
            try {
                step(true);
            } catch (Killed e) {
                history.add("killed");
            }
            exposed = false;
            lastCopiesExist();
        }
    }

    private void interfere() {
        int dice = random.nextInt(12);
        if (dice == 0) throw new Killed();
        if (dice > 1) return;
        exposed = false;
        try {
            history.add("(");
            for (int i = 0; i < 3; i++) step(false);
            history.add(")");
            lastCopiesExist();
        } catch (IOException e) {
            throw new AssertionError(e);
        }
        exposed = true;
    }

    private void step(boolean expose) throws IOException {
        var volume = living.get(random.nextInt(living.size()));
        var name = "f" + random.nextInt(6);
        int dice = random.nextInt(20);
        if (dice < 9) {
            change(volume, name);
            return;
        }
        history.add(volume.agent.id() + ": step " + dice);
        exposed = expose && dice != 19;
        switch (dice) {
            case 9, 10, 11 -> volume.agent.copyBatch();
            case 12, 13 -> volume.archive();
            case 14, 15, 16 -> volume.agent.release();
            case 17 -> volume.agent.expire();
            case 18 -> volume.agent.findLeftovers();
            default -> misplace(volume, name);
        }
    }

    private int size() {
        return 1 + random.nextInt(random.nextInt(5) == 0 ? 1_500_000 : 60_000);
    }

    private String rewrite(String name) {
        return "noise %d %d > %s".formatted(size(), random.nextInt(1000), name);
    }

    private void change(TieredVolume volume, String name) throws IOException {
        var names = volume.names();
        if (names.contains(name) && random.nextInt(10) < 6) {
            // Some writes lie around the end of the first part.
            var writes = writers.computeIfAbsent(volume, _ -> new RandomWrites(random, volume.plain, ObjectStore.PART_BYTES));
            var call = writes.next(name, names.get(random.nextInt(names.size())));
            history.add(volume.agent.id() + ": " + call);
            writes.make(call, volume.mount);
            return;
        }
        var script = switch (names.contains(name) ? random.nextInt(4) : 0) {
            case 0 -> rewrite(name);
            case 1 -> "rm " + name;
            case 2 -> "mv %s moved; mv moved f%d".formatted(name, random.nextInt(6));
            default -> "[ . -ef ../plain ] || get %1$s | cmp - ../plain/%1$s".formatted(name);
        };
        history.add(volume.agent.id() + ": " + script);
        volume.change(script);
    }

    /// An object is missing while agents work, and the operator puts it back.
    private void misplace(TieredVolume volume, String name) throws IOException {
        var copy = volume.names().contains(name) ? volume.agent.copyOf(name) : null;
        if (copy == null) return;
        var kept = bucket.objects.remove(copy.object());
        volume.agent.release();
        volume.archive();
        bucket.objects.put(copy.object(), kept);
    }

    private static Set<String> copies(TieredVolume volume, boolean onlyLast) throws IOException {
        var keys = new TreeSet<String>();
        for (var name : volume.names()) {
            boolean offline = volume.agent.stat(name).getOfflineBlocks() > 0;
            var copy = volume.agent.copyOf(name);
            if (offline) assertThat(copy).as("the copy of " + name).isNotNull();
            if (copy != null && (offline || !onlyLast)) keys.addAll(copy.keys());
        }
        return keys;
    }

    private void lastCopiesExist() throws IOException {
        for (var volume : living) {
            var needed = copies(volume, true);
            try (var tree = CatalogueTree.read(new Catalogue(bucket, volume.agent.id()), directory, (_, _) -> {})) {
                tree.list(CatalogueTree.ROOT, (_, inode) -> {
                    var copy = inode.getCopy() + inode.getOlderCopy();
                    if (!copy.isEmpty()) needed.addAll(TierCopy.parse(copy).keys());
                });
            }
            assertThat(needed).isSubsetOf(bucket.objects.keySet());
        }
    }
}
