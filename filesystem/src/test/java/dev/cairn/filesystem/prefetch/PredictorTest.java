package dev.cairn.filesystem.prefetch;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.function.LongPredicate;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

/// Plays programs against a predictor whose jobs take no time. Inode numbers, the listing and the names have three different orders.
class PredictorTest {
    private static final int FILE_BYTES = 12 << 10;
    private static final long INOS_PER_DIRECTORY = 1_000_000;
    private static final Comparator<Long> BY_INO = Comparator.naturalOrder();
    private static final Comparator<Long> AS_LISTED = Comparator.comparingLong(ino -> new SplittableRandom(ino).nextLong());
    private static final Comparator<Long> BY_NAME = Comparator.comparing(PredictorTest::name);

    private final SplittableRandom random = new SplittableRandom(1);
    private final Set<Long> cache = new HashSet<>();
    private Predictor predictor = new Predictor();
    private LongPredicate isLarge = _ -> false;
    private int filesPerDirectory;
    private int reads;
    /// A read of the program itself, or a job that fetches.
    private int roundTrips;
    private long listedNames;

    private static String name(long ino) {
        return Long.toHexString(new SplittableRandom(-ino).nextLong());
    }

    private List<Long> files(int directory, Comparator<Long> order) {
        return LongStream.range(0, filesPerDirectory).mapToObj(nr -> directory * INOS_PER_DIRECTORY + nr).sorted(order).toList();
    }

    private List<Long> tree(int directories, int files, Comparator<Long> order) {
        filesPerDirectory = files;
        return new ArrayList<>(IntStream.range(0, directories).boxed().flatMap(nr -> files(nr, order).stream()).toList());
    }

    private void begin() {
        predictor = new Predictor();
        cache.clear();
        reads = 0;
        roundTrips = 0;
    }

    private void read(List<Long> inos, int thread) {
        for (long ino : inos) {
            boolean isPrefetched = cache.remove(ino);
            reads++;
            roundTrips += isPrefetched || isLarge.test(ino) ? 0 : 1;
            carryOut(predictor.read(new Predictor.Directory(Prefetcher.LIVE, ino / INOS_PER_DIRECTORY), ino, thread, isPrefetched));
            predictor.earn(isLarge.test(ino) ? 0 : FILE_BYTES, isPrefetched);
        }
    }

    private void carryOut(Predictor.Job job) {
        switch (job) {
            case null -> {}
            case Predictor.ListNames(var walk, _, int namesMax) when filesPerDirectory > namesMax -> carryOut(predictor.listed(walk, null));
            case Predictor.ListNames(var walk, _, _) -> {
                listedNames += filesPerDirectory;
                carryOut(predictor.listed(walk, new FileOrders(files((int) walk.directory.ino(), AS_LISTED).stream()
                        .map(ino -> new FileOrders.Name(ino, name(ino).getBytes(UTF_8))).toList())));
            }
            case Predictor.Fetch(var walk, var inos, long bytesMax) -> {
                int before = cache.size();
                inos.stream().filter(isLarge::test).forEach(ino -> predictor.pass(walk, ino));
                inos.stream().filter(ino -> !isLarge.test(ino)).limit(bytesMax / FILE_BYTES)
                        .filter(ino -> predictor.admit(walk, ino, cache.contains(ino) ? 0 : FILE_BYTES)).forEach(cache::add);
                predictor.finished(walk);
                roundTrips += cache.size() > before ? 1 : 0;
            }
        }
    }

    @Test
    void a_tree_that_is_read_in_any_of_the_orders_costs_few_round_trips_and_nothing_in_vain() {
        for (var order : List.of(BY_INO, AS_LISTED, BY_NAME)) {
            for (int files : List.of(30, 300, 3000)) {
                begin();
                read(tree(3000 / files, files, order), 1);
                assertThat(roundTrips).as("with %d files in a directory", files).isLessThan(reads / 10);
                assertThat(cache).isEmpty();
            }
        }
    }

    @Test
    void threads_may_overtake_each_other() {
        var inos = tree(10, 200, BY_NAME);
        for (int first = 0; first < inos.size(); first += 8) {
            Collections.shuffle(inos.subList(first, first + 8), random);
        }
        inos.forEach(ino -> read(List.of(ino), random.nextInt(4)));
        assertThat(roundTrips).isLessThan(reads / 8);
    }

    @Test
    void large_files_between_the_small_ones_end_no_streak() {
        isLarge = ino -> ino % 2 == 0;
        read(tree(10, 200, BY_INO), 1);
        assertThat(roundTrips).isLessThan(reads / 20);
    }

    @Test
    void a_second_pass_gains_as_much_as_the_first() {
        var inos = tree(2, 300, AS_LISTED);
        read(inos, 1);
        int first = roundTrips;
        read(inos, 1);
        assertThat(roundTrips - first).isLessThanOrEqualTo(first);
    }

    @Test
    void one_file_in_each_directory_fetches_and_lists_nothing_also_beside_a_backup() {
        filesPerDirectory = 30;
        for (int nr = 0; nr < 50; nr++) {
            read(files(nr, AS_LISTED), 1);
            long listedBefore = listedNames;
            read(files(100 + nr, AS_LISTED).subList(0, 1), 2);
            assertThat(listedNames).isEqualTo(listedBefore);
        }
        assertThat(cache).isEmpty();
        assertThat(roundTrips).isLessThan(50 + reads / 10);
    }

    @Test
    void a_program_that_changes_its_habit_loses_its_head_start() {
        read(tree(50, 30, AS_LISTED), 1);
        IntStream.range(100, 200).forEach(nr -> read(files(nr, AS_LISTED).subList(0, 1), 1));
        assertThat(cache).hasSizeLessThan(2 * 30);
    }

    @Test
    void reads_at_random_fetch_little_in_vain() {
        for (int files : List.of(5, 30, 600, 6000)) {
            begin();
            var inos = tree(Math.max(1, 600 / files), files, BY_INO);
            Collections.shuffle(inos, random);
            read(inos.subList(0, 200), 1);
            assertThat(cache).as("with %d files in a directory", files).hasSizeLessThan(reads / 10);
        }
    }

    @Test
    void a_program_that_misleads_every_guess_wastes_only_the_budget() {
        filesPerDirectory = 100;
        IntStream.range(0, 1000).forEach(nr -> read(files(nr, BY_INO).subList(0, 4), 1));
        assertThat((long) cache.size() * FILE_BYTES * Predictor.COST_PER_BYTE).isPositive()
                .isLessThanOrEqualTo(Predictor.BUDGET_BYTES_AT_START + (long) reads * FILE_BYTES / Predictor.READ_BYTES_PER_GUESSED_BYTE);
    }

    @Test
    void a_few_reads_do_not_list_a_large_directory() {
        filesPerDirectory = 20_000;
        read(LongStream.range(0, 200).boxed().toList(), 1);
        assertThat(listedNames).isZero();
    }
}
