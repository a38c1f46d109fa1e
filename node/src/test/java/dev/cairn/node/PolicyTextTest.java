package dev.cairn.node;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.node.config.NodeConfig;
import dev.cairn.text.ConfigText;
import dev.cairn.tier.Policy;
import java.io.IOException;
import java.nio.charset.Charset;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/// Settings as people type them and editors save them.
class PolicyTextTest {
    private static final String URL = "bucket.url = \"s3://archive\"\n";

    @TempDir
    Path dir;

    @ParameterizedTest
    @CsvSource({"1 year,P366D", "6 months,P186D", "4 weeks,P28D", "30 Days,P30D", "1.5h,PT90M", "0,PT0S", "500ms,PT0.5S",
        "forever,P365000D", "99999999999999 years,P365000D"})
    void times_have_the_units_of_an_archive(String text, Duration meant) {
        assertThat(Policy.parse(URL + "deleted.keep = " + text).keepDeleted()).isEqualTo(meant);
    }

    @ParameterizedTest
    @ValueSource(strings = {"90", "\"90\"", "-1 day", "6m"})
    void a_doubtful_time_is_refused_and_takes_nothing_away_in_an_old_tier(String text) {
        assertThatThrownBy(() -> Policy.parse(URL + "deleted.keep = " + text)).hasMessageStartingWith("line 2: deleted.keep is");
        var old = Policy.parse(URL + "deleted.keep = " + text + "\nrelease.after = " + text + "\ncopy.after = 60", false);
        assertThat(old.keepDeleted()).isEqualTo(Policy.FOREVER);
        assertThat(old.release().after()).isNull();
        assertThat(old.copy().after()).hasMillis(60);
        assertThat(old.warnings()).hasSize(3);
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', value = {"copy.only = *.tif|[\"*.tif\"]", "copy.only = raw|brackets", "copy.only = [“raw”]|double quotes",
        "copy.size-max = 10|10M", "copy.after = 60|seconds", "deleted.keep = 3 moons|months", "verify.read = 101%|100%",
        "verify.rate = 0|50M", "verify.every = 30|days", "release.copies = 0|from 1", "release.confirm = yes|size or read"})
    void a_mistake_is_named_with_its_line_and_its_remedy(String setting, String remedy) {
        assertThatThrownBy(() -> Policy.parse(URL + setting)).hasMessageStartingWith("line 2: ").hasMessageContaining(remedy);
    }

    @ParameterizedTest
    @ValueSource(strings = {"projects/", "/projects/", "./projects", "/"})
    void a_directory_may_be_written_as_a_shell_completes_it(String pattern) {
        assertThat(Policy.parse(URL + "copy.only = [\"" + pattern + "\"]").copy().wants("projects/a", 1, 0)).isTrue();
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', value = {"scans/**/*.tif|scans/top.tif|true", "scans/**/*.tif|scans/a/b/deep.tif|true",
        "scans/**/*.tif|scanstop.tif|false", "**/private|private/f|true", "/**/private/|a/private/f|true", "**/private|unprivate|false",
        "**/a/**/b|x/a/b|true", "**/a/**/b|a/x/b|true", "{**/a,**/b}|b|true", "a**/b|ab|false", "*/**/private|private|false"})
    void two_stars_and_a_slash_stand_for_any_number_of_directories(String pattern, String path, boolean matches) {
        assertThat(Policy.parse(URL + "copy.only = [\"" + pattern + "\"]").copy().coversPath(path)).isEqualTo(matches);
    }

    @Test
    void a_release_after_a_bare_zero_gets_a_warning() {
        assertThat(Policy.parse(URL + "release.after = 0").warnings()).singleElement().asString().contains("line 2", "never");
        assertThat(Policy.parse(URL + "release.after = 0s").warnings()).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(strings = {"UTF-8", "UTF-16", "x-UTF-16LE-BOM", "UTF-16LE", "UTF-16BE", "ISO-8859-1"})
    void encodings_and_line_ends_make_no_difference(Charset charset) throws IOException {
        var policy = "# für später\n" + URL + "deleted.keep = 2 years\n";
        var node = "# für später\ncairn { state = \"/s\", slot = 0\nvolume { meta = \"/m\", data = \"/d\" } }\n";
        var file = dir.resolve("saved.conf");
        var expected = NodeConfig.load(Files.writeString(file, node));
        for (var end : List.of("\n", "\r\n", "\r")) {
            Files.writeString(file, policy.replace("\n", end), charset);
            assertThat(Policy.parse(ConfigText.read(file))).isEqualTo(Policy.parse(policy));
            assertThat(NodeConfig.load(Files.writeString(file, node.replace("\n", end), charset))).isEqualTo(expected);
        }
    }

    @Test
    void the_encoding_of_a_value_is_not_guessed() throws IOException {
        var file = Files.writeString(dir.resolve("node.conf"), "cairn.state = \"/büro\"", ISO_8859_1);
        assertThatThrownBy(() -> NodeConfig.load(file)).hasMessageContainingAll(file.toString(), "save the file as UTF-8");
    }
}
