package dev.cairn.node;

import dev.cairn.proto.MountReport;
import dev.cairn.proto.NodeReport;
import dev.cairn.proto.SpaceReport;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.stream.Stream;

/// What a node says about itself at one moment.
///
/// @param term   of the server, once it is known
/// @param server where the server runs, in words
public record NodeStatus(long pid, String version, Path state, String fsid, OptionalInt slot, OptionalLong term, String server,
                         String http, Duration uptime, List<Mount> mounts, Optional<SpaceReport> space,
                         List<Condition> conditions) {

    /// @param transport how requests travel: `dev-fuse` or `io-uring`
    public record Mount(Path dir, String rid, boolean serving, String transport) {}

    public boolean healthy() {
        return conditions.stream().noneMatch(condition -> condition.name().severity == Condition.Severity.CRITICAL);
    }

    /// `ok`, `warning` or `failed`.
    public String health() {
        if (!healthy()) return "failed";
        return conditions.isEmpty() ? "ok" : "warning";
    }

    /// Usable: every mount that the node is to serve is served, and the server has answered.
    public boolean ready() {
        return healthy() && !starting() && term.isPresent() && mounts.stream().allMatch(Mount::serving);
    }

    /// Whether the start is over and the mounts answer. Unlike [#ready] this holds with a damaged block or a failing device, which no
    /// wait would mend.
    public static boolean serves(NodeReport report) {
        var passing = Stream.of(Condition.Name.STARTING, Condition.Name.SLOTS_MISSING, Condition.Name.NOT_MOUNTED, Condition.Name.MOUNT_FAILED)
                .map(Condition.Name::text).toList();
        return report.hasTerm() && report.getMountsCount() > 0 && report.getMountsList().stream().allMatch(MountReport::getServing)
                && report.getConditionsList().stream().noneMatch(condition -> passing.contains(condition.getName()));
    }

    private boolean starting() {
        return conditions.stream().anyMatch(condition -> condition.name() == Condition.Name.STARTING);
    }

    public String whyNotReady() {
        for (var condition : conditions)
            if (condition.name().severity == Condition.Severity.CRITICAL || condition.name() == Condition.Name.STARTING) return condition.name().text() + ": " + condition.what();
        if (term.isEmpty()) return "the server has not answered yet";
        for (var mount : mounts)
            if (!mount.serving) return mount.dir + " is not serving yet";
        return "ready";
    }

    public NodeReport report() {
        var report = NodeReport.newBuilder().setHealth(health()).setWhyNotReady(ready() ? "" : whyNotReady()).setPid((int) pid).setVersion(version)
                .setState(state.toString()).setFsid(fsid).setServer(server).setHttp(http).setUptimeSeconds((int) uptime.toSeconds());
        slot.ifPresent(report::setSlot);
        term.ifPresent(report::setTerm);
        for (var mount : mounts)
            report.addMounts(MountReport.newBuilder().setDir(mount.dir.toString()).setRid(mount.rid).setServing(mount.serving).setTransport(mount.transport));
        space.ifPresent(report::setSpace);
        for (var condition : conditions) report.addConditions(condition.report());
        return report.build();
    }
}
