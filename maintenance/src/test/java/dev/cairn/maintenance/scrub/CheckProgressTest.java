package dev.cairn.maintenance.scrub;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import org.junit.jupiter.api.Test;

class CheckProgressTest {
    private final CheckProgress progress = new CheckProgress(0);

    private static long minute(int nr) {
        return Duration.ofMinutes(nr).toNanos();
    }

    @Test
    void a_check_stalls_ten_minutes_after_its_last_read() {
        progress.noteDone(100, true, minute(5));
        progress.noteDone(100, true, minute(14));
        assertThat(progress.isStalled(minute(14))).isFalse();
        assertThat(progress.isStalled(minute(16))).isTrue();
        progress.noteIdle(minute(16));
        assertThat(progress.isStalled(minute(17))).isFalse();
    }

    @Test
    void a_new_pass_ends_a_stall_only_when_no_device_is_out() {
        progress.noteDone(100, true, minute(1));
        progress.beginPass();
        progress.noteDone(50, true, minute(61));
        assertThat(progress.doneBytes()).isEqualTo(50);
        assertThat(progress.isStalled(minute(61))).isTrue();
        progress.noteDone(150, false, minute(62));
        assertThat(progress.isStalled(minute(62))).isFalse();
    }
}
