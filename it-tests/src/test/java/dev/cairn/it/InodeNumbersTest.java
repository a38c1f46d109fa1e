package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.values.Creator;
import dev.cairn.filesystem.values.Time;
import dev.cairn.transaction.mount.Operation.Hold;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("slow")
@Tag("embedded")
class InodeNumbersTest {
    @Test
    void filesThatOneOperationCreatesGetDifferentNumbers() {
        try (var volume = SimulatedVolume.fresh(4096, 16_384)) {
            long[] dirs = {volume.mkdir(Inode.ROOT_INO, "a"), volume.mkdir(Inode.ROOT_INO, "b")};
            var numbers = new ArrayList<Long>();
            for (int round = 0; round < 20; round++) {
                int first = numbers.size();
                numbers.addAll(volume.run(Hold.ALLOCATE, tx -> IntStream.range(first, first + 5).mapToObj(nr -> Namespace.create(tx,
                        dirs[nr / 3 % 2], ("f" + nr).getBytes(StandardCharsets.UTF_8), 0644, Creator.ROOT, Time.now()).ino).toList()));
            }
            assertThat(numbers).doesNotHaveDuplicates();
        }
    }
}
