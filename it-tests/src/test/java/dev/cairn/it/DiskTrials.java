package dev.cairn.it;

import static dev.cairn.it.TrialVolume.meanwhile;
import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.it.TrialVolume.Kind;
import dev.cairn.node.status.Condition.Name;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;

/// The [AdviceTrials] of disks that hang, rot or die.
final class DiskTrials {
    private static final int RAID_MAGIC = 0xa92b4efc;

    private DiskTrials() {}

    /// The advice is to get the disk going again.
    static void hangingDisks(TrialVolume volume) {
        volume.whileFrozen(volume.disks, () -> {
            var write = meanwhile(() -> volume.shell("dd if=/dev/urandom of=slow bs=1M count=4 conv=fsync; rm slow"));
            volume.await(Name.DEVICE_STALLED);
            volume.await(Name.WAITING);
            return write;
        }).join();
        volume.awaitEnd(Name.DEVICE_STALLED, Name.WAITING);
    }

    /// Writes a file, and changes a byte in so many of its copies.
    private static void rot(TrialVolume volume, String file, int copies) throws IOException {
        var mark = "ROT-" + file;
        volume.shell("printf '%%99999s' %s >%s; sync %2$s".formatted(mark, file));
        int left = copies;
        for (var image : volume.images) {
            // A loop device has a cache of its own.
            var disk = volume.loop != null && image.equals(volume.images.getFirst()) ? volume.loop : image;
            int at = Files.readString(image, StandardCharsets.ISO_8859_1).indexOf(mark);
            if (at >= 0 && left-- > 0) {
                try (var channel = FileChannel.open(disk, StandardOpenOption.WRITE, StandardOpenOption.DSYNC)) {
                    channel.write(ByteBuffer.allocate(1), at);
                }
            }
        }
        assertThat(left).as("the file is on the disks").isLessThan(copies);
    }

    static void rottenFile(TrialVolume volume) throws IOException {
        rot(volume, "film", Integer.MAX_VALUE);
        volume.run("scrub start DIR");
        var advice = volume.await(Name.DATA_DAMAGED);
        Scratch.eventually(() -> assertThat(volume.attempt("scrub status DIR").out()).contains("film", "finished"));
        volume.shell("rm film");
        volume.follow(advice, "scrub start");
        volume.awaitEnd(Name.DATA_DAMAGED);
    }

    /// The warning stays for a day after the last bad block.
    static void rottenCopy(TrialVolume volume) throws IOException {
        if (volume.kind == Kind.PAIR) {
            // Only its metadata has two replicas, one in each half of the device.
            rotMetadata(volume, Files.size(volume.disks.resolve("meta.img")) / 2);
            volume.main.up().orFail();
        } else {
            rot(volume, "photo", 1);
        }
        volume.run("scrub start --wait DIR");
        volume.follow(volume.await(Name.BAD_BLOCKS), "scrub start");
        Scratch.eventually(() -> assertThat(volume.run("scrub status DIR")).contains("finished"));
        volume.clock.advance(Duration.ofHours(25));
        volume.awaitEnd(Name.BAD_BLOCKS);
    }

    /// Stops the volume, and flips a bit in the second block of items of every run. Only the run with the new files is that long.
    private static void rotMetadata(TrialVolume volume, long endByte) throws IOException {
        volume.shell("mkdir -p many; touch many/{1..3000}; sync many");
        volume.stopAll();
        for (var image : volume.kind == Kind.PAIR ? List.of(volume.disks.resolve("meta.img")) : volume.images) {
            ContainedDamageTest.flip(image, Set.of(ContainedDamageTest.ITEMS), 1, endByte);
        }
    }

    static void rottenMetadata(TrialVolume volume) throws IOException {
        rotMetadata(volume, Long.MAX_VALUE);
        volume.startAll();
        volume.shell("ls -l many >/dev/null 2>&1 || true");
        volume.attempt("scrub start --restart --wait DIR");
        var advice = volume.await(Name.METADATA_DAMAGED);
        volume.stopAll();
        var served = volume.others.stream().map(StoppedClusterTest::serve).toList();
        try {
            volume.follow(advice.replace("--repair", "--repair --yes"), "check --repair");
        } finally {
            for (var command : served) {
                command.close();
            }
        }
        volume.follow(advice, "up");
        volume.others.forEach(other -> other.join(volume.main.invite()).orFail());
        volume.shell("rm -r many");
        volume.awaitEnd(Name.METADATA_DAMAGED);
    }

