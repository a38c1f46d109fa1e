package dev.cairn.node.cli.nodes;

import dev.cairn.block.Formats;
import dev.cairn.node.Condition;
import dev.cairn.node.RunningNodes;
import dev.cairn.node.StateDirectory;
import dev.cairn.node.cli.Cairn;
import dev.cairn.node.text.Bytes;
import dev.cairn.proto.MountsSeen;
import dev.cairn.proto.NodeReport;
import dev.cairn.proto.Space;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import picocli.CommandLine.Command;

@Command(name = "status",
        description = {"Shows the nodes on this machine: process, slot, term, mounts, space, problems and what to do about them.", "",
            "Exits with 0 when all is well, 1 when something is wrong, 3 when no node runs."})
final class StatusCommand extends StateCommand.Printing {
    @Override
    public void run() throws IOException {
        var nodes = stateOption == null ? RunningNodes.of(environment().variables()).list() : List.<StateDirectory>of();
        if (nodes.isEmpty()) look(state());
        for (var node : nodes) {
            if (!json && node != nodes.getFirst()) print("");
            look(node);
        }
    }

    private void look(StateDirectory state) {
        var running = state.exists() ? state.running().orElse(null) : null;
        if (running == null) {
            problem(state, new Condition(Condition.Name.NOT_RUNNING, whyNotRunning(state)), Cairn.NOT_RUNNING);
            return;
        }
        try {
            var status = new NodeClient(running).status();
            if (json) json(status.report());
            else render(status.report()).stream().map(adviceFor(state)::complete).forEach(line -> print("%s", line));
            failIf(!status.healthy() || status.has(Condition.Name.STARTING));
        } catch (IOException e) {
            problem(state, new Condition(Condition.Name.NOT_ANSWERING,
                    "the node with pid " + running.pid() + " does not answer at " + running.http() + " (" + e.getMessage() + ")"), Cairn.FAILED);
        }
    }

    private static String whyNotRunning(StateDirectory state) {
        if (!state.exists()) return "there is no volume in " + state.dir();
        if (state.nodeAlive()) return "the node is starting, see " + state.log();
        return "the node is not running" + state.failure().map(why -> "; it ended because: " + why).orElse("");
    }

    private void problem(StateDirectory state, Condition condition, int code) {
        var advice = adviceFor(state);
        if (json) {
            json(advice.complete(condition.addTo(NodeReport.newBuilder().setState(state.dir().toString()))));
        } else {
            print("health     failed");
            print("state      %s", state.dir());
            print("problem    %s: %s", condition.name().text(), advice.complete(condition.what()));
            print("           what to do: %s", advice.complete(condition.action()));
        }
        exitWith(code);
    }

    static List<String> render(NodeReport status) {
        var lines = new ArrayList<String>();
        lines.add("health     " + status.getHealth());
        lines.add("node       pid %d, version %s, up %s".formatted(status.getPid(), status.getVersion(), age(Duration.ofSeconds(status.getUptimeSeconds()))));
        lines.add("volume     %s, state in %s".formatted(status.getFsid().isEmpty() ? "not open yet" : status.getFsid(), status.getState()));
        for (var mount : status.getVolumeMountsList())
            if (!mount.getVersion().isEmpty() && !mount.getVersion().equals(status.getVersion()))
                lines.add("version    %s on %s".formatted(mount.getVersion(), mount.getNode()));
        if (status.hasFormat()) lines.add("format     " + status.getFormat() + (status.getFormat() < Formats.NEWEST
                ? "; when every node runs Cairn %s, 'cairn upgrade DIR' raises it to %d".formatted(Formats.programVersion(), Formats.NEWEST) : ""));
        lines.add("server     %s, %s, %s".formatted(status.hasSlot() ? "slot " + status.getSlot() : "no slot here",
                status.hasTerm() ? "term " + status.getTerm() : "no term yet", status.getServer()));
        if (status.getSlotsCount() > 1) for (var slot : status.getSlotsList())
            lines.add("slot       %d at %s, %s%s%s%s%s".formatted(slot.getNr(), slot.getAddress(), slot.getUp() ? "up" : "MISSING",
                    slot.getVotes() ? "" : ", does not vote yet",
                    slot.getLeadsJournal() ? ", leads the journal" : "", slot.getHasServer() ? ", has the server" : "",
                    slot.getUp() && slot.getBehind() > 100 ? ", %d journal entries behind".formatted(slot.getBehind()) : ""));
        if (status.getMountsCount() == 0) lines.add("mount      none");
        for (var mount : status.getMountsList())
            lines.add("mount      %s, %s over %s (rid %s)".formatted(mount.getDir(), mount.getServing() ? "serving" : "not serving", mount.getTransport(), mount.getRid()));
        if (status.hasSpace()) {
            lines.add(space("metadata", status.getSpace().getMetadata()));
            lines.add(space("data", status.getSpace().getData()));
        }
        int waits = status.getVolumeMountsList().stream().mapToInt(mount -> (int) mount.getContentsWaits()).sum();
        long longest = status.getVolumeMountsList().stream().mapToLong(MountsSeen.Mount::getContentsWaitsMillis).max().orElse(0);
        if (waits > 0) lines.add("archive    %d call%s wait%s for contents, the first for %d s: see 'cairn data-waiting DIR'".formatted(waits, waits == 1 ? "" : "s",
                waits == 1 ? "s" : "", longest / 1000));
        for (var mount : status.getVolumeMountsList()) {
            if (status.getMountsList().stream().anyMatch(own -> own.getRid().equals("%016x".formatted(mount.getRid()))) && status.getVolumeMountsCount() == 1) break;
            lines.add("mounted by %s (rid %016x), %d locks%s%s".formatted(mount.getNode(), mount.getRid(), mount.getLocks(),
                    mount.getWaits() > 0 ? ", waits for %d more".formatted(mount.getWaits()) : "",
                    mount.getGivenUp() ? ", given up" : mount.getSilentMillis() > 3_000 ? ", silent for %d s".formatted(mount.getSilentMillis() / 1_000) : ""));
        }
        lines.add("metrics    http://%s/metrics".formatted(status.getHttp()));
        for (var condition : status.getConditionsList()) {
            lines.add("problem    %s: %s".formatted(condition.getName(), condition.getWhat()));
            lines.add("           what to do: " + condition.getAction());
        }
        return lines;
    }

    private static String space(String kind, Space space) {
        long block = space.getBlockBytes();
        return "%-10s %s free of %s (used %s, reserved %s, held by mounts %s)".formatted(kind, Bytes.human(space.getFree() * block),
                Bytes.human(space.getTotal() * block), Bytes.human(space.getUsed() * block), Bytes.human(space.getReserved() * block),
                Bytes.human(space.getHeld() * block));
    }

    private static String age(Duration age) {
        if (age.toDays() > 0) return "%d d %d h".formatted(age.toDays(), age.toHoursPart());
        if (age.toHours() > 0) return "%d h %d min".formatted(age.toHours(), age.toMinutesPart());
        if (age.toMinutes() > 0) return "%d min".formatted(age.toMinutes());
        return "%d s".formatted(age.toSeconds());
    }
}
