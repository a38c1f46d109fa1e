package dev.cairn.node.cluster;

import dev.cairn.node.status.Condition;
import dev.cairn.node.status.Condition.Name;
import dev.cairn.node.status.Subject;
import dev.cairn.proto.ClusterCopies;
import dev.cairn.proto.ClusterDevice;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.SlotReport;
import java.util.List;
import java.util.function.Function;

/// The view of the two devices of `mkfs` or plain `up`. They belong to no machine, and no policy of copies applies to them.
final class PairView extends CopiesView {
    private final List<String> paths;

    PairView(CopiesReport report, List<SlotReport> slots, List<String> paths, long nowSeconds, boolean damaged) {
        super(report, slots, nowSeconds, damaged);
        this.paths = paths;
    }

    @Override
    public ClusterCopies copies() {
        return super.copies().toBuilder().setOwnDisks(false).setMetadataCopies(report().getFewestMetadataCopies()).build();
    }

    @Override
    ClusterDevice row(CopiesReport.Device found) {
        var row = super.row(found).toBuilder().setSizeBytes(found.getPlacedBytes());
        return (paths.isEmpty() ? row : row.setPath(paths.get(row.getNr()))).build();
    }

    @Override
    int machines() {
        return Math.max(0, spareSlots());
    }

    @Override
    String anyMachines() {
        return super.anyMachines() + ", but not the loss of a shared device";
    }

    /// Every status shows this, so it has no command that could be taken for the remedy of a problem.
    @Override
    String improvement() {
        return (report().getFewestMetadataCopies() < 2 ? "keep the metadata twice, or " : "")
                + "make it a cluster: see docs/getting-started/cluster.md";
    }

    @Override
    public List<Condition> conditions(Function<String, Subject.Cause> causeOn) {
        return super.conditions(causeOn).stream().filter(found -> found.name() != Name.TOO_FEW_COPIES).toList();
    }
}
