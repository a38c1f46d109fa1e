package dev.cairn.tier.copy;

import com.google.protobuf.ByteString;
import dev.cairn.proto.CatalogueInode;
import dev.cairn.proto.ListChangesReply.Row;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.text.Reason;
import dev.cairn.tier.Batches;
import dev.cairn.tier.Batches.Batch;
import dev.cairn.tier.Policy;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.TierCopy;
import dev.cairn.tier.TierFile;
import dev.cairn.tier.Volume;
import dev.cairn.tier.reclaim.HistorySweep;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.CatalogueTree;
import dev.cairn.tier.store.ObjectKeys;
import dev.cairn.tier.store.Pins;
import dev.cairn.tier.store.StoreException;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Sees to it that the store has and keeps the contents of one part of a restore point. A file that has not changed since the snapshot
/// gets its ordinary copy early, so it is uploaded only once. The others are read from the snapshot.
@NullMarked
final class PointContents {
    private static final Logger LOG = LoggerFactory.getLogger(PointContents.class);

    private final TierContext context;
    private final Tier tier;
    private final Copier copier;
    private final Volume snapshot;
    private final SnapshotInfo info;
    private final Policy.Copying wanted;
    private final PointMeter meter;
    private final Map<Long, CatalogueInode> lines = new LinkedHashMap<>();
    /// The files without a copy so far, each with a name that the policy selects.
    private final Map<TierFile, Row> lacking = new LinkedHashMap<>();
    private final Map<TierFile, TierCopy> fromSnapshot = new LinkedHashMap<>();

    PointContents(TierContext context, Copier copier, Volume snapshot, SnapshotInfo info, Policy.Copying wanted, PointMeter meter) {
        this.context = context;
        tier = context.tier();
        this.copier = copier;
        this.snapshot = snapshot;
        this.info = info;
        this.wanted = wanted;
        this.meter = meter;
    }

    /// Returns the lines of these inodes.
    List<CatalogueInode> store(Collection<Long> inos, Consumer<Duration> pause) throws IOException {
        var damaged = new HashSet<Long>();
        snapshot.having(tier.damaged(), ino -> !inos.contains(ino) || damaged.add(ino));
        for (long ino : inos) {
            var line = snapshot.describe(ino, info.getSeq(), tier);
            lines.put(ino, line);
            if (line.getSize() > 0 && (line.getCopy().isEmpty() || damaged.contains(ino)) && !select(line)) {
                // The file was copied before the policy left it out. Those contents are not of this moment.
                lines.put(ino, line.toBuilder().clearOlderCopy().build());
            }
            meter.described();
        }
        if (lacking.isEmpty()) {
            pin();
        } else {
            copyAndPin(pause);
        }
        return List.copyOf(lines.values());
    }

    /// The files that the policy selects, and that [#store] could not copy.
    List<Long> uncopied() {
        return lacking.keySet().stream().map(TierFile::ino).toList();
    }

    /// The files that have changed since the snapshot, so that only the point has these contents.
    List<Long> busy() {
        return fromSnapshot.keySet().stream().map(TierFile::ino).toList();
    }

    /// Returns whether the file is to be copied.
    private boolean select(CatalogueInode line) throws IOException {
        var file = snapshot.file(line.getIno());
        if (file == null || tier.hasLost(file, file.version())) {
            return false;
        }
        for (var name : line.getNamesList()) {
            var path = ByteString.copyFromUtf8(name.getDir() == Volume.ROOT ? "" : snapshot.path(name.getDir()) + "/")
                    .concat(ByteString.copyFrom(Catalogue.bytes(name.getName())));
            if (wanted.wants(path.toStringUtf8(), file.size(), file.project())) {
                lacking.put(file, Row.newBuilder().setIno(file.ino()).setDir(name.getDir()).setPath(path).build());
                meter.lacks(file.size());
                return true;
            }
        }
        return false;
    }

