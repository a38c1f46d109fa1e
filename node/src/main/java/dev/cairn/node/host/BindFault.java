package dev.cairn.node.host;

import dev.cairn.node.status.Condition;
import dev.cairn.node.status.Subject;
import dev.cairn.text.Redaction;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// One mount that a condition names.
///
/// @param remark follows the mount's place
@NullMarked
record BindFault(Bind bind, String remark) {
    /// Empty without a fault.
    static Stream<Condition> condition(Condition.Name name, String what, List<BindFault> faults) {
        var details = Bind.named(faults.stream().map(BindFault::text).toList(), "; ");
        return faults.isEmpty() ? Stream.empty() : Stream.of(new Condition(name, Redaction.withDetails(what, details))
                .about(faults.stream().map(BindFault::subject).toList()));
    }

    /// A mail lists its news by subjects, and the operator has to restart the unit.
    private Subject subject() {
        var namespace = bind.namespace();
        boolean hasUnit = !namespace.process().isEmpty() && namespace.cgroup().matches("[\\w@.-]{1,80}[.](service|scope)");
        return Subject.Kind.BIND.named(bind.mount().id() + (hasUnit ? " of " + namespace.cgroup() : ""));
    }

    String text() {
        return bind.place() + remark;
    }
}
