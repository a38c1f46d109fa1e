package dev.cairn.block;

import static dev.cairn.block.LocalDevice.Mode.READ_ONLY;
import static dev.cairn.block.LocalDevice.Mode.READ_WRITE;
import static dev.cairn.block.LocalDevice.Mode.SHARED;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.linux.ChildProcess;
import dev.cairn.linux.Libc;
import dev.cairn.linux.PageCache;
import java.io.RandomAccessFile;
import java.lang.foreign.Arena;
import java.lang.foreign.ValueLayout;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.OptionalLong;
import java.util.SplittableRandom;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// Real block devices (loop devices), beside udev and other programs that open them.
@Timeout(90)
@Tag("slow")
class DiskTest {
    @TempDir
    Path dir;
    private Path disk;

    private boolean losetup(String arguments) throws Exception {
        var process = new ProcessBuilder("sh", "-c", "exec losetup " + arguments + " >out 2>err").directory(dir.toFile()).start();
        try {
            return process.waitFor(30, TimeUnit.SECONDS) && process.exitValue() == 0;
        } finally {
            process.destroyForcibly();
        }
    }

    private void attach(int sectorBytes) throws Exception {
        TestFiles.sparse(dir.resolve("image"), 8 << 20);
        assumeTrue(losetup("--find --show --sector-size " + sectorBytes + " image"), "needs such a loop device");
        disk = Path.of(Files.readString(dir.resolve("out")).strip());
    }

    /// A loop device inherits this flag from the disk of its file whenever it is attached.
    private void setRotational(boolean rotates) throws Exception {
        Files.writeString(Path.of("/sys/block").resolve(disk.getFileName()).resolve("queue/rotational"), rotates ? "1" : "0");
    }

    @AfterEach
    void detach() throws Exception {
        if (disk != null) {
            assertThat(losetup("--detach " + disk)).isTrue();
        }
    }

    private int flocked() {
        int fd = Libc.open(disk.toString(), Libc.O_RDONLY | Libc.O_CLOEXEC);
        await("the flock").until(() -> Libc.flock(fd, Libc.LOCK_EX | Libc.LOCK_NB) == 0);
        return fd;
    }

