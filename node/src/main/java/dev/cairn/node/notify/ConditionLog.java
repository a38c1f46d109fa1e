package dev.cairn.node.notify;

import dev.cairn.node.status.Subject;
import dev.cairn.proto.ConditionReport;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.FaultRecord;
import dev.cairn.proto.NodeSummary;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Logs when each of a node's conditions begins, changes and ends.
@NullMarked
public final class ConditionLog {
    private static final Logger LOG = LoggerFactory.getLogger(ConditionLog.class);

    private final FaultTracker tracker = new FaultTracker();
    private List<FaultRecord> logged = List.of();

    /// @param copies empty while the server is silent, which ends no condition of the devices
    public void observe(List<ConditionReport> conditions, Optional<CopiesReport> copies) {
        // Whatever this run has logged about the tiers, it has read itself.
        var own = NodeSummary.newBuilder().setNode("this").addAllConditions(conditions).setTiers(NodeSummary.Tiers.getDefaultInstance());
        var seen = Observation.of(own.build(), List.of(), copies);
        var findings = tracker.observe(logged, seen, Duration.ZERO, 0, 0);
        logged = findings.known();
        for (var transition : findings.transitions()) {
            logged = transition.applyTo(logged);
            var labels = Faults.subjects(transition.faults()).stream().map(Subject::label).filter(label -> !label.isEmpty()).toList();
            var name = Notification.printable(transition.scope().condition() + (labels.isEmpty() ? "" : " " + labels));
            if (transition.step() == FaultTracker.Step.ENDED) {
                LOG.info("condition {} ends", name);
            }
            var verb = transition.step() == FaultTracker.Step.BEGAN ? "begins" : "changes";
            seen.rowsOf(transition.faults()).forEach(row ->
                    LOG.info("condition {} {} ({}): {}", name, verb, row.getSeverity(), Notification.printable(row.getWhat())));
        }
    }
}
