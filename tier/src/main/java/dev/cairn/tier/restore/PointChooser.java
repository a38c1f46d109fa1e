package dev.cairn.tier.restore;

import dev.cairn.linux.FileNames;
import dev.cairn.proto.CatalogueHead;
import dev.cairn.proto.InodeSample;
import dev.cairn.text.Reason;
import dev.cairn.tier.store.CatalogueTree;
import dev.cairn.tier.store.MissingContents;
import dev.cairn.tier.store.RestorePoints;
import dev.cairn.tier.store.RestorePoints.Marker;
import dev.cairn.tier.store.StoreException;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BiConsumer;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Decides whether a restore point is complete for some paths, and finds the newest that is. A point is complete if its snapshot had
/// no caveat, and none of the wanted files has an outdated copy or has failed to be copied.
///
/// A file that the policy leaves out does not count, or one temporary file would send a restore back by weeks. The restore names it.
@NullMarked
public final class PointChooser implements AutoCloseable {
    /// Reads the volume's catalogue, as [RestorePoints#tree] needs it.
    public interface Versions {
        CatalogueTree read() throws IOException;
    }

    /// @param tree the caller closes it
    /// @param flaw empty if the point is complete for the wanted paths
    /// @param leftOutFiles of a complete point, the wanted files whose contents it was not meant to have
    public record Choice(Marker marker, CatalogueTree tree, String flaw, long leftOutFiles) {}

    private final RestorePoints points;
    private final Versions source;
    private final Path scratch;
    private final Set<String> cleanChains = new HashSet<>();
    private final Map<String, InodeSample> missingByPart = new HashMap<>();
    private @Nullable CatalogueTree versions;

    public PointChooser(RestorePoints points, Versions source, Path scratch) {
        this.points = points;
        this.source = source;
        this.scratch = scratch;
    }

    /// The points up to a time, the newest first.
    public List<Marker> upTo(long atMillis) throws IOException {
        return points.markers().reversed().stream().filter(marker -> marker.moment().toEpochMilli() <= atMillis).toList();
    }

    /// Takes the first of the candidates that is good enough.
    ///
    /// @param paths from the volume's root; none means everything
    /// @param skipped hears why each candidate before it was passed over
    public Optional<Choice> choose(List<Marker> candidates, List<Path> paths, boolean allowsIncomplete, BiConsumer<Marker, String> skipped)
            throws IOException {
        for (var marker : candidates) {
            try {
                var head = points.readHead(marker);
                if (!allowsIncomplete && isFlawedByHead(head, paths)) {
                    skipped.accept(marker, head.getFlaw());
                    continue;
                }
                var choice = open(marker, head, paths);
                if (allowsIncomplete || choice.flaw.isEmpty()) {
                    return Optional.of(choice);
                }
                choice.tree.close();
                skipped.accept(marker, choice.flaw);
            } catch (RestorePoints.Unusable e) {
                skipped.accept(marker, Reason.of(e));
            } catch (StoreException e) {
                if (e.kind() == StoreException.Kind.COLD) {
                    points.thaw();
                }
                throw e;
            }
        }
        return Optional.empty();
    }

    /// Why a point is not complete for the whole volume; empty if it is. Only a point of version 0.6 takes more than its marker.
    public String flaw(Marker marker) throws IOException {
        var head = points.readHead(marker);
        if (!head.getFlaw().isEmpty() || head.hasUncopied() || !points.mentionsOlderCopy(marker, cleanChains)) {
            return head.getFlaw();
        }
        var choice = open(marker, head, List.of());
        choice.tree.close();
        return choice.flaw;
    }

    /// Whether a point without a [#flaw] has files whose contents it was not meant to have. A restore of everything fails over them.
    public boolean leavesFilesOut(Marker marker) throws IOException {
        var head = points.readHead(marker);
        return !MissingContents.isEmpty(head.hasMissingContents() ? head.getMissingContents()
                : points.readMissingContents(head.getParent(), missingByPart));
    }

    private static boolean isFlawedByHead(CatalogueHead head, List<Path> paths) {
        return !head.getFlaw().isEmpty() && (paths.isEmpty() || !head.hasUncopied());
    }

    private Choice open(Marker marker, CatalogueHead head, List<Path> paths) throws IOException {
        if (versions == null) {
            versions = source.read();
        }
        var tree = points.tree(marker, versions, scratch);
        try {
            return isFlawedByHead(head, paths) ? new Choice(marker, tree, head.getFlaw(), 0) : examine(marker, tree, head, paths);
        } catch (IOException | RuntimeException e) {
            tree.close();
            throw e;
        }
    }

    private static Choice examine(Marker marker, CatalogueTree tree, CatalogueHead head, List<Path> paths) throws IOException {
        var uncopied = Set.copyOf(head.getUncopied().getInosList());
        var flaw = new StringBuilder();
        var leftOut = new AtomicLong();
        new Selection(tree, paths).walk((path, line) -> {
            if (flaw.isEmpty() && uncopied.contains(line.getIno())) {
                flaw.append("the contents of ").append(FileNames.text(path)).append(" could not be copied");
            } else if (flaw.isEmpty() && !line.getOlderCopy().isEmpty()) {
                flaw.append("it has only an outdated copy of ").append(FileNames.text(path));
            } else if (CatalogueTree.lacksContents(line)) {
                leftOut.incrementAndGet();
            }
            return flaw.isEmpty();
        });
        return new Choice(marker, tree, flaw.toString(), leftOut.get());
    }

    @Override
    public void close() throws IOException {
        if (versions != null) {
            versions.close();
        }
    }
}
