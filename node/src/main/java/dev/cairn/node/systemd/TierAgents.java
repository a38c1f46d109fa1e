package dev.cairn.node.systemd;

import dev.cairn.linux.Systemctl;
import dev.cairn.node.cluster.CommittedTiers;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.volume.LocalVolume;
import dev.cairn.util.Worker;
import java.io.IOException;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Has systemd run an agent for each tier while a node with a [BootUnit] is mounted. Each agent is started once, so one that the
/// operator stops stays stopped.
public final class TierAgents implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(TierAgents.class);
    private static final Duration INTERVAL = Duration.ofSeconds(5);

    private final StateDirectory state;
    private final Worker worker = new Worker("tier-agents", INTERVAL, this::look);
    private LocalVolume volume;
    // Guarded by this.
    private final Set<String> started = new HashSet<>();
    private boolean paused;

    public TierAgents(StateDirectory state) {
        this.state = state;
    }

    public void start(LocalVolume opened) {
        volume = opened;
        worker.start();
    }

    private void look() throws IOException {
        var unit = BootUnit.of(state);
        var mount = volume.mounted().filter(mounted -> !mounted.isReadOnly());
        if (unit.isEmpty() || mount.isEmpty()) {
            keep(List.of());
        } else if (mount.get().status().serving()) {
            // A name that no tier can have must not reach systemctl.
            keep(CommittedTiers.list(mount.get().committed().join()).stream().map(CommittedTiers.Listed::name)
                    .filter(tier -> tier.matches("[a-z0-9-]+")).map(unit.get()::agent).toList());
        }
    }

    private synchronized void keep(List<String> agents) {
        for (var agent : List.copyOf(started)) {
            if (!agents.contains(agent)) {
                started.remove(agent);
                order("stop", agent);
            }
        }
        for (var agent : agents) {
            if (!paused && started.add(agent)) {
                LOG.info("starting {}", agent);
                order("start", "--no-block", agent);
            }
        }
    }

    private static void order(String... arguments) {
        try {
            Systemctl.run(arguments);
        } catch (IOException e) {
            LOG.warn("a tier's agent stays as it is: {}", e.getMessage());
        }
    }

    /// Stops the agents, which would keep the mount in use.
    public synchronized void pause() {
        paused = true;
        keep(List.of());
    }

    public synchronized void resume() {
        paused = false;
    }

    @Override
    public void close() {
        worker.close();
    }
}
