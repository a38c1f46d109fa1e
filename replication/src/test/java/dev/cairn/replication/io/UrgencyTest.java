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
            all is well,                     0, 2, false, false, REPAIR, BACKGROUND
            an only disk,                    0, 1, false, false, REPAIR, BACKGROUND
            a rebuild of 4+2 lacks room,     9, 2, true,  false, REPAIR, REPAIR
            last replicas have room,         9, 1, false, false, STREAM, BACKGROUND
            last replicas lack room,         9, 1, true,  false, STREAM, STREAM
            repair first and lacks room,     9, 2, true,  true,  URGENT, URGENT
            repair first and nothing waits,  0, 2, false, true,  URGENT, BACKGROUND
            """)
    void work_is_as_urgent_as_the_repair_that_waits_for_it(String when, long underprotectedBytes, int fewestDisks, boolean lacksRoom,
            boolean repairFirst, IoPriority verification, IoPriority compaction) {
        var report = CopiesReport.newBuilder().setUnderprotectedBytes(underprotectedBytes).setFewestDisks(fewestDisks)
                .setLacksRoom(lacksRoom).setPolicy(CopyPolicy.newBuilder().setRepairFirst(repairFirst)).build();
        assertThat(Urgency.of(report)).as(when).isEqualTo(new Urgency(verification, compaction));
    }
}
