package dev.cairn.it.stress;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.it.posix.Posix;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Function;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Plays shuffled rounds of [Steps]. A step runs on a thread of its own, because nothing interrupts a call into a mount.
@Tag("slow")
@Tag("cluster")
@Tag("split")
class StressTest {
    private static final boolean LONG = System.getProperty("cairn.long") != null;
    private static final long SEED = Long.getLong("cairn.seed", 1);
    private static final int ROUNDS = Integer.getInteger("cairn.rounds", LONG ? 30 : 1);
    private static final String KINDS = System.getProperty("cairn.kinds");
    private static final Duration STEP_LIMIT = Duration.ofMinutes(5);

    private final Map<String, Long> millisByKind = new TreeMap<>();
    private boolean beginsInFormat6 = Boolean.getBoolean("cairn.format6");

    @Test
    void one_mount() throws Exception {
        play(() -> new PairNodes(1, 0));
    }

    @Test
    void one_machine_with_parity() throws Exception {
        play(ParityNode::new);
    }

    @Test
    void two_mounts() throws Exception {
        play(() -> new PairNodes(1, 1));
    }

    @Test
    void two_mounts_take_blocks_back() throws Exception {
        playShort(() -> new PairNodes(1, 1), List.of("take-back", "pause"));
    }

    @Test
    void three_machines_with_their_own_disks() throws Exception {
        play(OwnedNodes::new, Steps.quickOnCluster());
    }

    @Test
    void restores_on_a_cluster_of_format_6() throws Exception {
        beginsInFormat6 = true;
        play(OwnedNodes::new, List.of("restore-expiry", "restore-expiry", "restore-mirror", "restore-full", "restore-rot", "restore-rot",
                "restore-rot"));
    }

    @Test
    void a_site_in_production() throws Exception {
        ProductionSite.assumePossible();
        play(ProductionSite::new, List.of("next-hour", "next-day", "dead-disk", "leave", "reader", "unlink", "link", "snapshot-restore"));
    }

    @Test
    void a_cluster_compacts_while_a_machine_dies() throws Exception {
        playShort(OwnedNodes::new, List.of("compact"));
    }

    @Test
    void a_cluster_is_recovered_from_its_disks() throws Exception {
        playShort(OwnedNodes::new, List.of("recover"));
    }

    @Test
    void a_cluster_restarts_its_nodes() throws Exception {
        playShort(OwnedNodes::new, List.of("restart", "restart-during", "hold-open", "read-held"));
    }

    private void play(Callable<Nodes> layout) throws Exception {
        play(layout, ROUNDS, nodes -> Steps.named(KINDS, nodes));
    }

    /// A whole round on a cluster takes many minutes, so it is played only when an option asks for it.
    private void play(Callable<Nodes> layout, List<String> usualKinds) throws Exception {
        if (LONG || KINDS != null || System.getProperty("cairn.rounds") != null) play(layout);
        else playShort(layout, usualKinds);
    }

    private void playShort(Callable<Nodes> layout, List<String> kinds) throws Exception {
        play(layout, 1, nodes -> Steps.shortRound(kinds, nodes));
    }

    private void play(Callable<Nodes> layout, int rounds, Function<Nodes, List<Steps.Kind>> kindsFor) throws Exception {
        assumeTrue(Posix.isRoot() && Files.isWritable(Path.of("/dev/fuse")), "needs root and /dev/fuse");
        var seeds = new SplittableRandom(SEED);
        try (var run = new Run(layout.call())) {
            run.takesBlocksBack = beginsInFormat6;
            var kinds = kindsFor.apply(run.nodes);
            play(run, Steps.BEGIN, seeds);
            for (int round = 0; round < rounds; round++) play(run, Steps.shuffled(kinds, seeds), seeds);
            play(run, Steps.END, seeds);
            System.out.printf("seed %d, %d mounts, milliseconds by kind of step: %s%n", SEED, run.nodes.count(), millisByKind);
        }
    }

    private void play(Run run, List<Steps.Kind> steps, SplittableRandom seeds) throws Exception {
        for (var step : steps) {
            // With a generator of its own, a step whose course depends on timing does not change the choices of later steps.
            run.beginStep(step.name(), seeds.split());
            long began = System.nanoTime();
            var task = Task.start(() -> step.action().play(run));
            try {
                task.result().get(STEP_LIMIT.toSeconds(), TimeUnit.SECONDS);
            } catch (ExecutionException e) {
                throw failure(run, e.getCause());
            } catch (TimeoutException e) {
                var hung = new AssertionError("the step has not ended within " + STEP_LIMIT.toSeconds() + " s", e);
                hung.setStackTrace(task.thread().getStackTrace());
                throw failure(run, hung);
            }
            millisByKind.merge(step.name(), (System.nanoTime() - began) / 1_000_000, Long::sum);
        }
    }

    private static AssertionError failure(Run run, Throwable cause) throws Exception {
        var message = "-Dcairn.seed=%d: %s%n%s".formatted(SEED, cause.getMessage(), run.report());
        return new AssertionError(message, cause);
    }
}
