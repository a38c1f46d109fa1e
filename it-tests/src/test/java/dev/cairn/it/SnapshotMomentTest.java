package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// A program puts a counter in several places, one after the other, and never syncs. In every snapshot the first places have one value,
/// and the rest the value before it.
@Tag("slow")
class SnapshotMomentTest extends OnTwoMounts {
    private static final String PROGRAM = """
            import itertools, mmap, os, sys
            def place(how, path, offset):
                fd = os.open(path, os.O_RDWR | os.O_CREAT)
                os.ftruncate(fd, 65536)
                if how == 'write':
                    return lambda text: os.pwrite(fd, text, int(offset))
                mapping = mmap.mmap(fd, 0)
                return lambda text: mapping.__setitem__(slice(int(offset), int(offset) + 8), text)
            places = [place(*words.split()) for words in sys.argv[1:]]
            for n in itertools.count(1):
                for put in places:
                    put(b'%08d' % n)
                if n == 1:
                    print(flush=True)
            """;

    private Process program;

    @AfterEach
    void stopProgram() throws InterruptedException {
        if (program != null) {
            program.destroyForcibly().waitFor();
        }
    }

    /// A place is `write` or `store`, a path and an offset.
    private void checkSnapshots(String... places) throws IOException {
        Files.createDirectory(a.resolve("of-a"));
        Files.createDirectory(b.resolve("of-b"));
        var command = new ArrayList<>(List.of("python3", "-c", PROGRAM));
        command.addAll(List.of(places));
        program = new ProcessBuilder(command).directory(directory.toFile()).redirectError(ProcessBuilder.Redirect.INHERIT).start();
        assertThat(program.getInputStream().read()).as("the program's first round").isEqualTo('\n');
        for (int n = 0; n < 8; n++) {
            assertThat(cairn(n % 2 == 0 ? a : b, "snapshot", "create", "s" + n).orFail().out()).doesNotContain("may not be");
            check(a.resolve(".snapshots/s" + n), places);
        }
    }

    private static void check(Path snapshot, String... places) throws IOException {
        var counters = new ArrayList<Long>();
        for (var place : places) {
            var words = place.split(" ");
            int offset = Integer.parseInt(words[2]);
            counters.add(Long.parseLong(Files.readString(snapshot.resolve(words[1].substring(2))).substring(offset, offset + 8)));
        }
        assertThat(counters.reversed()).as("%s, from the last place to the first", snapshot).isSorted();
        assertThat(counters.getFirst() - counters.getLast()).as("%s has %s", snapshot, counters).isLessThan(2);
    }

    @Test
    void writes_on_two_mounts() throws IOException {
        checkSnapshots("write a/of-a/file 0", "write b/of-b/file 0");
    }

    @Test
    void writes_on_two_mounts_that_take_turns_with_one_lock() throws IOException {
        checkSnapshots("write a/of-a/first 0", "write b/of-a/second 0");
    }

    @Test
    void a_store_on_one_mount_and_a_write_on_the_other() throws IOException {
        checkSnapshots("store a/of-a/file 0", "write b/of-b/file 0");
    }

    @Test
    void a_store_into_the_page_of_a_paused_write() throws IOException {
        checkSnapshots("store a/of-a/file 0", "write a/of-a/file 100");
    }

    @Test
    void a_reader_that_waits_for_an_archive_does_not_hold_a_snapshot_up() throws IOException {
        var file = Files.write(a.resolve("offline"), new byte[1 << 20]);
        cairn(a, "release", "-V", cairn(a, "stat", "-s", "data_version", "offline").orFail().out().strip(), "offline").orFail();
        program = new ProcessBuilder("python3", "-c", "import mmap, os, sys; mmap.mmap(os.open(sys.argv[1], os.O_RDWR), 0)[5000]",
                file.toString()).inheritIO().start();
        Awaitility.await().atMost(Duration.ofMinutes(1)).until(() -> cairn(a, "data-waiting", ".").orFail().out().contains("python"));
        assertThat(cairn(a, "snapshot", "create", "s").orFail().out()).doesNotContain("may not be");
    }

    @Test
    void a_store_behind_the_page_that_a_paused_write_has_locked() throws IOException {
        checkSnapshots("store a/of-a/file 40000", "write a/of-a/file 5000");
    }
}
