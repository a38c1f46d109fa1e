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
                .about(faults.stream().map(fault -> Subject.Kind.BIND.named(fault.bind.mount().id())).toList()));
    }

    String text() {
        return bind.place() + remark;
    }
}
