package dev.cairn.it.runner;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/// The cgroup that counts the CPU time of one job. Nodes leave their parent and its session, so no process could count them.
record CpuAccount(Path cgroup) {
    /// @return empty where this user may not make a cgroup of version 2
    static Optional<CpuAccount> open(String name) throws IOException {
        Optional<String> own = Files.readAllLines(Path.of("/proc/self/cgroup")).stream().filter(line -> line.startsWith("0::")).findFirst();
        Optional<Path> parent = Files.readAllLines(Path.of("/proc/self/mounts")).stream().map(line -> line.split(" "))
                .filter(fields -> fields[2].equals("cgroup2")).findFirst()
                .flatMap(fields -> own.map(line -> Path.of(fields[1], line.substring("0::".length()))))
                .filter(directory -> Files.isWritable(directory) && Files.isWritable(directory.resolve("cgroup.procs")));
        return parent.isEmpty() ? Optional.empty() : Optional.of(new CpuAccount(Files.createDirectory(parent.get().resolve(name))));
    }

    /// The words before a command that is to run in this cgroup.
    List<String> launcher() {
        return List.of("sh", "-ec", "echo $$ >\"$0/cgroup.procs\"; exec \"$@\"", cgroup.toString());
    }

    /// Returns the time that the job has used. A cgroup stays for as long as a process of the job does, such as one in a dead mount.
    Duration close() throws IOException {
        long micros = Files.readAllLines(cgroup.resolve("cpu.stat")).stream().filter(line -> line.startsWith("usage_usec "))
                .mapToLong(line -> Long.parseLong(line.substring("usage_usec ".length()))).sum();
        if (Files.readAllLines(cgroup.resolve("cgroup.events")).contains("populated 0")) {
            try (Stream<Path> below = Files.walk(cgroup)) {
                for (Path directory : below.filter(Files::isDirectory).sorted(Comparator.reverseOrder()).toList()) {
                    Files.delete(directory);
                }
            }
        }
        return Duration.of(micros, ChronoUnit.MICROS);
    }
}
