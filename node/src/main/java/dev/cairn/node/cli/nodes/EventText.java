package dev.cairn.node.cli.nodes;

import dev.cairn.proto.ClusterEvent;
import dev.cairn.text.Ages;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.NullMarked;

/// The lines of `cairn status` about past events.
///
/// Scripts search the status for names and texts such as `device-out`, and take a match for a present problem. So only a terminal
/// gets events without having asked for them.
@NullMarked
final class EventText {
    static final int ON_TERMINAL_MAX = 12;

    private EventText() {}

    /// @param events the oldest first
    /// @param shown  how many of the newest events get a line
    static List<String> of(List<ClusterEvent> events, int shown, Instant now) {
        var lines = new ArrayList<String>();
        if (events.size() > shown) {
            lines.add("events     %d kept, the newest from %s ago; --events lists them all".formatted(events.size(),
                    Ages.text(Duration.ofSeconds(now.getEpochSecond() - events.getLast().getAtSec()))));
        }
        events.stream().skip(Math.max(0, events.size() - shown))
                .forEach(event -> lines.add("event      %s %s".formatted(Instant.ofEpochSecond(event.getAtSec()), event.getWhat())));
        return lines;
    }
}
