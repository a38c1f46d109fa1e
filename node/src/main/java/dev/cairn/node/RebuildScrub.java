package dev.cairn.node;

import dev.cairn.node.scrub.Scrubber;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.ManageCopies;
import dev.cairn.proto.ScrubReport;
import dev.cairn.proto.VolumeDevice;
import java.time.Duration;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Starts a scrub when a rebuild has ended, because repair copies blocks without verifying them.
///
/// The map marks the devices that a rebuild has written to, and the node of the first one scrubs. The marks go only after the scrub
/// has begun, so a crash may cause a second scrub, but loses none.
final class RebuildScrub {
    private static final Logger LOG = LoggerFactory.getLogger(RebuildScrub.class);
    private static final Duration ANSWER_WITHIN = Duration.ofSeconds(15);

    private RebuildScrub() {}

    private static List<VolumeDevice> marked(CopiesReport report) {
        return report.getDevicesList().stream().map(CopiesReport.Device::getDevice).filter(VolumeDevice::getUnscrubbed).toList();
    }

    static boolean isDue(CopiesReport report, String nodeId) {
        boolean ended = report.getRepairBytesLeft() == 0 && (report.getUnderprotectedBytes() == 0 || report.getLacksRoom());
        return ended && marked(report).stream().filter(device -> !device.getOut()).limit(1)
                .anyMatch(device -> device.getNodeId().equals(nodeId));
    }

    /// A scrub that runs ends first, because it may have taken weeks to get so far.
    static void start(CopiesReport report, Scrubber scrubber, LocalVolume volume) {
        if (scrubber.status().getState() != ScrubReport.State.RUNNING) {
            LOG.info("the rebuild has ended, and a scrub verifies its copies");
            scrubber.start(0, true);
            volume.question().manage(ManageCopies.newBuilder().addAllScrubbed(marked(report).stream().map(VolumeDevice::getNr).toList())
                    .build(), ANSWER_WITHIN);
        }
    }
}
