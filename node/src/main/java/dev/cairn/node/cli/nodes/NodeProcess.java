package dev.cairn.node.cli.nodes;

import dev.cairn.linux.MountTable;
import dev.cairn.linux.ProcFiles;
import dev.cairn.linux.ProcessCalls;
import dev.cairn.linux.ServiceCalls;
import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.Environment;
import dev.cairn.node.cli.Progress;
import dev.cairn.node.config.Advice;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.RunningNodes;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.crash.Crash;
import dev.cairn.node.layout.RescueDevices;
import dev.cairn.node.restart.Successor;
import dev.cairn.node.status.Condition;
import dev.cairn.node.status.NodeStatus;
import dev.cairn.node.stopped.Format1Conversion;
import dev.cairn.node.systemd.BootUnit;
import dev.cairn.proto.MountsSeen;
import dev.cairn.util.Poll;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// Starts a node in the background and waits until its mounts are usable.
record NodeProcess(Environment environment, StateDirectory state, Progress progress) {
    static final Duration USABLE_WITHIN = Duration.ofSeconds(90);
    /// For a node that reports no fault, such as one on a busy machine.
    private static final Duration SLOW_START_MAX = Duration.ofMinutes(9);
    private static final String NOT_OPENED = "it has not opened its devices and journal yet";
    private static final Duration STOPS_WITHIN = Duration.ofSeconds(30);
    static final String DURING_RESTART = "wait: programs keep the mount and go on when the node has started, but stopping the node would end the mount";
    private static final String LAUNCHER = "cairn.launcher", READY = "it is nearly ready";

    static NodeProcess of(NodeClient node, Cairn.Subcommand caller) throws IOException {
        return new NodeProcess(caller.environment(), new StateDirectory(Path.of(node.status().report().getState())), caller.progress());
    }

    void start() throws IOException {
        state.clearFailure();
        var heap = state.heap(environment.variables());
        var unit = BootUnit.of(state).filter(BootUnit::isEnabled).filter(_ -> BootUnit.obstacle().isEmpty());
        var crash = lastCrash();
        if (unit.isPresent()) startAs(unit.get(), heap);
        else startHere(heap);
        crash.ifPresent(found -> progress.warn("the node " + found.what()));
        state.takeWarning().ifPresent(what -> progress.warn(advice().complete(what)));
    }

    /// Runs the node in the foreground, in a JVM with a node's heap and flags. Returns only by an exception.
    void replaceThisProcess() throws IOException {
        var heap = state.heap(environment.variables());
        var variables = new HashMap<>(environment.variables());
        heap.ifPresent(size -> variables.put(StateDirectory.HEAP_VARIABLE, size));
        variables.computeIfPresent("CAIRN_JAR", (_, jar) -> jar.isEmpty() ? null : environment.absolute(Path.of(jar)).toString());
        try {
            // Many messages send their reader to this file.
            Files.writeString(state.log(), Instant.now() + " the node logs to its terminal or its container (docker logs NAME)\n",
                    StandardOpenOption.CREATE, StandardOpenOption.APPEND);
        } catch (IOException e) {
            progress.warn("cannot write " + state.log() + ": " + e.getMessage());
        }
        environment.out().flush();
        ServiceCalls.becomeIoFlusher();
        ProcessCalls.execute(command(heap), variables, _ -> false);
    }

