package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.ClusterCopies;
import dev.cairn.proto.ClusterDevice;
import dev.cairn.proto.Resized;
import dev.cairn.text.Json;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// `cairn device` and `cairn copies` on a real node with disks of its own.
@Tag("slow")
class DeviceCommandsTest {
    private static final String SIZE = "The size in df will be about ";

    private static final Duration LIMIT = Duration.ofSeconds(90);

    private Path dir;

    private static TestVolume.Ran cairn(Object... arguments) {
        return TestVolume.cairn(Stream.of(arguments).map(String::valueOf).toArray(String[]::new));
    }

    private ClusterCopies list() throws IOException {
        return Json.read(cairn("device", "list", "--json", dir).orFail().out(), ClusterCopies.newBuilder()).build();
    }

    @Test
    void disks_are_added_replaced_and_removed_under_a_file() throws IOException {
        try (var scratch = new Scratch()) {
            dir = scratch.folder("mnt");
            var state = scratch.dir.resolve("state");
            var first = scratch.file("first", 1 << 30);
            assertThat(cairn("up", "--state", state, "--device", first, dir).orFail().err()).doesNotContain("all copies of");
            var contents = new byte[20 << 20];
            new Random(1).nextBytes(contents);
            var file = Files.write(dir.resolve("file"), contents);
            cairn("sync", dir).orFail();
            Scratch.eventually(() -> assertThat(cairn("status", "--state", state).out()).contains("survives   no loss", "second machine"));
            Scratch.refused(cairn("device", "remove", "0", dir), "no working device would be left");
            Scratch.refused(cairn("device", "remove", "9", dir), "no device 9");
            Scratch.refused(cairn("copies", "--metadata", "1", dir), "metadata 2 to");
            assertThat(cairn("copies", "--rebuild-after", "60", "--rate", "500M", dir).orFail().out()).contains("1 min", "500M/s");
            Scratch.refused(cairn("copies", "--priority", "scrub", dir), "want programs or repair");
            assertThat(cairn("copies", "--priority", "repair", dir).orFail().out()).contains("repair comes first");

            var second = scratch.file("second", 1 << 30);
            assertThat(cairn("device", "add", second, dir).orFail().out()).contains("is device 2");
            Scratch.await(LIMIT, "the second copy", () -> list().getSurvives().equals("any one device"));
            assertThat(cairn("fiemap", file).orFail().out().lines().skip(1)).allMatch(line -> line.matches(".*  0:\\d+  2:\\d+"));

            assertThat(TestVolume.cairn(RecoveryPage.words("cairn device list DIR", dir)).orFail().out()).contains(first.toString());
            var third = scratch.file("third", 1 << 30);
            var small = scratch.file("small", 128 << 20);
            long blank = Scratch.checksum(small);
            TestVolume.shell("cd '%s' && fallocate -l 200M large && sync large".formatted(dir)).orFail();
            Scratch.refused(cairn("device", "replace", first, small, dir), "would not fit");
            Files.delete(dir.resolve("large"));
            Scratch.refused(cairn("device", "replace", "--dry-run", first, second, dir), "is a disk of this node already", "device list");
            Scratch.refused(cairn("copies", "--rate", "50", dir), "give a unit");
            assertThat(cairn("device", "add", "--dry-run", small, dir).orFail().out()).contains(SIZE);
            cairn("mkfs", "--dry-run", "-A", "-Q", "0,127.0.0.1", third, small).orFail();
            var planned = cairn("device", "replace", "--dry-run", first, third, dir).orFail().out();
            assertThat(planned).contains("Device 0 is " + first, SIZE);
            assertThat(cairn("resize", dir).orFail().out()).contains(SIZE);
            assertThat(cairn("copies", "--dry-run", "--data", "1", dir).orFail().out()).contains("from 2 to 1", SIZE);
            assertThat(Scratch.checksum(small)).isEqualTo(blank);
            assertThat(list().getDevicesList()).extracting(ClusterDevice::getState).containsExactly("in", "in");

            var replaced = TestVolume.cairn(RecoveryPage.words("cairn device replace NR DISK DIR", first, third, dir)).orFail();
            assertThat(replaced.out()).contains("the rest fits; data has 2 copies", "no longer uses device 0", "any one device",
                    planned.substring(planned.indexOf(SIZE), planned.indexOf(", with ", planned.indexOf(SIZE))));
            assertThat(TestVolume.cairn(RecoveryPage.words("cairn device remove NR DIR", 2, dir)).orFail().out())
                    .contains("data has 1 copy");
            Scratch.eventually(() -> assertThat(list().getDevicesList()).extracting(ClusterDevice::getNr).containsExactly(3));

            cairn("down", "--state", state).orFail();
            Files.delete(first);
            Files.delete(second);
            cairn("up", "--state", state, dir).orFail();
            assertThat(file).hasBinaryContent(contents);
            cairn("check", dir).orFail();
            TestVolume.cairn(RecoveryPage.words("cairn scrub start --wait DIR", dir)).orFail();
            TestVolume.cairn(RecoveryPage.words("cairn scrub status DIR", dir)).orFail();
        }
    }

