package dev.cairn.it;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.SplittableRandom;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/// Flipped bits under real nodes, through the kernel and the command line. The stories are in `scrub.sh`.
@Tag("slow")
@Timeout(400)
class ScrubTest {
    private static void play(String story, Path mount, Path state) {
        TestVolume.program(Duration.ofMinutes(3), "bash", "scrub.sh", ResidentCommands.script(), mount, state, story).orFail();
    }

    @Test
    void readers_and_the_scrub_report_damage_by_path_until_it_is_gone() throws Exception {
        try (var volume = TestVolume.create("64M", "64M")) {
            play("found", volume.mount, volume.state);
        }
    }

    @Test
    @SuppressWarnings("try") // S3Server.close declares Exception
    void a_damaged_block_is_repaired_from_a_bucket() throws Exception {
        Assumptions.assumeTrue(System.getProperty("user.name").equals("root"), "an agent needs root");
        try (var volume = TestVolume.create("64M", "128M"); var server = new S3Server(volume.state.resolveSibling("server"))) {
            for (var file : Map.of("large", 10_000_000, "small", 5000).entrySet()) {
                var bytes = new byte[file.getValue()];
                new SplittableRandom(bytes.length).nextBytes(bytes);
                TestVolume.shell("cp '%s' '%s'".formatted(Files.write(volume.state.resolveSibling(file.getKey()), bytes), volume.mount))
                        .orFail();
            }
            TestVolume.cairn("tier", "add", "cold", "s3://" + S3Server.BUCKET + "/volume", "--endpoint", server.endpoint(),
                    "--region", "us-east-1", "--credentials", server.credentials().toString(), volume.mount.toString()).orFail();
            TestVolume.shell("echo 'copy.after = 0s' >> '%s/.cairn/tiers/cold/policy.conf'".formatted(volume.mount)).orFail();
            TestVolume.cairn("tier", "run", "--once", "cold", volume.mount.toString()).orFail();
            play("repaired", volume.mount, volume.state);
        }
    }

    @Test
    void old_data_gets_checksums_from_a_resumed_scrub_and_a_served_mount_verifies_them() throws Exception {
        try (var scratch = new Scratch()) {
            var state = scratch.folder("state");
            var mount = scratch.folder("mount");
            var meta = scratch.file("state/meta.img", 256 << 20).toString();
            var data = scratch.file("state/data.img", 64 << 20).toString();
            int port = Scratch.freePort();
            TestVolume.cairn("mkfs", "--format", "2", "-Q0,127.0.0.1," + port, meta, data).orFail();
            String[] mounting = {"mount", "-o", "quorum_slot_nr=0,metadev_path=" + meta + ",state=" + state, data, mount.toString()};
            TestVolume.cairn(mounting).orFail();
            play("upgraded", mount, state);
            TestVolume.cairn("umount", mount.toString()).orFail();
            TestVolume.cairn(mounting).orFail();
            play("resumed", mount, state);

            var served = scratch.folder("served");
            var secret = scratch.dir.resolve("secret");
            TestVolume.shell("umask 077; '%s' secret '%s' > '%s'".formatted(TestVolume.launcher(), mount, secret)).orFail();
            TestVolume.cairn("mount", "-o", "secret=" + secret + ",state=" + scratch.dir.resolve("guest"), "127.0.0.1:" + port + ":/",
                    served.toString()).orFail();
            play("served", served, state);
            TestVolume.cairn("umount", served.toString()).orFail();
            TestVolume.cairn("umount", mount.toString()).orFail();
        }
    }
}
