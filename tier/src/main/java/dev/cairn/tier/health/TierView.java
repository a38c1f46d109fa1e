package dev.cairn.tier.health;

import com.google.protobuf.Message;
import dev.cairn.proto.ListChanges;
import dev.cairn.proto.ListChangesReply;
import dev.cairn.text.Json;
import dev.cairn.tier.TierFile;
import java.io.IOException;
import java.util.List;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// What health reads of a tier and its volume. A node reads committed items, and a command reads a mount.
@NullMarked
public interface TierView {
    /// The names in a directory of the tier.
    List<String> list(String directory) throws IOException;

    /// The lines of one of the tier's files; none if the file does not exist.
    List<String> lines(String name) throws IOException;

    /// 0 if the tier has no such file.
    long createdSeconds(String name) throws IOException;

    ListChangesReply changes(ListChanges question) throws IOException;

    @Nullable TierFile file(long ino) throws IOException;

    /// Reads the last line of one of the tier's files, if it has one.
    default <B extends Message.Builder> B read(String name, B into) throws IOException {
        var lines = lines(name);
        return lines.isEmpty() ? into : Json.read(lines.getLast(), into);
    }
}