    @Test
    void the_dry_run_of_resize_tells_the_size_and_leaves_it() throws IOException {
        try (var scratch = new Scratch()) {
            dir = scratch.folder("mnt");
            var disk = scratch.file("disk", 256 << 20);
            cairn("up", "--state", scratch.dir.resolve("state"), "--device", disk, dir).orFail();
            TestVolume.shell("truncate -s 1G '%s'".formatted(disk)).orFail();

            assertThat(cairn("resize", "--dry-run", dir).orFail().out()).contains("1G, before 256M", SIZE);
            long announcedBytes = Json.read(cairn("resize", "--dry-run", "--json", dir).orFail().out(), Resized.newBuilder())
                    .getOutlook().getDataBytes();
            assertThat(dir.toFile().getTotalSpace()).isLessThan(256 << 20);
            assertThat(cairn("resize", dir).orFail().out()).contains("1G, before 256M", SIZE);
            Scratch.eventually(() -> assertThat(dir.toFile().getTotalSpace())
                    .isBetween(announcedBytes * 98 / 100, announcedBytes * 102 / 100));
        }
    }

    @Test
    void a_pair_is_replaced_only_by_a_disk_with_room_and_a_dry_run_refuses_a_clone() throws IOException {
        try (var scratch = new Scratch()) {
            dir = scratch.folder("mnt");
            cairn("up", "--state", scratch.dir.resolve("state"), "--meta-size", "32M", "--data-size", "256M", dir).orFail();
            TestVolume.shell("cd '%s' && echo text >file && fallocate -l 130M large && sync large".formatted(dir)).orFail();
            var small = scratch.file("small", 128 << 20);
            var large = scratch.file("large", 512 << 20);
            long blank = Scratch.checksum(small);

            Scratch.refused(cairn("device", "replace", "0,1", small, dir), "would not fit");
            assertThat(cairn("device", "replace", "--dry-run", "0,1", large, dir).orFail().out()).contains("data.img", "the rest fits");
            assertThat(cairn("device", "add", "--dry-run", large, dir).orFail().out()).contains(SIZE);
            assertThat(Scratch.checksum(small)).isEqualTo(blank);
            assertThat(list().getOwnDisks()).isFalse();

            Files.delete(dir.resolve("large"));
            cairn("device", "replace", "0,1", large, dir).orFail();
            assertThat(dir.resolve("file")).hasContent("text");

            TestVolume.shell("cp --sparse=always '%s' '%s'".formatted(large, small)).orFail();
            Scratch.refused(cairn("device", "add", "--dry-run", small, dir), "it is a copy");
        }
    }
}
