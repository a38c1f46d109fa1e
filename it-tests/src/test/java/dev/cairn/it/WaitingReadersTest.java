package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.fuse.admin.AdminIoctl;
import dev.cairn.fuse.admin.StagingFile;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.Release;
import dev.cairn.proto.StatMore;
import dev.cairn.proto.StatMoreReply;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/// Readers that wait for an archive hold up neither other readers nor the agent, in whichever way they read.
@Tag("slow")
@Timeout(200)
class WaitingReadersTest extends OnTwoMounts {
    private static final int READERS = 1000;
    private static final int PAGE = 4096;
    /// Every fifth file has one page: its read-ahead looks like a program's own read.
    private static final String PROGRAM = """
            import ctypes, mmap, os, signal, sys, threading
            os.chdir(sys.argv[1])
            threading.stack_size(256 << 10)
            signal.signal(signal.SIGUSR1, lambda *_: None)
            libc = ctypes.CDLL(None)
            libc.mmap.restype = ctypes.c_void_p
            def mapped(fd):
                into, at = ctypes.create_string_buffer(16), libc.mmap(None, ctypes.c_long(4096), 1, mmap.MAP_SHARED, fd, ctypes.c_long(0))
                def read():
                    ctypes.memmove(into, at, 16)
                    return into.raw
                return read
            def plain(fd): return lambda: os.pread(fd, 16, 0)
            def early(nr):
                if nr % 7 > 2: return None
                return (plain, mapped, plain)[nr % 7](os.open(str(nr), os.O_RDONLY | (os.O_DIRECT if nr % 7 == 2 else 0)))
            def late(nr):
                return (plain, mapped)[nr % 7 % 2](os.open(('.snapshots/s/' if nr % 7 > 4 else '') + str(nr), os.O_RDONLY))
            reads = [early(nr) for nr in range(int(sys.argv[2]))]
            print('opened')
            input()
            reads, got = [read or late(nr) for nr, read in enumerate(reads)], []
            threads = [threading.Thread(target=lambda read=read: got.append(read())) for read in reads]
            for thread in threads: thread.start()
            input()
            for thread in threads[:35]: signal.pthread_kill(thread.ident, signal.SIGUSR1)
            print([len(os.pread(os.open('online', flags), 2 << 20, 0)) for flags in (os.O_RDONLY, os.O_DIRECT)])
            for thread in threads: thread.join()
            print(got.count(b'x' * 16))
            """;

    private static int size(int nr) {
        return nr % 5 == 0 ? PAGE : 3 * PAGE;
    }

    @Test
    void a_thousand_readers_wait_while_an_online_file_is_read_and_their_contents_are_staged() throws Exception {
        // The readers' kernel has none of the pages, because the other mount writes them.
        Files.write(b.resolve("online"), new byte[1 << 20]);
        for (int nr = 0; nr < READERS; nr++) Files.writeString(b.resolve("" + nr), "x".repeat(size(nr)));
        var readers = new ProcessBuilder("python3", "-u", "-c", PROGRAM, a.toString(), "" + READERS).redirectErrorStream(true).start();
        try (var said = readers.inputReader(); var orders = readers.outputWriter()) {
            assertThat(said.readLine()).isEqualTo("opened");
            List<StatMoreReply> files = new ArrayList<>();
            for (int nr = 0; nr < READERS; nr++) files.add(release(a.resolve("" + nr), size(nr)));
            cairn(a, "snapshot", "create", "s").orFail();
            orders.append('\n').flush();
            Awaitility.await().atMost(Duration.ofMinutes(2)).until(this::waitingThreads, waiting -> waiting >= READERS);
            orders.append('\n').flush();
            assertThat(said.readLine()).isEqualTo("[1048576, 1048576]");
            var contents = Arena.ofAuto().allocate(3 * PAGE, PAGE).fill((byte) 'x');
            try (var staging = StagingFile.in(a)) {
                for (int nr = 0; nr < READERS; nr++) {
                    StatMoreReply file = files.get(nr);
                    assertThat(staging.stage(file.getIno(), file.getDataVersion(), 0, contents.asSlice(0, size(nr))).getErrno()).isZero();
                }
            }
            assertThat(said.lines()).containsExactly("" + READERS);
        } finally {
            readers.destroyForcibly();
        }
    }

    private double waitingThreads() {
        return mounts.a.meters.get("cairn_fuse_requests_in_flight").gauge().value();
    }

    private static StatMoreReply release(Path file, int bytes) throws IOException {
        var stat = AdminIoctl.call(file, AdminRequest.newBuilder().setStatMore(StatMore.getDefaultInstance()).build()).getStatMore();
        var release = Release.newBuilder().setLength(bytes).setDataVersion(stat.getDataVersion());
        assertThat(AdminIoctl.call(file, AdminRequest.newBuilder().setRelease(release).build()).getErrno()).isZero();
        return stat;
    }
}
