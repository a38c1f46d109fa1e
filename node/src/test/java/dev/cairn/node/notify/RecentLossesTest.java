package dev.cairn.node.notify;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.status.Condition;
import dev.cairn.node.status.Condition.Name;
import dev.cairn.proto.NodeReport;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class RecentLossesTest {
    @Test
    void a_loss_is_shown_for_its_time_although_the_node_starts_again(@TempDir Path dir) throws IOException {
        var state = new StateDirectory(dir);
        var began = Instant.parse("2026-01-01T00:00:00Z");
        var changes = new Condition(Name.CHANGES_LOST, "inode 7");
        var stores = new Condition(Name.WRITE_BACK_FAILED, "inode 8");
        var report = NodeReport.newBuilder();
        List.of(changes, stores, new Condition(Name.DATA_LOW, "full")).forEach(found -> found.addTo(report));
        new RecentLosses(state).observe(report.getConditionsList(), began);

        var next = new RecentLosses(state);
        var later = began.plus(Duration.ofMinutes(50));
        next.observe(report.getConditionsList(), later);
        assertThat(next.missingFrom(List.of(), later)).containsExactly(changes, stores);
        assertThat(next.missingFrom(List.of(stores), later)).containsExactly(changes);
        assertThat(next.missingFrom(List.of(), began.plus(Duration.ofMinutes(61)))).containsExactly(stores);
        assertThat(next.missingFrom(List.of(), began.plus(Duration.ofHours(25)))).isEmpty();
    }
}
