package dev.cairn.node.cli.nodes;

import dev.cairn.link.LinkException;
import dev.cairn.link.LinkRefusedException;
import dev.cairn.linux.TrustedPath;
import dev.cairn.node.cli.Progress;
import dev.cairn.node.config.LogSetup;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.secret.SecretKeeper;
import dev.cairn.quorum.access.RemoteQuorum;
import dev.cairn.util.Poll;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.NullMarked;

/// Lets a client boot long before its cluster, as after a power failure. Nothing repeats a mount from fstab that has failed.
@NullMarked
final class ClusterWait {
    private static final Duration ATTEMPT_MAX = Duration.ofSeconds(10);
    private static final Duration PAUSE = Duration.ofSeconds(1);

    private ClusterWait() {}

    /// Returns when a slot has admitted or refused this machine, or the time is over. The node's start then reports what is wrong.
    static void await(NodeConfig.Served served, StateDirectory state, Duration within, Progress progress) throws IOException {
        if (within.isZero()) {
            return;
        }
        TrustedPath.require(served.secret());
        // The line of progress says the same as the link's warnings.
        LogSetup.level(NodeConfig.LogLevel.ERROR);
        var trouble = new AtomicReference<>("no slot has answered yet");
        try (var secrets = SecretKeeper.of(served.secret(), state)) {
            progress.during(() -> "waiting for the cluster: " + trouble.get(), () -> new Poll(within, PAUSE).until(() -> {
                try {
                    RemoteQuorum.describe(secrets.fsid, secrets.keyring, served.links(), ATTEMPT_MAX);
                    return true;
                } catch (LinkException e) {
                    trouble.set(String.valueOf(e.getMessage()));
                    return e instanceof LinkRefusedException;
                }
            }));
        }
    }
}
