package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// What programs get from a data device that is full of snapshots, or whose free space is in fragments.
@Tag("slow")
class ReservedSpaceTest extends OnTwoMounts {
    private void python(String script) {
        var program = "import errno, os, random, sys\nos.chdir(sys.argv[1])\n" + script;
        TestVolume.run(Duration.ofMinutes(3), Map.of(), "python3", "-c", program, a.toString()).orFail();
    }

    @Test
    void a_file_that_is_written_in_one_go_lies_in_few_extents_after_random_overwrites_of_another() {
        python("""
                fd, order = os.open('database', os.O_CREAT | os.O_WRONLY), random.Random(1)
                os.write(fd, bytes(32 << 20))
                for n in range(6000):
                    os.pwrite(fd, bytes(4096), order.randrange(8192) * 4096)
                    if n % 500 == 0: os.fsync(fd)
                os.fsync(fd)
                for name, step in ('small-writes', 4096), ('large-writes', 1 << 20):
                    with open(name, 'wb', buffering=0) as file:
                        for _ in range((24 << 20) // step): file.write(bytes(step))
                """);
        assertThat(cairn(a, "fiemap", "small-writes").orFail().out().lines()).hasSizeLessThan(60);
        assertThat(cairn(a, "fiemap", "large-writes").orFail().out().lines()).hasSizeLessThan(60);
    }
}