    /// A pair has its journal on the metadata device.
    static void slowJournal(TrialVolume volume) {
        Scratch.eventually(() -> {
            volume.shell("fsfreeze -f %s; (sleep 1.5; fsfreeze -u %1$s) & touch flushed; sync flushed; wait"
                    .formatted(volume.kind == Kind.PAIR ? volume.disks : volume.main.home));
            assertThat(volume.has(Name.JOURNAL_SLOW)).isTrue();
        });
        volume.await(Name.JOURNAL_SLOW);
        volume.shell("for _ in {1..8}; do touch flushed; sync flushed; done; rm flushed");
        volume.awaitEnd(Name.JOURNAL_SLOW);
    }

    /// A slow scrub on each machine keeps the schedule from starting another one. Half a year is more than the usual advice allows.
    static void lateScrub(TrialVolume volume) {
        volume.shell("head -c 8M /dev/zero >long; sync long");
        volume.scrubAt("1K");
        Scratch.eventually(() -> {
            volume.clock.advance(Duration.ofDays(180));
            assertThat(volume.has(Name.SCRUB_OVERDUE)).isTrue();
        });
        volume.follow(volume.await(Name.SCRUB_OVERDUE), "scrub schedule");
        volume.awaitEnd(Name.SCRUB_OVERDUE);
        volume.run("scrub schedule --days 30 DIR");
        var advice = volume.await(Name.SCRUB_OVERDUE);
        volume.run("scrub stop DIR");
        volume.follow(advice, "scrub start");
        // The resumed scrub has kept this trial's low rate.
        volume.scrubAt("1G");
        volume.awaitEnd(Name.SCRUB_OVERDUE);
        volume.shell("rm long");
    }

    /// A node asks its disks when it starts, and after `device clear`.
    static void smart(TrialVolume volume) throws IOException {
        var answer = "{\"serial_number\": \"Z1\", \"scsi_grown_defect_list\": %d}";
        volume.smartctl(answer.formatted(1));
        volume.run("device clear DIR");
        Scratch.eventually(() -> assertThat(Files.readString(volume.main.state.dir().resolve("smart.json"))).contains("reallocated"));
        volume.smartctl(answer.formatted(7));
        volume.run("down DIR");
        long at = TrialVolume.DISK_BYTES - 8192;
        try (var disk = FileChannel.open(volume.loop, StandardOpenOption.WRITE, StandardOpenOption.DSYNC)) {
            disk.write(ByteBuffer.allocate(256).order(ByteOrder.LITTLE_ENDIAN).putInt(RAID_MAGIC).putInt(1).putLong(144, at / 512)
                    .putInt(216, (int) (RAID_MAGIC + 1 + at / 512)).rewind(), at);
        }
        volume.main.up().orFail();
        volume.follow(volume.await(Name.DISK_DECAYING), "device clear");
        volume.awaitEnd(Name.DISK_DECAYING);

        var ofRaid = volume.await(Name.RAID_SIGNATURE);
        volume.run("down DIR");
        TestVolume.shell("wipefs -a " + volume.loop).orFail();
        volume.smartctl("{}");
        volume.main.up().orFail();
        volume.follow(volume.await(Name.SMART_UNREADABLE), "device clear");
        volume.follow(ofRaid, "scrub start");
        volume.awaitEnd(Name.SMART_UNREADABLE, Name.RAID_SIGNATURE);
    }

    /// With one copy, some blocks of a large file are on each disk.
    static void absentDisk(TrialVolume volume) {
        volume.run("copies --data 1 DIR");
        volume.run("scrub start --wait DIR");
        Scratch.eventually(() -> assertThat(Files.getFileStore(volume.main.mount).getTotalSpace()).isGreaterThan(500L << 20));
        volume.shell("fallocate -l 450M single; sync single");
        TestVolume.shell("blockdev --setro " + volume.loop).orFail();
        try {
            volume.shell("touch flushed; sync flushed");
            volume.await(Name.COPIES_UNREACHABLE);
        } finally {
            TestVolume.shell("blockdev --setrw " + volume.loop).orFail();
        }
        volume.awaitEnd(Name.COPIES_UNREACHABLE);
        volume.shell("rm single flushed");
        Scratch.eventually(() -> volume.run("copies --data 2 DIR"));
        Scratch.eventually(() -> assertThat(volume.main.status()).containsPattern("survives +any one").doesNotContain("too-few-copies"));
    }