    /// The node goes on starting after Ctrl-C, as it would at boot.
    private void startAs(BootUnit unit, Optional<String> heap) throws IOException {
        unit.write(environment.variables(), heap);
        // systemctl ends when the node is ready or has failed.
        var job = new ProcessBuilder("systemctl", "restart", unit.service()).redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.appendTo(state.log().toFile())).start();
        try {
            progress.await(USABLE_WITHIN, () -> "waiting for systemd to start " + unit.service(), () -> !job.isAlive() || state.nodeAlive());
            awaitUsable();
        } finally {
            job.destroy();
            // A heap that the JVM refuses must not spoil the next boot.
            var proven = state.heap(Map.of());
            if (!proven.equals(heap)) unit.write(environment.variables(), proven);
        }
    }

    private void startHere(Optional<String> heap) throws IOException {
        var builder = new ProcessBuilder(command(heap));
        // Out of the session of whoever started this: its terminal closes, and Ctrl-C is not for the node.
        if (!isChildOfAutomounter()) builder.command().addFirst("setsid");
        heap.ifPresent(size -> builder.environment().put(StateDirectory.HEAP_VARIABLE, size));
        builder.redirectInput(ProcessBuilder.Redirect.from(new File("/dev/null")));
        builder.redirectErrorStream(true);
        builder.redirectOutput(ProcessBuilder.Redirect.appendTo(state.log().toFile()));
        // The node inherits it, and need not start twice to get it. Ordinary users and most containers may not set it.
        ServiceCalls.becomeIoFlusher();
        var process = builder.start();
        // The node has its own session, so Ctrl-C does not reach it: it would mount later, when nobody expects that.
        var interrupted = new Thread(() -> stop(process), "cairn-interrupted");
        Runtime.getRuntime().addShutdownHook(interrupted);
        try {
            awaitUsable(process);
        } finally {
            try {
                Runtime.getRuntime().removeShutdownHook(interrupted);
            } catch (IllegalStateException shuttingDown) {
                // The hook is running.
            }
        }
    }

    /// Until an automount is complete, the kernel lets only the automounter's process group touch the mount point.
    private static boolean isChildOfAutomounter() {
        var stat = ProcFiles.text(Path.of("/proc/self/stat"));
        // State, parent and process group follow the program's name.
        var group = "pgrp=" + stat.substring(stat.lastIndexOf(')') + 2).split(" ")[2];
        // A group of another pid namespace is shown as 0.
        return !group.equals("pgrp=0") && MountTable.read().entries().stream().anyMatch(mount -> mount.isAutofs() && mount.options().contains(group));
    }

    private static void stop(Process node) {
        node.destroy();
        try {
            if (!node.waitFor(STOPS_WITHIN)) node.destroyForcibly();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /// Until a node that somebody has started takes orders.
    void awaitAnswering() {
        boolean answering = progress.await(USABLE_WITHIN, () -> "waiting for the node to finish starting",
                () -> state.running().isPresent() || !state.nodeAlive());
        if (!answering) throw new CommandFailure("the node is still starting after " + USABLE_WITHIN.toSeconds() + " s, see " + state.log());
        if (!state.nodeAlive()) throw new CommandFailure(whyItEnded(null));
    }

    /// For a node that is not going to mount.
    void awaitStarted() throws IOException {
        awaitAnswering();
        var node = new NodeClient(state.running().orElseThrow(() -> new CommandFailure(whyItEnded(null))));
        if (!new Poll(USABLE_WITHIN, Duration.ofMillis(100)).until(() -> !node.status().has(Condition.Name.STARTING)))
            throw new CommandFailure("the node is still starting after " + USABLE_WITHIN.toSeconds() + " s, see " + state.log());
    }

    interface Question<T> {
        T ask(NodeClient node) throws IOException;
    }

    /// Asks again if the node was restarting. Its successor may have another port.
    <T> T acrossRestart(Question<T> question) throws IOException {
        try {
            return question.ask(client());
        } catch (IOException | CommandFailure e) {
            var running = state.running();
            if (!state.nodeAlive() || (running.isPresent() && !new NodeClient(running.get()).status().has(Condition.Name.STARTING))) throw e;
        }
        awaitUsable();
        return question.ask(client());
    }

    private NodeClient client() throws IOException {
        return new NodeClient(state.running().orElseThrow(() -> new IOException("the node has ended; see " + state.log())));
    }

    /// Waits for as long as the mount's programs do.
    void awaitSuccessor() {
        while (!awaitUsableOnce(null)) {
            requireStillStarting();
            progress.warn("the restart goes on, also without this command; " + DURING_RESTART);
        }
    }

    private void requireStillStarting() {
        try {
            var status = client().status();
            if (!status.has(Condition.Name.STARTING) && !status.serves() && waitsForOthers().isEmpty())
                throw new CommandFailure(advice().complete("restarted, but " + status.report().getWhyNotReady() + "; 'cairn status --state STATE' says what to do"));
        } catch (IOException e) {
            // The successor does not answer yet. The next round notices if it has ended.
        }
    }

    /// Of a node that somebody has started.
    void awaitUsable() {
        awaitUsable(null);
    }

    private void awaitUsable(Process process) {
        var waited = Duration.ZERO;
        while (!awaitUsableOnce(process)) {
            // Other machines and operators may come whenever they like.
            if (waitsForOthers().isPresent() || state.isRestarting()) continue;
            waited = waited.plus(USABLE_WITHIN);
            var failure = failureOfStart(whyNotReady(), waited);
            if (failure.isPresent()) throw new CommandFailure(advice().complete(failure.get()));
        }
    }

    /// Empty while waiting is still the right thing to do.
    static Optional<String> failureOfStart(String whyNotReady, Duration waited) {
        // These take as long as the volume is large.
        if (whyNotReady.contains(Format1Conversion.CONVERTING) || whyNotReady.contains(RescueDevices.PREPARING)) return Optional.empty();
        boolean onlySlow = whyNotReady.startsWith(Condition.Name.STARTING.text() + ":") || whyNotReady.startsWith(NOT_OPENED);
        if (whyNotReady.equals(READY) || (onlySlow && waited.compareTo(SLOW_START_MAX) < 0)) return Optional.empty();
        return Optional.of("the node is not usable after %d s: %s; it goes on trying, and 'cairn status --state STATE' says what to do"
                .formatted(waited.toSeconds(), whyNotReady));
    }

    private boolean awaitUsableOnce(Process process) {
        return progress.await(USABLE_WITHIN, () -> waitsForOthers().map(why -> "waiting, " + why)
                .orElseGet(() -> "waiting for the node: " + whyNotReady()), () -> {
            // The order matters: a node may die between the two questions, and then the next round notices.
            boolean dead = process == null ? !state.nodeAlive() : !process.isAlive();
            var running = state.running();
            if (running.isPresent()) {
                try {
                    var port = new NodeClient(running.get());
                    if (port.ready() || servesDespiteFaults(port.status())) return true;
                } catch (IOException notYet) {
                    // It has announced itself and does not answer: either busy or about to end. Both show soon.
                }
            }
            if (dead) throw new CommandFailure(whyItEnded(process));
            return false;
        });
    }

    private boolean servesDespiteFaults(NodeStatus status) {
        if (!status.serves()) return false;
        if (!status.ready())
            progress.warn(advice().complete("mounted, but " + status.report().getWhyNotReady() + "; 'cairn status --state STATE' says what to do"));
        return true;
    }

    /// The missing slots or the silent machine that the node waits for, in its own words.
    private Optional<String> waitsForOthers() {
        try {
            var running = state.running();
            if (running.isEmpty()) return Optional.empty();
            var status = new NodeClient(running.get()).status();
            return status.what(Condition.Name.SLOTS_MISSING).or(() -> status.what(Condition.Name.JOURNAL_SLOW))
                    .or(() -> status.report().getVolumeMountsList().stream()
                    .map(MountsSeen.Mount::getInTheWay).filter(why -> !why.isEmpty()).findFirst().map(advice()::complete));
        } catch (IOException e) {
            return Optional.empty();
        }
    }

    private Advice advice() {
        return environment.advice().of(NodeConfig.load(state.config()));
    }

    private String whyNotReady() {
        try {
            var running = state.running();
            if (running.isEmpty()) return NOT_OPENED + ", see " + state.log();
            var why = new NodeClient(running.get()).status().report().getWhyNotReady();
            return why.isEmpty() ? READY : why;
        } catch (IOException e) {
            return "it does not answer (" + e.getMessage() + ")";
        }
    }

    static String alreadyRuns(StateDirectory state) {
        return "a node runs with the state in %s already: 'cairn status --state %s' says what it does"
                .formatted(state.dir(), Advice.quote(state.dir()));
    }

    private String whyItEnded(Process process) {
        // Another command's node has taken the directory first.
        if (process != null && state.nodeAlive()) return alreadyRuns(state);
        var log = " (its log: " + state.log() + ")";
        var failure = state.failure();
        if (failure.isPresent()) return advice().complete(failure.get()) + log;
        return "the node ended" + (process == null ? "" : " with " + process.exitValue()) + " before it was usable"
                + lastCrash().map(crash -> "; it " + crash.what() + crash.prevention().map(how -> "; " + how).orElse("")).orElse("") + log;
    }

    private Optional<Crash> lastCrash() {
        return Crash.of(state, RunningNodes.of(environment.variables()));
    }

    /// The launcher knows how a node's JVM is to be started; without it, this JVM's own program is started anew.
    private List<String> command(Optional<String> heap) {
        var command = new ArrayList<String>();
        var launcher = System.getProperty(LAUNCHER);
        if (launcher != null && Files.isExecutable(Path.of(launcher))) {
            command.add(launcher);
        } else {
            command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
            command.addAll(List.of(("-Xmx" + heap.orElse("1g")).split("\\s+")));
            command.add("--enable-native-access=ALL-UNNAMED");
            command.add("--sun-misc-unsafe-memory-access=allow");
            command.add("-cp");
            command.add(Stream.of(System.getProperty("java.class.path").split(":"))
                    .map(entry -> Path.of(entry).toAbsolutePath().toString()).collect(Collectors.joining(":")));
            command.add(Successor.MAIN_CLASS);
        }
        command.addAll(List.of("node-in-background", state.config().toString()));
        return command;
    }
}
