package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.TestSeeds;
import dev.cairn.trees.mirror.PullObserver;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Random changes, with a kill in every step of a pull, cut links and lost bases. `mirror.py` makes the changes and judges the trees.
@Tag("slow")
@Tag("embedded")
class MirrorHistoryTest {
    @TempDir
    Path directory;

    @Test
    @Tag("simulation")
    void the_mirror_always_has_one_moment_of_the_source_and_the_next_pull_catches_up() throws Exception {
        for (int seed : TestSeeds.chosenOr(1, 2).toArray()) {
            try (var sites = new TwoSites(directory)) {
                new Play(sites, seed).run();
            } catch (AssertionError | IOException e) {
                throw new AssertionError("seed " + seed + ": " + e.getMessage(), e);
            }
        }
    }

    private static final class Play {
        private final TwoSites sites;
        private final Random random;
        private final Path mirror;
        /// The states of the source since the last finished pull, beginning with that pull's.
        private final List<List<String>> moments = new ArrayList<>();
        private final List<PullObserver.Step> steps = new ArrayList<>(List.of(PullObserver.Step.values()));
        private boolean hasBase;

        Play(TwoSites sites, int seed) throws IOException {
            this.sites = sites;
            random = new Random(seed);
            // The two usual seeds share the steps between them.
            steps.removeIf(step -> (step.ordinal() + seed + seed / 4) % 2 == 0);
            var part = Files.createDirectory(sites.source.resolve("served"));
            sites.served = seed % 2 == 0 ? part : sites.source;
            mirror = seed % 4 < 2 ? sites.target.resolve("copy") : sites.target;
        }

        void run() throws IOException {
            Collections.shuffle(steps, random);
            change(50);
            for (var step : steps) {
                kill(step);
                if (random.nextBoolean()) {
                    change(15);
                    cut();
                }
                if (random.nextInt(3) > 0) {
                    change(15);
                    finish();
                }
                change(25);
            }
            finish();
            change(25);
            kill(steps.get(random.nextInt(steps.size())));
            sites.cairn("mirror", "promote", mirror).orFail();
            assertIsMoment(mirror);
        }

        private void change(int count) {
            TwoSites.change(sites.source, random.nextInt(), count);
            moments.add(TwoSites.describe(sites.served));
        }

        private void kill(PullObserver.Step step) throws IOException {
            int count = switch (step) {
                case LISTING, FETCHING, ATTACHING, PATCHING -> random.nextInt(10);
                case DETACHING -> random.nextInt(3);
                case SNAPSHOTTING, RECORDING, CONFIRMING -> 0;
            };
            try {
                sites.pull(mirror, TwoSites.killAt(step, count), () -> sites.connect(in -> in));
            } catch (TwoSites.Killed _) {
                System.out.println("killed while " + step);
            }
            assertHasMoment();
        }

        private void cut() throws IOException {
            int bytes = random.nextInt(1 << random.nextInt(10, 21));
            try {
                sites.pull(mirror, TwoSites.noKill(), () -> sites.connect(TwoSites.cutAfter(bytes)));
            } catch (IOException e) {
                assertThat(e).hasMessageContaining("ended early");
            }
            assertHasMoment();
        }

        private void finish() throws IOException {
            var pulled = sites.pull(mirror, TwoSites.noKill(), () -> sites.connect(in -> in));
            assertThat(pulled.getComparedAll() && hasBase).as("compared everything despite a base").isFalse();
            moments.subList(0, moments.size() - 1).clear();
            assertIsMoment(mirror);
            assertThat(TwoSites.snapshots(sites.target, "pulled-")).hasSizeBetween(1, 2);
            var bases = TwoSites.snapshots(sites.source, "");
            assertThat(bases).hasSize(1);
            hasBase = random.nextInt(4) > 0;
            if (!hasBase) {
                sites.cairn("snapshot", "delete", bases.getFirst().getFileName(), sites.source).orFail();
            }
        }

        private void assertHasMoment() throws IOException {
            var snapshots = TwoSites.snapshots(sites.target, "pulled-");
            if (hasBase || !snapshots.isEmpty()) {
                assertIsMoment(snapshots.getLast().resolve(sites.target.relativize(mirror)));
            }
            assertThat(TwoSites.snapshots(sites.source, "")).hasSizeLessThanOrEqualTo(2);
        }

        private void assertIsMoment(Path tree) {
            var found = TwoSites.describe(tree);
            if (!moments.contains(found)) {
                throw new AssertionError("%s has no moment of the source. Of the newest it lacks %s, and has %s".formatted(tree,
                        moments.getLast().stream().filter(line -> !found.contains(line)).toList(),
                        found.stream().filter(line -> !moments.getLast().contains(line)).toList()));
            }
        }
    }
}