    static void deadDisk(TrialVolume volume) throws IOException {
        TestVolume.shell("blockdev --setro " + volume.loop).orFail();
        volume.shell("dd if=/dev/urandom of=written bs=1M count=40 conv=fsync");
        volume.await(Name.DEVICE_ERROR);
        volume.await(Name.TOO_FEW_COPIES);
        var advice = volume.await(Name.DEVICE_OUT);
        volume.follow(advice, "device replace", "NR", volume.deviceNr(volume.loop), "PATH", volume.newDisk());
        volume.awaitEnd(Name.DEVICE_ERROR, Name.DEVICE_OUT, Name.TOO_FEW_COPIES);
        volume.images.removeFirst();
        volume.loop = null;
        volume.shell("rm written");
    }

    /// One replica of a pair's metadata is bad, and the device refuses every block of metadata. It still takes the journal.
    static void refusedRepair(TrialVolume volume) throws IOException {
        var image = volume.disks.resolve("meta.img");
        rotMetadata(volume, Files.size(image) / 2);
        var flaw = Files.writeString(volume.dir.resolve("flaw"), "write CMB1");
        var disk = VolatileDisk.serve(volume.cluster.scratch, image, "flawed", Map.of("DISK_FLAW", flaw.toString()));
        volume.shell("mount --bind %s %s".formatted(disk, volume.main.state.metaImage()));
        volume.main.up().orFail();
        volume.run("scrub start --restart DIR");
        volume.await(Name.REPAIR_STALLED);
        Files.delete(flaw);
        volume.awaitEnd(Name.REPAIR_STALLED);
    }

    /// The new disk is an image on a file system that is too small for it.
    static void fullNewDisk(TrialVolume volume) throws IOException {
        var small = volume.cluster.scratch.tmpfs("small", 24);
        var disk = volume.cluster.scratch.file("small/disk", TrialVolume.DISK_BYTES);
        volume.shell("dd if=/dev/urandom of=written bs=1M count=120 conv=fsync");
        var old = volume.images.removeLast();
        var replaced = meanwhile(() -> volume.attempt("device replace %s %s DIR".formatted(volume.deviceNr(old), disk)));
        volume.await(Name.REPAIR_STALLED);
        volume.shell("mount -o remount,size=300M " + small);
        volume.awaitEnd(Name.REPAIR_STALLED);
        replaced.join().orFail();
        Scratch.eventually(() -> assertThat(volume.attempt("device list DIR").out()).doesNotContain(old.toString()));
        volume.images.add(disk);
        volume.shell("rm written");
    }

    /// A disk with the only copy of a file has a bad sector there, and is to be removed.
    static void unreadableSector(TrialVolume volume) throws IOException {
        var flaw = volume.dir.resolve("flaw");
        var image = volume.newDisk();
        var disk = VolatileDisk.serve(volume.cluster.scratch, image, "flawed", Map.of("DISK_FLAW", flaw.toString()));
        volume.run("copies --data 1 DIR");
        volume.run("device add %s DIR".formatted(disk));
        Scratch.eventually(() -> {
            volume.shell("mkdir -p films; film=$(mktemp -p films); printf '%99999s' FLAWED >$film; fallocate -l 20M $film; sync $film");
            assertThat(TestVolume.shell("grep -qF FLAWED " + image).code()).isZero();
        });
        Files.writeString(flaw, "read FLAWED");
        var nr = volume.deviceNr(disk);
        var removal = meanwhile(() -> volume.attempt("device remove %s DIR".formatted(nr)));
        var advice = volume.await(Name.DATA_UNREADABLE);
        Scratch.eventually(() -> assertThat(volume.attempt("scrub status DIR").out()).contains("films/"));
        volume.shell("rm -r films; sync .");
        volume.images.removeLast();
        volume.follow(advice, "device replace", "NR", nr, "PATH", volume.newDisk());
        volume.awaitEnd(Name.DATA_UNREADABLE);
        removal.join().orFail();
    }
}
