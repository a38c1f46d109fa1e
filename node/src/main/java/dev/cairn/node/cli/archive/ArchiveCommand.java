package dev.cairn.node.cli.archive;

import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.transaction.Errno;

/// A command for the tools of an archive, which changes what a volume has of a file.
abstract class ArchiveCommand extends VolumeCommand {
    @Override
    public String reason(Errno errno) {
        return switch (errno) {
            case EPERM -> "not permitted: only root and the node's user may do this";
            case EINVAL -> "not possible, or the range does not consist of whole blocks of 4 KiB: see " + spec.qualifiedName() + " --help";
            case EISDIR -> "is a directory; this works on regular files";
            case EFBIG -> "the range ends beyond the largest possible file size";
            case ENOSPC -> "no space left";
            case ENODATA -> "a part of it is offline";
            case ESTALE -> "the contents have another data_version, or the file is gone: see 'cairn stat FILE' and 'cairn fiemap FILE'";
            default -> super.reason(errno);
        };
    }
}
