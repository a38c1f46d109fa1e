package dev.cairn.tier.store;

import dev.cairn.proto.CatalogueInode;
import dev.cairn.proto.InodeSample;
import java.util.List;
import java.util.TreeSet;
import org.jspecify.annotations.NullMarked;

/// Tracks the files whose names a chain has and whose contents it lacks, so that a list of restore points needs only their markers.
@NullMarked
public final class MissingContents {
    /// The sample shares one extended attribute with the rest of the chain's state.
    private static final int INODES_MAX = 500;

    private MissingContents() {}

    /// The sample after one more part. Once it has been truncated, only a new chain can tell that no file is left.
    public static InodeSample after(InodeSample before, List<CatalogueInode> part) {
        var inos = new TreeSet<>(before.getInosList());
        for (var line : part) {
            if (line.getNamesCount() > 0 && CatalogueTree.lacksContents(line)) {
                inos.add(line.getIno());
            } else {
                inos.remove(line.getIno());
            }
        }
        return InodeSample.newBuilder().addAllInos(inos.stream().limit(INODES_MAX).toList())
                .setTruncated(before.getTruncated() || inos.size() > INODES_MAX).build();
    }

    public static boolean isEmpty(InodeSample sample) {
        return sample.getInosCount() == 0 && !sample.getTruncated();
    }
}
