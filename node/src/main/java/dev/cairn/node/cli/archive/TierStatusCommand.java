package dev.cairn.node.cli.archive;

import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.proto.ListWaits;
import dev.cairn.proto.TierReport;
import dev.cairn.proto.TiersReport;
import dev.cairn.proto.TotalCounts.Kind;
import dev.cairn.proto.WaitsListed;
import dev.cairn.text.Ages;
import dev.cairn.text.Bytes;
import dev.cairn.tier.PointFile;
import dev.cairn.tier.Policy;
import dev.cairn.tier.TierDirectory;
import dev.cairn.tier.agent.TierHealth;
import dev.cairn.tier.health.TierFinding;
import dev.cairn.transaction.Total;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.TreeMap;
import java.util.stream.Collectors;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

@Command(name = "status",
        description = {"Shows whether all is copied, which files cannot be read, how many calls wait, and which agents run.", "",
            "Exits with 1 when a tier or an agent has a problem, or when calls wait and no agent runs."})
final class TierStatusCommand extends VolumeCommand.AtDir {
    @Option(names = "--all", description = "Count every file that is uncopied or left out, and name every unreadable one, however many there are.")
    boolean all;

    @Override
    public void run() throws IOException {
        var report = report(this, mount(), all);
        boolean trouble = report.getTiersList().stream().anyMatch(tier -> tier.getProblemsCount() > 0
                || tier.getAgentsList().stream().anyMatch(agent -> !agent.getTrouble().isEmpty()));
        boolean nobody = report.getWaits() > 0 && report.getTiersList().stream().allMatch(tier -> tier.getAgentsCount() == 0);
        if (json) json(report);
        else {
            print("volume     %s online, %s offline; %d call%s for contents%s", Bytes.human(report.getOnlineBytes()), Bytes.human(report.getOfflineBytes()),
                    report.getWaits(), report.getWaits() == 1 ? " waits" : "s wait", nobody ? ", and no agent is there" : "");
            report.getTiersList().forEach(this::print);
        }
        failIf(trouble || nobody);
    }

    private void print(TierReport tier) {
        print("");
        print("tier       %s%s", tier.getName(), tier.getUrl().isEmpty() ? "" : ", " + tier.getUrl());
        print("policy     %s", tier.getPolicy());
        tier.getInForceList().stream().collect(Collectors.groupingBy(one -> one.getName().replaceFirst("\\..*", ""), TreeMap::new,
                        Collectors.mapping(one -> one.getName().replaceFirst(".*\\.", "") + " = " + one.getValue(), Collectors.joining(", "))))
                .forEach((section, values) -> print("in force   %s { %s }", section, values));
        print("copied     %d files, %s%s", tier.getCopiedFiles(), Bytes.human(tier.getCopiedBytes()),
                tier.getBatches() == 0 ? "" : "; %d batch%s of changed files to come".formatted(tier.getBatches(), tier.getBatches() == 1 ? "" : "es"));
        if (excludes(tier)) print("left out   %s%s (%s) that the policy does not select%s", tier.getExcludedIncomplete() ? "at least " : "",
                files(tier.getExcludedFiles()), Bytes.human(tier.getExcludedBytes()), tier.getExcludedIncomplete() ? ": --all counts them" : "");
        print("state      %s", state(tier));
        if (tier.hasStanding()) print("lag        %s; the limit is %s", TierFinding.lagText(tier.getStanding()),
                Ages.text(Duration.ofSeconds(tier.getStanding().getLagLimitSeconds())));
        tier.getUnprotectedList().forEach(path -> print("busy       %s is unprotected: it changed while it was read", path));
        tier.getBusyInPointList().forEach(path -> print("busy       %s changed while it was read, and a recent restore point protects it", path));
        if (tier.getVerifiedSec() == 0) advise("verified   never: 'cairn tier verify %s DIR' does it", tier.getName());
        else print("verified   %s: looked for %s, and read %s", Instant.ofEpochSecond(tier.getVerifiedSec()), files(tier.getVerifiedFiles()),
                Bytes.human(tier.getVerifiedReadBytes()));
        print("history    %s", history(tier));
        if (tier.hasStanding()) print("point      %s%s", point(tier), tier.getStanding().getPointUnderWay() ? "; a new one has been begun" : "");
        if (tier.hasPointProgress()) print("progress   %s, as of %s", PointFile.describe(tier.getPointProgress()), Instant.ofEpochSecond(tier.getPointProgress().getUpdatedSec()));
        for (var file : tier.getUnreadableList()) print("%-10s %s", file.getWhy(), file.getPath());
        if (tier.getUnreadableFiles() > tier.getUnreadableCount())
            print("           and %d more: --all names them", tier.getUnreadableFiles() - tier.getUnreadableCount());
        tier.getProblemsList().forEach(problem -> advise("problem    %s", problem));
        tier.getWarningsList().forEach(warning -> advise("warning    %s", warning));
        for (var agent : tier.getAgentsList()) {
            print("agent      %s, pid %d: has copied %s, released %s, brought back %s", agent.getNode(), agent.getPid(), Bytes.human(agent.getCopiedBytes()),
                    Bytes.human(agent.getReleasedBytes()), Bytes.human(agent.getStagedBytes()));
            if (!agent.getTrouble().isEmpty()) advise("problem    %s", agent.getTrouble());
        }
        if (tier.getAgentsCount() == 0) advise("agent      none: 'cairn tier run %s DIR' starts one", tier.getName());
    }

