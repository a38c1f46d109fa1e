package dev.cairn.node.heartbeat;

import dev.cairn.block.Formats;
import dev.cairn.maintenance.scrub.ScrubSchedule;
import dev.cairn.maintenance.scrub.Scrubber;
import dev.cairn.node.cluster.LastScrub;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.status.Condition;
import dev.cairn.node.volume.LocalVolume;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.ManageCopies;
import dev.cairn.proto.NodeSummary;
import dev.cairn.proto.ScrubReport;
import dev.cairn.proto.ScrubSummary;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.access.NodeSummaries;
import dev.cairn.replication.map.Availability;
import dev.cairn.replication.map.VerificationState;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Starts the scrubs that nobody orders, and tells the scrubber how urgent repair is.
final class AutomaticScrubs {
    private static final Logger LOG = LoggerFactory.getLogger(AutomaticScrubs.class);
    private static final Duration ANSWER_WITHIN = Duration.ofSeconds(15);
    /// By then a node that has started has heard of the others' scrubs.
    private static final Duration INFORMED_AFTER = Duration.ofMinutes(1);
    private static final Duration HEARD_WITHIN = Duration.ofSeconds(10);
    /// A node that restarts keeps its findings.
    private static final Duration GONE_AFTER = Duration.ofSeconds(30);

    private final LocalVolume volume;
    private final NodeSummaries summaries;
    private final LastScrub last;
    private final long startedNanos = System.nanoTime();

    AutomaticScrubs(LocalVolume volume, NodeSummaries summaries, LastScrub last) {
        this.volume = volume;
        this.summaries = summaries;
        this.last = last;
    }

    /// An older format has no place for the setting, so nobody could turn its scrubs off.
    int everyDays(CopiesReport report) {
        return volume.devices().label().format() < Formats.V4 ? 0 : ScrubSchedule.everyDays(report.getPolicy());
    }

    private ScrubSchedule schedule(CopiesReport report, Scrubber scrubber) {
        return new ScrubSchedule(everyDays(report), last.get().map(ScrubSummary::getFinishedSec).orElse(0L), scrubber.status(),
                Instant.now().getEpochSecond());
    }

    Optional<Condition> overdue(CopiesReport report) {
        return volume.mounted().map(mount -> schedule(report, mount.scrubber)).flatMap(schedule -> schedule.overdue()
                .map(what -> new Condition(Condition.Name.SCRUB_OVERDUE, what, Condition.ofOverdueScrub(schedule.daysThatSuffice()))));
    }

    /// May wait for the server and for the state directory.
    ///
    /// @param copies empty when the server has not answered lately
    void look(Optional<CopiesReport> copies, Scrubber scrubber) {
        var nodes = summaries.all().stream().filter(NodeSummaries::isCurrent).toList();
        var lately = summaries.all().stream().filter(node -> node.getAgeMillis() < GONE_AFTER.toMillis()).toList();
        scrubber.inheritFrom(copies.filter(_ -> System.nanoTime() - startedNanos > HEARD_WITHIN.toNanos())
                .flatMap(report -> ScrubSchedule.goneNodes(summaries.nodeId(), lately, report)));
        // A client that has just started has not heard of the machines with disks yet.
        scrubber.checkBlocks(ScrubSchedule.checker(summaries.ofRunningNodes()).filter(first -> first.getNode().equals(summaries.nodeId())
                && (!ScrubSchedule.isClient(first) || System.nanoTime() - startedNanos > HEARD_WITHIN.toNanos())).isPresent(),
                ScrubSchedule.hasOlderWriter(nodes));
        copies.ifPresent(report -> {
            scrubber.follow(report);
            scrubIfRebuilt(report, scrubber);
            if (everyDays(report) > 0 && System.nanoTime() - startedNanos > INFORMED_AFTER.toNanos()
                    && !(volume.config.volume() instanceof NodeConfig.Rescue)) {
                scrubIfDue(report, scrubber, nodes);
            }
        });
    }

    private void scrubIfDue(CopiesReport report, Scrubber scrubber, List<NodeSummary> nodes) {
        scrubber.beginSchedule(Instant.now().getEpochSecond());
        var schedule = schedule(report, scrubber);
        boolean due = schedule.isDue(summaries.nodeId(), nodes);
        if (due || schedule.resumes(nodes)) {
            LOG.info("the schedule {} a scrub", due ? "starts" : "resumes");
            scrubber.start(0, due);
        }
    }

    /// A server of version 0.3 asks for no verification. It only marks the devices that a rebuild has written to, and the node of the
    /// first one scrubs. The marks go after the scrub has begun, so a crash may cause a second scrub, but loses none.
    private void scrubIfRebuilt(CopiesReport report, Scrubber scrubber) {
        var marked = report.getDevicesList().stream().filter(found -> !found.getAwaitsVerification()).map(CopiesReport.Device::getDevice)
                .filter(VerificationState::isUnscrubbed).toList();
        boolean ended = report.getRepairBytesLeft() == 0 && (report.getUnderprotectedBytes() == 0 || report.getLacksRoom());
        // A scrub that runs ends first, because it may have taken days to get so far.
        if (ended && marked.stream().filter(Availability::isIn).limit(1)
                        .anyMatch(first -> first.getNodeId().equals(summaries.nodeId()))
                && scrubber.status().getState() != ScrubReport.State.RUNNING) {
            LOG.info("the rebuild has ended, and a scrub verifies its copies");
            scrubber.start(0, true);
            volume.question().manage(ManageCopies.newBuilder().addAllScrubbed(marked.stream().map(VolumeDevice::getNr).toList()).build(),
                    ANSWER_WITHIN);
        }
    }
}
