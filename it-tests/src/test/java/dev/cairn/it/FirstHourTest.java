package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigFactory;
import dev.cairn.node.config.ThisUser;
import java.io.IOException;
import java.io.InputStream;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.time.Duration;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// The commands of docs/getting-started/first-hour.md, word by word: only its paths are others.
@Tag("slow")
class FirstHourTest {
    private static final Duration LIMIT = Duration.ofMinutes(2);
    private static final Pattern BLOCK = Pattern.compile("(?m)(^    .*\\n)+");
    private static final Pattern FAILS = Pattern.compile("(?m)^    (.*?) +# fails: (.*)$");

    @Test
    void every_command_does_what_the_page_says() throws Exception {
        assumeTrue(ThisUser.isRoot(), "the page is for root");
        try (var scratch = new Scratch()) {
            String page = Files.readString(TestVolume.repositoryRoot().resolve("docs/getting-started/first-hour.md"))
                    .replace("/var/tmp/first-hour", scratch.dir + "/state").replace("/mnt/first-hour", scratch.dir + "/mount");
            var printed = new StringBuilder();
            for (String block : BLOCK.matcher(page).results().map(found -> found.group()).toList()) {
                String output = run(block);
                printed.append(output);
                if (block.contains("cairn status")) {
                    showsReserve(output);
                } else if (block.contains("tier add")) {
                    assertThat(TestVolume.cairn("status", "--state", scratch.dir + "/state").out()).containsPattern("(?m)^tier +cold");
                } else if (block.contains("/filler")) {
                    Scratch.await(LIMIT, "free space", () -> Files.getFileStore(scratch.dir.resolve("mount")).getUsableSpace() > 200 << 20);
                }
            }
            System.out.println(printed);
            assertThat(printed).contains("docs/getting-started/first-hour.md", "data-low", "monday", "no damage found")
                    .contains("worthless", "extracted")
                    .containsPattern("online_blocks +0\\b").containsPattern("offline_blocks +[1-9]");
            assertThat(scratch.dir.resolve("state")).doesNotExist();
        }
    }

    /// A command with the comment "fails: TEXT" has to fail, and to print that text.
    private static String run(String block) {
        String script = FAILS.matcher(block).replaceAll(line -> Matcher.quoteReplacement(
                "if said=$(%s 2>&1); then exit 9; fi; echo \"$said\"; grep -q '%s' <<<\"$said\"".formatted(line.group(1), line.group(2))));
        var ran = TestVolume.run(LIMIT, Map.of(), "bash", "-euc", "cd \"$0\"\n" + script, TestVolume.repositoryRoot().toString());
        assertThat(ran.code()).as("%s printed: %s %s", block, ran.out(), ran.err()).isZero();
        return ran.out() + ran.err();
    }

    /// The page draws what `/status` says; `DashboardTest` looks at the picture.
    private static void showsReserve(String status) throws IOException {
        Matcher address = Pattern.compile("http://[0-9.]+:\\d+").matcher(status);
        assertThat(address.find()).as("an address in %s", status).isTrue();
        assertThat(get(address.group() + "/")).contains("reserved");
        Config space = ConfigFactory.parseString(get(address.group() + "/status")).getConfig("space");
        assertThat(space.getLong("data.free")).isZero();
        assertThat(space.getLong("data.reserved")).isPositive();
        assertThat(space.getLong("metadata.reserved")).isPositive();
    }

    private static String get(String address) throws IOException {
        try (InputStream body = URI.create(address).toURL().openStream()) {
            return new String(body.readAllBytes(), StandardCharsets.UTF_8);
        }
    }
}
