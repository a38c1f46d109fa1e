package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// A real browser clicks, hovers and selects while a real volume changes.
@Tag("slow")
class LivePageTest {
    @Test
    void the_page_follows_the_volume_under_a_pointer_and_a_selection() throws IOException {
        DebianTool.assumeInstalled("chromium", "chromium");
        try (var cluster = new OwnedCluster()) {
            var machine = cluster.machine("a");
            var disk = machine.disk("dying", 256 << 20);
            machine.found("--device", machine.disk("one", 256 << 20), "--device", machine.disk("two", 256 << 20), "--device", disk);
            var filler = machine.mount.resolve("filler");
            var chromium = new Chromium(machine.state.running().orElseThrow().http(), 1200, 1500);
            try (var page = new BrowserTab(chromium, cluster.scratch.folder("profile"))) {
                Scratch.eventually(() -> assertThat(page.text("#data .plot")).contains("now"));
                page.hover("#data svg");
                TestVolume.shell("fallocate -l 100M '" + filler + "'").orFail();
                Scratch.eventually(() -> {
                    // A new problem moves the chart down.
                    page.hover("#data svg");
                    assertThat(page.text("#data:hover .legend")).contains("used 100 MiB");
                    assertThat(page.text("#data .bottom")).as("the values under the pointer").contains("used", "free");
                });

                assertThat(page.text("#machines")).doesNotContain("dying");
                page.click(".machine summary");
                assertThat(TestVolume.shell("cat /dev/zero >>'" + filler + "'").err()).contains("No space");
                var command = "[data-key^=data-low] code";
                Scratch.eventually(() -> {
                    page.click(command);
                    assertThat(page.selection()).startsWith("cairn ").isEqualTo(page.text(command));
                });
                var selected = page.selection();
                TestVolume.shell("truncate -s 0 '" + disk + "'").orFail();
                Scratch.eventually(() -> assertThat(page.text("#trouble")).contains("device-out"));
                assertThat(page.selection()).isEqualTo(selected);
                Scratch.eventually(() -> assertThat(page.text("#marks")).contains("1 disk out"));

                Scratch.eventually(() -> {
                    page.select("[data-key^=device-out] b");
                    assertThat(page.selection()).isEqualTo("device-out");
                });
                Files.delete(filler);
                Scratch.eventually(() -> assertThat(page.text("#trouble")).doesNotContain("data-low"));
                assertThat(page.selection()).isEqualTo("device-out");
                assertThat(page.text("#machines")).as("the row that was opened").contains("dying");

                machine.kill();
                Scratch.eventually(() -> assertThat(page.text("#silence")).contains("outdated", "does not answer"));
            }
        }
    }
}