    /// No sweep deletes what an open batch has stored or written down, so the batch guards the objects until they are pinned.
    private void copyAndPin(Consumer<Duration> pause) throws IOException {
        // A batch needs one change, and that of the root does no harm.
        var rows = new ArrayList<>(List.of(Row.newBuilder().setIno(Volume.ROOT).build()));
        for (var file : lacking.entrySet()) {
            if (isUnchanged(file.getKey())) {
                rows.add(file.getValue());
            }
        }
        try (var batch = copier.uploadAhead(rows, wanted, meter::uploaded)) {
            while (lacking.keySet().stream().anyMatch(copier::isSending)) {
                pause.accept(Duration.ofSeconds(1));
            }
            batch.writeDown(liveCopies().values().stream().map(TierCopy::object)
                    .filter(object -> ObjectKeys.batch(object) != batch.nr).toList());
            // Only a copy that its file still has cannot have been deleted before it was written down.
            liveCopies().forEach((file, copy) -> {
                if (batch.loose.contains(copy.object()) || ObjectKeys.batch(copy.object()) == batch.nr) {
                    found(file, copy);
                }
            });
            uploadChanged(batch);
            pin();
            if (!Batches.exists(context.state(), batch.nr)) {
                throw new IOException("its agent was taken for dead meanwhile");
            }
        }
    }

    private boolean isUnchanged(TierFile file) throws IOException {
        var live = context.volume().file(file.ino());
        return live != null && live.links() > 0 && live.version() == file.version();
    }

    private Map<TierFile, TierCopy> liveCopies() throws IOException {
        var copies = new LinkedHashMap<TierFile, TierCopy>();
        for (var file : lacking.keySet()) {
            var live = context.volume().file(file.ino());
            var copy = live == null || tier.damage(live) != null ? null : tier.copy(live);
            if (copy != null && copy.version() == file.version()) {
                copies.put(file, copy);
            }
        }
        return copies;
    }

    /// Only a pin keeps these copies. That is enough, because the next point has a new line for a file that has changed.
    private void uploadChanged(Batch batch) throws IOException {
        var changed = new ArrayList<TierFile>();
        for (var file : lacking.keySet()) {
            if (!isUnchanged(file)) {
                changed.add(file);
            }
        }
        var reader = new Copier(context.withVolume(snapshot));
        for (var upload : Upload.plan(changed, false)) {
            var object = upload.key(batch.newId());
            // No file will ever lose this object, so only its batch can have it expire.
            batch.writeDown(List.of(object));
            try {
                var copies = reader.storeContents(object, upload, meter::uploaded, PointContents::failed);
                copies.forEach(this::found);
                fromSnapshot.putAll(copies);
            } catch (IOException e) {
                failed(upload.files().getFirst(), e);
            }
        }
    }

    private static void failed(TierFile file, IOException why) throws IOException {
        if (why instanceof StoreException trouble && trouble.kind() == StoreException.Kind.UNREACHABLE) {
            throw why;
        }
        LOG.warn("the restore point lacks the contents of inode {}: {}", file.ino(), Reason.of(why));
    }

    private void found(TierFile file, TierCopy copy) {
        lacking.remove(file);
        lines.computeIfPresent(file.ino(), (_, line) -> line.toBuilder().clearOlderCopy().setCopy(copy.toString()).build());
    }

    /// The copies of files get pins too, because a copy can be replaced before the catalogue has heard of it.
    private void pin() throws IOException {
        var objects = new HashSet<>(fromSnapshot.values().stream().map(TierCopy::object).toList());
        var shared = lines.values().stream().map(TierCopy::of).filter(copy -> copy != null && objects.add(copy.object()));
        long pastMillis = 1000 * Math.min(context.state().createdSeconds(Batches.PLACE), info.getCreatedSeconds());
        var pins = Pins.lines(fromSnapshot.values().stream().map(TierCopy::toString).toList(), shared.map(TierCopy::toString).toList(),
                info.getSeq(), pastMillis - CatalogueTree.CLOCK_SKEW_MILLIS);
        if (!pins.isEmpty()) {
            HistorySweep.added(context, context.catalogue().write(pins), pins);
        }
    }
}
