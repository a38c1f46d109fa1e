package dev.cairn.it;

import java.nio.file.Files;
import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.Test;

/// The kernel holds write-backs back during a truncation, and giving a lock up waits for them.
class MappedTruncateTest extends OnTwoMounts {
    @Test
    void a_mapped_file_grows_while_another_machine_writes_beside_it() throws Exception {
        Files.write(a.resolve("mapped"), new byte[4096]);
        Files.createFile(a.resolve("other"));
        TestVolume.run(Duration.ofMinutes(2), Map.of(), "python3", "-c", """
                import itertools, mmap, os, sys
                done, tell = os.pipe()
                if os.fork() == 0:
                    other = os.open(sys.argv[2] + '/other', os.O_WRONLY)
                    for _ in range(100):
                        os.pwrite(other, b'x', 0)
                        os.read(done, 1)
                    os._exit(0)
                fd = os.open(sys.argv[1] + '/mapped', os.O_RDWR)
                view = mmap.mmap(fd, 0)
                for n in itertools.count():
                    view[:8] = b'%08d' % n
                    os.ftruncate(fd, 4097 + n)
                    if n % 3 == 0:
                        os.write(tell, b'.')
                    child, status = os.waitpid(-1, os.WNOHANG)
                    if child:
                        sys.exit(status != 0)
                """, a.toString(), b.toString()).orFail();
    }
}
