package dev.cairn.node.cli.archive;

import dev.cairn.node.cli.Cairn;
import dev.cairn.proto.CatalogueInode;
import dev.cairn.proto.FileVersions;
import dev.cairn.tier.BucketUsers;
import dev.cairn.tier.TierCopy;
import dev.cairn.tier.restore.PathVersions;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.CatalogueTree;
import dev.cairn.tier.store.ObjectStore;
import dev.cairn.tier.store.StoreException;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.time.format.DateTimeFormatter;
import java.time.format.DateTimeFormatterBuilder;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import org.jspecify.annotations.NullMarked;

/// Finds the versions that a tier's catalogues have of one path, for a command that shows the progress.
@NullMarked
record TierVersions(Cairn.Subcommand command, Path scratch) {
    private static final DateTimeFormatter WITH_MILLIS = new DateTimeFormatterBuilder().appendInstant(3).toFormatter(Locale.ROOT);

    /// @param origin the volume that had it before a restore; empty for this one
    record Version(CatalogueInode line, String origin) {}

    /// The versions of the volumes that this one was restored from come first.
    List<Version> find(ObjectStore store, String own, Path path) throws IOException {
        var versions = new ArrayList<Version>();
        for (var origin : new BucketUsers(store, own).origins()) {
            int first = versions.size();
            try {
                for (var line : read(store, origin, path, false)) {
                    // No agent looks after that catalogue, so it also names what has expired.
                    var copy = TierCopy.of(line);
                    if (copy == null ? line.getMode() != 0 || versions.size() > first : store.size(copy.object()) >= 0) {
                        versions.add(new Version(line, origin));
                    }
                }
            } catch (StoreException e) {
                command.progress().warn(e.getMessage() + "; the versions of volume " + origin + " are missing");
            }
        }
        read(store, own, path, true).forEach(line -> versions.add(new Version(line, "")));
        return versions;
    }

    private List<CatalogueInode> read(ObjectStore store, String volume, Path path, boolean isOwn) throws IOException {
        try (var tree = CatalogueTree.ofVersions(scratch).load(new Catalogue(store, volume),
                (read, all) -> command.progress().now("reading the catalogue: %d of %d objects".formatted(read, all)), (_, why) -> {
                    command.progress().warn(why.getMessage() + "; versions may be missing");
                    command.failIf(isOwn);
                })) {
            command.progress().now("");
            return PathVersions.of(tree, path);
        }
    }

    static FileVersions.Version describe(Version version) {
        var line = version.line;
        var copy = TierCopy.of(line);
        return FileVersions.Version.newBuilder().setStored(WITH_MILLIS.format(Instant.ofEpochMilli(line.getStoredMs())))
                .setDeleted(line.getMode() == 0).setSize(copy == null ? 0 : copy.size()).setMtimeSec(line.getMtimeSec())
                .setObject(copy == null ? "" : copy.object()).setOrigin(version.origin).build();
    }
}
