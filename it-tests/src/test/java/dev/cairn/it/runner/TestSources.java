package dev.cairn.it.runner;

import java.util.ArrayDeque;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// Finds the files that a job's tests name, directly or through fixtures and scripts. It does no I/O.
final class TestSources {
    private static final Pattern CLASS_FILE = Pattern.compile("[^/]+/src/(?:main|test)/java/(.*)\\.java");
    static final Pattern COMMENT = Pattern.compile("(?m)^\\s*(//|#).*");
    private static final Pattern WORD = Pattern.compile("\\w+");
    private static final Pattern FILE_NAME = Pattern.compile("[\\w@-]+(\\.[\\w-]+)*");
    /// Python's imports name other scripts without their endings, and so does a shell's loop over its parts.
    private static final Pattern LINE_WITH_STEMS = Pattern.compile("(?m)^\\s*(import|from|for) .*");

    private final Map<String, String> tree;
    private final Map<String, List<String>> filesByName;
    private final Map<String, Set<String>> namedFiles = new HashMap<>();

    /// @param tree       has the text of each file that [#isSearched], and at least the path of every other file
    /// @param otherPaths files that tests may still name, although they are deleted
    TestSources(Map<String, String> tree, Collection<String> otherPaths) {
        this.tree = tree;
        filesByName = Stream.concat(tree.keySet().stream(), otherPaths.stream()).distinct()
                .collect(Collectors.groupingBy(TestSources::name));
    }

    /// Whether the file is a source of the tests, and so can name further files that a test uses.
    static boolean isSearched(String path) {
        return path.matches("[^/]+/(src/test|bench)/.*\\.(java|sh|py)");
    }

    /// Returns a checksum of each job's tests with their fixtures and scripts, by the job's name. The linter reads all of those.
    Map<String, String> fingerprints(List<Job> jobs) {
        return jobs.stream().collect(Collectors.toMap(Job::name, job -> {
            Set<String> files = job.equals(Job.LINT) ? tree.keySet() : filesUsedBy(job);
            return Integer.toHexString(files.stream().filter(TestSources::isSearched).sorted().map(tree::get).toList().hashCode());
        }));
    }

    static String simpleName(String className) {
        return className.substring(className.lastIndexOf('.') + 1);
    }

    static Stream<String> classesOf(Job job) {
        return job.selectors().stream().map(selector -> selector.split("#")[0]);
    }

    Set<String> filesUsedBy(Job job) {
        Set<String> used = new HashSet<>();
        var open = new ArrayDeque<String>();
        classesOf(job).forEach(name -> filesCalled(simpleName(name) + ".java").stream()
                .filter(path -> className(path).equals(Optional.of(name))).forEach(open::add));
        while (!open.isEmpty()) {
            String path = open.remove();
            if (used.add(path) && isSearched(path)) {
                open.addAll(namedFiles.computeIfAbsent(path, this::filesNamedIn));
            }
        }
        return used;
    }

    private Set<String> filesNamedIn(String path) {
        String code = COMMENT.matcher(tree.getOrDefault(path, "")).replaceAll("");
        Set<String> named = new TreeSet<>();
        // Files such as `cairn` and `test` have names that every test contains, so only a name with an ending counts.
        found(FILE_NAME, code).filter(name -> name.contains(".")).forEach(name -> named.addAll(filesCalled(name)));
        if (path.endsWith(".java")) {
            found(WORD, code).flatMap(word -> filesCalled(word + ".java").stream()).filter(other -> canSee(path, code, other))
                    .forEach(named::add);
        } else {
            String ending = path.substring(path.lastIndexOf('.'));
            found(LINE_WITH_STEMS, code).flatMap(line -> found(FILE_NAME, line)).forEach(stem -> named.addAll(filesCalled(stem + ending)));
        }
        return named;
    }

    /// Several packages have a class `History` or `World`.
    private static boolean canSee(String path, String code, String other) {
        String ownPackage = className(path).orElse("").replaceFirst("[^.]*$", "");
        return className(other).filter(name -> name.replaceFirst("[^.]*$", "").equals(ownPackage) || code.contains(name)).isPresent();
    }

    private List<String> filesCalled(String name) {
        return filesByName.getOrDefault(name, List.of());
    }

    private static Stream<String> found(Pattern pattern, String text) {
        return pattern.matcher(text).results().map(MatchResult::group).distinct();
    }

    static Optional<String> className(String path) {
        var file = CLASS_FILE.matcher(path);
        return file.matches() ? Optional.of(file.group(1).replace('/', '.')) : Optional.empty();
    }

    static String name(String path) {
        return path.substring(path.lastIndexOf('/') + 1);
    }
}
