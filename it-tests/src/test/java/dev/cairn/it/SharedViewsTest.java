package dev.cairn.it;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/// Two mounts of one volume show one file system: what a call has done through one, the next call through the other sees, whatever
/// its kernel has cached. Mappings are not looked at here: a page fault of this JVM would wait for its own readers.
@Timeout(120)
class SharedViewsTest extends OnTwoMounts {
    private static final int TURNS = 60;

    private interface Turn {
        void play(int turn, Path here, Path there) throws IOException;
    }

    /// Each side changes and looks in turn.
    private void turns(Turn turn) throws IOException {
        for (int i = 0; i < TURNS; i++) turn.play(i, i % 2 == 0 ? a : b, i % 2 == 0 ? b : a);
    }

    @Test
    void contents_are_those_of_the_last_write() throws IOException {
        Files.writeString(a.resolve("file"), "first");
        turns((i, here, there) -> {
            Files.readString(there.resolve("file"));
            Files.writeString(here.resolve("file"), "turn %03d".formatted(i));
            assertThat(there.resolve("file")).hasContent("turn %03d".formatted(i));
        });
    }

    @Test
    void names_appear_move_and_vanish_on_both_sides() throws IOException {
        turns((i, here, there) -> {
            assertThat(there.resolve("new")).doesNotExist();
            Files.writeString(here.resolve("new"), "x");
            assertThat(there.resolve("new")).exists();
            Files.move(here.resolve("new"), here.resolve("moved"), StandardCopyOption.ATOMIC_MOVE);
            assertThat(there.resolve("new")).doesNotExist();
            try (var names = Files.list(there)) {
                assertThat(names.map(Path::getFileName)).containsExactly(Path.of("moved"));
            }
            Files.delete(there.resolve("moved"));
            assertThat(here.resolve("moved")).doesNotExist();
        });
    }

    @Test
    void attributes_are_the_newest() throws IOException {
        Files.writeString(a.resolve("file"), "x");
        turns((i, here, there) -> {
            var mode = PosixFilePermissions.fromString(i % 2 == 0 ? "rw-r-----" : "rw----r--");
            Files.getPosixFilePermissions(there.resolve("file"));
            Files.setPosixFilePermissions(here.resolve("file"), mode);
            assertThat(Files.getPosixFilePermissions(there.resolve("file"))).isEqualTo(mode);
        });
    }

    @Test
    void what_is_known_is_asked_again_once_a_second_at_the_most() throws IOException {
        var file = Files.writeString(a.resolve("file"), "x");
        Awaitility.await().until(() -> mounts.a.client.leaseEndNanos() > System.nanoTime());
        Files.readString(file);
        long before = mounts.a.session.requests();
        for (int i = 0; i < 1000; i++) assertThat(Files.size(file)).isOne();
        assertThat(mounts.a.session.requests() - before).isLessThan(20);
    }

    /// Each has inode groups of its own there: with a common one, every turn would need two locks of the other machine.
    @Test
    void machines_fill_a_large_directory_together() throws IOException {
        for (int i = 0; i < 1024; i++) Files.createFile(a.resolve("first" + i));
        var numbers = Map.of(a, new TreeSet<Long>(), b, new TreeSet<Long>());
        for (int i = 0; i < TURNS; i++) {
            var here = i % 2 == 0 ? a : b;
            for (int n = 0; n < 3; n++) numbers.get(here).add((Long) Files.getAttribute(Files.createFile(here.resolve("file%d-%d".formatted(i, n))), "unix:ino"));
        }
        assertThat(numbers.get(a)).hasSize(3 * TURNS / 2).doesNotContainAnyElementsOf(numbers.get(b));
        assertThat(numbers.get(b)).hasSize(3 * TURNS / 2);
        for (var own : numbers.values()) assertThat(own.last() - own.first()).as("numbers go on where they stopped").isLessThan(1024);
        for (var mount : List.of(a, b)) assertThat(mount.toFile().list()).hasSize(1024 + 3 * TURNS);
    }

    @Test
    void streams_in_one_directory_share_no_lock_and_small_files_do() throws IOException {
        long small = lockOfNewFile(a.resolve("small"), 100);
        assertThat(lockOfNewFile(b.resolve("small too"), 100)).isEqualTo(small);
        long begun = lockOfNewFile(a.resolve("begun"), 1 << 20);
        long large = lockOfNewFile(b.resolve("large"), 16 << 20);
        assertThat(List.of(begun, large, lockOfNewFile(b.resolve("next"), 0))).doesNotHaveDuplicates();
    }

