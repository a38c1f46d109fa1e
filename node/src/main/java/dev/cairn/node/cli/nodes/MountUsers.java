package dev.cairn.node.cli.nodes;

import dev.cairn.linux.ProcFiles;
import dev.cairn.node.cli.CommandFailure;
import java.nio.file.Path;
import java.util.List;

/// Who keeps a mount busy, as far as this user may see: processes whose directory or open files lie below it. Looks only
/// at names in /proc, never at the mount itself.
final class MountUsers {
    private MountUsers() {}

    /// Adds to a refusal who uses the mounts, if anybody can be named.
    static CommandFailure explain(CommandFailure refused, List<Path> mounts) {
        var users = mounts.stream().flatMap(mount -> of(mount).stream()).distinct().limit(5).toList();
        return users.isEmpty() ? refused : new CommandFailure(refused.getMessage() + "; in use by " + String.join(", ", users)
                + ": stop these first, or detach the mount with --lazy", refused);
    }

    static boolean exist(Path mount) {
        return !of(mount).isEmpty();
    }

    private static List<String> of(Path mount) {
        return ProcFiles.entries(Path.of("/proc")).filter(entry -> entry.getFileName().toString().matches("[0-9]+"))
                .filter(process -> ProcFiles.uses(process, mount)).map(ProcFiles::describe).toList();
    }
}
