package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.MirrorPulled;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// Single changes that a follower can miss. `WriteHistoryTest` has the random ones.
@Tag("slow")
@Tag("embedded")
class FollowedChangesTest {
    private static final String PUT = "put() { head -c $2 /dev/urandom | dd of=source/f oflag=seek_bytes seek=$1 conv=notrunc; }\n";

    @TempDir
    Path directory;
    private TwoSites sites;

    @BeforeEach
    void mount() throws Exception {
        sites = new TwoSites(directory);
        sites.grantNoSnapshotLeases();
    }

    @AfterEach
    void unmount() throws IOException {
        if (sites != null) {
            sites.close();
        }
    }

    private MirrorPulled pull() throws IOException {
        return sites.pull(sites.target.resolve("copy"), TwoSites.noKill(), () -> sites.connect(in -> in));
    }

    private String cairn(Object... words) {
        return sites.cairn(words).orFail().out();
    }

    @Test
    void a_sector_behind_an_earlier_one_costs_one_block_in_an_image_of_4_gib() throws IOException {
        sites.shell(PUT + "truncate -s 4G source/f; fallocate -l 64M source/f; put 0 2M; put 40M 512; put 3G 512; put 4095M 1M");
        pull();
        sites.shell(PUT + "put $(((40 << 20) + 512)) 512; put $(((3 << 30) + 512)) 512");
        var pulled = pull();
        assertThat(pulled.getContentBytes()).isEqualTo(2 * 4096);
        assertThat(pulled.getReceivedBytes() + pulled.getSentBytes()).isLessThan(10_000);
        sites.shell("for at in 40M 3G; do cmp -i $at -n 8192 source/f target/copy/f; done");
    }

    /// A file gets a new version from the command only if the volume knows its sum.
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void a_hole_in_offline_contents_is_listed_and_restored(boolean hasSum) throws IOException {
        var file = sites.source.resolve("f");
        sites.shell(PUT + "put 0 4096");
        byte[] bytes = Files.readAllBytes(file);
        if (hasSum) {
            cairn("sum", file);
        }
        cairn("snapshot", "create", "before", sites.source);
        var cursor = cairn("changes", sites.source).lines().toList().getLast().replaceAll(".*\"seq\": ?\"([^\"]+)\".*", "$1");
        var version = cairn("stat", "-s", "data_version", file).strip();
        cairn("release", "-V", version, file);
        cairn("punch-offline", "-V", version, "-o", 0, "-l", 4096, file);
        assertThat(file).hasBinaryContent(new byte[4096]);

        assertThat(cairn("snapshot", "diff", "--json", "before", file)).contains("contents");
        assertThat(cairn("changes", "--since", cursor, sites.source)).contains("contents");
        cairn("snapshot", "restore", "before", file);
        assertThat(file).hasBinaryContent(bytes);
    }
}
