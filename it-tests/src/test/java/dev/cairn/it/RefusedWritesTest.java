package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.Map;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/// What the volume refuses, no program reads: neither through the page cache nor through a mapping.
@Tag("slow")
@Timeout(120)
class RefusedWritesTest extends OnTwoMounts {
    private static final String PRELUDE = """
            import ctypes, errno, mmap, os, platform, re, struct, sys
            os.chdir(sys.argv[1])
            def failure(call, *arguments):
                try: call(*arguments)
                except OSError as e: return errno.errorcode[e.errno]
            def stored(name):
                fd = os.open(name, os.O_RDONLY | os.O_DIRECT)
                try: return os.pread(fd, 8 << 20, 0)
                finally: os.close(fd)
            def fill():
                for nr, mount in enumerate(sys.argv[2:0:-1] * 3):
                    fd, size = os.open(f'{mount}/fill-{nr}', os.O_WRONLY | os.O_CREAT), 0
                    for step in 16 << 20, 1 << 20, 64 << 10, 4096:
                        while not failure(os.posix_fallocate, fd, size, step): size += step
                        os.fsync(fd)
                    os.close(fd)
            """;

    private String python(String program) {
        return TestVolume.run(Duration.ofSeconds(60), Map.of(), "python3", "-c", PRELUDE + program, "" + a, "" + b).orFail().out();
    }

    /// The snapshot keeps the old blocks, so overwrites use up their reserve and then fail.
    private void fileInSnapshot(String... names) throws IOException {
        for (String name : names) Files.writeString(a.resolve(name), "o".repeat(4 << 20));
        cairn(a, "snapshot", "create", "before").orFail();
    }

    @Test
    void buffered_writes_on_a_full_volume_leave_only_what_they_count() throws IOException {
        fileInSnapshot("f");
        assertThat(python("""
                fd = os.open('f', os.O_RDWR)
                view = mmap.mmap(fd, 0, prot=mmap.PROT_READ)
                fill()
                for byte, at, length in (b'a', 4096, 3 << 20), (b'b', (2 << 20) + 100, 70000), (b'c', (3 << 20) + 100, 10):
                    view[:]
                    done, said = 0, None
                    while not said and done < length:
                        try: done += os.pwrite(fd, byte * (length - done), at + done)
                        except OSError as e: said = errno.errorcode[e.errno]
                    print(said, view[:].count(byte) == os.pread(fd, 4 << 20, 0).count(byte) == stored('f').count(byte) == done)
                """)).isEqualTo("ENOSPC True\n".repeat(3));
    }

    @Test
    void a_direct_write_that_meets_the_end_of_the_space_is_short_and_the_next_gets_ENOSPC() throws IOException {
        fileInSnapshot("f");
        assertThat(python("""
                fill()
                fd, done, said = os.open('f', os.O_WRONLY | os.O_DIRECT), 0, None
                while not said and done < 4 << 20:
                    try: done += os.pwrite(fd, b'n' * 700000, done)
                    except OSError as e: said = errno.errorcode[e.errno]
                print(said, done % 700000 > 0, stored('f').count(b'n') == done)
                """)).isEqualTo("ENOSPC True True\n");
    }

    @Test
    void asynchronous_writes_get_ENOSPC_and_a_failed_append_cuts_nothing_that_another_machine_has_appended() throws IOException {
        fileInSnapshot("f");
        assertThat(python("""
                setup, submit, events = (0, 2, 4) if platform.machine() == 'aarch64' else (206, 209, 208)
                libc, context, data = ctypes.CDLL(None), ctypes.c_long(), ctypes.create_string_buffer(b'n' * (1 << 20))
                assert libc.syscall(setup, 1, ctypes.byref(context)) == 0
                def write(fd, offset):
                    order = ctypes.create_string_buffer(struct.pack('8xQHHIQQq16x', 0, 1, 0, fd, ctypes.addressof(data), 1 << 20, offset))
                    assert libc.syscall(submit, context, ctypes.c_long(1), ctypes.byref(ctypes.c_void_p(ctypes.addressof(order)))) == 1
                    event = ctypes.create_string_buffer(32)
                    assert libc.syscall(events, context, ctypes.c_long(1), ctypes.c_long(1), event, None) == 1
                    return errno.errorcode.get(-struct.unpack_from('q', event, 16)[0])
                log = os.open('log', os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_DIRECT)
                other = os.open(sys.argv[2] + '/log', os.O_WRONLY | os.O_APPEND)
                os.write(other, b'from the other machine')
                fill()
                fd = os.open('f', os.O_WRONLY | os.O_DIRECT)
                print(next(said for said in (write(fd, at << 20) for at in range(4)) if said))
                print(write(log, 0), stored('log')[:22])
                """)).isEqualTo("ENOSPC\nENOSPC b'from the other machine'\n");
    }

