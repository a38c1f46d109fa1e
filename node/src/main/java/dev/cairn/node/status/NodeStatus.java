package dev.cairn.node.status;

import dev.cairn.node.status.Condition.Name;
import dev.cairn.proto.ConditionReport;
import dev.cairn.proto.MountReport;
import dev.cairn.proto.NodeReport;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/// What a node says about itself at one moment, and what that means. The node and the commands that ask it use the same rules.
public record NodeStatus(NodeReport report) {
    /// Completes a report: its health and its readiness follow from the conditions.
    public static NodeStatus of(NodeReport.Builder report, List<Condition> conditions) {
        report.setHealth("ok").setWhyNotReady(whyNotReady(report, conditions));
        conditions.forEach(condition -> condition.addTo(report));
        return new NodeStatus(report.build());
    }

    private static String whyNotReady(NodeReport.Builder report, List<Condition> conditions) {
        for (var condition : conditions)
            if (preventsUse(condition.name())) return condition.name().text() + ": " + condition.what();
        if (!report.hasTerm()) return "the server has not answered yet";
        for (var mount : report.getMountsList())
            if (!mount.getServing()) return mount.getDir() + " is not serving yet";
        return "";
    }

    /// Earlier crashes and the gateways do not keep anybody from using a node that serves now.
    private static boolean preventsUse(Name name) {
        return name == Name.STARTING || (name.severity == Condition.Severity.CRITICAL && name != Name.CRASH_LOOP
                && name != Name.ADDRESS_NO_HOLDER);
    }

    public boolean healthy() {
        return !report.getHealth().equals("failed");
    }

    /// Usable: every mount that the node is to serve is served, and the server has answered.
    public boolean ready() {
        return report.getWhyNotReady().isEmpty();
    }

    /// Whether the start is over and the mounts answer. Unlike [#ready] this holds with a damaged block or a failing device, which no
    /// wait would mend.
    public boolean serves() {
        return report.hasTerm() && report.getMountsCount() > 0 && servingMounts() == report.getMountsCount()
                && Stream.of(Name.STARTING, Name.SLOTS_MISSING, Name.NOT_MOUNTED, Name.MOUNT_FAILED).noneMatch(this::has);
    }

    public long servingMounts() {
        return report.getMountsList().stream().filter(MountReport::getServing).count();
    }

    public boolean has(Name name) {
        return what(name).isPresent();
    }

    /// What the node has found, if it has this condition.
    public Optional<String> what(Name name) {
        return report.getConditionsList().stream().filter(found -> found.getName().equals(name.text())).map(ConditionReport::getWhat).findFirst();
    }
}
