package dev.cairn.node.cli;

import dev.cairn.linux.FileNames;
import dev.cairn.linux.ShortPath;
import dev.cairn.node.config.Advice;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.config.ThisUser;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.stream.Stream;

/// What a command sees of the world, so that a test can give it another one.
///
/// @param variables environment variables
/// @param cwd       what relative paths mean
public record Environment(PrintStream out, PrintStream err, Map<String, String> variables, Path cwd, AdminChannel volume) {

    /// The converter of every path on a command line. Throws IllegalArgumentException.
    public Path parsePath(String text) {
        if (text.isEmpty()) {
            throw new IllegalArgumentException("the path is empty, as from an unset variable; write . for the current directory");
        }
        var path = FileNames.path(text);
        for (var at = absolute(path); at != null; at = at.getParent()) {
            if (at.endsWith("..")) {
                throw new IllegalArgumentException(text + ": what stands before .. is no directory that you can reach; write the path without ..");
            }
        }
        // A Path forgets the slash that makes the kernel follow a link.
        return text.endsWith("/") && linkedDirectory(absolute(path)).isPresent() ? path.resolve(".") : path;
    }

    /// Unlike lstat, readlink does not wait at a mount point whose node is silent.
    private static Optional<Path> linkedDirectory(Path link) {
        try {
            Files.readSymbolicLink(link);
            return Optional.of(link.resolve(".").toRealPath());
        } catch (IOException _) {
            return Optional.empty();
        }
    }

    /// Names the same file as the kernel would. Links stay, unless `..` or a final `.` follows them. A `..` that leads nowhere stays too.
    public Path absolute(Path path) {
        var whole = cwd.resolve(path);
        var at = whole.getRoot();
        for (var name : whole) {
            at = switch (name.toString()) {
                case "." -> at;
                case ".." -> parent(at).orElse(at.resolve(name));
                default -> at.resolve(name);
            };
        }
        return whole.endsWith(".") && !cwd.startsWith(at) ? linkedDirectory(at).orElse(at) : at;
    }

    private Optional<Path> parent(Path dir) {
        // The working directory has no link in its path, and may lie in a mount that does not answer.
        if (cwd.startsWith(dir)) return Optional.of(dir.resolve("..").normalize());
        try (var near = new ShortPath(dir)) {
            if (!Files.isDirectory(near.path())) return Optional.empty();
            return Optional.of((Files.isSymbolicLink(near.path()) ? dir.toRealPath() : dir).resolve("..").normalize());
        } catch (IOException _) {
            return Optional.empty();
        }
    }

    public boolean debug() {
        var value = variables.get("CAIRN_DEBUG");
        return value != null && !value.isEmpty() && !value.equals("0");
    }

    /// Advice that names this program as the user's shell finds it, and knows no paths yet.
    public Advice advice() {
        return new Advice(program(), Map.of());
    }

    private String program() {
        var launcher = System.getProperty("cairn.launcher");
        if (launcher == null || isOnPath(Path.of(launcher))) {
            return "cairn";
        }
        var path = Path.of(launcher);
        return cwd.equals(path.getParent()) ? "./" + Advice.quote(path.getFileName()) : Advice.quote(path);
    }

    private boolean isOnPath(Path launcher) {
        var found = Stream.of(variables.getOrDefault("PATH", "").split(":"))
                .map(dir -> Path.of(dir, "cairn")).filter(Files::isExecutable).findFirst();
        try {
            return found.isPresent() && Files.isSameFile(found.get(), launcher);
        } catch (IOException _) {
            return false;    // the full path is always right
        }
    }

    /// Where the nodes that `cairn mount` starts for a volume keep their state, each in a directory of its own.
    public Path volumeState(String fsid) {
        return ThisUser.isRoot() ? Path.of("/var/lib/cairn", fsid) : defaultState().resolve(fsid);
    }

    /// The first release ran one slot on a machine, with its state in the volume's directory itself.
    public Path slotState(String fsid, int slot) {
        var first = new StateDirectory(volumeState(fsid));
        return first.exists() && NodeConfig.load(first.config()).slot().equals(OptionalInt.of(slot)) ? first.dir() : first.dir().resolve("slot-" + slot);
    }

    /// Where a user's volume lives when nobody said so.
    public Path defaultState() {
        var data = variables.get("XDG_DATA_HOME");
        if (data != null && data.startsWith("/")) return Path.of(data, "cairn");
        var home = variables.getOrDefault("HOME", System.getProperty("user.home"));
        return Path.of(home, ".local", "share", "cairn");
    }
}
