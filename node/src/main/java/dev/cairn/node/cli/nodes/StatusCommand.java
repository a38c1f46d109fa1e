package dev.cairn.node.cli.nodes;

import dev.cairn.linux.MountTable;
import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.Progress;
import dev.cairn.node.config.Advice;
import dev.cairn.node.config.MountPoints;
import dev.cairn.node.config.NodeInquiry;
import dev.cairn.node.config.RunningNodes;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.config.ThisUser;
import dev.cairn.node.crash.Crash;
import dev.cairn.node.member.HistoryFile;
import dev.cairn.node.notify.EventLog;
import dev.cairn.node.status.Condition;
import dev.cairn.proto.ClusterEvent;
import dev.cairn.proto.NodeReport;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "status",
        description = {"Shows the nodes on this machine and their clusters: slots, devices, mounts, space, snapshots, scrubs, tiers, mirrors, events, problems and remedies.", "",
            "Exits with 0 when these nodes are well, 1 when something is wrong with one, 3 when no node runs."})
final class StatusCommand extends StateCommand.Printing {
    @Option(names = "--check", description = "For cron: print nothing while the whole cluster is well, and exit with 1 on a warning too.")
    boolean check;

    @Option(names = "--events", description = "List all recent events. Without it, only a terminal gets the last few.")
    boolean allEvents;

    @Option(names = "--all", description = "List each device, mount and key, also on a terminal. A pipe gets them anyway.")
    boolean all;

    @Option(names = "--brief", description = "Print a line for each machine instead, as a terminal gets it for a larger cluster.")
    boolean brief;

    @Parameters(paramLabel = "DIR", arity = "0..1", description = "The mount point, instead of --state.")
    Path dir;

    @Override
    public void run() throws IOException {
        if (all && brief) throw usage("want --all or --brief, not both");
        chooseNodeAt(dir);
        if (stateOption != null) {
            look(state(), Cairn.NOT_RUNNING);
            return;
        }
        var unreadable = new LinkedHashMap<StateDirectory, String>();
        var inquiry = new NodeInquiry(unreadable::put);
        var running = inquiry.ask(RunningNodes.of(environment().variables()).list(inquiry), StatusCommand::readable);
        boolean noneRuns = running.isEmpty() && unreadable.isEmpty();
        var nodes = noneRuns ? stoppedNodes(inquiry) : Stream.concat(running.stream(), killedNodes(inquiry).stream()).toList();
        var all = Stream.concat(nodes.stream(), unreadable.keySet().stream()).distinct().toList();
        for (var node : all) {
            if (!json && !check && node != all.getFirst()) print("");
            if (!unreadable.containsKey(node)) look(node, noneRuns ? Cairn.NOT_RUNNING : Cairn.FAILED);
            else problem(node, new Condition(Condition.Name.NOT_ANSWERING, unreadable.get(node),
                    "repair that directory or its disk; if the disk is dead, see docs/operations/recovery.md"), Advice.NONE, List.of(), Cairn.FAILED);
        }
    }

    /// Fails where [#look] would.
    private static Optional<StateDirectory> readable(StateDirectory state) {
        var _ = state.running();
        return Optional.of(state);
    }

    /// Nodes that run must not hide one whose programs get errors from its dead mount.
    private List<StateDirectory> killedNodes(NodeInquiry inquiry) throws IOException {
        var mounted = MountTable.read();
        var known = MountPoints.of(environment().variables()).list().stream().filter(entry -> mounted.cairnAt(entry.mountPoint())).toList();
        var ended = inquiry.ask(states(known), state -> Optional.of(state).filter(_ -> state.exists() && !state.nodeAlive()));
        return states(known.stream().filter(entry -> ended.contains(entry.state()) && StaleMounts.dead(entry.mountPoint())).toList());
    }

    /// The nodes that have left a dead mount. Without any, the usual volume, or else those that this user has mounted before.
    private List<StateDirectory> stoppedNodes(NodeInquiry inquiry) throws IOException {
        var remembered = MountPoints.of(environment().variables()).list();
        var existing = inquiry.ask(states(remembered), state -> state.exists() ? readable(state) : Optional.empty());
        var known = remembered.stream().filter(entry -> existing.contains(entry.state())).toList();
        var mounted = MountTable.read();
        var dead = known.stream().filter(entry -> mounted.cairnAt(entry.mountPoint())).toList();
        if (dead.isEmpty() && (known.isEmpty() || state().exists())) return List.of(state());
        return states(dead.isEmpty() ? known : dead);
    }

