package dev.cairn.trees.mirror;

import com.google.protobuf.ByteString;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.linux.HeldFile;
import dev.cairn.linux.Libc;
import dev.cairn.linux.TreeCalls;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.MirrorEntry;
import dev.cairn.proto.MirrorMoment;
import dev.cairn.proto.SumTree;
import dev.cairn.transaction.Tx;
import dev.cairn.trees.tree.ConfinedTree;
import dev.cairn.trees.tree.FileHandle;
import dev.cairn.trees.tree.SpillMap;
import dev.cairn.trees.tree.TreeWalk;
import dev.cairn.util.Poll;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.SecureRandom;
import java.time.Duration;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// A mirror's private directory on the target's volume, `.cairn/mirrors/INODE`.
///
///     token                     the secret that owns the mirror's snapshots at the source; its lock admits one writer
///     verifying                 while it is locked, the MirrorMoment that a verification reads
///     skipped                   the paths that the last pull has left out as unreadable
///     failure                   why the last pull failed
///     plan                      the frames of the present pull
///     equal                     the [EqualRanges] of an interrupted comparison
///     comparison/               the files of a [ComparisonQueue]
///     staged/GROUP/INO.VERSION  contents; each block that is no hole is right for that version of the source's inode
///     staged/GROUP/INO.stale    contents of some other version, which may save a transfer
///     moving/NUMBER             a name between its old and its new place
@NullMarked
final class StagingArea implements AutoCloseable {
    /// Patches and the next plan need some room, so contents never take the last of it.
    static final long RESERVE_BYTES = 16 << 20;
    static final String MOVING = "moving";
    private static final int TOKEN_BYTES = 32;
    /// Other commands try the locks, and the kernel reports a close late.
    private static final Poll LOCKING = new Poll(Duration.ofSeconds(2), Duration.ofMillis(50));
    private static final String STALE = "stale";
    final Path dir;
    private @Nullable FileHandle lock;

    /// Creates nothing before [#lock].
    StagingArea(MirrorVolume volume, long targetIno) {
        dir = volume.root.resolve(Namespace.TIERS_HOME).resolve("mirrors").resolve(Long.toString(targetIno));
    }

    /// Whether another command has the lock.
    boolean isLocked() throws IOException {
        return lock == null && isLocked(dir.resolve("token"));
    }

    private static boolean isLocked(Path file) throws IOException {
        try (var handle = Files.notExists(file) ? null : new FileHandle(file, Libc.O_RDONLY)) {
            return handle != null && handle.isLocked();
        }
    }

    void lock() throws IOException {
        lock = openLock("token");
        if (!LOCKING.until(lock::tryLock)) {
            throw new IOException("another pull or promotion of this mirror is running: wait for it, or stop it");
        }
    }

