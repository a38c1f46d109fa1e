package dev.cairn.node;

import dev.cairn.proto.ClusterCopies;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.CopyPolicy;
import dev.cairn.proto.ManageCopies;
import java.time.Duration;
import java.util.List;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// An operator's orders about devices and copies. Each returns when the server has taken it; copies move afterwards.
record CopyOrders(LocalVolume volume, Function<CopiesReport, ClusterCopies> view) {
    private static final Logger LOG = LoggerFactory.getLogger(CopyOrders.class);
    private static final Duration ANSWERED_WITHIN = Duration.ofSeconds(20);

    private CopiesReport ask(ManageCopies.Builder order) {
        return volume.question().manage(order.build(), ANSWERED_WITHIN);
    }

    ClusterCopies list(boolean withUsage) {
        return view.apply(ask(ManageCopies.newBuilder().setWantsUsage(withUsage)));
    }

    ClusterCopies setPolicy(UnaryOperator<CopyPolicy.Builder> change, boolean force) {
        var policy = change.apply(ask(ManageCopies.newBuilder()).getPolicy().toBuilder());
        return view.apply(ask(ManageCopies.newBuilder().setPolicy(policy).setForce(force)));
    }

    ClusterCopies remove(List<Integer> numbers, boolean force, boolean dryRun) {
        var report = ask(ManageCopies.newBuilder().addAllRemove(numbers).setForce(force).setDryRun(dryRun));
        if (!dryRun) {
            LOG.info("the operator removes the devices {}{}", numbers, force ? " by force" : "");
        }
        return view.apply(report).toBuilder().addAllRemoved(numbers).build();
    }
}
