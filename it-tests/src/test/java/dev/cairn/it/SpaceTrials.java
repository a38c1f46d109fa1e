package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import com.typesafe.config.ConfigFactory;
import dev.cairn.it.OwnedCluster.Machine;
import dev.cairn.it.TrialVolume.Kind;
import dev.cairn.node.status.Condition.Name;
import java.io.IOException;
import java.nio.file.Files;

/// The [AdviceTrials] of a volume or a quota that fills.
final class SpaceTrials {
    /// The warning begins at 90 %. At 95 % the free space of such small disks is all in three mounts' shares, and `data-low` replaces it.
    private static final double NEARLY_FULL_PERCENT = 91.5;

    private SpaceTrials() {}

    /// Adds to the file `ballast` until `df` shows so much of the data space as used.
    private static void fill(TrialVolume volume, double percent) {
        // The space of deleted files returns with a delay, and the size follows the metadata's needs.
        Scratch.eventually(() -> {
            volume.run("sync DIR");
            var space = Files.getFileStore(volume.main.mount);
            long bytes = space.getUsableSpace() - (long) (space.getTotalSpace() * (100 - percent) / 100);
            assertThat(addBallast(volume, bytes, space.getTotalSpace())).isFalse();
        });
    }

    /// Returns false if the bytes are too few to matter.
    private static boolean addBallast(TrialVolume volume, long bytes, long totalBytes) {
        boolean matters = bytes > totalBytes / 200;
        if (matters) {
            volume.shell("touch ballast; fallocate -o $(stat -c %%s ballast) -l %d ballast".formatted(bytes));
        }
        return matters;
    }

    /// Returns the advice. Unlike `df`, the warning counts the other mounts' shares as free.
    private static String fillNearly(TrialVolume volume) {
        // The size still grows while a repair gives room back.
        Scratch.eventually(() -> {
            volume.run("sync DIR");
            var data = ConfigFactory.parseString(volume.run("df --json DIR")).getConfig("data");
            long usedBytes = data.getLong("used") * data.getLong("block_bytes");
            long totalBytes = usedBytes + (data.getLong("free") + data.getLong("held")) * data.getLong("block_bytes");
            assertThat(addBallast(volume, (long) (totalBytes * NEARLY_FULL_PERCENT / 100) - usedBytes, totalBytes)).isFalse();
            assertThat(volume.has(Name.NEARLY_FULL)).isTrue();
        });
        return volume.await(Name.NEARLY_FULL);
    }

    private static void fillUp(TrialVolume volume) {
        assertThat(volume.shell("dd if=/dev/zero of=rest bs=64K 2>&1 || true; sync rest")).contains("No space left");
    }

    static void softQuota(TrialVolume volume) {
        volume.run("quota set --user 1234 --soft-size 1M DIR");
        volume.shell("head -c 2M /dev/zero >large; chown 1234 large; sync large");
        assertThat(volume.follow(volume.await(Name.LIMIT_EXCEEDED), "quota list")).contains("1234");
        volume.run("quota change --user 1234 --soft-size 3M DIR");
        volume.awaitEnd(Name.LIMIT_EXCEEDED);
        volume.shell("rm large");
    }

    static void fullData(TrialVolume volume) {
        volume.follow(fillNearly(volume), "copies --warn-full");
        volume.awaitEnd(Name.NEARLY_FULL);
        volume.run("copies --warn-full 0 DIR");
        volume.await(Name.NEARLY_FULL);
        fillUp(volume);
        volume.await(Name.DATA_LOW);
        volume.shell("rm ballast rest");
        volume.awaitEnd(Name.DATA_LOW, Name.NEARLY_FULL);
    }

    /// On disks, the metadata can run out only when the data has taken the rest.
    static void fullMetadata(TrialVolume volume) {
        if (volume.kind != Kind.PAIR) {
            fill(volume, 90);
            fillUp(volume);
        }
        volume.shell("mkdir notes");
        // A merge may win some room back.
        Scratch.eventually(() -> {
            volume.shell("""
                    python3 -c '
                    import os, tempfile
                    while True:
                        file, _ = tempfile.mkstemp(dir="notes")
                        os.setxattr(file, "user.note", os.urandom(60000))
                        os.close(file)' 2>&1 | grep 'No space left'
                    """);
            assertThat(volume.has(Name.METADATA_LOW)).isTrue();
        });
        volume.await(Name.METADATA_LOW);
        volume.run("snapshot schedule --hourly 1 DIR");
        assertThat(volume.await(Name.SNAPSHOT_MISSED)).contains("more free metadata");
        volume.shell("rm -rf notes ballast rest");
        volume.awaitEnd(Name.METADATA_LOW, Name.SNAPSHOT_MISSED);
        volume.run("snapshot schedule --hourly 0 --daily 0 --monthly 0 DIR");
        Scratch.eventually(() -> assertThat(volume.run("snapshot list --json DIR")).doesNotContain("hourly-"));
    }

    static void noRoomToRebuild(TrialVolume volume) throws IOException {
        fill(volume, 63);
        volume.follow(volume.await(Name.REBUILD_ROOM_LOW), "copies --reserve 1");
        volume.awaitEnd(Name.REBUILD_ROOM_LOW);
        volume.shell("rm ballast");

        volume.run("device remove " + volume.deviceNr(volume.images.removeLast()) + " DIR");
        var advice = volume.await(Name.RESERVE_MISSING);
        volume.follow(advice, "copies --reserve 0");
        volume.awaitEnd(Name.RESERVE_MISSING);
        long bytesBefore = Files.getFileStore(volume.main.mount).getTotalSpace();
        addDisk(volume, volume.machines().getLast(), advice);
        Scratch.eventually(() -> assertThat(Files.getFileStore(volume.main.mount).getTotalSpace()).isGreaterThan(bytesBefore));
    }

    private static void addDisk(TrialVolume volume, Machine machine, String advice) throws IOException {
        if (machine.equals(volume.main)) {
            volume.follow(advice, "device add", "PATH", volume.newDisk());
        } else {
            machine.cairn("device", "add", volume.newDisk(), machine.mount).orFail();
        }
    }

    /// Parity takes half as much room again as a single copy.
    static void noRoomToConvert(TrialVolume volume) throws IOException {
        long bytesBefore = Files.getFileStore(volume.main.mount).getTotalSpace();
        volume.run("copies --data 1 DIR");
        Scratch.eventually(() -> assertThat(Files.getFileStore(volume.main.mount).getTotalSpace()).isGreaterThan(bytesBefore * 3 / 2));
        fill(volume, 95);
        volume.run("copies --data 2+1 --force DIR");
        volume.await(Name.CONVERSION_STALLED);
        volume.shell("rm ballast");
        volume.awaitEnd(Name.CONVERSION_STALLED);
    }

    static void moreRoom(TrialVolume volume) throws IOException {
        var advice = fillNearly(volume);
        var image = volume.kind == Kind.PAIR ? volume.images.getFirst() : volume.images.getLast();
        volume.shell("truncate -s +256M " + image);
        volume.follow(advice, "resize");
        volume.others.forEach(other -> other.cairn("resize", other.mount).orFail());
        volume.awaitEnd(Name.NEARLY_FULL);
        if (volume.kind == Kind.PAIR) {
            assertThat(advice).contains("takes a second copy, and so makes no room");
            return;
        }
        advice = fillNearly(volume);
        for (var machine : volume.machines().stream().limit(2).toList()) {
            addDisk(volume, machine, advice);
        }
        volume.awaitEnd(Name.NEARLY_FULL);
    }
}
