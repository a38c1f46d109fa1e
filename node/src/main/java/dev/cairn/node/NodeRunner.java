package dev.cairn.node;

import dev.cairn.linux.TrustedPath;
import dev.cairn.node.config.Advice;
import dev.cairn.node.config.LogSetup;
import dev.cairn.node.config.MountPoints;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.RunningNodes;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.crash.CrashWatch;
import dev.cairn.node.host.NodeLog;
import dev.cairn.node.notify.Notifier;
import dev.cairn.node.restart.Handover;
import dev.cairn.node.systemd.BootUnit;
import dev.cairn.node.systemd.ServiceManager;
import dev.cairn.node.systemd.Shutdown;
import dev.cairn.util.Threads;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.channels.FileLock;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import sun.misc.Signal;

/// Runs a [Node] for as long as this process is one: lock on the state directory, signals, exit code.
public final class NodeRunner {
    private static final Logger LOG = LoggerFactory.getLogger(NodeRunner.class);

    /// Whoever asks whether a node lives here holds its lock for a moment, which must not keep one from starting.
    private static final Duration LOCK_WITHIN = Duration.ofSeconds(1);
    /// Giving up would end the mount.
    private static final Duration SUCCESSOR_LOCK_WITHIN = Duration.ofMinutes(10);

    /// How long a signal waits for a node that is starting.
    private static final Duration STARTED_WITHIN = Duration.ofSeconds(10);

    private NodeRunner() {}

    /// Returns the exit code when the node has ended.
    ///
    /// @param file that the configuration is from; a restart reads it again
    public static int run(NodeConfig config, Path file, Map<String, String> environment) {
        return run(config, environment, new Handover(new StateDirectory(config.state()), file), true, _ -> {});
    }

    /// For a node inside another program, which keeps its own signals and its output.
    ///
    /// @param opened gets the node when its volume is open
    static int run(NodeConfig config, Map<String, String> environment, Consumer<Node> opened) {
        return run(config, environment, new Handover(new StateDirectory(config.state())), false, opened);
    }

    /// As [#run], after a restart.
    static int resume(StateDirectory state, Map<String, String> environment) throws IOException {
        var handover = new Handover(state);
        var config = handover.take();
        return run(config, environment, handover, true,
                _ -> Threads.start("cairn-boot-files", () -> prepareNextStart(config, state, environment)));
    }

    /// A restart may have brought other settings, another heap, and a version with other units.
    private static void prepareNextStart(NodeConfig config, StateDirectory state, Map<String, String> environment) {
        try {
            if (state.origin().isPresent()) state.configure(config);
            var unit = BootUnit.of(state);
            if (unit.isPresent()) unit.get().refresh(environment, LOG::warn);
        } catch (IOException | NodeConfig.Invalid e) {
            LOG.warn("the files for the node's next start stay as they were: {}", describe(e));
        }
    }

    private static int run(NodeConfig config, Map<String, String> environment, Handover handover, boolean ownsProcess,
            Consumer<Node> opened) {
        LogSetup.level(config.logLevel());
        var service = new ServiceManager(environment);
        service.starting(config.state());
        var state = new StateDirectory(config.state());
        long pid = ProcessHandle.current().pid();
        var nodes = config.volume() instanceof NodeConfig.Owned ? RunningNodes.of(environment).members() : RunningNodes.of(environment);
        boolean hasStarted = false;
        try (var _ = lock(state, handover); handover; var crashes = new CrashWatch(state, RunningNodes.of(environment))) {
            crashes.examineLastRun(handover.isSuccessor());
            prepareLog(state, ownsProcess);
            crashes.begin();
            state.withdraw();    // of a node that was killed
            state.clearFailure();
            try {
                requireTrusted(config);
                state.rememberHeap(environment);
                nodes.register(pid, config.state());
            } catch (IOException e) {
                state.reportFailure(describe(e));
                throw e;
            }
            var started = new CompletableFuture<Node>();
            if (ownsProcess) onSignals(started, crashes);
            try (var node = Node.start(config, state, MountPoints.of(environment), handover, crashes, opened.andThen(started::complete))) {
                hasStarted = true;
                service.ready(config.state());
                logStart();
                service.watchUntil(node.end(), node::status);
                int code = node.end().join();
                LOG.info("stopping");
                if (handover.isOrdered()) restart(node, handover, crashes);
                return code;
            } catch (IOException | RuntimeException | Error e) {
                state.reportFailure(Advice.NONE.of(config).complete(describe(e)));
                throw e;
            } finally {
                nodes.deregister(pid);
            }
        } catch (IOException | RuntimeException | Error e) {
            if (!(e instanceof AlreadyRunning) && (!hasStarted || handover.isOrdered())) Notifier.startFailed(config, nodes.dir(), describe(e));
            if (e instanceof RuntimeException unchecked) throw unchecked;
            if (e instanceof Error error) throw error;
            throw new NodeConfig.Invalid(Advice.NONE.of(config).complete(describe(e)), e);
        }
    }

