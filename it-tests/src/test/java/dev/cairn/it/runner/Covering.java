package dev.cairn.it.runner;

import static dev.cairn.it.runner.TestSources.className;
import static dev.cairn.it.runner.TestSources.classesOf;
import static dev.cairn.it.runner.TestSources.isSearched;
import static dev.cairn.it.runner.TestSources.name;

import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Stream;

/// Chooses the jobs that cover some changed files, and says why. It does no I/O. docs/design/testing.md has the rules.
///
/// A test's source shows which fixtures, scripts, pages and classes it uses. It does not show which code runs in the nodes that the test
/// starts, so a table says that.
final class Covering {
    static final String TABLE = ".ci/covering";

    /// An entry of the table, which explains the form.
    record Entry(List<String> sources, List<String> tests) {
        boolean chooses(Job job) {
            return tests.stream().anyMatch(pattern -> matches(pattern, job));
        }
    }

    final List<Entry> table;
    private final Map<String, String> tree;
    private final Collection<String> changed;
    private final TestSources sources;

    /// @param tree    has the text of each file that [TestSources#isSearched], and at least the path of every other file
    /// @param changed may include deleted files
    Covering(String table, Map<String, String> tree, Collection<String> changed) {
        String entries = TestSources.COMMENT.matcher(table).replaceAll("").strip();
        this.table = Stream.of(entries.split("\\n+(?=\\S)")).map(Covering::entry).toList();
        this.tree = tree;
        this.changed = changed;
        sources = new TestSources(tree, changed);
    }

    private static Entry entry(String text) {
        String[] sides = text.split(":");
        if (sides.length != 2 || sides[1].isBlank()) {
            throw new IllegalArgumentException("%s has the entry '%s': write it as SOURCES: TESTS".formatted(TABLE, text.strip()));
        }
        return new Entry(List.of(sides[0].strip().split("\\s+")), List.of(sides[1].strip().split("\\s+")));
    }

    /// Returns the names of the chosen jobs, each with the reason.
    ///
    /// @param all has every job, because a file is unknown only if no job uses it
    Map<String, String> choose(List<Job> all) {
        Map<String, String> reasons = new TreeMap<>();
        Set<String> usedByAny = new HashSet<>();
        for (Job job : all) {
            Set<String> used = sources.filesUsedBy(job);
            usedByAny.addAll(used);
            firstReason(job, used).ifPresent(reason -> reasons.put(job.name(), reason));
        }
        changed.stream().filter(path -> !isKnown(path, usedByAny)).findFirst()
                .ifPresent(path -> all.forEach(job -> reasons.putIfAbsent(job.name(), "no rule knows " + path)));
        return reasons;
    }

    private Optional<String> firstReason(Job job, Set<String> used) {
        if (job.equals(Job.LINT)) {
            return changed.stream().filter(path -> !path.endsWith(".md")).findFirst().map(path -> "may check " + path);
        }
        return changed.stream().filter(used::contains).findFirst().map(path -> "uses " + name(path))
                .or(() -> changed.stream().filter(path -> path.startsWith(job.module() + "/src/main/")).findFirst()
                        .map(path -> "tests the module of " + name(path)))
                .or(() -> changed.stream().filter(path -> isListedFor(path, job)).findFirst()
                        .map(path -> TABLE + " lists it for " + name(path)));
    }

    private boolean isListedFor(String path, Job job) {
        return table.stream().anyMatch(entry -> entry.sources.stream().anyMatch(source -> matches(source, path)) && entry.chooses(job));
    }

    /// A unit test that names a main class says nothing about the nodes that run that class, so only the table can know main code.
    private boolean isKnown(String path, Set<String> usedByAny) {
        boolean isDeletedTest = isSearched(path) && !tree.containsKey(path);
        return hasOwnEntry(path) || isDeletedTest || (usedByAny.contains(path) && !path.contains("/src/main/"));
    }

    /// A source that begins with a star is for the checks of the whole tree. Those would make every file look covered.
    boolean hasOwnEntry(String path) {
        return table.stream().flatMap(entry -> entry.sources.stream()).anyMatch(source -> !source.startsWith("*") && matches(source, path));
    }

    static boolean matches(String source, String path) {
        return Plan.matchesPattern(source, path) || packageOf(path).filter(name -> Plan.matchesPattern(source, name)).isPresent();
    }

    /// Returns the package of a main class, without `dev.cairn`.
    private static Optional<String> packageOf(String path) {
        return className(path).filter(_ -> path.contains("/src/main/")).map(name -> name.replaceAll("^dev\\.cairn\\.|\\.[^.]*$", ""));
    }

    /// Many modules have a unit test whose name begins with `Mount`, so a star stands only for classes of `it-tests`.
    static boolean matches(String pattern, Job job) {
        boolean isWholeSystem = job.module().equals("it-tests");
        return pattern.equals(job.module()) || Plan.matchesPattern(pattern, job.name()) || classesOf(job).map(TestSources::simpleName)
                .anyMatch(name -> isWholeSystem ? Plan.matchesPattern(pattern, name) : pattern.equals(name));
    }
}
