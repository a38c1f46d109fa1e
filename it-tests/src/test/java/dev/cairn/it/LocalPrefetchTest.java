package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("slow")
class LocalPrefetchTest {
    @Test
    void a_machine_guesses_nothing_about_files_on_its_own_disks() throws IOException {
        try (var scratch = new Scratch()) {
            var disk = scratch.file("disk", 256 << 20);
            TestVolume.cairn("up", "--state", scratch.dir + "/state", "--device", disk.toString(), scratch.folder("mnt").toString())
                    .orFail();
            var metrics = TestVolume.shell("""
                    set -e; cd '%s'; mkdir mnt/dir
                    for nr in $(seq 10 59); do echo text >mnt/dir/$nr; done
                    sync mnt
                    for file in mnt/dir/*; do
                        dd if=disk iflag=nocache count=0 status=none
                        dd if=$file iflag=direct bs=4K of=/dev/null status=none
                    done
                    curl -fsS --noproxy '*' "http://127.0.0.1:$(cat state/http.port)/metrics"
                    """.formatted(scratch.dir)).orFail().out();
            assertThat(metrics.lines().filter(line -> line.startsWith("cairn_prefetch_fetched_bytes"))).singleElement().asString()
                    .endsWith(" 0.0");
        }
    }
}
