package dev.cairn.block;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.linux.Libc;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ShutOutFlushTest {
    @Test
    void a_reservation_conflict_passes_and_an_io_error_stays(@TempDir Path dir) throws Exception {
        try (var file = LocalDevice.open(Files.write(dir.resolve("device"), new byte[4096]), LocalDevice.Mode.SHARED, 4096)) {
            assertThatThrownBy(() -> file.flush(_ -> -Libc.EBADE)).isInstanceOf(ShutOutException.class);
            file.flush();
            assertThatThrownBy(() -> file.flush(_ -> -Libc.EIO)).isNotInstanceOf(ShutOutException.class);
            assertThatThrownBy(file::flush).hasMessageContaining("an earlier flush failed");
        }
    }
}
