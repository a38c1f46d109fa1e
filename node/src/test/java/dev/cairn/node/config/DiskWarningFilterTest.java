package dev.cairn.node.config;

import static org.assertj.core.api.Assertions.assertThat;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.spi.LoggingEvent;
import ch.qos.logback.core.spi.FilterReply;
import dev.cairn.block.Disk;
import java.time.Instant;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class DiskWarningFilterTest {
    private final DiskWarningFilter filter = new DiskWarningFilter();

    private boolean passes(Class<?> logger, String message, int second) {
        var event = new LoggingEvent();
        event.setLoggerName(logger.getName());
        event.setLevel(Level.WARN);
        event.setMessage(message);
        event.setInstant(Instant.ofEpochSecond(second));
        return filter.decide(event) != FilterReply.DENY;
    }

    @Test
    void a_dead_disk_warns_once_an_hour_and_hides_no_other_warning() {
        assertThat(IntStream.range(0, 8000).filter(second -> passes(Disk.class, "sdb: EIO", second))).containsExactly(0, 3600, 7200);
        assertThat(passes(Disk.class, "sdc: EIO", 8000)).isTrue();
        assertThat(passes(NodeConfig.class, "sdb: EIO", 8000)).isTrue();
    }
}
