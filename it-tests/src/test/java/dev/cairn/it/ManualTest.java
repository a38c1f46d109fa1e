package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class ManualTest {
    private static final Path ROOT = Path.of("..").toAbsolutePath().normalize();
    private static final Pattern LINK = Pattern.compile("]\\((?!https?:)([^)#]*)(?:#([^)]*))?\\)");

    @Test
    void every_link_of_the_docs_leads_to_its_page_and_heading() throws IOException {
        List<Path> pages = new ArrayList<>(Stream.of("README.md", "CONTRIBUTING.md", "deploy/README.md").map(ROOT::resolve).toList());
        try (Stream<Path> docs = Files.walk(ROOT.resolve("docs"))) {
            docs.filter(path -> path.toString().endsWith(".md")).forEach(pages::add);
        }
        List<String> broken = new ArrayList<>();
        for (Path page : pages) {
            for (MatchResult link : LINK.matcher(Files.readString(page)).results().toList()) {
                Path target = link.group(1).isEmpty() ? page : page.resolveSibling(link.group(1));
                if (!Files.exists(target) || (link.group(2) != null && !anchors(target).contains(link.group(2)))) {
                    broken.add(ROOT.relativize(page) + ": " + link.group());
                }
            }
        }
        assertThat(broken).isEmpty();
    }

    @Test
    void every_page_that_the_code_names_exists() throws IOException {
        assertThat(found(Pattern.compile("\\b(docs/[\\w/-]+\\.md)"), "[^/]+/src/main/.*\\.(java|proto)|deploy/.*")).isNotEmpty()
                .allSatisfy(page -> assertThat(ROOT.resolve(page)).exists());
    }

    @Test
    void every_page_is_one_step_from_its_table_of_contents() throws IOException {
        try (Stream<Path> docs = Files.walk(ROOT.resolve("docs"))) {
            for (Path page : docs.filter(path -> path.toString().endsWith(".md") && !path.endsWith("README.md")).toList()) {
                Path home = page.getParent().endsWith("design") ? page.getParent() : ROOT;
                assertThat(Files.readString(home.resolve("README.md"))).contains("](" + home.relativize(page) + ")");
            }
        }
    }

    @Test
    void at_most_ten_pages_lead_to_a_production_site_and_each_ends_with_the_next() throws IOException {
        List<Path> steps = Pattern.compile("(?m)^\\d+\\. \\[[^]]+]\\(([^)]+)\\)").matcher(Files.readString(ROOT.resolve("README.md")))
                .results().map(step -> ROOT.resolve(step.group(1))).toList();
        assertThat(steps).hasSizeBetween(2, 10).endsWith(ROOT.resolve("docs/getting-started/production.md"));
        for (int step = 1; step < steps.size(); step++) {
            Path page = steps.get(step - 1);
            assertThat(Files.readAllLines(page).getLast()).as("the last line of %s", page)
                    .startsWith("Next: ").contains("](" + page.getParent().relativize(steps.get(step)) + ")");
        }
    }

    @Test
    void a_test_runs_every_command_of_the_recovery_page() throws IOException {
        var taken = found(Pattern.compile("RecoveryPage\\.\\w+\\((?:\\w+, )?\"(cairn [^\"]+)\""), "it-tests/.*Test\\.java");
        assertThat(taken).isNotEmpty().hasSameElementsAs(RecoveryPage.lines());
    }

    /// The first group of each match, in the modules' sources and in `deploy`.
    private static List<String> found(Pattern pattern, String paths) throws IOException {
        List<String> found = new ArrayList<>();
        try (Stream<Path> top = Files.list(ROOT)) {
            for (Path dir : top.map(path -> path.endsWith("deploy") ? path : path.resolve("src")).filter(Files::isDirectory).toList()) {
                try (Stream<Path> files = Files.walk(dir).filter(Files::isRegularFile)) {
                    for (Path file : files.filter(path -> ROOT.relativize(path).toString().matches(paths)).toList()) {
                        pattern.matcher(Files.readString(file)).results().forEach(match -> found.add(match.group(1)));
                    }
                }
            }
        }
        return found;
    }

    private static List<String> anchors(Path page) throws IOException {
        return Files.readAllLines(page).stream().filter(line -> line.startsWith("#"))
                .map(line -> line.toLowerCase(Locale.ROOT).replaceAll("[^\\w -]", "").strip().replace(' ', '-')).toList();
    }
}
