package dev.cairn.node.config;

import dev.cairn.linux.ProcFiles;
import dev.cairn.linux.TrustedPath;
import dev.cairn.proto.RunningNode;
import dev.cairn.quorum.journal.FileTree;
import dev.cairn.text.Json;
import dev.cairn.util.AtomicFile;
import dev.cairn.util.Poll;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLock;
import java.nio.channels.OverlappingFileLockException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Pattern;

/// What one node keeps between its starts, and how other processes find it while it runs.
/// docs/reference/configuration.md lists the files.
public record StateDirectory(Path dir) {
    public static final String HEAP_VARIABLE = "CAIRN_HEAP";
    private static final Pattern SERVICE = Pattern.compile("/etc/cairn/([\\w.-]+)\\.conf");
    private static final SecureRandom RANDOM = new SecureRandom();
    private static final HexFormat HEX = HexFormat.of();
    /// A monitor for each lock file, so that a disk that hangs holds up only those who look at its files.
    private static final Map<Path, Object> TURNS = new ConcurrentHashMap<>();

    /// A running node: where it is to be asked. `http` is host:port.
    public record Running(long pid, String http, String token) {}

    public Path config() {
        return dir.resolve("node.conf");
    }

    public Path log() {
        return dir.resolve("node.log");
    }

    public Path journal() {
        return dir.resolve("journal");
    }

    public Path scrubReport() {
        return dir.resolve("scrub.json");
    }

    public Path metaImage() {
        return dir.resolve("meta.img");
    }

    public Path dataImage() {
        return dir.resolve("data.img");
    }

    /// The volume's label, on a machine of a cluster.
    public Path label() {
        return dir.resolve("label");
    }

    /// Exists from a refused `cairn recover` until the directory has its volume, so that `cairn up` makes no empty one meanwhile.
    public Path pendingRecovery() {
        return dir.resolve("recovery-pending");
    }

    /// The one disk of a machine of a cluster that was given no device.
    public Path diskImage() {
        return dir.resolve("disk.img");
    }

    public Path nodeLock() {
        return dir.resolve("node.lock");
    }

    public Path runningFile() {
        return dir.resolve("running.json");
    }

    public Path restartLock() {
        return dir.resolve("restart.lock");
    }

    /// What the last restart has made of changed settings, a line for each.
    public Path restartNotes() {
        return dir.resolve("restart.notes");
    }

    /// Whether a node has ever been started here.
    public boolean hasRun() {
        return Files.exists(nodeLock());
    }

    /// Replaces a file durably, whole or not at all. Only the owner can read it.
    public void store(String name, String text) throws IOException {
        AtomicFile.store(dir.resolve(name), fresh -> Files.writeString(fresh, text));
    }

