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
        boolean endangered = report.getUnderprotectedBytes() > 0 && report.getFewestDisks() < 2 && report.getPolicy().getDataCopies() != 1;
        var repair = ofRepair(report.getPolicy(), endangered);
        return new Urgency(repair, report.getLacksRoom() ? repair : IoPriority.BACKGROUND);
    }

    /// @param endangered one more failure would destroy blocks
    static IoPriority ofRepair(CopyPolicy policy, boolean endangered) {
        if (policy.getRepairFirst()) {
            return IoPriority.URGENT;
        }
        return endangered ? IoPriority.STREAM : IoPriority.REPAIR;
    }
}
