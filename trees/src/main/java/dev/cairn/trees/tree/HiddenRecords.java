package dev.cairn.trees.tree;

import com.google.protobuf.Parser;
import dev.cairn.filesystem.data.Scrubbing;
import dev.cairn.linux.HeldFile;
import dev.cairn.linux.Libc;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.HiddenXattrs;
import dev.cairn.proto.ScrubFindings;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Predicate;
import org.jspecify.annotations.NullMarked;

/// Reads the messages that Cairn keeps in a directory's hidden attributes.
@NullMarked
public final class HiddenRecords {
    private HiddenRecords() {}

    /// What the scrubs and the readers of all nodes have found.
    public static List<ScrubFindings> findings(Path root) throws IOException {
        return in(root, name -> name.startsWith(Scrubbing.FINDINGS_XATTR_PREFIX), ScrubFindings.parser());
    }

    public static <T> List<T> in(Path dir, Predicate<String> isWanted, Parser<T> parser) throws IOException {
        var records = new ArrayList<T>();
        try (var held = HeldFile.open(dir); var handle = new FileHandle(dir, Libc.O_RDONLY)) {
            handle.forEachPage(AdminRequest.newBuilder().setHiddenXattrs(HiddenXattrs.getDefaultInstance()), page -> {
                for (var name : page.getHiddenXattrs().getNamesList()) {
                    var value = isWanted.test(name.toStringUtf8()) ? held.xattr(name.toStringUtf8()) : null;
                    if (value != null) {
                        records.add(parser.parseFrom(value));
                    }
                }
            });
        }
        return records;
    }
}
