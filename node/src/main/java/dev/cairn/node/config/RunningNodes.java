package dev.cairn.node.config;

import dev.cairn.linux.FileNames;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;

/// The nodes of this user on this machine, so that `umount DIR` finds the one that serves a directory: a directory that
/// does not outlive the machine's uptime, with one symbolic link to the state directory for each node, named by its pid.
/// A link proves nothing; [StateDirectory#nodeAlive] does.
public record RunningNodes(Path dir) {
    private static final String MEMBERS = "members";

    public static RunningNodes of(Map<String, String> environment) {
        var runtime = environment.get("XDG_RUNTIME_DIR");
        if (ThisUser.isRoot()) return new RunningNodes(Path.of("/run/cairn"));
        if (runtime != null && runtime.startsWith("/")) return new RunningNodes(Path.of(runtime, "cairn"));
        return new RunningNodes(Path.of("/tmp", "cairn-" + ThisUser.uid()));
    }

    /// Machines of a cluster are listed apart. Commands of Cairn 0.2 read the configuration of every node that they find, and fail at theirs.
    public RunningNodes members() {
        return new RunningNodes(dir.resolve(MEMBERS));
    }

    public void register(long pid, Path state) throws IOException {
        if (dir.endsWith(MEMBERS)) new RunningNodes(dir.getParent()).create();
        create();
        var link = dir.resolve(Long.toString(pid));
        // Of an earlier process with this pid, or with this state: only one lives, and who was killed has left its link.
        try (var links = Files.newDirectoryStream(dir)) {
            for (var old : links)
                try {
                    if (old.equals(link) || Files.isSymbolicLink(old) && Files.readSymbolicLink(old).equals(state)) Files.deleteIfExists(old);
                } catch (NoSuchFileException endedJustNow) {
                    // Somebody else has removed it.
                }
        }
        Files.createSymbolicLink(link, state);
    }

    private void create() throws IOException {
        if (!Files.isDirectory(dir, LinkOption.NOFOLLOW_LINKS))
            Files.createDirectories(dir, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
        // In /tmp anybody could have made it first.
        if (!ThisUser.owns(dir)) throw new IOException(dir + " belongs to another user: remove it or set XDG_RUNTIME_DIR");
    }

    /// Where an idle node keeps the record of its run. Empty if the directory is missing, or is another user's.
    public Optional<Path> runFile(StateDirectory state) {
        try {
            var name = UUID.nameUUIDFromBytes(FileNames.bytes(state.dir().toRealPath())) + ".run";
            return ThisUser.owns(dir) ? Optional.of(dir.resolve(name)) : Optional.empty();
        } catch (IOException _) {
            return Optional.empty();
        }
    }

    public void deregister(long pid) throws IOException {
        Files.deleteIfExists(dir.resolve(Long.toString(pid)));
    }

    /// State directories of nodes that live; links to others are removed.
    public List<StateDirectory> list(NodeInquiry inquiry) throws IOException {
        var links = links();
        return inquiry.ask(List.copyOf(links.keySet()), state -> Optional.ofNullable(isAlive(state, links.get(state)) ? state : null));
    }

    /// The nodes whose processes have been killed and are still there. No state directory is read.
    public List<StateDirectory> killed() throws IOException {
        return links().entrySet().stream().filter(link -> StateDirectory.isZombie(processOf(link.getValue()))).map(Map.Entry::getKey).toList();
    }

    private static Path processOf(Path link) {
        return Path.of("/proc").resolve(link.getFileName());
    }

    private static boolean isAlive(StateDirectory state, Path link) throws IOException {
        try {
            // A disk that fails must not pass for a node that has ended.
            Files.readAttributes(state.nodeLock(), BasicFileAttributes.class);
            if (state.nodeAlive()) return true;
        } catch (NoSuchFileException _) {
            // A node in another mount namespace has a state directory that this process may not see.
            if (!Files.isDirectory(state.dir()) && Files.exists(processOf(link))) return false;
        } catch (IOException | UncheckedIOException e) {
            if (Files.exists(processOf(link))) throw e;
        }
        Files.deleteIfExists(link);
        return false;
    }

    private Map<StateDirectory, Path> links() throws IOException {
        var found = new LinkedHashMap<StateDirectory, Path>();
        if (!Files.isDirectory(dir, LinkOption.NOFOLLOW_LINKS) || !ThisUser.owns(dir)) return found;
        try (var links = Files.newDirectoryStream(dir)) {
            for (var link : links) {
                try {
                    if (Files.isSymbolicLink(link)) found.put(new StateDirectory(Files.readSymbolicLink(link)), link);
                } catch (NoSuchFileException endedJustNow) {
                    // It has removed its link itself, or another command has.
                }
            }
        }
        if (!dir.endsWith(MEMBERS)) found.putAll(members().links());
        return found;
    }
}
