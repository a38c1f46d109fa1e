package dev.cairn.it;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.linux.Libc;
import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// The mount option `norecall`, as a scanner meets it. No agent runs, so a recall would wait until the time limit.
@Tag("slow")
class NoRecallTest {
    @Test
    void offline_blocks_give_an_error_at_once_and_can_still_be_staged() throws Exception {
        assumeTrue(Libc.effectiveUid() == 0, "releasing needs root");
        try (var scratch = new Scratch()) {
            var state = scratch.folder("state");
            var mount = scratch.folder("mount").toString();
            var meta = scratch.file("state/meta.img", 256 << 20).toString();
            var data = scratch.file("state/data.img", 64 << 20).toString();
            TestVolume.cairn("mkfs", "-Q0,127.0.0.1," + Scratch.freePort(), meta, data).orFail();
            TestVolume.cairn("mount", "-o", "norecall,quorum_slot_nr=0,metadev_path=" + meta + ",state=" + state, data, mount).orFail();
            TestVolume.run(Duration.ofMinutes(1), Map.of("LC_ALL", "C"), "bash", "-euxc", """
                    cd "$0"; head -c 100000 /dev/urandom | tee copy > mount/f
                    version=$("$1" stat -s data_version mount/f)
                    "$1" release -V $version mount/f
                    dd if=mount/f iflag=nocache count=0
                    cat mount/f 2>&1 | grep 'No data available'
                    "$1" stage -V $version copy mount/f
                    cmp copy mount/f
                    """, scratch.dir.toString(), TestVolume.launcher()).orFail();
            TestVolume.cairn("umount", mount).orFail();
        }
    }
}
