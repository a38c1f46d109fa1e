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
    void every_byte_of_a_preallocated_file_is_written_once_although_snapshots_have_taken_the_reserve() {
        python("""
                open('old', 'wb').write(b'o' * (4 << 20))
                os.posix_fallocate(os.open('before', os.O_CREAT | os.O_RDWR), 0, 1 << 20)
                """);
        cairn(a, "snapshot", "create", "then").orFail();
        python("""
                def until_full(fd, step):
                    try:
                        for at in range(0, 1 << 30, step): os.pwrite(fd, bytes(step), at)
                    except OSError as e: assert e.errno == errno.ENOSPC, e
                    os.fsync(fd)
                    return at

                os.posix_fallocate(os.open('after', os.O_CREAT | os.O_RDWR), 0, 1 << 20)
                fill = os.open('fill', os.O_CREAT | os.O_WRONLY | os.O_APPEND)
                while until_full(fill, 1 << 20) + until_full(fill, 4096) > 0: pass
                assert until_full(os.open('old', os.O_WRONLY), 4096) < 4 << 20
                for name in 'before', 'after':
                    fd, contents = os.open(name, os.O_RDWR), random.Random(1).randbytes(1 << 20)
                    pieces = list(range(0, 1 << 20, 3000))
                    random.Random(2).shuffle(pieces)
                    for at in pieces:
                        piece = contents[at:at + 3000]
                        assert os.pwrite(fd, piece, at) == len(piece)
                    os.fsync(fd)
                    assert open('../b/' + name, 'rb').read() == contents
                    assert os.stat('../b/' + name).st_blocks == 2048
                assert open('../b/.snapshots/then/before', 'rb').read() == bytes(1 << 20)
                assert open('../b/.snapshots/then/old', 'rb').read() == b'o' * (4 << 20)
                """);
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
