package dev.cairn.tier.history;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.SnapshotInfo;
import dev.cairn.tier.StoredCopy;
import dev.cairn.tier.TierCopy;
import dev.cairn.tier.restore.Selection;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.CatalogueTree;
import dev.cairn.tier.store.RestorePoints;
import dev.cairn.tier.store.RestorePoints.Marker;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/// Remembers the live tree at each snapshot, and compares restore points with that.
final class Moments {
    private final FeedVolume volume;
    private final ModelStore store;
    private final RestorePoints points;
    private final Map<Integer, Map<String, String>> trees = new HashMap<>();

    Moments(FeedVolume volume, ModelStore store) {
        this.volume = volume;
        this.store = store;
        points = new RestorePoints(store, volume.id());
    }

    void remember(SnapshotInfo snapshot) {
        var tree = new TreeMap<String, String>();
        volume.names("").forEach(name -> look(name, tree));
        trees.put(snapshot.getNr(), tree);
    }

    private void look(String path, Map<String, String> tree) {
        var file = volume.file(volume.find(path));
        var bytes = new byte[file.regular() ? (int) file.size() : 0];
        Arrays.fill(bytes, FeedVolume.byteOf(file.ino(), file.version()));
        tree.put("/" + path, file.ino() + " " + HexFormat.of().formatHex(bytes));
        if (!file.regular()) {
            volume.names(path).forEach(name -> look(path + "/" + name, tree));
        }
    }

    List<Marker> complete() throws IOException {
        var found = new ArrayList<Marker>();
        for (var marker : points.markers()) {
            if (points.flaw(marker).isEmpty()) {
                found.add(marker);
            }
        }
        return found;
    }

    /// Reads each point as a restore does, with all contents.
    void requireRestorable(List<Marker> markers) throws IOException {
        try (var versions = CatalogueTree.ofVersions(Catalogue.SCRATCH)) {
            store.reader().readAll(versions, false, (_, _) -> {}, Catalogue.Unreadable.FAIL);
            for (var marker : markers) {
                var found = new TreeMap<String, String>();
                try (var tree = points.tree(marker, versions, Catalogue.SCRATCH)) {
                    new Selection(tree, List.of()).walk((path, line) -> {
                        var bytes = new byte[line.getCopy().isEmpty() ? 0 : (int) line.getSize()];
                        if (bytes.length > 0) {
                            new StoredCopy(store, TierCopy.of(line)).readPart(0, MemorySegment.ofArray(bytes));
                        }
                        found.put(path.toString(), line.getIno() + " " + HexFormat.of().formatHex(bytes));
                        return true;
                    });
                }
                assertThat(found).as("the point of %s", marker.moment()).isEqualTo(trees.get(marker.snapshotNr()));
            }
        }
    }
}
