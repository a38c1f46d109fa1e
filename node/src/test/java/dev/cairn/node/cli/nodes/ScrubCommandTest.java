package dev.cairn.node.cli.nodes;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.node.status.Condition;
import dev.cairn.node.status.NodeStatus;
import dev.cairn.proto.NodeReport;
import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.Test;

class ScrubCommandTest {
    private static NodeStatus status(Condition... conditions) {
        var report = NodeReport.newBuilder();
        var copies = report.getClusterBuilder().getCopiesBuilder();
        copies.addDevicesBuilder().setNr(1).setState("in").setBadBlocks(1);
        copies.addDevicesBuilder().setNr(2).setState("in").setBadBlocks(1).setMissingBytes(4096);
        copies.addDevicesBuilder().setNr(3).setState("in").setMissingBytes(4096);
        copies.addDevicesBuilder().setNr(4).setState("out").setBadBlocks(1).setMissingBytes(4096);
        return NodeStatus.of(report, List.of(conditions));
    }

    @Test
    void onlyTheDiskWhoseBadCopyCannotBeRewrittenIsNamed() {
        assertThat(ScrubCommand.unhealed(status(new Condition(Condition.Name.REPAIR_STALLED, "repair fails"))))
                .singleElement().asString().contains("device 2", "4K");
    }

    @Test
    void aDiskThatWentOutAfterARecentBadBlockIsNamed() {
        assertThat(ScrubCommand.unhealed(status(new Condition(Condition.Name.BAD_BLOCKS, "device 4"))))
                .singleElement().asString().contains("device 4");
    }

    @Test
    void statusDoesNotSayNoDamageBesideAFailedRewrite() {
        var report = status(new Condition(Condition.Name.REPAIR_STALLED, "repair fails")).report().toBuilder();
        report.getClusterBuilder().getLastScrubBuilder().setDamaged(0);
        assertThat(String.join("\n", StatusText.of(report.build(), 0, Instant.EPOCH))).contains("not rewritten")
                .doesNotContain("no damage").doesNotContainPattern("scrub .*not rewritten");
        assertThat(String.join("\n", StatusText.of(report.clearConditions().build(), 0, Instant.EPOCH))).contains("no damage");
    }

    @Test
    void statusNamesUncheckedBlocksBeforeAndDuringTheirCheck() {
        var report = status().report().toBuilder();
        report.getClusterBuilder().getUncheckedBlocksBuilder().setBytes(4 << 20);
        assertThat(String.join("\n", StatusText.of(report.build(), 0, Instant.EPOCH))).containsPattern("unchecked +4M .*about to begin");
        report.getClusterBuilder().getUncheckedBlocksBuilder().setNode("alpha").setFiles(2).setDoneBytes(1 << 20);
        assertThat(String.join("\n", StatusText.of(report.build(), 0, Instant.EPOCH))).contains("in 2 files; alpha has checked 1M");
    }

    @Test
    void aRewriteThatIsUnderWayIsNoFailure() {
        assertThat(ScrubCommand.unhealed(status())).isEmpty();
    }
}
