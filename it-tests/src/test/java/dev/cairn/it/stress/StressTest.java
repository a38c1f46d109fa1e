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
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Plays shuffled rounds of [Steps]. A step runs on a thread of its own, because nothing interrupts a call into a mount.
@Tag("slow")
@Tag("cluster")
class StressTest {
    private static final boolean LONG = System.getProperty("cairn.long") != null;
    private static final long SEED = Long.getLong("cairn.seed", 1);
    private static final int ROUNDS = Integer.getInteger("cairn.rounds", LONG ? 30 : 1);
    private static final Duration STEP_LIMIT = Duration.ofMinutes(5);

    private final Map<String, Long> millisByKind = new TreeMap<>();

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
    void three_machines_with_their_own_disks() throws Exception {
        play(OwnedNodes::new);
    }

    private void play(Callable<Nodes> layout) throws Exception {
        assumeTrue(Posix.isRoot() && Files.isWritable(Path.of("/dev/fuse")), "needs root and /dev/fuse");
        var seeds = new SplittableRandom(SEED);
        try (var run = new Run(layout.call())) {
            var names = System.getProperty("cairn.kinds");
            boolean brief = run.nodes.isCluster() && !LONG && names == null && System.getProperty("cairn.rounds") == null;
            var kinds = brief ? Steps.shortOnCluster() : Steps.named(names, run.nodes);
            play(run, List.of(Steps.BEGIN), seeds);
            for (int round = 0; round < ROUNDS; round++) play(run, Steps.shuffled(kinds, seeds), seeds);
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
