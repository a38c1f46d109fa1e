package dev.cairn.replication.io;

import dev.cairn.block.IoPriority;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.CopyPolicy;
import org.jspecify.annotations.NullMarked;

/// The I/O classes of the work that a repair may wait for. **Such work is as urgent as that repair.**
@NullMarked
public record Urgency(IoPriority verification, IoPriority compaction) {
    static final Urgency USUAL = new Urgency(IoPriority.REPAIR, IoPriority.BACKGROUND);

    public static Urgency of(CopiesReport report) {
        var repair = ofRepair(report.getPolicy());
        return new Urgency(repair, report.getLacksRoom() ? repair : IoPriority.BACKGROUND);
    }

    static IoPriority ofRepair(CopyPolicy policy) {
        return policy.getRepairFirst() ? IoPriority.URGENT : IoPriority.REPAIR;
    }
}
