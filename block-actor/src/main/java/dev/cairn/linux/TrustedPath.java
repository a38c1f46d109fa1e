package dev.cairn.linux;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/// Refuses a file that somebody else could have written or replaced, before a node or an agent obeys it. [TrustRules] judges each step.
///
/// The check goes from the top down, and follows symbolic links itself. Nobody else can change a directory that has passed, so the
/// path means the same file when it is opened afterwards. A missing file passes if nobody else could make it.
public final class TrustedPath {
    private static final Path ROOT = Path.of("/");
    private static final int LINKS_MAX = 40;
    private static final int TYPE_BITS = 0170000;
    private static final int SYMLINK = 0120000;
    private static final byte[] ACL = "system.posix_acl_access".getBytes(StandardCharsets.US_ASCII);
    private static final Pattern SHELL_WORD = Pattern.compile("(?:[^\\s'\";|&<>()]|'[^']*'|\"[^\"]*\")+|>+&?");
    private static final Pattern EXPANDED = Pattern.compile("^~|[$`]");
    private static final Pattern ASSIGNMENT = Pattern.compile("\\w+=.*", Pattern.DOTALL);

    /// Does something with a file that has passed.
    public interface Use<T> {
        T of(Path file) throws IOException;
    }

    private final TrustRules rules;
    /// Where the walk is, and what a message calls that place.
    private Path at = ROOT;
    private Path shown = ROOT;

    private TrustedPath(Path file) {
        rules = new TrustRules(file);
    }

    public static void require(Path file) throws IOException {
        new TrustedPath(file).walk(file.toAbsolutePath());
    }

    /// As [#require], for a directory and for these names in it. If only its owner may enter it, their modes do not matter: older
    /// versions left those to the umask.
    public static void requireWithEntries(Path dir, List<String> names) throws IOException {
        require(dir);
        boolean isPrivate = TrustRules.isPrivate(attribute(dir, "unix:mode"));
        for (var name : names) {
            var entry = dir.resolve(name);
            if (isPrivate && Files.exists(entry, LinkOption.NOFOLLOW_LINKS) && !Files.isSymbolicLink(entry)) {
                new TrustRules(entry).requireOwner(entry, attribute(entry, "unix:uid"));
            } else {
                require(entry);
            }
        }
    }

    /// As [#require], but from `top` on, whose parent may be anybody's. A descriptor keeps that directory, so `use` gets the file that
    /// has passed even if the owner of the parent renames `top` meanwhile.
    public static <T> T requireBelow(Path top, Path file, Use<T> use) throws IOException {
        int fd = Libc.open(FileNames.text(top), TreeCalls.O_PATH | Libc.O_NOFOLLOW | Libc.O_CLOEXEC);
        if (fd < 0) {
            throw fd == -Libc.ENOENT ? new NoSuchFileException(top.toString()) : new IOException(top + ": " + Libc.reason(-fd));
        }
        try {
            if (!Libc.stat(fd).stat().isDirectory()) {
                throw new IOException(top + " is not a directory, so Cairn did not make it: remove it");
            }
            var held = Path.of("/proc/self/fd/" + fd);
            // Whoever may add names to the file's directory could also add files that are obeyed with it.
            for (var target : List.of(file.getParent(), file)) {
                var check = new TrustedPath(file);
                check.at = held;
                check.shown = top;
                check.judge(Files.readAttributes(held, "unix:uid,gid,mode"));
                check.walk(top.relativize(target));
            }
            try {
                return use.of(held.resolve(top.relativize(file)));
            } catch (NoSuchFileException e) {
                throw new NoSuchFileException(file.toString());
            }
        } finally {
            Libc.close(fd);
        }
    }

    /// Checks the program of a shell command, and each file that an argument names, such as an interpreter's script. It cannot know what
    /// these go on to read or run, nor what the shell makes of a variable.
    public static void requireCommand(String command) throws IOException {
        boolean isProgram = true;
        boolean isOutput = false;
        for (var word : SHELL_WORD.matcher(command).results().map(MatchResult::group).toList()) {
            var name = word.replaceAll("['\"]", "");
            boolean isInput = !isOutput && !word.startsWith(">") && !ASSIGNMENT.matcher(word).matches();
            isOutput = word.startsWith(">");
            if (!isInput) {
                continue;
            }
            if (EXPANDED.matcher(word).find()) {
                isProgram = false;
                continue;
            }
            if (isProgram && !name.contains("/")) {
                var found = Stream.of(Objects.requireNonNullElse(System.getenv("PATH"), "/usr/bin:/bin").split(":"))
                        .map(dir -> Path.of(dir, name)).filter(Files::isExecutable).findFirst();
                if (found.isPresent()) {
                    require(found.get());
                }
            } else if (isProgram || (name.contains("/") && Files.isRegularFile(Path.of(name)))) {
                require(Path.of(name));
            }
            isProgram = false;
        }
    }

    private void walk(Path path) throws IOException {
        var names = new ArrayDeque<Path>();
        push(path, names);
        int links = 0;
        while (!names.isEmpty()) {
            var name = names.pop();
            Map<String, Object> found;
            try {
                found = Files.readAttributes(at.resolve(name), "unix:uid,gid,mode", LinkOption.NOFOLLOW_LINKS);
            } catch (NoSuchFileException _) {
                break;
            }
            if (((int) found.get("mode") & TYPE_BITS) == SYMLINK) {
                if (++links > LINKS_MAX) {
                    throw new IOException(shown.resolve(name) + ": " + Libc.reason(Libc.ELOOP));
                }
                rules.requireOwner(shown.resolve(name), (int) found.get("uid"));
                rules.leavePrivateDirectory();
                push(Files.readSymbolicLink(at.resolve(name)), names);
            } else {
                if (name.toString().equals("..")) {
                    rules.leavePrivateDirectory();
                }
                at = at.resolve(name);
                shown = shown.resolve(name).normalize();
                judge(found);
            }
        }
        rules.requireEnd();
    }

    private void push(Path path, ArrayDeque<Path> names) throws IOException {
        for (int i = path.getNameCount() - 1; i >= 0; i--) {
            if (!path.getName(i).toString().isEmpty()) {
                names.push(path.getName(i));
            }
        }
        if (path.isAbsolute()) {
            at = ROOT;
            shown = ROOT;
            judge(Files.readAttributes(ROOT, "unix:uid,gid,mode"));
        }
    }

    private void judge(Map<String, Object> found) throws IOException {
        int mode = (int) found.get("mode");
        rules.step(shown, (int) found.get("uid"), (int) found.get("gid"), mode, TrustRules.isGroupWritable(mode) && hasAcl());
    }

    private boolean hasAcl() throws IOException {
        int fd = Libc.open(FileNames.text(at), TreeCalls.O_PATH | Libc.O_CLOEXEC);
        if (fd < 0) {
            throw new IOException(shown + ": " + Libc.reason(-fd));
        }
        try {
            return TreeCalls.xattr(fd, ACL) != null;
        } finally {
            Libc.close(fd);
        }
    }

    private static int attribute(Path path, String name) throws IOException {
        return (int) Files.getAttribute(path, name);
    }
}