    private static void restart(Node node, Handover handover, CrashWatch crashes) throws IOException {
        try {
            node.close();
        } catch (IOException | RuntimeException | LinkageError e) {
            LOG.warn("the node has not stopped in good order; its successor starts all the same", e);
        }
        crashes.close();
        handover.executeSuccessor();
    }

    /// systemd may start a node that fails every few seconds.
    private static void prepareLog(StateDirectory state, boolean ownsProcess) {
        try {
            if (ownsProcess) new NodeLog(state).captureJvmOutput();
            new NodeLog(state).rotate();
        } catch (IOException e) {
            LOG.warn("cannot open or rotate {}: {}", state.log(), describe(e));
        }
    }

    private static void requireTrusted(NodeConfig config) throws IOException {
        if (config.fenceCommand().isPresent()) TrustedPath.requireCommand(config.fenceCommand().get());
        else config.fence().ifPresent(word -> LOG.warn("fence={} names no command, so this node fences no machine: see docs/guides/san.md", word));
    }

    // Both times, because a busy machine makes the first one long and only the second one is ours.
    private static void logStart() {
        var self = ProcessHandle.current().info();
        // The process outlives a restart, and its JVM does not.
        LOG.info("usable {} ms after the start of the JVM; the process has used {} ms of CPU", ManagementFactory.getRuntimeMXBean().getUptime(),
                self.totalCpuDuration().orElse(Duration.ZERO).toMillis());
    }

    private static FileLock lock(StateDirectory state, Handover handover) throws IOException {
        state.create();
        var lock = handover.isSuccessor() ? state.lockPatiently(SUCCESSOR_LOCK_WITHIN)
                : state.isRestarting() ? Optional.<FileLock>empty() : state.lockPatiently(LOCK_WITHIN);
        return lock.orElseThrow(() -> new AlreadyRunning(state));
    }

    private static final class AlreadyRunning extends IOException {
        private static final long serialVersionUID = 1;

        AlreadyRunning(StateDirectory state) {
            super("another node runs with the state in " + state.dir() + ": 'cairn status --state STATE' says what it does");
        }
    }

    // TERM is what service managers send and INT what a terminal does; the end of a login brings TERM and HUP.
    // All end the node in good order. The first one starts
    // that, the second finds it under way. Heard from before the first mount on, for whoever sees one may use it.
    static void onSignals(CompletableFuture<Node> started, CrashWatch crashes) {
        var stopping = new AtomicBoolean();
        for (var name : new String[] {"TERM", "INT", "HUP"}) {
            Signal.handle(new Signal(name), signal -> {
                if (!stopping.compareAndSet(false, true)) return;
                Thread.ofPlatform().name("cairn-stop").start(() -> {
                    LOG.info("SIG{}: unmounting and committing", signal.getName());
                    Node node;
                    try {
                        node = started.get(STARTED_WITHIN.toMillis(), TimeUnit.MILLISECONDS);
                    } catch (InterruptedException | ExecutionException | TimeoutException e) {
                        LOG.warn("still starting: there is nothing to commit, exiting at once");
                        crashes.close();
                        Runtime.getRuntime().halt(128 + signal.getNumber());
                        return;
                    }
                    try {
                        if (node.volume().mounted().isPresent()) Shutdown.awaitPrograms();
                        node.stop(true, crashes::stopFailed);    // nobody is there to be told that the mount is in use
                    } catch (IOException | RuntimeException e) {
                        LOG.error("could not unmount and commit cleanly: {}", e.getMessage());
                        crashes.stopFailed(describe(e));
                        node.end().complete(1);
                    }
                });
            });
        }
    }

    private static String describe(Throwable e) {
        if (e instanceof NoSuchFileException missing && missing.getReason() == null) return e.getMessage() + ": no such file or directory";
        return e.getMessage() == null || e instanceof Error ? e.toString() : e.getMessage();
    }
}
