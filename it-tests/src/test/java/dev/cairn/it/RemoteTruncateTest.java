package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/// A read that meets a truncation on another machine ends at the new size, even if the kernel ignores the size in the short reply.
@Tag("slow")
@Timeout(120)
class RemoteTruncateTest extends OnTwoMounts {
    /// sendfile(2) does not ask for the attributes first, so it always meets the race that read(2) meets rarely.
    private static final String PROGRAM = """
            import ctypes, os, sys
            a, b = sys.argv[1:]
            out, wrong = ctypes.CDLL(None).memfd_create(b'read', 0), []
            for turn in range(24):
                size = (100, 4096, 5000, 0)[turn % 4]
                with open(f'{b}/f', 'wb') as f: f.write(b'x' * 300000)
                fd = os.open(f'{a}/f', os.O_RDONLY)
                if turn % 3 == 0: os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_RANDOM)
                os.truncate(f'{b}/f', size)
                os.lseek(out, 0, 0)
                read = os.pread(out, os.sendfile(out, fd, 0, 300000), 0)
                if read != b'x' * size: wrong.append((size, len(read)))
                os.close(fd)
            print(wrong)
            """;

    @Test
    void no_zeros_are_read_while_notices_keep_coming() {
        var reader = CompletableFuture.supplyAsync(() ->
                TestVolume.run(Duration.ofSeconds(25), Map.of(), "python3", "-c", PROGRAM, "" + a, "" + b));
        while (!reader.isDone()) {
            // This has the kernel drop all attributes.
            mounts.a.leaseOver();
            LockSupport.parkNanos(2_000_000);
        }
        assertThat(reader.join().orFail().out()).isEqualTo("[]\n");
    }
}
