package dev.cairn.trees.mirror;

import dev.cairn.linux.FileNames;
import dev.cairn.proto.MirrorFrame;
import dev.cairn.trees.tree.TreePaths;
import java.io.IOException;
import java.nio.file.Path;
import java.util.regex.Pattern;
import org.jspecify.annotations.NullMarked;

/// `[USER@]HOST:/PATH`, as ssh's users write it.
@NullMarked
public record SourceAddress(String host, Path dir) {
    /// ssh gets the host without its brackets, and would take a leading hyphen for an option.
    private static final Pattern FORM = Pattern.compile("(?s)(?![\\[\\]]*-)((?:[^\\s:/\\[]|\\[[^\\s\\]]+])+):(/.*)");

    public static SourceAddress parse(String text) {
        var parts = FORM.matcher(text);
        if (!parts.matches()) {
            throw new IllegalArgumentException(text + " names no source: want [USER@]HOST:/PATH");
        }
        return new SourceAddress(parts.group(1), FileNames.path(parts.group(2)).normalize());
    }

    /// Reads the source's greeting, and refuses a source that is not the one meant.
    ///
    /// @param acceptsAnother the source need not be the one of the last pull
    MirrorFrame.Hello greet(FrameReader in, MirrorTarget target, boolean acceptsAnother) throws IOException {
        var hello = in.expect(MirrorFrame.BodyCase.HELLO).getHello();
        var record = target.record();
        if (hello.getProtocol() != FrameRules.PROTOCOL) {
            throw new PullObstacle("the source speaks protocol %d, and this command %d: upgrade the older side"
                    .formatted(hello.getProtocol(), FrameRules.PROTOCOL));
        }
        var served = TreePaths.text(hello.getServed());
        if (!served.equals(FileNames.text(dir))) {
            throw new PullObstacle("the key's forced command serves %s, and not %s: name that directory, or use another key"
                    .formatted(FrameRules.printable(served), dir));
        }
        if (hello.getFsid() == target.volume.fsid()) {
            throw new IOException("the source and the mirror are on the same volume: use a directory of another volume");
        }
        if (!acceptsAnother && (hello.getFsid() != record.getSourceFsid() || !hello.getPath().equals(record.getPath()))) {
            throw new PullObstacle("%s is another %s than the mirror's source, which was %s on volume %016x: check the address. Otherwise "
                    .formatted(this, hello.getFsid() == record.getSourceFsid() ? "directory" : "volume", record.getSource(),
                            record.getSourceFsid()) + "a pull with --resync replaces the mirror's files with its files");
        }
        return hello;
    }

    @Override
    public String toString() {
        return host + ":" + dir;
    }
}
