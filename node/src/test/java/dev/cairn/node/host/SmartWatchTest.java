package dev.cairn.node.host;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.status.Condition;
import dev.cairn.node.status.Condition.Name;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SmartWatchTest {
    @TempDir
    Path dir;

    private SmartWatch restarted() {
        return new SmartWatch(new StateDirectory(dir));
    }

    private static List<SmartWatch.Answer> says(String drive, String serial, long defects) {
        var report = new SmartReport(serial, false, 0, 0, Map.of("defects", defects));
        return List.of(new SmartWatch.Answer(Path.of(drive), serial, Optional.of(report), ""));
    }

    private static List<SmartWatch.Answer> silent(String serial) {
        return List.of(new SmartWatch.Answer(Path.of("sdb"), serial, Optional.empty(), "INQUIRY failed"));
    }

    @Test
    void a_baseline_outlives_restarts_and_new_names_until_the_operator_clears_it() throws IOException {
        restarted().update(says("sdb", "A", 8));
        restarted().update(List.of());
        var watch = restarted();
        watch.update(says("sdc", "A", 60));
        assertThat(restarted().conditions()).map(Condition::what).containsExactly("sdc (serial A) reports 60 defects (52 of them new)");
        watch.clear();
        assertThat(restarted().conditions()).isEmpty();
        watch.update(says("sdc", "A", 61));
        assertThat(watch.conditions()).hasSize(1);
    }

    @Test
    void silence_ends_no_warning_but_another_disk_does() throws IOException {
        restarted().update(says("sdb", "A", 500));
        var watch = restarted();
        watch.update(silent("A"));
        assertThat(watch.conditions()).map(Condition::name).containsExactly(Name.DISK_DECAYING, Name.SMART_UNREADABLE);
        watch.update(silent("B"));
        assertThat(watch.conditions()).isEmpty();
        assertThat(watch.unwatched()).containsExactly("sdb is not watched through SMART: INQUIRY failed");
    }
}