    @Test
    void the_cache_of_a_machine_with_large_pages_writes_single_blocks() throws Exception {
        attach(512);
        var within = Duration.ofSeconds(30);
        try (var _ = new RandomAccessFile(disk.toFile(), "r")) {
            assumeTrue(ChildProcess.run(List.of("blockdev", "--setbsz", "16384", disk.toString()), within).code() == 0, "needs Linux 6.15");
            try (var _ = LocalDevice.open(disk, READ_WRITE, 4096)) {
                assertThat(ChildProcess.run(List.of("blockdev", "--getbsz", disk.toString()), within).output()).isEqualTo("4096\n");
            }
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void a_cold_stream_goes_through_the_cache_only_on_a_hard_disk(boolean rotates) throws Exception {
        attach(512);
        setRotational(rotates);
        int fd = Libc.open(disk.toString(), Libc.O_RDONLY | Libc.O_CLOEXEC);
        try (var device = LocalDevice.open(disk, READ_WRITE, 4096); var arena = Arena.ofConfined()) {
            var read = new DeviceOperation.Read(5 << 20, arena.allocate(1 << 20, 4096), false);
            device.serve(new DeviceCall(new DeviceUser(1, 1), read, Duration.ZERO));
            assertThat(PageCache.lacksAny(fd, 5 << 20, 1 << 20)).isEqualTo(!rotates);
        } finally {
            Libc.close(fd);
        }
    }

    @Test
    void few_of_the_fragments_in_consecutive_pages_make_the_disk_read() throws Exception {
        attach(512);
        var readCounters = new HashSet<String>();
        try (var device = LocalDevice.open(disk, READ_WRITE, 4096)) {
            device.readStreamsExactly();
            for (long page = 1100; page < 1160; page++) {
                device.write(page * 4096, Arena.ofAuto().allocate(1024));
                // The device's own counters include the reads of udev.
                Files.readAllLines(Path.of("/proc/thread-self/io")).stream().filter(line -> line.startsWith("read_bytes"))
                        .forEach(readCounters::add);
            }
        }
        assertThat(readCounters).hasSizeBetween(1, 20);
    }

    @Test
    void the_file_of_a_loop_device_is_in_use_under_each_of_its_names() throws Exception {
        attach(512);
        var link = Files.createLink(dir.resolve("link"), dir.resolve("image"));
        assertThatThrownBy(() -> Disk.open(link, 1)).hasMessageContaining("loop device " + disk);
    }

    @Test
    void an_open_disk_keeps_cairn_out_and_lets_udev_in() throws Exception {
        attach(512);
        try (var _ = LocalDevice.open(disk, READ_WRITE, 4096)) {
            Libc.close(flocked());
            for (var mode : LocalDevice.Mode.values()) {
                assertThatThrownBy(() -> LocalDevice.open(disk, mode, 4096)).isInstanceOf(DeviceInUseException.class);
            }
        }
        try (var _ = LocalDevice.open(disk, READ_ONLY, 4096)) {
            assertThatThrownBy(() -> LocalDevice.open(disk, READ_WRITE, 4096)).isInstanceOf(DeviceInUseException.class);
        }
    }

    @Test
    void a_volume_is_not_opened_through_its_image_and_a_loop_device_at_once() throws Exception {
        var image = TestFiles.sparse(dir.resolve("image"), 64 << 20);
        var data = TestFiles.sparse(dir.resolve("data"), 64 << 20);
        VolumeFormat.format(new FormatRequest(image, data, OptionalLong.empty(), OptionalLong.empty(),
                List.of(new QuorumSlot(0, "127.0.0.1", 12345)), 0, 0, 0, true, true, true, false, Formats.NEWEST, 1));
        var otherData = Files.copy(data, dir.resolve("other"));
        assumeTrue(losetup("--find --show image"), "needs a loop device");
        disk = Path.of(Files.readString(dir.resolve("out")).strip());
        for (var ways : List.of(List.of(disk, image), List.of(image, disk))) {
            try (var _ = VolumeDevices.open(ways.getFirst(), data)) {
                assertThatThrownBy(() -> VolumeDevices.open(ways.getLast(), otherData)).isInstanceOf(DeviceInUseException.class);
            }
        }
    }

    @Test
    void opening_waits_while_udev_probes() throws Exception {
        attach(512);
        int udev = flocked();
        var opening = new FutureTask<>(() -> LocalDevice.open(disk, READ_WRITE, 4096));
        try {
            var thread = Thread.ofPlatform().daemon().start(opening);
            await().until(() -> opening.isDone() || thread.getState() == Thread.State.TIMED_WAITING);
            assertThat(opening.isDone()).isFalse();
        } finally {
            Libc.close(udev);
        }
        opening.get(30, TimeUnit.SECONDS).close();
    }

    @Test
    void a_shared_disk_is_busy_for_mkfs_and_open_to_a_second_node() throws Exception {
        attach(4096);
        try (var first = LocalDevice.open(disk, SHARED, 4096); var second = LocalDevice.open(disk, SHARED, 4096)) {
            assertThat(Libc.open(disk.toString(), Libc.O_RDONLY | Libc.O_EXCL | Libc.O_CLOEXEC)).isEqualTo(-Libc.EBUSY);
            var written = Arena.ofAuto().allocate(4096).fill((byte) 7);
            var read = Arena.ofAuto().allocate(4096);
            second.discard(new Extent(256, 1));
            second.write(0, written);
            first.read(0, read);
            assertThat(read.mismatch(written)).isEqualTo(-1);
        }
    }

    @Test
    void a_disk_with_large_sectors_cannot_be_shared() throws Exception {
        attach(16384);
        assertThatThrownBy(() -> LocalDevice.open(disk, SHARED, 4096)).hasMessageContaining("logical blocks of 16384 bytes");
    }

    @Test
    void a_disk_that_has_shrunk_is_not_called_full() throws Exception {
        attach(512);
        try (var device = LocalDevice.open(disk, READ_WRITE, 4096);
                var image = new RandomAccessFile(dir.resolve("image").toFile(), "rw")) {
            image.setLength(1 << 20);
            assertThat(losetup("--set-capacity " + disk)).isTrue();
            assertThatThrownBy(() -> device.write(2 << 20, Arena.ofAuto().allocate(4096)))
                    .hasMessageEndingWith("device ends at 1048576");
        }
    }

    private long cacheFlushes() throws Exception {
        var counts = Files.readString(Path.of("/sys/block", disk.getFileName().toString(), "stat")).strip().split(" +", -1);
        assumeTrue(counts.length > 15, "needs Linux 5.5");
        return Long.parseLong(counts[15]);
    }

    @Test
    void a_range_flush_takes_its_blocks_to_the_disk_and_empties_the_disks_cache() throws Exception {
        attach(512);
        try (var device = LocalDevice.open(disk, READ_WRITE, 4096)) {
            long flushesBefore = cacheFlushes();
            device.write(1001 * 4096 + 5, Arena.ofAuto().allocate(9000).fill((byte) 7));
            device.flushRange(new Extent(1001, 3));
            assertThat(TestFiles.get(dir.resolve("image"), 1001 * 4096 + 5, 9000)).containsOnly(7);
            assertThat(cacheFlushes()).isGreaterThan(flushesBefore);
        }
    }

    @Test
    void a_failed_range_flush_fails_a_concurrent_flush_and_all_later_ones() throws Exception {
        attach(512);
        try (var device = LocalDevice.open(disk, READ_WRITE, 4096)) {
            device.write(2 << 20, Arena.ofAuto().allocate(4096).fill((byte) 7));
            var within = Duration.ofSeconds(30);
            assumeTrue(Files.getFileStore(dir).type().equals("ext4"), "only ext4 stops the writers of a file that becomes immutable");
            assertThat(ChildProcess.run(List.of("chattr", "+i", dir + "/image"), within).code()).isZero();
            try {
                assertThatThrownBy(() -> device.flush(fd -> {
                    assertThatThrownBy(() -> device.flushRange(new Extent(512, 1))).isInstanceOf(DeviceException.class);
                    assertThat(Libc.fdatasync(fd)).as("Linux reports the failure only once").isZero();
                    return 0;
                })).isInstanceOf(DeviceException.class);
            } finally {
                assertThat(ChildProcess.run(List.of("chattr", "-i", dir + "/image"), within).code()).isZero();
            }
            assertThatThrownBy(device::flush).hasMessageContaining("an earlier flush failed");
        }
    }

    @Test
    void a_cold_stream_bypasses_the_page_cache_and_still_finds_a_buffered_write() throws Exception {
        attach(512);
        setRotational(false);
        var expected = new byte[1 << 20];
        new SplittableRandom(1).nextBytes(expected);
        TestFiles.put(dir.resolve("image"), 4 << 20, expected);
        try (var device = LocalDevice.open(disk, READ_WRITE, 4096)) {
            device.write((4 << 20) + 8192, Arena.ofAuto().allocate(4096).fill((byte) 7));
            Arrays.fill(expected, 8192, 8192 + 4096, (byte) 7);
            var into = Arena.ofAuto().allocate(expected.length, 4096);
            device.serve(new DeviceCall(new DeviceUser(1, 1), new DeviceOperation.Read(4 << 20, into, false), Duration.ZERO));
            assertThat(into.toArray(ValueLayout.JAVA_BYTE)).isEqualTo(expected);
            assertThat(device.readWithoutWaiting(4 << 20, into)).as("the range is cached").isFalse();
        }
    }
}
