package dev.cairn.it.stress;

import java.io.IOException;
import java.util.Set;

/// Restarts nodes with `cairn restart`. Unlike after a kill, all descriptors and the agent go on, and nothing may be lost.
final class RestartSteps {
    /// These stop nodes, or give them orders, which a node does not take while it restarts.
    private static final Set<String> NEED_NODES = Set.of("scrub", "damage", "status", "new-secret", "kill", "pause",
            "restore-expiry", "restore-rot");

    private RestartSteps() {}

    static void between(Run run) throws Exception {
        int node = anyNode(run);
        PathSteps.keptThrough(run, node, _ -> start(run, node).join());
        compare(run);
    }

    static void during(Run run) throws Exception {
        var kinds = Steps.common().stream().filter(kind -> !NEED_NODES.contains(kind.name())).toList();
        var restart = start(run, anyNode(run));
        while (!restart.result().isDone()) {
            var kind = run.anyOf(kinds);
            run.beginStep("(restart) " + kind.name(), run.random.split());
            kind.action().play(run);
        }
        restart.join();
        compare(run);
    }

    private static int anyNode(Run run) throws IOException {
        CopySteps.makeWhole(run);
        int node = run.anyNode();
        run.note("node", node);
        return node;
    }

    private static Task start(Run run, int node) {
        return Task.start(() -> run.nodes.cairn(node, "restart", "--state", run.nodes.state(node).dir()).orFail());
    }

    private static void compare(Run run) throws IOException {
        for (int node = 0; node < run.nodes.count(); node++) {
            ReadSteps.compareTree(run, node);
        }
    }
}
