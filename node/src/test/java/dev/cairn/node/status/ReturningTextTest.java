package dev.cairn.node.status;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.SpaceReport;
import org.junit.jupiter.api.Test;

class ReturningTextTest {
    @Test
    void each_holder_is_named_with_its_amount_and_its_end() {
        var space = SpaceReport.newBuilder();
        assertThat(ReturningText.clauses(space.build())).isEmpty();
        space.getDataBuilder().setBlockBytes(4096).setHeld(256);
        space.getReturningBuilder().setDrainingBytes(2 << 20).setDrainingUntilSeconds(86_400).setConversionBytes(3 << 20);
        assertThat(ReturningText.clauses(space.build())).satisfiesExactly(
                clause -> assertThat(clause).startsWith("compaction holds 2").endsWith("by 1970-01-02T00:00:00Z"),
                clause -> assertThat(clause).startsWith("the conversion holds 3").contains("until its round"),
                clause -> assertThat(clause).startsWith("mounts hold 1").contains("keep only a small part"));
    }
}