    private FileHandle openLock(String name) throws IOException {
        Files.createDirectories(dir, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
        return new FileHandle(dir.resolve(name), Libc.O_RDWR | HeldFile.O_CREAT);
    }

    /// Pulls keep the moment's snapshots on both sides until the result is closed.
    FileHandle pin(MirrorMoment moment) throws IOException {
        var file = dir.resolve("verifying");
        var pin = openLock("verifying");
        try {
            if (!LOCKING.until(pin::tryLock)) {
                throw new IOException("another verification of this mirror is running: wait for it, or stop it");
            }
            try {
                Files.write(file, moment.toBuilder().clearTop().clearSkipped().build().toByteArray());
            } catch (IOException e) {
                throw new IOException("cannot write %s (%s): a verification needs a free block on the mirror's volume"
                        .formatted(file, FileHandle.reason(e)), e);
            }
            return pin;
        } catch (IOException e) {
            pin.close();
            throw e;
        }
    }

    /// The result is empty if no verification runs.
    MirrorMoment pinned() throws IOException {
        var file = dir.resolve("verifying");
        return isLocked(file) ? MirrorMoment.parseFrom(Files.readAllBytes(file)) : MirrorMoment.getDefaultInstance();
    }

    ByteString token() throws IOException {
        var file = dir.resolve("token");
        if (Files.size(file) == 0) {
            byte[] token = new byte[TOKEN_BYTES];
            new SecureRandom().nextBytes(token);
            Files.write(file, token);
        }
        return ByteString.copyFrom(Files.readAllBytes(file));
    }

    Path failure() {
        return dir.resolve("failure");
    }

    Path skipped() {
        return dir.resolve("skipped");
    }

    Path plan() {
        return dir.resolve("plan");
    }

    Path equalRanges() {
        return dir.resolve("equal");
    }

    Path comparison() {
        return dir.resolve("comparison");
    }

    FrameReader readPlan() throws IOException {
        return new FrameReader(Files.newInputStream(plan()));
    }

    Path moving(long move) {
        return dir.resolve(MOVING + "/" + move);
    }

    Path staged(MirrorEntry entry) {
        return staged(entry.getIno(), entry.getVersion());
    }

    /// A directory for each inode group keeps together at the target what is together at the source.
    private Path staged(long ino, String version) {
        return dir.resolve("staged/" + ino / Tx.GROUP_INODES + "/" + ino + "." + version);
    }

    Path stale(MirrorEntry entry) {
        return staged(entry.getIno(), STALE);
    }

    /// Deletes what earlier attempts have staged and the present plan has no use for. Returns whether there were such attempts.
    boolean prune() throws IOException {
        remove(dir, MOVING);
        if (!Files.exists(dir.resolve("staged"))) {
            return false;
        }
        try (var versions = new SpillMap(); var plan = readPlan(); var top = HeldFile.open(dir.resolve("staged"));
             var walk = new TreeWalk(top, "staged")) {
            for (MirrorEntry entry; (entry = plan.nextEntry()) != null; ) {
                if (!entry.getVersion().isEmpty()) {
                    versions.put(Long.toString(entry.getIno()), entry.getVersion());
                }
            }
            do {
                if (walk.file().isDirectory()) {
                    walk.enter();
                } else {
                    prune(dir.resolve(walk.path()), versions);
                }
            } while (walk.advance());
        }
        return true;
    }

    private static void prune(Path file, SpillMap versions) throws IOException {
        var ino = file.getFileName().toString().split("\\.", 2)[0];
        var wanted = versions.get(ino);
        if (wanted == null) {
            Files.delete(file);
        } else if (!file.endsWith(ino + "." + wanted)) {
            HeldFile.require(TreeCalls.rename(file, file.resolveSibling(ino + "." + STALE), true));
        }
    }

    long stagedBytes() throws IOException {
        try (var staged = Files.notExists(dir.resolve("staged")) ? null : new FileHandle(dir.resolve("staged"), Libc.O_RDONLY)) {
            var question = AdminRequest.newBuilder().setSumTree(SumTree.getDefaultInstance());
            return staged == null ? 0 : staged.ask(question).getSumTree().getOnlineBlocks() * Sizes.BLOCK_BYTES;
        }
    }

    void clearContents() throws IOException {
        remove(dir, "staged");
        remove(dir, MOVING);
    }

    void clear() throws IOException {
        clearContents();
        Files.deleteIfExists(plan());
        Files.deleteIfExists(failure());
    }

    void clearComparison() throws IOException {
        remove(dir, "comparison");
    }

    /// For a mirror that ends.
    void clearAll() throws IOException {
        clear();
        clearComparison();
        Files.deleteIfExists(equalRanges());
    }

    void delete() throws IOException {
        remove(dir.resolve(".."), dir.getFileName().toString());
    }

    private static void remove(Path parent, String name) throws IOException {
        try (var top = HeldFile.open(parent); var tree = new ConfinedTree(top)) {
            tree.remove(name);
        }
    }

    @Override
    public void close() {
        if (lock != null) {
            lock.close();
        }
    }
}
