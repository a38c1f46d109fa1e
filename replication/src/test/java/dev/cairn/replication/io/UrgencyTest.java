package dev.cairn.replication.io;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.IoPriority;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.CopyPolicy;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class UrgencyTest {
    @ParameterizedTest(name = "{0}")
    @CsvSource(textBlock = """
            nothing waits,                   false, false, REPAIR, BACKGROUND
            a rebuild lacks room,            true,  false, REPAIR, REPAIR
            repair first and lacks room,     true,  true,  URGENT, URGENT
            repair first and nothing waits,  false, true,  URGENT, BACKGROUND
            """)
    void work_is_as_urgent_as_the_repair_that_waits_for_it(String when, boolean lacksRoom, boolean repairFirst,
            IoPriority verification, IoPriority compaction) {
        var report = CopiesReport.newBuilder().setLacksRoom(lacksRoom).setPolicy(CopyPolicy.newBuilder().setRepairFirst(repairFirst));
        assertThat(Urgency.of(report.build())).as(when).isEqualTo(new Urgency(verification, compaction));
    }
}
