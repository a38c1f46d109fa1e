package dev.cairn.tier.history;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.fail;

import dev.cairn.proto.SnapshotInfo;
import dev.cairn.tier.StoredCopy;
import dev.cairn.tier.TierCopy;
import dev.cairn.tier.restore.PointChooser;
import dev.cairn.tier.restore.Selection;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.CatalogueTree;
import dev.cairn.tier.store.RestorePoints;
import dev.cairn.tier.store.RestorePoints.Marker;
import dev.cairn.tier.store.Timeline;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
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

    private PointChooser chooser() {
        return new PointChooser(points, () -> {
            var versions = CatalogueTree.ofVersions(Catalogue.SCRATCH);
            store.reader().readAll(versions, false, (_, _) -> {}, Catalogue.Unreadable.FAIL);
            return versions;
        }, Catalogue.SCRATCH);
    }

    /// As `--list-points` finds them.
    List<Marker> complete() throws IOException {
        var found = new ArrayList<Marker>();
        try (var chooser = chooser()) {
            for (var marker : points.markers()) {
                if (chooser.flaw(marker).isEmpty()) {
                    found.add(marker);
                }
            }
        }
        return found;
    }

    boolean isNewestPartial() throws IOException {
        try (var chooser = chooser()) {
            return chooser.leavesFilesOut(points.markers().getLast());
        }
    }

    /// Reads each point as a restore does, with all contents.
    void requireRestorable(List<Marker> markers) throws IOException {
        try (var chooser = chooser()) {
            for (var marker : markers) {
                requireItsMoment(chooser.choose(List.of(marker), List.of(), false, (_, why) -> fail(why)).orElseThrow(), "/");
            }
        }
    }

    /// The point that `--point` gives for a path in the root, after a comparison with its moment. Empty if the command would fail.
    Optional<Marker> given(String path) throws IOException {
        try (var chooser = chooser()) {
            var choice = chooser.choose(chooser.upTo(Timeline.NEVER), path.equals("/") ? List.of() : List.of(Path.of(path)), false,
                    (_, _) -> {}).orElse(null);
            if (choice == null) {
                return Optional.empty();
            }
            if (choice.leftOutFiles() > 0) {
                choice.tree().close();
                return Optional.empty();
            }
            requireItsMoment(choice, path);
            return Optional.of(choice.marker());
        }
    }

    private void requireItsMoment(PointChooser.Choice choice, String wanted) throws IOException {
        var found = new TreeMap<String, String>();
        try (var tree = choice.tree()) {
            new Selection(tree, List.of(Path.of(wanted))).walk((path, line) -> {
                var bytes = new byte[line.getCopy().isEmpty() ? 0 : (int) line.getSize()];
                if (bytes.length > 0) {
                    new StoredCopy(store, TierCopy.of(line)).readPart(0, MemorySegment.ofArray(bytes));
                }
                found.put(path.toString(), line.getIno() + " " + HexFormat.of().formatHex(bytes));
                return true;
            });
        }
        var expected = new TreeMap<>(trees.get(choice.marker().snapshotNr()));
        expected.keySet().removeIf(path -> !Path.of(path).startsWith(wanted));
        assertThat(found).as("the point of %s", choice.marker().moment()).isEqualTo(expected);
    }
}
