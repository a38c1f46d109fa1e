package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.Disk;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.member.LabelRebuild;
import java.io.IOException;
import java.nio.file.Path;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

@Tag("slow")
class LabelRebuildTest {
    @Test
    void disksOfVersion05AreKnownByTheirContentsAlthoughTheyHaveSwappedNames(@TempDir Path dir) throws IOException {
        var release = Path.of("src/test/resources/dev/cairn/it/releases/0.5-parity.tar.zst").toAbsolutePath();
        TestVolume.shell("tar -xf '%s' -C '%s' --strip-components=1".formatted(release, dir)).orFail();
        var disks = Stream.of("state0", "state1", "state2").map(dir::resolve)
                .flatMap(home -> Stream.of(home.resolve("disk.img"), home.resolve("disk2.img"))).toList();
        var lost = disks.subList(0, 2);
        var before = lost.stream().map(disk -> Disk.labelAt(disk).orElseThrow().data()).toList();
        TestVolume.shell("""
                cd '%s/state0'; mv disk.img was; mv disk2.img disk.img; mv was disk2.img
                for disk in disk*.img; do dd if=/dev/zero of=$disk bs=1M count=1 conv=notrunc; done""".formatted(dir)).orFail();

        var rebuilt = LabelRebuild.run(new StateDirectory(dir.resolve("state0")), disks, new LabelRebuild.Options(false, false, _ -> {}));

        assertThat(rebuilt.orElseThrow().disks()).isEqualTo(lost);
        assertThat(lost.reversed()).map(disk -> Disk.labelAt(disk).orElseThrow().data()).isEqualTo(before);
    }
}
