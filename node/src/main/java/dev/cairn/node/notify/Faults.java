package dev.cairn.node.notify;

import dev.cairn.node.status.Condition.Name;
import dev.cairn.node.status.Subject;
import dev.cairn.proto.ConditionSubject;
import dev.cairn.proto.FaultRecord;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.jspecify.annotations.NullMarked;

/// A *fault* is one condition of one subject. Its cause may change while it lasts.
@NullMarked
final class Faults {
    /// A condition on one node, or of the volume if the node is empty.
    record Scope(String condition, String node) {}

    record Key(Scope scope, String kind, String name) {}

    private Faults() {}

    static List<FaultRecord> of(String condition, String node, List<ConditionSubject> subjects) {
        return subjects.stream().map(one -> FaultRecord.newBuilder().setCondition(condition).setNode(node).setSubject(one).build())
                .toList();
    }

    static Scope scope(FaultRecord fault) {
        return new Scope(fault.getCondition(), fault.getNode());
    }

    static Key key(FaultRecord fault) {
        return new Key(scope(fault), fault.getSubject().getKind(), fault.getSubject().getName());
    }

    static Map<Key, FaultRecord> byKey(List<FaultRecord> faults) {
        return faults.stream().collect(Collectors.toMap(Faults::key, fault -> fault, (first, _) -> first, LinkedHashMap::new));
    }

    static boolean isVague(FaultRecord fault) {
        return Subject.Kind.UNKNOWN.matches(fault.getSubject());
    }

    static List<ConditionSubject> subjects(List<FaultRecord> faults) {
        return faults.stream().map(FaultRecord::getSubject).toList();
    }

    /// As [#subjects], each with the node that reports it.
    static List<ConditionSubject> located(List<FaultRecord> faults) {
        return faults.stream().map(fault -> fault.getNode().isEmpty() ? fault.getSubject()
                : fault.getSubject().toBuilder().setNode(fault.getNode()).build()).toList();
    }

    static boolean isCrash(String condition) {
        return condition.equals(Name.NODE_CRASHED.text()) || condition.equals(Name.CRASH_LOOP.text());
    }
}
