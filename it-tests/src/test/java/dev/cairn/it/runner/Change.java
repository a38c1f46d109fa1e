package dev.cairn.it.runner;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.nio.file.FileVisitResult;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.SimpleFileVisitor;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Stream;

/// The files in which a working tree differs from an earlier commit, as git sees them. New files count, and a rename counts for both names.
///
/// @param since names that commit for a person
record Change(String since, SortedSet<String> files) {
    /// @param revision if it is empty, the change is all that main lacks, or else the last commit
    static Change of(Path root, String revision) throws IOException, InterruptedException {
        if (!revision.isEmpty()) {
            return since(root, revision).orElseThrow(() -> new IllegalArgumentException(
                    "--covering needs a revision that git knows, as in --covering HEAD~3, and " + revision + " is none;"
                    + " write the names of jobs before --covering"));
        }
        for (String base : List.of("main", "origin/main", "HEAD")) {
            Optional<Change> change = since(root, base);
            if (change.isPresent()) {
                return change.get().files().isEmpty() ? of(root, "HEAD~1") : change.get();
            }
        }
        throw new IllegalArgumentException("--covering needs git's history: run it in a clone");
    }

    /// Returns the names of the jobs that cover this change, each with the reason.
    Map<String, String> coveringJobs(Path root, List<Job> plan) throws IOException {
        return new Covering(Files.readString(root.resolve(Covering.TABLE)), tree(root), files).choose(plan);
    }

    /// What the revision has gained after this branch left it is no part of the change.
    private static Optional<Change> since(Path root, String revision) throws IOException, InterruptedException {
        Optional<String> fork = git(root, "merge-base", revision, "HEAD");
        if (fork.isEmpty()) {
            return Optional.empty();
        }
        var files = new TreeSet<>(paths(root, "diff", "-z", "--name-only", "--no-renames", fork.get().strip(), "--"));
        files.addAll(paths(root, "ls-files", "-z", "--others", "--exclude-standard"));
        return Optional.of(new Change(revision, files));
    }

    /// Returns the tree's files by their paths. Only those that [TestSources#isSearched] come with their text.
    static Map<String, String> tree(Path root) throws IOException {
        Map<String, String> tree = new TreeMap<>();
        Files.walkFileTree(root, new SimpleFileVisitor<>() {
            @Override
            public FileVisitResult preVisitDirectory(Path dir, BasicFileAttributes attributes) {
                boolean hasSources = root.relativize(dir).toString().matches("|\\.ci|(docs|deploy|[^/]+/(src|bench))(/.*)?");
                return hasSources || Files.exists(dir.resolve("pom.xml")) ? FileVisitResult.CONTINUE : FileVisitResult.SKIP_SUBTREE;
            }

            @Override
            public FileVisitResult visitFile(Path file, BasicFileAttributes attributes) throws IOException {
                String path = root.relativize(file).toString();
                tree.put(path, TestSources.isSearched(path) ? Files.readString(file, ISO_8859_1) : "");
                return FileVisitResult.CONTINUE;
            }
        });
        return tree;
    }

    private static List<String> paths(Path root, String... arguments) throws IOException, InterruptedException {
        String listed = git(root, arguments).orElseThrow(() -> new IOException("git " + String.join(" ", arguments) + " has failed"));
        return Stream.of(listed.split("\0")).filter(path -> !path.isEmpty()).toList();
    }

    private static Optional<String> git(Path root, String... arguments) throws IOException, InterruptedException {
        List<String> command = new ArrayList<>(List.of("git", "-C", root.toString()));
        command.addAll(List.of(arguments));
        Process git = new ProcessBuilder(command).redirectError(ProcessBuilder.Redirect.DISCARD).start();
        String out = new String(git.getInputStream().readAllBytes(), UTF_8);
        return git.waitFor() == 0 ? Optional.of(out) : Optional.empty();
    }
}
