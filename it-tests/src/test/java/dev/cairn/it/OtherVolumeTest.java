package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.it.OwnedCluster.Machine;
import dev.cairn.node.config.ThisUser;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// A machine has two volumes, and the state directory of one of them gets into trouble.
@Tag("slow")
class OtherVolumeTest {
    /// EXT4_IOC_SHUTDOWN without a flush: every call fails from now on.
    private static final String DISK_DIES =
            "import fcntl, os, sys; fcntl.ioctl(os.open(sys.argv[1], os.O_RDONLY), 0x8004587D, bytes([2, 0, 0, 0]))";

    @Test
    void commandsForTheSoundVolumeWork() throws IOException {
        assumeTrue(ThisUser.isRoot(), "needs a loop device");
        try (var machine = new OwnedCluster()) {
            var sick = machine.machine("sick");
            var sound = machine.machine("sound");
            var image = machine.scratch.file("image", 1L << 30);
            TestVolume.shell("mkfs.ext4 -q %s && mount %s %s".formatted(image, machine.scratch.loop(image), sick.home)).orFail();
            sick.up("--data-size", "128M", "--meta-size", "256M").orFail();
            sound.up("--data-size", "128M", "--meta-size", "256M").orFail();
            // Its node would otherwise end with its disk, and take the trouble away.
            TestVolume.shell("kill -STOP " + sick.pid()).orFail();

            Files.writeString(sick.state.runningFile(), "rubbish");
            Files.writeString(sick.state.config(), "{ rubbish");
            works(sound, sick);

            // Reading a FIFO waits, as on a disk that hangs.
            TestVolume.shell("rm %1$s && mkfifo %1$s".formatted(sick.state.runningFile())).orFail();
            works(sound, sick);

            TestVolume.run(Duration.ofMinutes(1), Map.of(), "python3", "-c", DISK_DIES, sick.home.toString()).orFail();
            try {
                works(sound, sick);
            } finally {
                // Closing the cluster would read the node's log.
                TestVolume.shell("umount -l " + sick.home).orFail();
            }
        }
    }

    private static void works(Machine sound, Machine sick) {
        assertThat(sound.cairn("status", sound.mount).orFail().err()).isEmpty();
        assertThat(sound.cairn("scrub", "status", sound.mount).orFail().err()).isEmpty();
        var both = sound.cairn("status");
        assertThat(both.code()).isEqualTo(1);
        assertThat(both.out()).contains(sound.mount.toString(), "the node in %s cannot be examined".formatted(sick.state.dir()));
        sound.cairn("umount", sound.mount).orFail();
        sound.cairn("down", "--state", sound.state.dir()).orFail();
        assertThat(sound.up().orFail().err()).doesNotContain(sick.state.dir().toString());
    }
}
