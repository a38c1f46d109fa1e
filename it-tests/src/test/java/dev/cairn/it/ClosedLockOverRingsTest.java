package dev.cairn.it;

import dev.cairn.fuse.transport.Transport;
import java.nio.file.Files;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// This case stands apart from [ClosedLockTest], which also runs with the features of Linux 6.1. That kernel has no rings.
@Tag("exclusive")
class ClosedLockOverRingsTest extends OnTwoMounts {
    @Test
    void programs_that_take_turns_over_io_uring_are_never_refused() throws Exception {
        var at = Files.createDirectory(directory.resolve("rings"));
        var rings = RingSwitch.on(() -> {
            try {
                return mounts.mount(at, false, Transport.IO_URING);
            } catch (Exception e) {
                throw new AssertionError(e);
            }
        });
        try {
            ClosedLockTest.takeTurns(at, b);
        } finally {
            rings.unmount();
        }
    }
}