    private static String state(TierReport tier) {
        if (tier.getAllCopied()) return excludes(tier) ? "only what the policy selects is copied" : "all is copied";
        var parts = new ArrayList<String>();
        if (tier.getUncopiedFiles() > 0) parts.add("%s%s (%s) not copied yet".formatted(tier.getCountIncomplete() ? "at least " : "",
                files(tier.getUncopiedFiles()), Bytes.human(tier.getUncopiedBytes())));
        if (tier.getUnreadableFiles() > 0) parts.add(files(tier.getUnreadableFiles()) + " cannot be read");
        if (tier.getCountIncomplete() && tier.getProblemsCount() == 0) parts.add("many changes were not counted: --all counts them");
        return parts.isEmpty() ? "unknown" : String.join("; ", parts);
    }

    private static String point(TierReport tier) {
        long seconds = tier.getStanding().getPointSec();
        if (seconds == 0) return tier.getHistoryKeepSec() == 0 ? "none: restore points need history.keep" : "no restore point is complete";
        return "the newest complete restore point is %s old, of %s"
                .formatted(Ages.text(Duration.ofSeconds(Math.max(0, Instant.now().getEpochSecond() - seconds))), Instant.ofEpochSecond(seconds));
    }

    private static String history(TierReport tier) {
        if (tier.getHistoryKeepSec() == 0) {
            return "none: set history.keep in the policy to keep replaced contents";
        }
        var keep = Duration.ofSeconds(tier.getHistoryKeepSec());
        var kept = keep.equals(Policy.FOREVER) ? "kept forever" : "kept for " + Ages.text(keep);
        kept += tier.getHistoryFromSec() == 0 ? "" : ", back to " + Instant.ofEpochSecond(tier.getHistoryFromSec());
        if (tier.getHistoryCountedSec() == 0) {
            return kept + "; no agent has counted it yet";
        }
        return "%s, %s; %d earlier version%s with %s and a catalogue of %s, as counted at %s".formatted(kept,
                tier.getHistoryLockedUntilSec() == 0 ? "not locked"
                        : "locked until " + Instant.ofEpochSecond(tier.getHistoryLockedUntilSec()),
                tier.getHistoryVersions(), tier.getHistoryVersions() == 1 ? "" : "s", Bytes.human(tier.getHistoryBytes()),
                Bytes.human(tier.getHistoryCatalogueBytes()), Instant.ofEpochSecond(tier.getHistoryCountedSec()));
    }

    private static boolean excludes(TierReport tier) {
        return tier.getExcludedFiles() > 0 || tier.getExcludedIncomplete();
    }

    private static String files(long count) {
        return count + (count == 1 ? " file" : " files");
    }

    static TiersReport report(VolumeCommand command, Path mount, boolean all) throws IOException {
        var report = TiersReport.newBuilder();
        for (var total : command.totals(mount, new Total(Kind.USER, 0), new Total(Kind.USER, -1, -1, -1), false)) {
            report.setOnlineBytes(report.getOnlineBytes() + total.getCounts(Total.ONLINE) * VolumeCommand.BLOCK);
            report.setOfflineBytes(report.getOfflineBytes() + total.getCounts(Total.OFFLINE) * VolumeCommand.BLOCK);
        }
        var listed = waits(command, mount, 0);
        for (; listed.getWaitsCount() > 0; listed = waits(command, mount, listed.getWaits(listed.getWaitsCount() - 1).getNr()))
            report.setWaits(report.getWaits() + listed.getWaitsCount());
        for (var dir : TierDirectory.all(mount)) {
            var tier = report.addTiersBuilder().setName(dir.name()).setPolicy(dir.policyFile().toString());
            var identity = TierHealth.examine(dir, tier, all);
            var total = identity == null ? null : new Total(Kind.XATTR, identity.index(), 0, 0);
            if (total != null) for (var copied : command.totals(mount, total, total, false))
                tier.setCopiedFiles(copied.getCounts(Total.FILES)).setCopiedBytes(copied.getCounts(Total.BYTES));
            listed.getAgentsList().stream().filter(agent -> agent.getTier().equals(dir.name())).forEach(tier::addAgents);
        }
        return report.build();
    }

    /// The answer without any waits, which is the last one, has the agents.
    private static WaitsListed waits(VolumeCommand command, Path mount, long after) {
        return command.ask(mount, request -> request.setListWaits(ListWaits.newBuilder().setAfter(after))).getWaitsListed();
    }
}
