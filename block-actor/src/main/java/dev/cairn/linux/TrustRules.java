package dev.cairn.linux;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;

/// Judges the directories on the way to a file, from the top down, and then the file: whether anybody else could change them.
///
/// Root and the user who runs this process are trusted, and so is the user who became root by sudo, as in git.
public final class TrustRules {
    private static final int STICKY = 01000;
    private static final int GROUP_WRITES = 020;
    private static final int OTHERS_WRITE = 02;
    private static final int GROUP_OR_OTHERS_SEARCH = 011;

    private final Path file;
    /// A directory above lets only its owner in, so no member of a group gets here. Older versions left group bits to the umask.
    private boolean belowPrivateDirectory;
    /// Not null: the last step was this sticky directory, in which others can make names but not replace them.
    private Path shared;

    /// @param file what the way leads to, for messages
    public TrustRules(Path file) {
        this.file = file;
    }

    /// @param hasAcl the group bits may stand for any users and groups
    public void step(Path path, int uid, int gid, int mode, boolean hasAcl) throws IOException {
        requireOwner(path, uid);
        boolean othersWrite = (mode & OTHERS_WRITE) != 0
                || (isGroupWritable(mode) && !belowPrivateDirectory && (hasAcl || !isOwnGroup(uid, gid)));
        if (othersWrite && (mode & STICKY) == 0) {
            throw writable(path);
        }
        shared = othersWrite ? path : null;
        belowPrivateDirectory |= isPrivate(mode);
    }

    /// The way ends with the last step, or the next name is missing.
    public void requireEnd() throws IOException {
        if (shared != null) {
            throw writable(shared);
        }
    }

    void leavePrivateDirectory() {
        belowPrivateDirectory = false;
    }

    void requireOwner(Path path, int uid) throws IOException {
        int self = (int) Files.getAttribute(Path.of("/proc/self"), "unix:uid");
        var number = Integer.toUnsignedString(uid);
        boolean trusted = uid == 0 || uid == self || (self == 0 && number.equals(System.getenv("SUDO_UID")))
                // In a user namespace, the files of the machine's root have another number.
                || Files.getAttribute(Path.of("/"), "unix:uid").equals(uid);
        if (!trusted) {
            throw refusal(path, "belongs to user " + number, "chown -h " + Integer.toUnsignedString(self));
        }
    }

    static boolean isPrivate(int mode) {
        return (mode & GROUP_OR_OTHERS_SEARCH) == 0;
    }

    static boolean isGroupWritable(int mode) {
        return (mode & GROUP_WRITES) != 0;
    }

    private IOException writable(Path path) {
        return refusal(path, "can be written by other users", "chmod go-w");
    }

    private IOException refusal(Path path, String flaw, String remedy) {
        return new Untrusted("%s is not trusted, because %s %s: move it to a safe place, or check its contents and run: %s %s"
                .formatted(file, path.equals(file) ? "it" : path, flaw, remedy, FileNames.shellWord(FileNames.text(path))),
                path + " " + flaw);
    }

    /// The message advises the owner of a file that exists. A caller that wants to make one gives its own advice after the finding.
    public static final class Untrusted extends IOException {
        private static final long serialVersionUID = 1;
        public final String finding;

        private Untrusted(String message, String finding) {
            super(message);
            this.finding = finding;
        }
    }

    /// Many distributions give each user a group of the same name without other members, and a umask of 002.
    private static boolean isOwnGroup(int uid, int gid) throws IOException {
        var user = entry("/etc/passwd", uid);
        var group = entry("/etc/group", gid);
        return !user.isEmpty() && !group.isEmpty() && group.getFirst().equals(user.getFirst())
                && (group.getLast().isEmpty() || group.getLast().equals(user.getFirst()));
    }

    /// The fields of the line with this number; empty if there is none.
    private static List<String> entry(String table, int id) throws IOException {
        try (var lines = Files.lines(Path.of(table), StandardCharsets.ISO_8859_1)) {
            return lines.map(line -> List.of(line.split(":", -1)))
                    .filter(fields -> fields.size() > 3 && fields.get(2).equals(Integer.toUnsignedString(id)))
                    .findFirst().orElse(List.of());
        } catch (NoSuchFileException _) {
            return List.of();
        }
    }
}
