package dev.cairn.node.cli.nodes;

import dev.cairn.proto.ClusterEvent;
import dev.cairn.text.Ages;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.NullMarked;

/// Collects the lines of `cairn status`, each with its topic, and shortens the lists of the brief form.
@NullMarked
final class StatusLines {
    enum Form {
        /// Has a line for each device, mount and key, on which scripts rely.
        FULL,
        /// Has a line for each member, and details only of what is wrong.
        BRIEF
    }

    private static final int NAMES_MAX = 4;

    final Form form;
    private final Instant now;
    private final List<String> lines = new ArrayList<>();

    StatusLines(Form form, Instant now) {
        this.form = form;
        this.now = now;
    }

    List<String> all() {
        return lines;
    }

    /// @param topic is empty if the line continues the one before
    void add(String topic, String text) {
        lines.add("%-10s %s".formatted(topic, text));
    }

    void addSome(String topic, List<String> texts) {
        addSome(texts, text -> add(topic, text));
    }

    /// The brief form has only the first few.
    <T> void addSome(List<T> all, Consumer<T> adder) {
        int shown = switch (form) {
            case FULL -> all.size();
            case BRIEF -> shownOf(all.size());
        };
        all.subList(0, shown).forEach(adder);
        if (shown < all.size()) {
            add("", "and %d more of this kind; --all lists them".formatted(all.size() - shown));
        }
    }

    /// @param shown see [EventText]
    void addEvents(List<ClusterEvent> events, int shown) {
        lines.addAll(EventText.of(events, shown, now));
    }

    static String few(List<String> names) {
        int shown = shownOf(names.size());
        return String.join(", ", names.subList(0, shown)) + (shown == names.size() ? "" : " and %d more".formatted(names.size() - shown));
    }

    /// The words "and 1 more" would take as much room as the item that they stand for, so a list is cut only by two or more.
    private static int shownOf(int count) {
        return count > NAMES_MAX + 1 ? NAMES_MAX : count;
    }

    String ago(long unixSeconds) {
        return Ages.text(Duration.ofSeconds(now.getEpochSecond() - unixSeconds)) + " ago";
    }

    static String count(long count, String noun) {
        return count + " " + noun + (count == 1 ? "" : "s");
    }
}
