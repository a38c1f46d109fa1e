package dev.cairn.node.host;

import dev.cairn.linux.Libc;
import dev.cairn.linux.ProcFiles;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.proto.KnownSuperblocks;
import dev.cairn.proto.KnownSuperblocks.Superblock;
import dev.cairn.quorum.history.HistoryRule;
import dev.cairn.text.Json;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// The kernel's superblocks that this node has mounted since the boot. Each lives until its last bind mount has gone.
///
/// The mount table cannot tell whose superblock is dead: every machine of every cluster has the same source there, and the kernel
/// reuses device numbers. But each superblock has a directory in sysfs, whose inode number is not reused.
@NullMarked
record Superblocks(StateDirectory state) {
    private static final Logger LOG = LoggerFactory.getLogger(Superblocks.class);
    private static final String FILE = "superblocks.json";

    /// Empty without sysfs.
    static Optional<Superblock> describe(String device, HistoryRule volume) {
        return serialOf(device).map(serial -> Superblock.newBuilder().setDevice(device).setSerial(serial)
                .setFsid(volume.journal().getFsid()).setPoint(volume.journal().getEnd()).build());
    }

    static boolean exists(Superblock superblock) {
        return serialOf(superblock.getDevice()).equals(Optional.of(superblock.getSerial()));
    }

    /// After a recovery, a repair or the restore of an image, an inode number may be given to another file.
    static boolean hasSameInodes(Superblock superblock, HistoryRule volume) {
        return superblock.getFsid() == volume.journal().getFsid() && volume.isOwn(superblock.getPoint())
                && volume.contains(superblock.getPoint());
    }

    private static Optional<Long> serialOf(String device) {
        return Optional.ofNullable(Libc.stat("/sys/class/bdi/" + device).stat()).map(Libc.Stat::inode);
    }

    /// Those that still exist.
    List<Superblock> read() {
        var file = state.dir().resolve(FILE);
        try {
            var known = Json.read(Files.exists(file) ? Files.readString(file) : "{}", KnownSuperblocks.newBuilder());
            return known.getScope().equals(scope()) ? known.getSuperblocksList().stream().filter(Superblocks::exists).toList() : List.of();
        } catch (IOException e) {
            LOG.warn("cannot read {}, so bind mounts of earlier mounts stay dead: {}", file, e.getMessage());
            return List.of();
        }
    }

    void write(List<Superblock> superblocks) throws IOException {
        state.store(FILE, Json.sparse(KnownSuperblocks.newBuilder().setScope(scope()).addAllSuperblocks(superblocks)));
    }

    /// A drill on a copy of the state directory must not take over the original's containers.
    String scope() throws IOException {
        return ProcFiles.value(Path.of("/proc/sys/kernel/random/boot_id")) + " " + Files.getAttribute(state.dir(), "unix:dev") + " "
                + Files.getAttribute(state.dir(), "unix:ino");
    }
}