    private static List<StateDirectory> states(List<MountPoints.Entry> entries) {
        return entries.stream().map(MountPoints.Entry::state).toList();
    }

    private void look(StateDirectory state, int codeIfStopped) {
        var running = state.exists() ? state.running().orElse(null) : null;
        if (running == null) {
            problem(state, whyStopped(state), codeIfStopped);
            return;
        }
        try {
            var status = new NodeClient(running).statusWithEvents();
            if (check && status.report().getHealth().equals("ok") && status.report().getCluster().getHealth().matches("ok|")) return;
            if (json) json(allEvents ? status.report() : status.report().toBuilder().clearEvents().build());
            else lines(status.report()).stream().map(adviceFor(state)::complete).forEach(line -> print("%s", line));
            failIf(check || !status.healthy() || status.has(Condition.Name.STARTING));
        } catch (IOException e) {
            problem(state, new Condition(Condition.Name.NOT_ANSWERING,
                    "the node with pid " + running.pid() + " does not answer at " + running.http() + " (" + e.getMessage() + ")",
                    state.isRestarting() ? NodeProcess.DURING_RESTART : Condition.Name.NOT_ANSWERING.action), Cairn.FAILED);
        }
    }

    private List<String> lines(NodeReport report) {
        return brief || (!all && Progress.personWatches() && StatusText.isLong(report))
                ? StatusText.brief(report, eventsShown(), Instant.now()) : StatusText.of(report, eventsShown(), Instant.now());
    }

    private int eventsShown() {
        return allEvents ? Integer.MAX_VALUE : Progress.personWatches() ? EventText.ON_TERMINAL_MAX : 0;
    }

    private Condition whyStopped(StateDirectory state) {
        try {
            var crash = state.exists() ? Crash.of(state, RunningNodes.of(environment().variables())) : Optional.<Crash>empty();
            return new HistoryFile(state).obstacle().orElseGet(() -> new Condition(Condition.Name.NOT_RUNNING,
                    whyNotRunning(state) + crash.map(found -> "; it " + found.what()).orElse(""),
                    crash.flatMap(Crash::prevention).map(how -> how + "; then ").orElse("") + howToStart(state)));
        } catch (IOException e) {
            return new Condition(Condition.Name.NOT_RUNNING, e.getMessage(), howToStart(state));
        }
    }

    private String howToStart(StateDirectory state) {
        var foreign = MountTable.read().entries().stream().filter(MountTable.Entry::isCairn).findFirst();
        if (!state.exists() && stateOption == null && foreign.isPresent())
            return StaleMounts.dead(foreign.get().dir())
                    ? "the node of %s has died: start its container or its service again".formatted(foreign.get().dir())
                    : NodeClient.howToReach(foreign.get(), ThisUser.uid());
        if (!state.exists()) return "check the path, or make a volume with 'cairn up --state STATE DIR', where DIR is its mount point";
        if (state.isRestarting()) return NodeProcess.DURING_RESTART;
        return state.nodeAlive() ? Condition.Name.STARTING.action : state.howToStartService().orElse(Condition.Name.NOT_RUNNING.action);
    }

    private static String whyNotRunning(StateDirectory state) {
        if (!state.exists()) return "there is no volume in " + state.dir();
        if (state.nodeAlive()) return "the node is " + (state.isRestarting() ? "restarting" : "starting") + ", see " + state.log();
        return "the node is not running" + state.failure().map(why -> "; it ended because: " + why).orElse("");
    }

    private void problem(StateDirectory state, Condition condition, int code) {
        // The node may not answer because the disk of its state directory hangs, so its file is read only for somebody who looks.
        var events = state.exists() && (json ? allEvents : eventsShown() > 0) ? new EventLog(state).events() : List.<ClusterEvent>of();
        problem(state, condition, adviceFor(state), events, code);
    }

    private void problem(StateDirectory state, Condition condition, Advice advice, List<ClusterEvent> events, int code) {
        if (json) {
            json(advice.complete(condition.addTo(NodeReport.newBuilder().setState(state.dir().toString()).addAllEvents(events))));
        } else {
            print("health     failed");
            print("state      %s", state.dir());
            EventText.of(events, eventsShown(), Instant.now()).forEach(line -> print("%s", line));
            print("problem    %s: %s", condition.name().text(), advice.complete(condition.what()));
            print("           what to do: %s", advice.complete(condition.action()));
        }
        exitWith(code);
    }
}