    /// Makes it, for its owner alone, when it does not exist. Refuses one that somebody else could have written or replaced.
    public void create() throws IOException {
        var ownerOnly = PosixFilePermissions.fromString("rwx------");
        if (!Files.isDirectory(dir)) {
            Files.createDirectories(dir.toAbsolutePath().getParent(), PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwxr-xr-x")));
            Files.createDirectories(dir, PosixFilePermissions.asFileAttribute(ownerOnly));
        }
        TrustedPath.requireWithEntries(dir, List.of("node.conf", "node.log", "journal", "token", "secret", "label", "member.json", "invitations.json",
                "heap", "unit", "devices"));
        // A directory that mkdir(1) has made for the node would show the journal to every user.
        try (var entries = Files.list(dir)) {
            if (entries.findAny().isEmpty() && ThisUser.owns(dir)) Files.setPosixFilePermissions(dir, ownerOnly);
        }
    }

    /// Replaces `node.conf`, whole or not at all.
    public void configure(NodeConfig config) throws IOException {
        ClientKey.requireReadOnlyMounts(config);
        FileTree.replace(config(), "node.conf.new", config.toHocon().getBytes(StandardCharsets.UTF_8));
    }

    /// The configuration file that `cairn node` has started this node with. Then `node.conf` is only a copy of it, for other commands.
    public Optional<Path> origin() {
        try {
            return Optional.of(Files.readSymbolicLink(dir.resolve("origin")));
        } catch (IOException none) {
            return Optional.empty();
        }
    }

    /// How to start a node that `cairn node` runs. `up` would start it beside its service manager, and with old settings.
    public Optional<String> howToStartService() {
        return origin().map(config -> {
            var service = SERVICE.matcher(config.toString());
            var command = "'cairn node %s'".formatted(Advice.quote(config));
            return service.matches() ? "start it with 'systemctl start cairn@%s', which runs %s".formatted(service.group(1), command)
                    : "start its service, or run " + command;
        });
    }

    /// @param file empty: `node.conf` is the configuration itself
    public void setOrigin(Optional<Path> file) throws IOException {
        Files.deleteIfExists(dir.resolve("origin"));
        if (file.isPresent()) Files.createSymbolicLink(dir.resolve("origin"), file.get());
    }

    /// The heap for the node's next start: the one that the environment names, or else the last one that was named.
    public Optional<String> heap(Map<String, String> environment) throws IOException {
        var heap = environment.getOrDefault(HEAP_VARIABLE, "");
        if (heap.isEmpty() && Files.exists(dir.resolve("heap"))) heap = Files.readString(dir.resolve("heap"));
        return Optional.of(heap.strip()).filter(text -> !text.isEmpty());
    }

    // ---- the node's side

    /// Only a running node calls it, so a value that the JVM refuses is never kept.
    public void rememberHeap(Map<String, String> environment) throws IOException {
        var heap = heap(environment);
        if (heap.isPresent() && !heap.equals(heap(Map.of()))) store("heap", heap.get() + "\n");
    }

    /// Taken by the node for its whole life; empty when another process has it. Kept until the process ends.
    public Optional<FileLock> lock() throws IOException {
        var channel = FileChannel.open(nodeLock(), StandardOpenOption.CREATE, StandardOpenOption.WRITE);
        FileLock lock = null;
        try {
            lock = channel.tryLock();
        } catch (OverlappingFileLockException heldByThisProcess) {
            // The answer is the same as for any other holder.
        } finally {
            if (lock == null) channel.close();
        }
        return Optional.ofNullable(lock);
    }

    /// As [#lock], asking again until the time is over.
    public Optional<FileLock> lockPatiently(Duration within) throws IOException {
        return new Poll(within, Duration.ofMillis(10)).until(this::lock, Optional::isPresent);
    }

    /// Says where the node answers. Written whole or not at all: others may read at any moment.
    public void announce(long pid, String http) throws IOException {
        replace("running.json", Json.line(RunningNode.newBuilder().setPid((int) pid).setHttp(http)) + "\n");
    }

    public void withdraw() throws IOException {
        Files.deleteIfExists(runningFile());
    }

    /// A secret of this directory's owner, made at first use.
    public String token() throws IOException {
        var file = dir.resolve("token");
        if (Files.exists(file)) return Files.readString(file).strip();
        var secret = new byte[24];
        RANDOM.nextBytes(secret);
        replace("token", HEX.formatHex(secret) + "\n");
        return HEX.formatHex(secret);
    }

    /// What `cairn secret` prints for a mount of this node.
    public VolumeSecret secret() throws IOException {
        return new SecretFiles(dir).current();
    }

    public Optional<Integer> rememberedPort() throws IOException {
        try {
            int port = Integer.parseInt(Files.readString(dir.resolve("http.port")).strip());
            return port > 0 && port < 65536 ? Optional.of(port) : Optional.empty();
        } catch (NoSuchFileException | NumberFormatException nothingUseful) {
            return Optional.empty();
        }
    }

    public void rememberPort(int port) throws IOException {
        replace("http.port", port + "\n");
    }

    public void reportFailure(String why) throws IOException {
        replace("failure", why.replace('\n', ' ') + "\n");
    }

    public void clearFailure() throws IOException {
        Files.deleteIfExists(dir.resolve("failure"));
    }

    /// For the command that has started the node, or else for the next one that does.
    public void reportWarning(String what) throws IOException {
        replace("warning", what + "\n");
    }

    /// Good news for the command that waits for the mount.
    public void reportNotice(String what) throws IOException {
        replace("notice", what + "\n");
    }

    public void clearNotice() throws IOException {
        Files.deleteIfExists(dir.resolve("notice"));
    }

    // ---- everybody else's side

    /// Removes and returns what a starting node had to tell the operator.
    public Optional<String> takeWarning() throws IOException {
        return take(dir.resolve("warning"));
    }

    public Optional<String> takeNotice() throws IOException {
        return take(dir.resolve("notice"));
    }

    private static Optional<String> take(Path file) throws IOException {
        if (!Files.exists(file)) {
            return Optional.empty();
        }
        var what = Files.readString(file).strip();
        Files.deleteIfExists(file);
        return Optional.of(what);
    }

    public boolean exists() {
        return Files.isRegularFile(config());
    }

    /// Whether a node's process lives on this directory, whatever its files say.
    public boolean nodeAlive() {
        // A restart may end between the first two looks.
        return isLocked(nodeLock()) || isRestarting() || isLocked(nodeLock());
    }

    /// Whether a successor is on its way. Stopping the node would then end the mount that programs wait for.
    public boolean isRestarting() {
        return isLocked(restartLock());
    }

    /// Two commands that look at once must not take each other for a node: processes share the lock, and threads take turns.
    /// The file is opened only for reading, because its file system may be frozen, or have become read-only after an error.
    private static boolean isLocked(Path file) {
        if (!Files.exists(file)) return false;
        try {
            synchronized (TURNS.computeIfAbsent(file.toRealPath(), _ -> new Object())) {
                try (var channel = FileChannel.open(file); var lock = channel.tryLock(0, Long.MAX_VALUE, true)) {
                    return lock == null;
                }
            }
        } catch (OverlappingFileLockException heldByThisProcess) {
            return true;
        } catch (NoSuchFileException deletedJustNow) {
            return false;
        } catch (IOException e) {
            throw new UncheckedIOException("cannot look at " + file, e);
        }
    }

    /// Whether its node was killed and cannot end: it was telling the kernel to drop a page, and whoever has that page locked waits for the node.
    public boolean killedNodeHangs() {
        return running().filter(node -> isZombie(Path.of("/proc/" + node.pid()))).isPresent();
    }

    static boolean isZombie(Path process) {
        var stat = ProcFiles.text(process.resolve("stat"));
        return stat.startsWith("Z", stat.lastIndexOf(')') + 2);
    }

    /// The node that runs here, once it answers.
    public Optional<Running> running() {
        if (!nodeAlive()) return Optional.empty();
        try {
            var node = Json.read(Files.readString(dir.resolve("running.json")), RunningNode.newBuilder());
            return Optional.of(new Running(node.getPid(), node.getHttp(), Files.readString(dir.resolve("token")).strip()));
        } catch (NoSuchFileException notYet) {
            return Optional.empty();
        } catch (IOException e) {
            throw new UncheckedIOException("cannot read " + runningFile(), e);
        }
    }

    public Optional<String> failure() {
        try {
            return Optional.of(Files.readString(dir.resolve("failure")).strip()).filter(text -> !text.isEmpty());
        } catch (IOException none) {
            return Optional.empty();
        }
    }

    // Only the owner can read any of these.
    private void replace(String name, String text) throws IOException {
        AtomicFile.replace(dir.resolve(name), Files.createTempFile(dir, name, ".new"), fresh -> Files.writeString(fresh, text));
    }
}
