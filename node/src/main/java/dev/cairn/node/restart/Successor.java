package dev.cairn.node.restart;

import dev.cairn.linux.ChildProcess;
import dev.cairn.linux.ProcessCalls;
import dev.cairn.node.config.StateDirectory;
import java.io.File;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// The program that is installed where this node came from, and the environment in which it runs after a restart.
public record Successor(List<String> program, Map<String, String> environment, StateDirectory state) {
    public static final String MAIN_CLASS = "dev.cairn.node.Main";
    public static final String CHECK = "--check-handover";
    public static final String RESUME = "--resume";
    public static final String AGREED = "this version can take over";
    private static final Duration CHECKED_WITHIN = Duration.ofSeconds(60);

    /// @param mountPoints nothing below them answers until the successor serves, so its start must not look there
    static Successor installed(StateDirectory state, List<Path> mountPoints, Optional<String> heap) throws IOException {
        Predicate<String> paused = path -> mountPoints.stream().anyMatch(Path.of(path)::startsWith);
        var home = System.getProperty("java.home");
        var launcher = System.getProperty("cairn.launcher");
        var environment = new HashMap<>(System.getenv());
        heap.ifPresent(size -> environment.put(StateDirectory.HEAP_VARIABLE, size));
        environment.keySet().removeAll(List.of("PWD", "OLDPWD"));
        for (var search : List.of("PATH", "LD_LIBRARY_PATH")) {
            environment.computeIfPresent(search, (_, dirs) ->
                    Stream.of(dirs.split(":")).filter(paused.negate()).collect(Collectors.joining(":")));
        }
        environment.computeIfPresent("CAIRN_JAR", (_, jar) -> jar.isEmpty() ? null : Path.of(jar).toAbsolutePath().toString());
        if (launcher == null) {
            var java = new ArrayList<>(List.of(home + "/bin/java"));
            java.addAll(ManagementFactory.getRuntimeMXBean().getInputArguments());
            heap.ifPresent(size -> java.addAll(List.of(("-Xmx" + size).split("\\s+"))));
            java.addAll(List.of("-cp", Stream.of(System.getProperty("java.class.path").split(":"))
                    .map(entry -> Path.of(entry).toAbsolutePath().toString()).collect(Collectors.joining(":")), MAIN_CLASS));
            return new Successor(java, environment, state);
        }
        // The launcher has exported its own choice. An upgrade may have brought another runtime, or removed this one.
        if (Path.of(home).startsWith(Path.of(launcher).getParent()) || !Files.isExecutable(Path.of(home, "bin", "java"))) {
            environment.remove("CAIRN_JAVA");
        }
        for (var file : List.of(launcher, environment.getOrDefault("CAIRN_JAR", launcher), home)) {
            if (paused.test(file) || paused.test(new File(file).getCanonicalPath())) {
                throw new IOException(file + " lies on the node's own mount; install it elsewhere");
            }
        }
        return new Successor(List.of(launcher), environment, state);
    }

    private List<String> command(String mode) {
        return Stream.concat(program.stream(), Stream.of("node-in-background", mode, state.dir().toString())).toList();
    }

    /// Runs the program beside this node, and throws unless it accepts the files of the [Handover].
    void check() throws IOException {
        var log = state.dir().resolve("restart.log");
        var inRoot = Stream.concat(Stream.of("/bin/sh", "-c", "cd / && exec \"$@\"", "cairn"), command(CHECK).stream()).toList();
        var result = ChildProcess.run(inRoot, environment, CHECKED_WITHIN);
        var said = result.output();
        state.store(log.getFileName().toString(), said);
        if (result.late()) {
            throw new IOException("the installed version has not started within %d s; %s".formatted(CHECKED_WITHIN.toSeconds(),
                    said.isBlank() ? "try again when the machine is less busy" : "see " + log));
        }
        if (result.code() != 0 || !said.contains(AGREED)) {
            var why = said.contains(CHECK) ? "it is older than 0.4"
                    : said.lines().filter(line -> !line.contains("Picked up ")).findFirst().orElse("exit code " + result.code());
            throw new IOException("the installed version cannot take over (%s); see %s".formatted(why.replaceFirst("^cairn: ", ""), log));
        }
        Files.delete(log);
    }

    /// Returns only by an exception.
    void execute(int connectionFd, List<Integer> lockFds) throws IOException {
        ProcessCalls.execute(command(RESUME), environment, fd -> fd == connectionFd || lockFds.contains(fd));
    }
}
