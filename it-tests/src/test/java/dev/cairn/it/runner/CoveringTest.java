package dev.cairn.it.runner;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Map.entry;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class CoveringTest {
    private static final String IT = "it-tests/src/test/java/it/";
    private static final String SCRIPTS = "it-tests/src/test/resources/";
    private static final String MAIN = "trees/src/main/java/dev/cairn/trees/";
    private static final String TABLE = """
            # A comment: it is no entry.
            *: ProseTest
            docs/*: ProseTest
            trees.copy
                deploy/*:
                Far*
            trees.walk: trees
            """;
    private static final Map<String, String> TREE = Map.ofEntries(
            entry(IT + "FarTest.java", "/// Unlike [NearTest], see one.md.\n new Site();"),
            entry(IT + "Site.java", "run(\"dir/site.sh\");"),
            entry(IT + "NearTest.java", "import dev.cairn.trees.walk.Walk; read(\"docs/one.md\"); new Walk();"),
            entry(IT + "ProseTest.java", ""),
            entry(IT + "other/Site.java", ""),
            entry(SCRIPTS + "site.sh", "for part in far-hosts; do . $part.sh; done; python3 load.py two.md"),
            entry(SCRIPTS + "far-hosts.sh", ""),
            entry(SCRIPTS + "load.py", "from client import ask"),
            entry(SCRIPTS + "client.py", ""),
            entry("trees/src/test/java/dev/cairn/trees/odd/OddTest.java", "new Odd();"));
    private static final List<Job> JOBS = List.of(job("it-tests", "far", "it.FarTest#one"), job("it-tests", "near", "it.NearTest"),
            job("it-tests", "prose", "it.ProseTest"), job("trees", "units", "dev.cairn.trees.odd.OddTest"), Job.LINT);

    private static Job job(String module, String name, String selector) {
        return new Job(module, name, List.of(selector), Job.Part.WHOLE, List.of(), Job.Kind.ORDINARY);
    }

    private static Map<String, String> chosen(String... changed) {
        return new Covering(TABLE, TREE, List.of(changed)).choose(JOBS);
    }

    @Test
    void a_job_covers_what_its_tests_use_through_fixtures_and_scripts_but_not_through_comments() {
        assertThat(chosen(IT + "NearTest.java")).containsOnlyKeys("near", "prose", "lint");
        for (String path : List.of(IT + "Site.java", SCRIPTS + "far-hosts.sh", SCRIPTS + "client.py")) {
            assertThat(chosen(path)).as(path).containsOnlyKeys("far", "prose", "lint");
        }
        assertThat(chosen("docs/one.md")).containsOnlyKeys("near", "prose").containsEntry("near", "uses one.md");
        assertThat(chosen("docs/two.md", "docs/three.md")).containsOnlyKeys("far", "prose");
        assertThat(chosen(IT + "DeletedTest.java")).containsOnlyKeys("prose", "lint");
    }

    @Test
    void an_edit_of_a_script_changes_the_fingerprints_of_the_jobs_that_use_it() {
        var edited = new HashMap<>(TREE);
        edited.put(SCRIPTS + "client.py", "def ask(): pass");
        var before = new TestSources(TREE, List.of()).fingerprints(JOBS);
        var after = new TestSources(edited, List.of()).fingerprints(JOBS);
        assertThat(before.keySet()).filteredOn(job -> !before.get(job).equals(after.get(job))).containsExactlyInAnyOrder("far", "lint");
    }

    @Test
    void main_code_chooses_its_module_the_tests_that_name_it_and_those_of_the_table() {
        assertThat(chosen(MAIN + "walk/Walk.java")).containsOnlyKeys("units", "near", "prose", "lint");
        assertThat(chosen(MAIN + "copy/Walk.java")).containsOnlyKeys("units", "far", "prose", "lint")
                .containsEntry("units", "tests the module of Walk.java").containsEntry("far", ".ci/covering lists it for Walk.java");
        assertThat(chosen("deploy/install")).containsOnlyKeys("far", "prose", "lint");
    }

    @Test
    void a_file_that_no_rule_knows_chooses_everything() {
        for (String path : List.of("mvnw", MAIN + "odd/Odd.java", IT + "other/Site.java")) {
            assertThat(chosen("docs/three.md", path)).hasSameSizeAs(JOBS).containsEntry("far", "no rule knows " + path);
        }
        assertThatThrownBy(() -> new Covering("trees FarTest", TREE, List.of())).hasMessageContaining("'trees FarTest'");
    }

    @Test
    void the_table_fits_the_packages_and_the_jobs() throws Exception {
        Path root = Path.of("..");
        var tree = Change.tree(root);
        var covering = new Covering(Files.readString(root.resolve(Covering.TABLE)), tree, List.of());
        var jobs = new ArrayList<>(Plan.of(TestClass.findIn(root, "it-tests"), Options.parse("all")));
        // This JVM cannot load the tests of the other modules, so each of their classes stands for its job.
        tree.keySet().stream().filter(path -> path.endsWith("Test.java") && !path.startsWith("it-tests/")).map(path -> path.split("[/.]"))
                .forEach(parts -> jobs.add(job(parts[0], parts[0], parts[parts.length - 2])));
        assertThat(tree.keySet()).filteredOn(path -> path.contains("/src/main/java/")).isNotEmpty()
                .filteredOn(path -> !covering.hasOwnEntry(path)).as("classes whose package .ci/covering lacks").isEmpty();
        assertThat(covering.table.stream().flatMap(one -> one.sources().stream()))
                .filteredOn(source -> tree.keySet().stream().noneMatch(path -> Covering.matches(source, path)))
                .as("sources in .ci/covering that match no file").isEmpty();
        assertThat(covering.table.stream().flatMap(one -> one.tests().stream()))
                .filteredOn(pattern -> jobs.stream().noneMatch(job -> Covering.matches(pattern, job)))
                .as("tests in .ci/covering that match no job").isEmpty();
        var selective = covering.table.stream().filter(one -> !one.tests().contains("*")).toList();
        assertThat(jobs).filteredOn(job -> job.module().equals("it-tests") && selective.stream().noneMatch(one -> one.chooses(job)))
                .map(Job::name).as("jobs that .ci/covering lacks").isEmpty();
    }

    @Test
    void a_change_is_all_that_main_lacks_or_else_the_last_commit(@TempDir Path root) throws Exception {
        shell(root, "git init -qb main; commit first; commit last");
        assertThat(Change.of(root, "").files()).containsExactly("last");
        shell(root, "git branch work; commit later; git checkout -q work; commit own; git mv first moved; touch 'new one'");
        assertThat(Change.of(root, "").files()).containsExactly("first", "moved", "new one", "own");
        assertThat(Change.of(root, "HEAD").files()).containsExactly("first", "moved", "new one");
        assertThatThrownBy(() -> Change.of(root, "mian")).hasMessageContaining("mian is none");
        assertThat(Options.parse("--covering", "all").covering()).contains("");
        assertThat(Options.parse("all", "--covering", "HEAD~2", "--list").covering()).contains("HEAD~2");
    }

    private static void shell(Path dir, String script) throws Exception {
        String commit = "commit() { echo $1 >$1; git add $1; git -c user.name=a -c user.email=a@example.org commit -qm $1; }; ";
        var shell = new ProcessBuilder("sh", "-ec", commit + script).directory(dir.toFile()).redirectErrorStream(true);
        // Under a hook of git, these variables would lead to the project's own repository.
        shell.environment().keySet().removeIf(name -> name.startsWith("GIT_"));
        shell.environment().put("GIT_CONFIG_GLOBAL", "/dev/null");
        Process process = shell.start();
        String said = new String(process.getInputStream().readAllBytes(), UTF_8);
        assertThat(process.waitFor()).as(said).isZero();
    }
}
