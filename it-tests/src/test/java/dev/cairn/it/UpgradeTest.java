package dev.cairn.it;

import dev.cairn.node.config.ThisUser;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

/// What earlier releases stored opens. The steps are in `releases/scenarios.py`.
@Tag("slow")
class UpgradeTest {
    private static final Duration LIMIT = Duration.ofMinutes(14);
    static final Path RELEASES = TestVolume.repositoryRoot().resolve("it-tests/src/test/resources/dev/cairn/it/releases");

    @BeforeEach
    void needs_root() {
        assumeTrue(ThisUser.isRoot(), "the files in the volumes belong to root");
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 2, 3, 4})
    void a_volume_opens_whole_and_can_be_changed(int format) throws IOException {
        play("opens", format);
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 3})
    void a_rescue_mount_shows_a_volume_whole_and_leaves_it_as_it_is(int format) throws IOException {
        play("rescued", format);
    }

    @Test
    void a_conversion_that_is_killed_goes_on() throws IOException {
        play("interrupted");
    }

    @Test
    void contents_that_only_the_old_journal_has_are_kept() throws IOException {
        play("power_cut");
    }

    @Test
    void a_copy_leaves_its_running_original_alone() throws IOException {
        play("copied");
    }

    @Test
    void three_slots_of_format_1_start_at_new_addresses() throws IOException {
        play("old_cluster_at_new_addresses", Scratch.freePort());
    }

    @Test
    void a_tier_of_version_0_2_is_extracted_staged_verified_and_restored(@TempDir Path dir) throws Exception {
        try (var scratch = new Scratch(); var server = new S3Server(dir.resolve("s3"))) {
            TestVolume.shell("tar -xf '%s/tier-0.2.tar.zst' --strip-components=1 -C '%s'".formatted(RELEASES, scratch.dir)).orFail();
            var bucket = scratch.dir.resolve("bucket");
            try (var files = Files.walk(bucket)) {
                for (var file : files.filter(Files::isRegularFile).toList()) {
                    server.put(bucket.relativize(file).toString(), Files.readAllBytes(file));
                }
            }
            python(scratch, "scenarios.py", Map.of("AWS_ACCESS_KEY_ID", S3Server.ACCESS_KEY, "AWS_SECRET_ACCESS_KEY", S3Server.SECRET_KEY),
                    "old_tier", server.endpoint());
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"format-4-copies", "0.4-copies", "0.5-parity"})
    void a_cluster_and_its_encrypted_tier_open_whole(String name) throws IOException {
        play("stored_copies", name);
    }

    @Test
    void a_cluster_of_version_0_6_and_its_restore_points_open_whole() throws IOException {
        play("stored_points", "0.6-points");
    }

    @Test
    void a_mirror_of_version_0_7_opens_and_its_wrong_bytes_are_mended() throws IOException {
        play("stored_mirror", "0.7-mirror");
    }

    @Test
    void a_client_key_of_version_0_8_reads_and_a_revoked_one_does_not() throws IOException {
        play("stored_keys", "0.8-keys");
    }

    @Test
    void a_volume_of_format_6_keeps_its_hold_and_the_blocks_that_were_taken_back() throws IOException {
        play("stored_restore", "format-6");
    }

    @Test
    void a_site_of_version_0_9_keeps_its_known_damage_its_tier_and_its_mirror() throws IOException {
        play("stored_damage", "0.9-damaged");
    }

    @Test
    void the_journal_on_the_disks_of_version_0_4_brings_its_cluster_back() throws IOException {
        play("stored_disks", "0.4-copies");
    }

    @Test
    void four_of_the_six_disks_of_format_5_bring_its_cluster_back() throws IOException {
        play("stored_disks", "0.5-parity");
    }

    static void play(Object... scenario) throws IOException {
        System.out.print(python("scenarios.py", Map.of(), scenario));
    }

    /// Runs a script of [#RELEASES] in a directory of its own, and returns its output.
    static String python(String script, Map<String, String> variables, Object... arguments) throws IOException {
        try (var scratch = new Scratch()) {
            return python(scratch, script, variables, arguments);
        }
    }

    private static String python(Scratch scratch, String script, Map<String, String> variables, Object... arguments) {
        var environment = new HashMap<>(TestVolume.SHORT_LIVED);
        environment.putAll(variables);
        environment.put("LAUNCHER", TestVolume.launcher());
        // A process reads this variable only once.
        Object cairn = variables.containsKey("CAIRN_JSON") ? TestVolume.launcher() : ResidentCommands.script();
        var command = Stream.concat(Stream.of("python3", RELEASES.resolve(script), cairn, scratch.dir),
                Stream.of(arguments));
        var ran = TestVolume.run(LIMIT, environment, command.map(Object::toString).toArray(String[]::new));
        if (ran.code() != 0) System.out.print(TestVolume.shell("tail -n 25 '%s'/state*/node.log".formatted(scratch.dir)).out());
        return ran.orFail().out();
    }
}
