package dev.cairn.node.gateway;

import dev.cairn.text.Reason;
import java.io.IOException;
import java.time.Duration;
import java.util.Optional;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Keeps the server of one protocol running while it is wanted, with the latest configuration.
@NullMarked
final class SupervisedServer {
    private static final Logger LOG = LoggerFactory.getLogger(SupervisedServer.class);
    private static final Duration LISTENS_WITHIN = Duration.ofSeconds(30);
    /// If a crash of the node has ended the server, systemd stops the supervisor meanwhile.
    private static final Duration RESTART_DELAY = Duration.ofSeconds(2);
    /// A server may open its port before it finds a fault.
    private static final int LISTENING_ROUNDS = 2;

    final GatewayProtocol protocol;
    private final GatewayDirectory directory;
    private String loadedConfig = "";
    private int listeningRounds;
    private long ranNanos = System.nanoTime() - RESTART_DELAY.toNanos();
    private long excusedNanos = System.nanoTime();
    private boolean failing;

    SupervisedServer(GatewayProtocol protocol, GatewayDirectory directory) {
        this.protocol = protocol;
        this.directory = directory;
    }

    /// Returns whether the server is as wanted.
    ///
    /// @param config empty if the server is not wanted
    boolean reconcile(Optional<String> config, boolean runs, boolean mountServes, long nowNanos) {
        try {
            advance(config, runs, mountServes, nowNanos);
        } catch (IOException e) {
            LOG.warn("{} is not as wanted, and gets another try: {}", protocol.program, Reason.of(e));
        }
        boolean listens = listeningRounds == LISTENING_ROUNDS;
        if (listens || config.isEmpty() || !mountServes) {
            excusedNanos = nowNanos;
        }
        failing = !listens && (failing || nowNanos - excusedNanos > LISTENS_WITHIN.toNanos());
        return config.isEmpty() || (listens && loadedConfig.equals(config.get()));
    }

    private void advance(Optional<String> config, boolean runs, boolean mountServes, long nowNanos) throws IOException {
        ranNanos = runs ? nowNanos : ranNanos;
        if (config.isEmpty() || !runs) {
            listeningRounds = 0;
        }
        if (config.isEmpty()) {
            if (runs) {
                GatewayUnits.stop(protocol.unit());
            }
        } else if (!runs) {
            if (mountServes && nowNanos - ranNanos > RESTART_DELAY.toNanos()) {
                ranNanos = nowNanos;
                loadedConfig = config.get();
                GatewayUnits.start(protocol, directory);
            }
        } else if (listeningRounds < LISTENING_ROUNDS) {
            listeningRounds = GatewayUnits.listens(protocol) ? listeningRounds + 1 : 0;
            if (listeningRounds == 0 && !loadedConfig.equals(config.get())) {
                GatewayUnits.stop(protocol.unit());
            }
        } else if (!loadedConfig.equals(config.get())) {
            GatewayUnits.reload(protocol);
            loadedConfig = config.get();
            listeningRounds = 0;
        }
    }

    /// It outlasts the address, or a Ganesha that fails everywhere would send the address round for ever.
    Optional<String> trouble() {
        return Optional.of("%s does not start; 'journalctl -u cairn-gateway -u %s' says why".formatted(protocol.program, protocol.unit()))
                .filter(_ -> failing);
    }

    void forgetFailure(long nowNanos) {
        failing = false;
        excusedNanos = nowNanos;
    }
}
