package dev.cairn.it.runner;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/// The cgroup that counts the CPU time of one job. Nodes leave their parent and its session, so no process could count them.
record CpuAccount(Path cgroup) {
    /// The number is the runner's process ID.
    private static final Pattern NAME = Pattern.compile("cairn-job-(\\d{1,9})\\..*");

    /// @return empty where this user may not make a cgroup of version 2
    static Optional<CpuAccount> open(String id) throws IOException {
        Optional<Path> parent = ownCgroup();
        String name = "cairn-job-%d.%s".formatted(ProcessHandle.current().pid(), id);
        return parent.isEmpty() ? Optional.empty() : Optional.of(new CpuAccount(Files.createDirectory(parent.get().resolve(name))));
    }

    /// Removes the empty cgroups of runners that have ended.
    static void removeAbandoned() throws IOException {
        Optional<Path> parent = ownCgroup();
        try (Stream<Path> siblings = parent.isEmpty() ? Stream.empty() : Files.list(parent.get())) {
            for (Path sibling : siblings.toList()) {
                Matcher name = NAME.matcher(sibling.getFileName().toString());
                if (name.matches() && ProcessHandle.of(Long.parseLong(name.group(1))).isEmpty()) {
                    removeIfEmpty(sibling);
                }
            }
        } catch (NoSuchFileException _) {
            // Another runner is removing them at this moment.
        }
    }

    private static Optional<Path> ownCgroup() throws IOException {
        Optional<String> own = Files.readAllLines(Path.of("/proc/self/cgroup")).stream().filter(line -> line.startsWith("0::")).findFirst();
        return Files.readAllLines(Path.of("/proc/self/mounts")).stream().map(line -> line.split(" "))
                .filter(fields -> fields[2].equals("cgroup2")).findFirst()
                .flatMap(fields -> own.map(line -> Path.of(fields[1], line.substring("0::".length()))))
                .filter(directory -> Files.isWritable(directory) && Files.isWritable(directory.resolve("cgroup.procs")));
    }

    /// The words before a command that is to run in this cgroup.
    List<String> launcher() {
        return List.of("sh", "-ec", "echo $$ >\"$0/cgroup.procs\"; exec \"$@\"", cgroup.toString());
    }

    /// Returns the time that the job has used. If a process of the job lingers, a later run removes the cgroup.
    Duration close() throws IOException {
        long micros = Files.readAllLines(cgroup.resolve("cpu.stat")).stream().filter(line -> line.startsWith("usage_usec "))
                .mapToLong(line -> Long.parseLong(line.substring("usage_usec ".length()))).sum();
        removeIfEmpty(cgroup);
        return Duration.of(micros, ChronoUnit.MICROS);
    }

    private static void removeIfEmpty(Path cgroup) throws IOException {
        if (Files.readAllLines(cgroup.resolve("cgroup.events")).contains("populated 0")) {
            try (Stream<Path> below = Files.walk(cgroup)) {
                for (Path directory : below.filter(Files::isDirectory).sorted(Comparator.reverseOrder()).toList()) {
                    Files.delete(directory);
                }
            }
        }
    }
}