    private static long lockOfNewFile(Path path, long bytes) throws IOException {
        try (var file = new RandomAccessFile(path.toFile(), "rw")) {
            file.setLength(bytes);
        }
        return (Long) Files.getAttribute(path, "unix:ino") / 1024;
    }

    @Test
    void machines_that_append_to_one_file_lose_nothing() throws IOException {
        Files.createFile(a.resolve("log"));
        var writers = new ArrayList<CompletableFuture<Void>>();
        for (var side : List.of(a, b)) writers.add(CompletableFuture.runAsync(() -> {
            try (var log = FileChannel.open(side.resolve("log"), StandardOpenOption.APPEND)) {
                for (int i = 0; i < 300; i++) log.write(ByteBuffer.wrap("%s %04d\n".formatted(side.getFileName(), i).getBytes(US_ASCII)));
            } catch (IOException e) {
                throw new AssertionError(e);
            }
        }));
        writers.forEach(CompletableFuture::join);
        for (var side : List.of(a, b)) assertThat(Files.readAllLines(side.resolve("log"))).hasSize(600).doesNotHaveDuplicates();
    }

    @Test
    void an_unlinked_file_lives_until_its_last_user_anywhere_has_gone() throws Exception {
        Files.writeString(a.resolve("file"), "still here");
        long ino = (Long) Files.getAttribute(a.resolve("file"), "unix:ino");
        try (var open = FileChannel.open(b.resolve("file"), StandardOpenOption.READ)) {
            Files.delete(a.resolve("file"));
            // What deletes it, if anything does, has had its time when a file that nobody uses is gone.
            Files.writeString(a.resolve("other"), "x");
            long other = (Long) Files.getAttribute(a.resolve("other"), "unix:ino");
            Files.delete(a.resolve("other"));
            Awaitility.await().until(() -> !mounts.volume.exists(other));
            var content = ByteBuffer.allocate(20);
            open.read(content, 0);
            assertThat(new String(content.array(), 0, content.position(), US_ASCII)).isEqualTo("still here");
            assertThat(mounts.volume.exists(ino)).isTrue();
        }
        Awaitility.await().until(() -> !mounts.volume.exists(ino));
    }

    @Test
    void locks_hold_between_machines() throws Exception {
        Files.createFile(a.resolve("file"));
        try (var here = FileChannel.open(a.resolve("file"), StandardOpenOption.WRITE)) {
            // The JVM refuses a second lock of its own, so the other side is another process.
            here.lock(0, 10, false);
            assertThat(lockedBy(b, "fcntl.lockf(f, fcntl.LOCK_EX | fcntl.LOCK_NB, 10, 5)")).isFalse();
            assertThat(lockedBy(b, "fcntl.lockf(f, fcntl.LOCK_EX | fcntl.LOCK_NB, 10, 10)")).isTrue();
            assertThat(lockedBy(b, "fcntl.flock(f, fcntl.LOCK_EX | fcntl.LOCK_NB)")).as("flock does not see them").isTrue();
        }
        assertThat(lockedBy(b, "fcntl.lockf(f, fcntl.LOCK_EX)")).as("closing a file unlocks it").isTrue();
        assertThat(lockedBy(a, "fcntl.flock(f, fcntl.LOCK_EX)")).isTrue();
    }

    @Test
    void who_waits_for_a_lock_can_be_killed_and_gets_none() throws Exception {
        Files.createFile(a.resolve("file"));
        try (var here = FileChannel.open(a.resolve("file"), StandardOpenOption.WRITE)) {
            here.lock();
            var waits = program(b, "fcntl.lockf(f, fcntl.LOCK_EX)");
            Awaitility.await().until(() -> isInFcntl(waits));
            waits.destroyForcibly();
            assertThat(waits.waitFor(20, TimeUnit.SECONDS)).isTrue();
        }
        assertThat(lockedBy(b, "fcntl.lockf(f, fcntl.LOCK_EX | fcntl.LOCK_NB)")).isTrue();
    }

    private static boolean isInFcntl(Process process) throws IOException {
        int number = System.getProperty("os.arch").equals("aarch64") ? 25 : 72;
        return Files.readString(Path.of("/proc/" + process.pid() + "/syscall")).startsWith(number + " ");
    }

    private static boolean lockedBy(Path side, String call) throws Exception {
        return program(side, call).waitFor() == 0;
    }

    private static Process program(Path side, String call) throws IOException {
        return new ProcessBuilder("python3", "-c", "import fcntl\nf = open('%s', 'r+')\n%s".formatted(side.resolve("file"), call)).start();
    }
}
