package dev.cairn.node.config;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.filter.Filter;
import ch.qos.logback.core.spi.FilterReply;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.NullMarked;

/// Passes the same warning about a disk once an hour. A node opens a dead disk again every few seconds, and the warnings of those
/// attempts would bury all other messages.
@NullMarked
final class DiskWarningFilter extends Filter<ILoggingEvent> {
    private static final Duration REPEAT_AFTER = Duration.ofHours(1);
    private static final Set<String> LOGGERS = Set.of("dev.cairn.block.Disk", "dev.cairn.block.FarLabel", "dev.cairn.block.LocalDevice");

    private final Map<String, Long> passedAtMillis = new HashMap<>();

    @Override
    public synchronized FilterReply decide(ILoggingEvent event) {
        if (!event.getLevel().equals(Level.WARN) || !LOGGERS.contains(event.getLoggerName())) {
            return FilterReply.NEUTRAL;
        }
        passedAtMillis.values().removeIf(millis -> Math.abs(event.getTimeStamp() - millis) >= REPEAT_AFTER.toMillis());
        boolean isNew = passedAtMillis.putIfAbsent(event.getFormattedMessage(), event.getTimeStamp()) == null;
        return isNew ? FilterReply.NEUTRAL : FilterReply.DENY;
    }
}