    @Test
    void a_failed_write_back_is_told_to_msync_is_named_and_cannot_be_read() throws IOException {
        fileInSnapshot("mapped");
        assertThat(mounts.a.session.failedWriteBack()).isEmpty();
        assertThat(python("""
                fd = os.open('mapped', os.O_RDWR)
                view = mmap.mmap(fd, 0)
                fill()
                for byte, length in (b'm', 3 << 20), (b'n', 4 << 20), (b'p', 100):
                    view[-length:] = byte * length
                    said = failure(view.flush)
                    # Before Linux 6.16 msync returns with the first error, while the other pages are still being written back.
                    while tuple(map(int, re.findall(r'\\d+', platform.release())[:2])) < (6, 16) and failure(view.flush): pass
                    print(said, view[:] == os.pread(fd, 4 << 20, 0) == stored('mapped'))
                    failure(view.flush)
                """)).isEqualTo("ENOSPC True\n".repeat(3));
        Awaitility.await().untilAsserted(() -> assertThat(mounts.a.session.failedWriteBack()).get().asString()
                .contains(a + "/mapped", "inode ", "the volume is full"));
        assertThat(mounts.a.meters.get("cairn_fuse_failed_write_backs").counter().count()).isPositive();
    }

    /// Python's mmap closes a duplicate of the descriptor, and ignores the result.
    @Test
    void a_failed_write_back_is_told_to_close() throws IOException {
        fileInSnapshot("mapped");
        assertThat(python("""
                fd = os.open('mapped', os.O_RDWR)
                view = mmap.mmap(fd, 0)
                fill()
                view[:] = b'm' * len(view)
                view.close()
                print(failure(os.close, fd))
                """)).isEqualTo("ENOSPC\n");
    }

    @Test
    void retained_files_and_those_of_snapshots_do_not_open_for_writing() throws IOException {
        Files.writeString(a.resolve("f"), "kept");
        cairn(a, "snapshot", "create", "s").orFail();
        cairn(b, "retain", "--until", "2099-12-31", "f").orFail();
        assertThat(python("""
                for name in 'f', '.snapshots/s/f':
                    modes = os.O_RDWR, os.O_WRONLY, os.O_WRONLY | os.O_APPEND, os.O_RDWR | os.O_CREAT, os.O_RDONLY | os.O_TRUNC
                    print({failure(os.open, name, mode) for mode in modes}, open(name).read())
                """)).isEqualTo("{'EPERM'} kept\n{'EROFS'} kept\n");
    }

    @Test
    void a_mapping_that_is_older_than_the_retention_keeps_its_earlier_stores_and_changes_nothing_later() throws Exception {
        for (var retains : new TwoMounts.Side[] {mounts.a, mounts.b}) {
            String name = "by-" + retains.at.getFileName();
            Files.writeString(a.resolve(name), "original text");
            var mapper = new ProcessBuilder("python3", "-u", "-c", PRELUDE + """
                    name = sys.argv[2]
                    fd = os.open(name, os.O_RDWR)
                    view = mmap.mmap(fd, 0)
                    view[:8] = b'in time,'
                    print('stored')
                    input()
                    print(failure(os.pwrite, fd, b'WRITTEN!', 0), view[:].decode())
                    view[:8] = b'TAMPERED'
                    print(os.read(os.open(name, os.O_RDONLY), 99).decode(), failure(view.flush), view[:].decode())
                    """, a.toString(), name).redirectErrorStream(true).start();
            try (var said = mapper.inputReader()) {
                assertThat(said.readLine()).isEqualTo("stored");
                cairn(retains.at, "retain", "--until", "2099-12-31", name).orFail();
                mapper.getOutputStream().write('\n');
                mapper.getOutputStream().close();
                assertThat(said.lines()).containsExactly("EPERM in time, text", "in time, text EPERM in time, text");
            } finally {
                mapper.destroyForcibly().waitFor();
            }
            assertThat(b.resolve(name)).hasContent("in time, text");
        }
    }
}
