package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/// Two machines append to one file at the same time, and the bytes of each call stay together.
@Tag("slow")
@Timeout(120)
class WholeAppendsTest extends OnTwoMounts {
    private static final String PROGRAM = """
            import fcntl, os, sys
            a, b, way, size, records = sys.argv[1:4] + [int(number) for number in sys.argv[4:]]
            def append(name, record):
                fd = os.open(name, os.O_WRONLY | (0 if way == 'fcntl' else os.O_APPEND))
                if way == 'fcntl': fcntl.fcntl(fd, fcntl.F_SETFL, os.O_APPEND)
                segments = [record[at:at + 20] for at in range(0, size, 20)] if way == 'writev' else [record]
                assert os.writev(fd, segments) == size
                os.close(fd)
            open(a + '/log', 'w').close()
            for mount, letter in (a, b'a'), (b, b'b'):
                if os.fork() == 0:
                    for _ in range(records): append(mount + '/log', letter * (size - 1) + b'.')
                    os._exit(0)
            assert os.wait()[1] == os.wait()[1] == 0
            log = open(b + '/log', 'rb').read()
            whole = {letter * (size - 1) + b'.' for letter in (b'a', b'b')}
            print(len(log) // size, 'records,', sum(log[at:at + size] not in whole for at in range(0, len(log), size)), 'torn')
            """;

    @ParameterizedTest
    @CsvSource({"open, 3000, 200", "fcntl, 3000, 200", "writev, 20000, 60", "open, 5000000, 6", "fcntl, 5000000, 6"})
    void no_record_is_torn(String way, String bytes, int records) {
        var ran = TestVolume.run(Duration.ofSeconds(100), Map.of(), "python3", "-c", PROGRAM, "" + a, "" + b, way, bytes, "" + records);
        assertThat(ran.orFail().out()).isEqualTo(2 * records + " records, 0 torn\n");
    }
}
