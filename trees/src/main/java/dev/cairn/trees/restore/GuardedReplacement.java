package dev.cairn.trees.restore;

import com.google.protobuf.ByteString;
import dev.cairn.linux.FileNames;
import dev.cairn.linux.HeldFile;
import dev.cairn.linux.Libc;
import dev.cairn.linux.TreeCalls;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.RestoreGuard;
import dev.cairn.trees.tree.FileHandle;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.jspecify.annotations.NullMarked;

/// Replaces one file by the rule of a [RestoreExecutor], with contents that do not come from a snapshot.
@NullMarked
public record GuardedReplacement(Path target, HeldFile.Status planned) {
    public static GuardedReplacement plan(Path target) throws IOException {
        try (var file = HeldFile.open(target)) {
            return new GuardedReplacement(target, file.status());
        }
    }

    /// @param source a file on the same mount
    /// @param undoNr a snapshot that has the target, or 0
    public void replaceWith(Path source, int undoNr) throws IOException {
        var name = target.getFileName();
        try (var dir = HeldFile.open(target.resolveSibling("."))) {
            var ctime = planned.ctime().toInstant();
            var guard = RestoreGuard.newBuilder().setDir(dir.status().ino()).setName(ByteString.copyFrom(FileNames.bytes(name)))
                    .setIno(planned.ino()).setCtimeSec(ctime.getEpochSecond()).setCtimeNsec(ctime.getNano()).setSnapshotNr(undoNr);
            // A guard holds only for a rename within one directory.
            var temporary = dir.path().resolve(EntryNames.newTemporary(name));
            try (var handle = new FileHandle(dir.path(), Libc.O_RDONLY)) {
                FileContents.require(handle.call(AdminRequest.newBuilder().setRestoreGuard(guard)));
                TreeCalls.moveToNewName(source, temporary);
                RestoreExecutor.require(TreeCalls.rename(temporary, dir.path().resolve(name), true));
            } finally {
                Files.deleteIfExists(temporary);
            }
        } catch (RestoreAborted e) {
            throw new IOException(e.getMessage(), e);
        }
    }
}
