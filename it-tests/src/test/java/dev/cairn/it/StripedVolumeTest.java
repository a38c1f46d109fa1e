package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.it.OwnedCluster.Machine;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// One machine with four disks.
@Tag("slow")
class StripedVolumeTest {
    private static final Duration LIMIT = Duration.ofMinutes(3);
    private static final long DISK_BYTES = 1L << 30;

    private static String shell(Machine machine, String script) {
        return TestVolume.shell("set -e; cd '" + machine.mount + "'; " + script).orFail().out();
    }

    /// Device and offset of each copy of each extent.
    private static List<MatchResult> places(Machine machine, String file) {
        return Pattern.compile("(\\d+):(\\d+)").matcher(machine.cairn("fiemap", machine.mount.resolve(file)).orFail().out()).results()
                .toList();
    }

    private static void zero(Path disk, long byteOffset, int bytes) throws IOException {
        try (var image = new RandomAccessFile(disk.toFile(), "rwd")) {
            image.seek(byteOffset);
            image.write(new byte[bytes]);
        }
    }

    /// Each part of 16 MiB has to lie on more than one pair of disks, apart from the first, in which a stream has yet to show.
    private static void assertStriped(Machine machine, String file) {
        var devicesByPart = new TreeMap<Long, Set<String>>();
        var lines = machine.cairn("fiemap", machine.mount.resolve(file)).orFail().out().lines().skip(1).toList();
        for (var line : lines) {
            var devices = devicesByPart.computeIfAbsent(Long.parseLong(line.split(" +", -1)[1]) / 4096, _ -> new TreeSet<>());
            Pattern.compile("(\\d+):\\d+").matcher(line).results().forEach(place -> devices.add(place.group(1)));
        }
        assertThat(devicesByPart.tailMap(1L).values()).as(String.join("\n", lines)).hasSize(3).allMatch(devices -> devices.size() > 2);
        assertThat(lines).hasSizeLessThan(32);
    }

    @Test
    void filesThatAreAllocatedFirstOrWrittenOutOfOrderAreStripedToo() throws IOException {
        try (var cluster = new OwnedCluster()) {
            var a = cluster.machine("a");
            a.found("--device", a.disk("0", 8 * DISK_BYTES), "--device", a.disk("2", 8 * DISK_BYTES),
                    "--device", a.disk("3", 8 * DISK_BYTES), "--device", a.disk("4", 8 * DISK_BYTES));
            // The mount may have got its first blocks before all disks were in.
            shell(a, "fallocate -l 2G reserved; sync reserved");
            shell(a, "for n in $(seq 0 63); do dd if=/dev/urandom of=swapped bs=1M count=1 seek=$((n ^ 1)) conv=notrunc status=none; done");
            shell(a, "fallocate -l 64M allocated; dd if=swapped of=allocated bs=1M conv=notrunc,fsync status=none");

            assertStriped(a, "swapped");
            assertStriped(a, "allocated");
            assertThat(shell(a, "stat -c %b swapped allocated")).isEqualTo("131072\n131072\n");
            assertThat(shell(a, "dd if=allocated bs=1M iflag=direct status=none | cksum"))
                    .isEqualTo(shell(a, "dd if=swapped bs=1M iflag=direct status=none | cksum"));
        }
    }

    @Test
    void aStripedFileGetsItsDigestAndOutlivesAnEmptiedDisk() throws IOException {
        try (var cluster = new OwnedCluster()) {
            var a = cluster.machine("a");
            var disks = Map.of("0", a.disk("0", DISK_BYTES), "2", a.disk("2", DISK_BYTES), "3", a.disk("3", DISK_BYTES),
                    "4", a.disk("4", DISK_BYTES));
            a.found("--device", disks.get("0"), "--device", disks.get("2"), "--device", disks.get("3"), "--device", disks.get("4"));
            // The mount may have got its first blocks before all disks were in.
            shell(a, "fallocate -l 200M reserved; sync reserved; echo small >small");
            var sum = shell(a, "head -c 40000001 /dev/urandom | tee file | sha256sum; sync file").substring(0, 64);
            assertThat(places(a, "file").stream().map(place -> place.group(1)).distinct()).hasSizeGreaterThan(2);

            assertThat(a.cairn("scrub", "start", "--wait", a.mount).orFail().out()).contains(" 2 files");
            assertThat(a.cairn("sum", "--json", a.mount.resolve("file")).orFail().out()).contains(sum, "\"read\":false");
            assertThat(a.cairn("audit", a.mount.resolve("file")).orFail().out()).contains("last sound 2");

            shell(a, "fallocate -l 1500M reserved; sync reserved; truncate -s 8M reserved; sync reserved");
            assertThat(a.cairn("device", "remove", "--dry-run", "4", a.mount).orFail().out()).contains("the rest fits");

            for (var place : places(a, "small")) {
                zero(disks.get(place.group(1)), Long.parseLong(place.group(2)), 1);
            }
            assertThat(a.cairn("scrub", "start", "--wait", a.mount).code()).isEqualTo(1);
            Scratch.await(LIMIT, "the damage in survives", () -> a.status().matches("(?s).*survives +nothing: damaged.*"));
            shell(a, "rm small");
            Scratch.await(LIMIT, "the end of the damage", () -> a.status().matches("(?s).*survives +any one device.*"));

            // The node may be writing a note just then.
            Scratch.await(LIMIT, "the disk to go out", () -> {
                boolean out = Files.readString(a.state.log()).contains("has been emptied");
                zero(disks.get("4"), 0, 1 << 20);
                return out;
            });
            a.cairn("device", "replace", "4", disks.get("4"), a.mount).orFail();
            assertThat(shell(a, "dd if=file bs=1M iflag=direct | sha256sum")).startsWith(sum);
            assertThat(a.cairn("copies", "--metadata-on", "5", a.mount).orFail().out()).contains("preferably on device 5");
        }
    }
}
