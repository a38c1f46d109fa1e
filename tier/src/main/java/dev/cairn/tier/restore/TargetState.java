package dev.cairn.tier.restore;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.nio.file.LinkOption.NOFOLLOW_LINKS;

import com.google.protobuf.ByteString;
import dev.cairn.linux.FileNames;
import dev.cairn.linux.HeldFile;
import dev.cairn.linux.Libc;
import dev.cairn.linux.TreeCalls;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.CatalogueTree;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Keeps two states out of one target of an [Extraction]. A database beside the log of a later day is worse than no database.
///
/// The target records its state in an extended attribute, because a file would make it differ from the volume.
@NullMarked
public final class TargetState {
    private static final String ATTRIBUTE = "user.cairn.extract";

    private TargetState() {}

    /// Refuses a target that has files of another state, and otherwise records this one if the disk allows it.
    ///
    /// @param state names the volume and the state, in words for the operator
    public static void claim(Path target, String state) throws IOException {
        var recorded = recorded(target);
        try (var entries = Files.list(target)) {
            if (recorded != null && !recorded.equals(state) && entries.findAny().isPresent()) {
                throw new IOException("%s holds %s, and this is %s: name a new directory, or ask for that state to resume"
                        .formatted(target, recorded, state));
            }
        }
        int answer = TreeCalls.setXattr(FileNames.bytes(target.toRealPath()), ATTRIBUTE.getBytes(UTF_8), state.getBytes(UTF_8));
        if (answer < 0 && !Extraction.NOT_POSSIBLE.contains(-answer)) {
            throw new IOException("cannot record the state in " + target + ": " + Libc.reason(-answer));
        }
    }

    private static @Nullable String recorded(Path target) throws IOException {
        try (var held = HeldFile.open(target.toRealPath())) {
            var value = held.xattr(ATTRIBUTE);
            return value == null ? null : UTF_8.decode(value).toString();
        }
    }

    /// As [#claim], and also refuses a target with a file that the point does not have. The record does not prove enough: some disks
    /// and earlier versions keep none, and a program may have worked in the target since.
    public static void claimForPoint(Path target, String state, CatalogueTree point) throws IOException {
        var recorded = recorded(target);
        if (recorded == null || recorded.equals(state)) {
            requirePartOf(point, CatalogueTree.ROOT, target, target);
        }
        claim(target, state);
    }

    private static void requirePartOf(CatalogueTree point, long ino, Path dir, Path target) throws IOException {
        try (var entries = Files.newDirectoryStream(dir)) {
            for (var entry : entries) {
                var name = Catalogue.text(ByteString.copyFrom(FileNames.bytes(entry.getFileName())));
                var line = point.lookUp(ino, name);
                if (line != null && Selection.isDirectory(line) && Files.isDirectory(entry, NOFOLLOW_LINKS)) {
                    // A mode can close a finished directory to its owner.
                    if (Files.isReadable(entry) && Files.isExecutable(entry)) {
                        requirePartOf(point, line.getIno(), entry, target);
                    }
                } else if (line == null ? !isHousekeeping(name) : !Extraction.looksLike(entry, line, target)) {
                    throw new IOException("%s holds another state, because %s is not of this restore point: name a new directory"
                            .formatted(target, FileNames.text(entry)));
                }
            }
        }
    }

    private static boolean isHousekeeping(String name) {
        return name.equals(Extraction.MARKER) || name.startsWith(Extraction.PARTIAL) || name.equals("lost+found");
    }
}
