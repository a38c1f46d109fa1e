package dev.cairn.fuse.activity;

import com.google.protobuf.ByteString;
import dev.cairn.linux.FileNames;
import dev.cairn.linux.MountTable;
import dev.cairn.linux.ProcFiles;
import dev.cairn.proto.Caller;
import dev.cairn.proto.FileUse;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.NullMarked;

/// Finds in /proc who a process is, and which processes have a file open. It never follows a link into a file system, because the node
/// would then wait for its own answer.
@NullMarked
final class ProcessTable {
    private static final Path PROC = Path.of("/proc");
    private static final Duration SEARCH_WITHIN = Duration.ofSeconds(1);
    private static final Pattern MAPPING = Pattern.compile("\\S+ \\S+ \\S+ (\\p{XDigit}+):(\\p{XDigit}+) (\\d+) +(.*)", Pattern.DOTALL);
    private static final int HEX = 16;
    private static final int USERS_OF_FILE_MAX = 4;

    private final String device;

    /// @param device of the mount, as `major:minor`
    ProcessTable(String device) {
        this.device = device;
    }

    /// Converts the hexadecimal numbers of /proc/locks and /proc/PID/maps.
    static String device(String major, String minor) {
        return Long.parseLong(major, HEX) + ":" + Long.parseLong(minor, HEX);
    }

    /// The process of a thread; empty if it has ended or is hidden. /proc/PID/stat would wait for an execve(2) that waits for the mount.
    static Caller identify(int tid) {
        var status = tid <= 0 ? "" : ProcFiles.text(PROC.resolve(tid + "/status"));
        long pid = number(status, "Tgid");
        if (pid <= 0) {
            return Caller.getDefaultInstance();
        }
        return Caller.newBuilder().setPid((int) pid).setUid((int) number(status, "Uid:\\t\\d+\\t\\d+\\t\\d+"))
                .setProgram(ProcFiles.program(PROC.resolve(Long.toString(pid)))).build();
    }

    /// The number that follows a pattern at the start of a line, or -1.
    private static long number(String text, String label) {
        var line = Pattern.compile("\n" + label + ":?\t(\\d+)").matcher(text);
        return line.find() ? Long.parseUnsignedLong(line.group(1)) : -1;
    }

    /// A few users of each file. Before Linux 5.14 only mappings show their inodes.
    Map<Long, List<FileUse>> users(Set<Long> inos) {
        var found = new HashMap<Long, List<FileUse>>();
        long endNanos = System.nanoTime() + SEARCH_WITHIN.toNanos();
        Consumer<FileUse> keep = use -> {
            var users = found.computeIfAbsent(use.getIno(), _ -> new ArrayList<>());
            if (users.size() < USERS_OF_FILE_MAX && users.stream().noneMatch(other -> other.getCaller().equals(use.getCaller()))) {
                users.add(use);
            }
        };
        var processes = inos.isEmpty() ? List.<Path>of()
                : ProcFiles.entries(PROC).filter(entry -> entry.getFileName().toString().matches("\\d+")).toList();
        processes.stream().takeWhile(_ -> System.nanoTime() - endNanos < 0).forEach(process -> descriptors(process, inos, keep));
        // A memory map is long, and reading it may wait for a page fault.
        processes.stream().takeWhile(_ -> found.size() < inos.size() && System.nanoTime() - endNanos < 0)
                .forEach(process -> mappings(process, inos, keep));
        return found;
    }

    private void descriptors(Path process, Set<Long> inos, Consumer<FileUse> found) {
        ProcFiles.entries(process.resolve("fd")).forEach(fd -> ProcFiles.link(fd).filter(Path::isAbsolute).ifPresent(target -> {
            var info = ProcFiles.text(process.resolve("fdinfo").resolve(fd.getFileName()));
            long ino = number(info, "ino");
            if (inos.contains(ino)) {
                mounts(process).withId((int) number(info, "mnt_id")).filter(mount -> mount.device().equals(device))
                        .ifPresent(mount -> found.accept(use(process, ino, target, Optional.of(mount))));
            }
        }));
    }

    private void mappings(Path process, Set<Long> inos, Consumer<FileUse> found) {
        ProcFiles.text(process.resolve("maps")).lines().map(MAPPING::matcher).filter(Matcher::matches).forEach(line -> {
            long ino = Long.parseUnsignedLong(line.group(3));
            if (inos.contains(ino) && device(line.group(1), line.group(2)).equals(device)) {
                var target = FileNames.path(line.group(4).getBytes(StandardCharsets.ISO_8859_1));
                found.accept(use(process, ino, target, mounts(process).containing(target)));
            }
        });
    }

    private static MountTable mounts(Path process) {
        return MountTable.parse(ProcFiles.text(process.resolve("mountinfo")));
    }

    private static FileUse use(Path process, long ino, Path target, Optional<MountTable.Entry> mount) {
        var path = mount.filter(entry -> target.startsWith(entry.dir())).map(entry -> entry.root().resolve(entry.dir().relativize(target)))
                .map(inVolume -> FileNames.text(inVolume).substring(1).replaceFirst(" \\(deleted\\)\\z", "")).orElse("");
        return FileUse.newBuilder().setIno(ino).setCaller(identify(Integer.parseInt(process.getFileName().toString())))
                .setPath(ByteString.copyFrom(FileNames.bytes(path))).build();
    }
}
