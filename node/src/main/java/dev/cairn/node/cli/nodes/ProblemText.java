package dev.cairn.node.cli.nodes;

import static dev.cairn.node.cli.nodes.StatusLines.few;

import dev.cairn.proto.ClusterCondition;
import dev.cairn.proto.ClusterReport;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.jspecify.annotations.NullMarked;

/// The lines of `cairn status` about present problems, and what to do about them.
@NullMarked
final class ProblemText {
    private final ClusterReport cluster;
    private final StatusLines lines;

    ProblemText(ClusterReport cluster, StatusLines lines) {
        this.cluster = cluster;
        this.lines = lines;
    }

    void addAll() {
        lines.addSome("unknown", cluster.getUnknownList());
        if (cluster.hasOutage()) {
            addOutage();
        }
        addConditions(cluster.getConditionsList().stream().filter(condition -> !condition.getConsequence()).toList(), condition -> {
            lines.add("problem", condition(condition));
            lines.add("", (isRaisedHere(condition) ? "what to do: " : "what to do there: ") + condition.getAction());
        });
    }

    /// A machine that fails raises several conditions at once. They appear as the consequences of one problem, with one remedy.
    private void addOutage() {
        var consequences = cluster.getConditionsList().stream().filter(ClusterCondition::getConsequence).toList();
        // Scripts search the lines of problems for a condition's name, so the names stand in this line too.
        lines.add("problem", "%s (%s)".formatted(cluster.getOutage().getWhat(),
                consequences.stream().map(ClusterCondition::getName).distinct().collect(Collectors.joining(", "))));
        lines.add("", "what to do: " + cluster.getOutage().getAction());
        addConditions(consequences, condition -> lines.add("", "consequence: " + condition(condition)));
    }

    /// A condition's remedy is meant for the first node that it names.
    private boolean isRaisedHere(ClusterCondition condition) {
        return condition.getNodesCount() == 0 || condition.getNodes(0).equals(cluster.getNode());
    }

    /// A hundred clients may raise the same condition, and would push a rare one out of a short list. So the brief form shortens each kind
    /// by itself.
    private void addConditions(List<ClusterCondition> conditions, Consumer<ClusterCondition> adder) {
        switch (lines.form) {
            case FULL -> conditions.forEach(adder);
            case BRIEF -> conditions.stream()
                    .collect(Collectors.groupingBy(ClusterCondition::getName, LinkedHashMap::new, Collectors.toList()))
                    .values().forEach(alike -> lines.addSome(alike, adder));
        }
    }

    private String condition(ClusterCondition condition) {
        return place(condition.getNodesList()) + condition.getName() + ": " + condition.getWhat();
    }

    private String place(List<String> nodes) {
        if (nodes.stream().allMatch(cluster.getNode()::equals)) {
            return "";
        }
        return "on " + (lines.form == StatusLines.Form.BRIEF ? few(nodes) : String.join(", ", nodes)) + ": ";
    }
}
