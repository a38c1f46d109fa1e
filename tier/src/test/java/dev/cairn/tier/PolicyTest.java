package dev.cairn.tier;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.tier.store.Bucket;
import dev.cairn.tier.store.HistoryPolicy;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.text.Normalizer;
import java.time.Duration;
import java.util.List;
import java.util.function.Function;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class PolicyTest {
    private static final Bucket BUCKET = Bucket.of("s3://archive/v", "http://127.0.0.1:9000", "eu-central-1", "", "");

    @Test
    void the_line_of_the_s3_guide_adds_unfinished_uploads_to_the_exceptions() {
        var copy = Policy.parse(Policy.text(7, BUCKET) + "copy.except = [\"*.iso\"]\ncopy.except += \".sgwtmp\"\n").copy();
        assertThat(List.of("s3/b/.sgwtmp/multipart/1", "s3/b/a.iso", "s3/b/object")).filteredOn(copy::coversPath).containsExactly("s3/b/object");
    }

    @Test
    void only_a_policy_that_asks_for_it_keeps_a_history() {
        var url = "bucket.url = \"s3://b\"\n";
        assertThat(Policy.parse(url).history()).isEqualTo(HistoryPolicy.NONE);
        assertThat(Policy.parse(url + Policy.HISTORY_TEXT).history().keep()).hasDays(30);
        assertThat(Policy.parse(url + "history.keep = 90 days").keepDeleted()).hasDays(90);
        assertThat(Policy.parse(url + "history.keep = 90 days, deleted.keep = 30 days").keepDeleted()).hasDays(30);
        assertThatThrownBy(() -> Policy.parse(url + "history { keep = 30, lock = compliance }", false)).hasMessageContaining("with a unit");
        assertThatThrownBy(() -> Policy.parse("bucket.url = /d, history { keep = 1 day, lock = governance }")).hasMessageContaining("S3");
    }

    @Test
    void the_text_of_a_new_tier_says_what_holds_without_it() {
        var policy = Policy.parse(Policy.text(7, BUCKET));
        assertThat(policy.bucket()).isEqualTo(BUCKET);
        assertThat(policy.index()).isEqualTo(7);
        assertThat(policy.copy().after()).isEqualTo(Duration.ofMinutes(1));
        assertThat(policy.release()).isEqualTo(new Policy.Releasing(null, 10, 1, false));
        assertThat(policy.keepDeleted()).isEqualTo(Duration.ofDays(30));
        var bare = Policy.parse("index = 7, bucket.url = \"s3://archive/v\"");
        assertThat(bare.copy()).isEqualTo(policy.copy());
        assertThat(bare.release()).isEqualTo(policy.release());
    }

    @Test
    void names_may_have_any_characters() {
        var odd = Bucket.of("s3://archive/a \"b\" ${c}\\", "", "us-east-1", "", "/root/my \"keys\"");
        assertThat(Policy.parse(Policy.text(7, odd)).bucket()).isEqualTo(odd);
    }

    private static Policy parse(String settings) {
        return Policy.parse("bucket.url = \"s3://archive\"\n" + settings);
    }

    private static boolean wants(String copy, String path, long size) {
        return parse("copy { " + copy + " }").copy().wants(path, size, 5);
    }

    @Test
    void a_selection_that_can_match_nothing_gets_a_warning(@TempDir Path root) throws IOException {
        Files.createSymbolicLink(root.resolve("link"), Files.createDirectory(root.resolve("home")));
        Function<String, List<String>> advice = copy -> PolicyAdvice.aboutSelection(parse("copy." + copy).copy(), root, List.of(Path.of("/mnt/a")));
        assertThat(advice.apply("only = [\"/\", \"./home/\", \"home/*/raw\", \"*.tif\", core, \"/{a,b}/c\"]")).isEmpty();
        assertThat(advice.apply("except = [\"\", \"home//a\", \"../home\", \"~/a\", \"/Home\", \"home/no/*\", \"/link\"]")).hasSize(7);
        assertThat(advice.apply("except = [\"/mnt/a/home/*\"]")).singleElement().asString().endsWith("mount point: write \"/home/*\"");
        assertThat(advice.apply("size-max = 0")).hasSize(1);
        for (var windows : List.of("home\\raw", "home\\\\Scans", "home\\new"))
            assertThat(advice.apply("only = [\"" + windows + "\"]")).singleElement().asString().endsWith("write / between names").hasLineCount(1);
    }

    @Test
    void a_pattern_means_a_name_or_a_path_and_all_below_it() {
        for (var path : new String[] {"scratch", "scratch/a/b", "home/scratch/a"}) assertThat(wants("except = [scratch]", path, 1)).as(path).isFalse();
        assertThat(wants("except = [\"/scratch\"]", "home/scratch/a", 1)).isTrue();
        assertThat(wants("except = [\"/scratch\"]", "scratch/a", 1)).isFalse();
        assertThat(wants("except = [\"home/*/raw\"]", "home/x/raw/a", 1)).isFalse();
        assertThat(wants("except = [\"home/*/raw\"]", "home/x/y/raw/a", 1)).isTrue();
        assertThat(wants("only = [\"*.tif\"], except = [\"old*\"]", "a/b.tif", 1)).isTrue();
        assertThat(wants("only = [\"*.tif\"], except = [\"old*\"]", "old-ones/b.tif", 1)).isFalse();
        assertThat(wants("only = [\"*.tif\"]", "a/b.txt", 1)).isFalse();
    }

    @Test
    void sizes_and_projects_choose_as_well() {
        assertThat(wants("size-min = 1K, size-max = 2K", "f", 1023)).isFalse();
        assertThat(wants("size-min = 1K, size-max = 2K", "f", 2048)).isTrue();
        assertThat(wants("size-min = 1K, size-max = 2K", "f", 2049)).isFalse();
        assertThat(wants("projects = [5, 6]", "f", 1)).isTrue();
        assertThat(wants("projects = [6]", "f", 1)).isFalse();
        assertThat(wants("", "f", 0)).as("there is nothing to copy").isFalse();
    }

    @Test
    void room_is_made_up_to_the_part_that_is_to_be_free() {
        var release = parse("release.keep-free = 20%").release();
        assertThat(release.wanted(1000, 150)).isEqualTo(50);
        assertThat(release.wanted(1000, 300)).isZero();
        assertThat(release.usedBefore(5000)).isNegative();
        assertThat(parse("release.after = 1 hour").release().usedBefore(5000)).isEqualTo(1400);
    }

    @Test
    void what_is_wrong_is_said() {
        assertThatThrownBy(() -> parse("coppy.after = 1")).hasMessageContaining("coppy");
        assertThatThrownBy(() -> parse("copy.affter = 1")).hasMessageContaining("copy.affter");
        assertThatThrownBy(() -> parse("copy.after = soon")).hasMessageContaining("copy.after");
        assertThatThrownBy(() -> parse("release.keep-free = 10")).hasMessageContaining("release.keep-free");
        assertThatThrownBy(() -> parse("copy.size-min = many")).hasMessageContaining("many");
    }

    @Test
    void an_exception_that_older_agents_read_more_narrowly_gets_a_warning(@TempDir Path root) throws IOException {
        Files.createDirectory(root.resolve("private"));
        Function<String, List<String>> advice = list -> PolicyAdvice.aboutSelection(parse("copy.except = " + list.replace('\'', '"')).copy(), root, List.of());
        assertThat(advice.apply("['**/private', '**/absent']")).singleElement().asString().contains("also leaves out \"/private\"");
        assertThat(advice.apply("['**/private', '/private']")).isEmpty();
        assertThat(advice.apply("['*/**/private']")).isEmpty();
    }

    @Test
    void a_pattern_that_hardly_means_what_it_says_gets_a_warning(@TempDir Path root) throws IOException {
        Files.createDirectory(root.resolve("a [1]"));
        Function<String, List<String>> advice = list -> PolicyAdvice.aboutSelection(parse("copy.except = " + list.replace('\'', '"')).copy(), root, List.of());
        assertThat(advice.apply("['Scans [private]', '{old}', '*.tmp' '*.bak', '*.tmp, *.bak', '*.a''*.b']")).hasSize(5);
        assertThat(advice.apply("['*.[ch]', '[0-9][0-9]', '{*.a,*.b}', 'My Files', 'Copy of *']")).isEmpty();
        var advised = advice.apply("['/a [1]']").getFirst().replaceFirst(".*write ", "");
        assertThat(wants("except = [" + advised + "]", "a [1]/f", 1)).isFalse();
        assertThat(advice.apply("[" + advised + "]")).isEmpty();
    }

    @Test
    void a_line_of_the_new_policy_does_not_silently_undo_the_operators() {
        var fresh = Policy.text(7, BUCKET, true);
        var text = fresh.replace("after = never", "after = never\ncopies = 2");
        assertThat(PolicyAdvice.aboutRepeats(text, Policy.parse(text))).singleElement().asString().startsWith("release.copies is 2 in line");
        text = fresh + "release.after = 0\nrelease.after = never\nrelease.copies = 2\n";
        assertThat(PolicyAdvice.aboutRepeats(text, Policy.parse(text))).isEmpty();
    }

    @Test
    void a_pattern_matches_however_its_accents_are_composed(@TempDir Path root) throws IOException {
        var forms = List.of("Büro", Normalizer.normalize("Büro", Normalizer.Form.NFD));
        for (var name : forms) {
            var dir = Files.createDirectory(root.resolve(name));
            for (var written : forms) {
                assertThat(wants("only = [\"/" + written + "\"]", name + "/f", 1)).isTrue();
                assertThat(wants("except = [\"" + written + "*\"]", "d/" + name + ".odt", 1)).isFalse();
                assertThat(wants("only = [\"" + written + "\"]", "Buro", 1)).isFalse();
                assertThat(PolicyAdvice.aboutSelection(parse("copy.only = [\"/" + written + "\"]").copy(), root, List.of())).isEmpty();
            }
            Files.delete(dir);
        }
    }

    @Test
    void a_policy_that_can_keep_no_point_gets_a_warning() {
        for (var history : List.of("keep = 30 days, point-every = 1 month", "keep = 1 day", "point-every = 1 day")) {
            assertThat(PolicyAdvice.aboutPoints(parse("history { " + history + " }")).orElseThrow()).contains("no restore points", "point-every");
        }
        for (var history : List.of("keep = 30 days", "keep = 1 day, point-every = never", "keep = 0")) {
            assertThat(PolicyAdvice.aboutPoints(parse("history { " + history + " }"))).isEmpty();
        }
    }
}
