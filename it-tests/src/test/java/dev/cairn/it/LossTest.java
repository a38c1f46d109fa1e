package dev.cairn.it;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static java.nio.file.StandardOpenOption.APPEND;
import static java.nio.file.StandardOpenOption.READ;
import static java.nio.file.StandardOpenOption.WRITE;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchIOException;
import static org.awaitility.Awaitility.await;

import dev.cairn.block.WritesLostException;
import dev.cairn.filesystem.client.VolumeClient;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.data.FileData;
import dev.cairn.fuse.admin.AdminIoctl;
import dev.cairn.linux.Libc;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.StatMore;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.mount.MountEvent;
import dev.cairn.transaction.mount.Operation;
import java.io.BufferedReader;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.concurrent.FutureTask;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/// What programs hear when mount `a` loses its uncommitted changes and its locks, and goes on.
@Tag("slow")
@Timeout(value = 180, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class LossTest extends OnTwoMounts {
    private static final Duration SOON = Duration.ofSeconds(60);

    /// Returns when the mount has registered again.
    private void lose() {
        lose(mounts.a);
    }

    static void lose(TwoMounts.Side side) {
        long rid = side.client.status().rid();
        side.client.submit(new MountEvent.WritesLost(new WritesLostException("the disk lost power")));
        await().atMost(SOON).until(() -> side.client.status().rid() != rid && side.client.status().serving());
    }

    /// Leaves a report for the next `cairn sync`.
    static void loseChange(TwoMounts.Side side) throws Exception {
        Trickle.spendEarlyCommits(side.at);
        await().atMost(SOON).until(() -> {
            Files.writeString(side.at.resolve("lost"), "lost");
            lose(side);
            return side.session.losses().recent().isPresent();
        });
    }

    private Path synced(String name, String contents) throws IOException {
        var file = Files.writeString(a.resolve(name), contents);
        cairn(a, "sync", ".").orFail();
        return file;
    }

    private static ByteBuffer bytes(String text) {
        return ByteBuffer.wrap(text.getBytes(US_ASCII));
    }

    private static void assertEio(ThrowingCallable call) {
        assertThatThrownBy(call).isInstanceOf(IOException.class).hasMessageContaining("Input/output error");
    }

    private double metric(String name) {
        return mounts.a.meters.get(name).counter().count();
    }

    @Test
    void every_descriptor_that_was_open_hears_and_no_other_does() throws Exception {
        Trickle.spendEarlyCommits(a);
        var log = synced("log", "kept ");
        var closed = synced("closed", "kept");
        var untouched = synced("untouched", "kept");
        try (var first = FileChannel.open(log, APPEND); var second = FileChannel.open(log, APPEND);
                var third = FileChannel.open(log, APPEND); var bystander = FileChannel.open(untouched, READ, WRITE);
                var oneDirectory = FileChannel.open(a); var otherDirectory = FileChannel.open(a)) {
            var neverSyncs = FileChannel.open(log, APPEND);
            first.write(bytes("first "));
            second.write(bytes("second "));
            Files.writeString(closed, "lost");
            Files.createFile(a.resolve("new"));
            // This moves the access time, which is no change that anybody misses.
            assertThat(Files.readString(untouched)).isEqualTo("kept");
            lose();

            for (var channel : new FileChannel[] {first, second, oneDirectory, otherDirectory}) {
                assertEio(() -> channel.force(true));
                channel.force(true);
            }
            assertEio(() -> third.write(bytes("refused ")));
            assertEio(() -> third.write(bytes("refused again ")));
            third.write(bytes("third"));
            assertEio(() -> third.force(true));
            third.force(true);
            assertEio(neverSyncs::close);
            bystander.force(true);
        }
        try (var later = FileChannel.open(log, WRITE)) {
            later.force(true);
        }
        try (var later = FileChannel.open(closed, APPEND)) {
            later.write(bytes("!"));
            assertEio(() -> later.force(true));
            later.force(true);
        }
        assertThat(b.resolve("log")).hasContent("kept third");
        assertThat(closed).hasContent("kept!");
        assertThat(a.resolve("new")).doesNotExist();

        var sync = cairn(a, "sync", ".");
        assertThat(sync.code()).isEqualTo(1);
        assertThat(sync.err()).contains("changes of 4 files and directories were lost", "the disk lost power");
        cairn(a, "sync", ".").orFail();
        assertThat(metric("cairn.lost.files")).isEqualTo(4);
        assertThat(mounts.a.session.losses().recent()).isPresent();
    }

    /// The kernel splits a large write, and turns the error of a later piece into a short count.
    @Test
    void an_exclusive_mount_drops_names_only_when_it_has_lost_some() throws Exception {
        synced("old", "x");
        var alone = mounts.mount(Files.createDirectory(directory.resolve("alone")), true);
        var old = alone.at.resolve("old");
        try {
            var holder = new ProcessBuilder("sleep", "600").redirectInput(old.toFile()).start();
            try {
                lose(alone);
                assertThat(old).exists();
                assertThat(Files.readSymbolicLink(Path.of("/proc/" + holder.pid() + "/fd/0"))).isEqualTo(old);
            } finally {
                holder.destroyForcibly().waitFor();
            }
            var renamed = Files.move(old, alone.at.resolve("new"));
            lose(alone);
            await().atMost(SOON).until(() -> Files.exists(renamed) == Files.exists(b.resolve("new")));
        } finally {
            alone.unmount();
        }
    }

    @Test
    void a_loss_in_the_middle_of_a_large_write_is_heard() throws Exception {
        var file = synced("large", "");
        var contents = "x".repeat(48 << 20).getBytes(US_ASCII);
        try (var channel = FileChannel.open(file, WRITE)) {
            var writeFails = new FutureTask<>(() -> catchIOException(() -> {
                for (var rest = ByteBuffer.wrap(contents); rest.hasRemaining(); ) channel.write(rest);
            }) != null);
            Thread.ofPlatform().start(writeFails);
            await().atMost(SOON).pollInterval(Duration.ofMillis(1)).until(() -> metric("cairn_fuse_written_bytes") > 2 << 20);
            lose();
            boolean writeHasFailed = writeFails.get();
            // A commit may have come just before the loss.
            boolean whole = Arrays.equals(Files.readAllBytes(b.resolve("large")), contents);
            boolean fsyncHasFailed = catchIOException(() -> channel.force(true)) != null;
            assertThat(whole || fsyncHasFailed || writeHasFailed).as("the file is whole, or its writer has heard of the loss").isTrue();
        }
    }

    @Test
    void a_descriptor_whose_lock_was_taken_away_fails_until_it_is_closed() throws Exception {
        DebianTool.assumeInstalled("python3", "python3");
        for (var name : new String[] {"flock", "lockf", "ofd", "unlocked"}) synced(name, "0");
        var program = new ProcessBuilder("python3", "-uc", """
                import ctypes, errno, fcntl, os, struct, sys
                libc = ctypes.CDLL(None, use_errno=True)
                def copy_first_byte(source, target):
                    first, second = (ctypes.byref(ctypes.c_int64(offset)) for offset in (0, 1))
                    if libc.copy_file_range(source, first, target, second, ctypes.c_size_t(1), 0) < 0:
                        raise OSError(ctypes.get_errno(), 'copy_file_range')
                def outcome(call):
                    try:
                        call()
                        return 'ok'
                    except OSError as e:
                        return errno.errorcode[e.errno]
                locks = {'flock': lambda f: fcntl.flock(f, fcntl.LOCK_EX), 'lockf': lambda f: fcntl.lockf(f, fcntl.LOCK_EX),
                         'ofd': lambda f: fcntl.fcntl(f, fcntl.F_OFD_SETLKW, struct.pack('hhqqi4x', fcntl.F_WRLCK, 0, 0, 0, 0)),
                         'unlocked': lambda f: (fcntl.lockf(f, fcntl.LOCK_EX), fcntl.lockf(f, fcntl.LOCK_UN))}
                held = {name: os.open(name, os.O_RDWR) for name in locks}
                for name, f in held.items(): locks[name](f)
                print('locked')
                sys.stdin.readline()
                for name, f in held.items():
                    other = os.open(name, os.O_RDWR)
                    calls = [lambda: os.pwrite(f, b'x', 0), lambda: os.fsync(f), lambda: os.pread(other, 1, 0) and os.pread(f, 1, 0),
                             lambda: os.ftruncate(f, 1), lambda: os.posix_fallocate(f, 0, 1), lambda: locks[name](f),
                             lambda: copy_first_byte(other, f)]
                    print(name, *sorted({outcome(call) for call in calls * 2}), 'then', outcome(lambda: os.close(f)),
                          outcome(lambda: (locks[name](other), os.pwrite(other, os.pread(other, 1, 0) + b'+', 0), os.fsync(other))))
                """).directory(a.toFile()).redirectErrorStream(true).start();
        try (BufferedReader said = program.inputReader()) {
            assertThat(said.readLine()).isEqualTo("locked");
            lose();
            program.getOutputStream().close();
            assertThat(said.lines()).containsExactly("flock EIO then ok ok", "lockf EIO then ok ok", "ofd EIO then ok ok",
                    "unlocked ok then ok ok");
        } finally {
            program.destroyForcibly().waitFor();
        }
        assertThat(b.resolve("lockf")).hasContent("0+");
        assertThat(metric("cairn.lost.locks")).isEqualTo(3);
        assertThat(mounts.a.session.losses().recent()).as("no change was lost").isEmpty();
    }

    @Test
    void a_former_lock_holder_changes_nothing_through_its_mapping() throws Exception {
        synced("mapped", "0");
        var program = new ProcessBuilder("python3", "-uc", """
                import fcntl, mmap, os, sys
                held = os.open('mapped', os.O_RDWR)
                fcntl.flock(held, fcntl.LOCK_EX)
                view = mmap.mmap(held, 0)
                print('locked')
                sys.stdin.readline()
                # The kernel writes back through the handle that was mapped last.
                other = mmap.mmap(os.open('mapped', os.O_RDWR), 0)
                other[0]
                view[:1] = b'X'
                view.flush()
                """).directory(a.toFile()).redirectErrorStream(true).start();
        try (BufferedReader said = program.inputReader()) {
            assertThat(said.readLine()).isEqualTo("locked");
            lose();
            program.getOutputStream().close();
            said.lines().forEach(System.out::println);
            assertThat(program.waitFor()).isNotZero();
        } finally {
            program.destroyForcibly().waitFor();
        }
        assertThat(b.resolve("mapped")).hasContent("0");
    }

    @Test
    void a_write_that_waited_through_the_loss_of_its_lock_is_not_carried_out() throws Exception {
        var counter = synced("counter", "0");
        try (var channel = FileChannel.open(counter, WRITE)) {
            channel.lock();
            // The other mount keeps the inode group's lock while this read has it pinned, so the write waits.
            var read = new DataPlan();
            long ino = (Long) Files.getAttribute(counter, "unix:ino");
            new VolumeClient(mounts.b.client).run("read", Operation.Hold.READ, null, tx -> {
                FileData.planRead(tx, ino, 0, 1, read);
                return null;
            });
            var write = new FutureTask<>(() -> channel.write(bytes("1"), 0));
            try {
                Thread.ofPlatform().start(write);
                await().atMost(SOON).until(() -> mounts.a.client.status().waits().stream().anyMatch(wait -> wait.what().contains("lock")));
                lose();
            } finally {
                read.release();
            }
            assertThatThrownBy(write::get).hasMessageContaining("Input/output error");
        }
        assertThat(b.resolve("counter")).hasContent("0");
    }

    @Test
    void a_data_version_that_was_shown_never_names_other_contents() throws Exception {
        var file = synced("file", "one");
        Files.writeString(file, "two", WRITE);
        var shown = cairn(a, "stat", "-s", "data_version", "file").orFail().out().strip();
        assertThat(shown).as("versions count changes").isEqualTo("2");
        int archiver = Libc.open(file.toString(), Libc.O_RDONLY | Libc.O_CLOEXEC);
        try {
            Files.writeString(file, "tmp", WRITE);
            lose();
            assertThat(file).hasContent("two");
            // The archiver may have read "tmp", and the unchanged version would not tell it so.
            var look = AdminRequest.newBuilder().setStatMore(StatMore.getDefaultInstance()).build();
            assertThat(AdminIoctl.call(archiver, file, look).getErrno()).isEqualTo(Errno.EIO.number());
        } finally {
            Libc.close(archiver);
        }
        Files.writeString(file, "NEW", WRITE);
        assertThat(cairn(a, "release", "-V", shown, "file").err()).contains("another data_version");
    }
}
