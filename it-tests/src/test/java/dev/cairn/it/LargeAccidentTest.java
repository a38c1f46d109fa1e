package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.it.stress.ProductionSite;
import dev.cairn.proto.MirrorPulled;
import dev.cairn.text.Json;
import dev.cairn.transaction.SnapshotPeriod;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Half of a production site's contents are overwritten and pulled, which leaves both sites 85 % full. Both come back by the commands
/// that the manual and the refusals name.
@Tag("slow")
@Tag("cluster")
class LargeAccidentTest {
    private static final int FULL_PERCENT = 85;
    private static final int PHOTOS = 20;
    private static final Pattern PRINTED_RESTORE = Pattern.compile("'\\S*cairn (snapshot restore [^']+)'");
    private ProductionSite site;
    private Path mirror;

    @Test
    void both_sites_come_back_without_room_for_a_second_copy() throws Exception {
        // The other files, the photos and their overwritten versions take a third each.
        try (var started = ProductionSite.startFilledTo(FULL_PERCENT / 3)) {
            site = started;
            var far = site.spareMachine();
            far.up("--data-size", (site.mount().toFile().getTotalSpace() >> 20) + "M").orFail();
            mirror = far.mount.resolve("archive");
            var photos = Files.createDirectory(site.mount().resolve("photos"));
            long photosBytes = bytesUntilFull(site.mount()) / 2;
            var write = "cd %s; for n in $(seq %d); do head -c %d /dev/urandom 1<>$n; done".formatted(photos, PHOTOS, photosBytes / PHOTOS);
            TestVolume.shell(write).orFail();
            site.advance(Duration.ofHours(1));
            var good = SnapshotPeriod.HOURLY.nameAt(site.now().getEpochSecond());
            pull().orFail();
            // The site's aged files are preallocated, and so are holes in the mirror.
            TestVolume.shell("fallocate -l %d %s/filler".formatted(bytesUntilFull(far.mount) - photosBytes, far.mount)).orFail();

            TestVolume.shell(write).orFail();
            pull().orFail();
            for (var mount : List.of(site.mount(), far.mount)) {
                site.await("85 % in use", () -> assertThat(Math.abs(bytesUntilFull(mount))).isLessThan(photosBytes / 10));
            }

            follow(site.run("snapshot", "restore", good, photos)).orFail();
            follow(follow(pull())).orFail();
            var resync = Json.read(pull("--resync").orFail().out(), MirrorPulled.newBuilder());
            System.out.printf("For %d restored bytes, the resync has received %d.%n", photosBytes, resync.getReceivedBytes());
            assertThat(resync.getReceivedBytes()).isLessThan(photosBytes / 100);

            far.cairn("compare", site.mount().resolve(".snapshots/" + good + "/photos"), mirror.resolve("photos")).orFail();
            far.cairn("compare", "--recall", TwoSites.snapshots(site.mount(), "mirror-far-").getLast(), mirror).orFail();
            for (var mount : List.of(site.mount(), far.mount)) {
                site.run("check", mount).orFail();
                site.run("scrub", "start", "--wait", mount).orFail();
            }
            site.run("mirror", "status", far.mount).orFail();
        }
    }

    private static long bytesUntilFull(Path mount) {
        return mount.toFile().getUsableSpace() - mount.toFile().getTotalSpace() * (100 - FULL_PERCENT) / 100;
    }

    private TestVolume.Ran pull(String... options) {
        var ssh = "sh -c 'exec %s mirror serve %s'".formatted(TestVolume.launcher(), site.mount());
        return site.run(Stream.concat(Stream.of("mirror", "pull", "--json", "--name", "far", "--ssh", ssh, "a:" + site.mount(), mirror),
                Stream.of(options)).toArray());
    }

    /// Runs the restore that a refusal prints.
    private TestVolume.Ran follow(TestVolume.Ran refused) {
        var printed = PRINTED_RESTORE.matcher(refused.err());
        assertThat(refused.code()).as(refused.out()).isEqualTo(1);
        assertThat(printed.find()).as(refused.err()).isTrue();
        var ran = site.run((Object[]) printed.group(1).split(" ", -1));
        System.out.println(refused.err() + ran.out());
        return ran;
    }
}
