package dev.cairn.tier.verify;

import dev.cairn.proto.CatalogueInode;
import dev.cairn.proto.VerifyPass;
import dev.cairn.text.Reason;
import dev.cairn.tier.Batches;
import dev.cairn.tier.Lookups;
import dev.cairn.tier.PointFile;
import dev.cairn.tier.StoredCopy;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.TierCopy;
import dev.cairn.tier.Volume;
import dev.cairn.tier.reclaim.HistorySweep;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.CatalogueTree;
import dev.cairn.tier.store.RestorePoints;
import dev.cairn.tier.store.StoreException;
import dev.cairn.tier.store.StoreException.Kind;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongConsumer;
import org.h2.mvstore.MVMap;
import org.h2.mvstore.MVStoreException;

/// Reads the catalogue as a restore would, compares it with the volume, and writes again what is wrong. Nothing refers to the objects
/// of a catalogue, so only the comparison shows that a bucket in the clear has lost one.
///
/// Agents and users go on meanwhile. A line that differs is wrong only if no change of its inode is unfinished after the comparison, and
/// no newer line has come after that. In another order, a batch that ends in between would look like a loss.
final class CatalogueCheck {
    private static final long NO_LINE = -1;

    private final TierContext context;
    private final Volume volume;
    private final VerifyPass.Builder pass;
    private final Verifier.Settings settings;
    private final LongConsumer pace;
    private final Catalogue catalogue;
    private final CatalogueTree tree;
    /// By key, what is wrong with an object.
    private final MVMap<String, String> damaged;
    /// By inode, the seq of a line that differs from the volume.
    private final MVMap<Long, Long> differing;
    private final MVMap<Long, Boolean> unfinished;

    private CatalogueCheck(TierContext context, VerifyPass.Builder pass, Verifier.Settings settings, LongConsumer pace, CatalogueTree tree)
            throws IOException {
        this.context = context;
        this.pass = pass;
        this.settings = settings;
        this.pace = pace;
        this.tree = tree;
        volume = context.volume();
        catalogue = context.catalogue();
        damaged = tree.scratchMap("damaged");
        differing = tree.scratchMap("differing");
        unfinished = tree.scratchMap("unfinished");
    }

    /// Puts the result into `pass`. It throws only if the store or the mount is away.
    ///
    /// @param pace hears the bytes of each object before it is read
    static void run(TierContext context, VerifyPass.Builder pass, Verifier.Settings settings, LongConsumer pace) throws IOException {
        try (var tree = new CatalogueTree(Catalogue.SCRATCH)) {
            new CatalogueCheck(context, pass, settings, pace, tree).run();
        } catch (StoreException e) {
            if (e.kind() == Kind.UNREACHABLE) {
                throw e;
            }
            pass.setCatalogueCold(e.kind() == Kind.COLD).setCatalogueTrouble(e.kind() == Kind.COLD ? "" : e.getMessage());
        } catch (IOException e) {
            context.volume().file(Volume.ROOT);
            pass.setCatalogueTrouble(Reason.of(e));
        } catch (MVStoreException e) {
            pass.setCatalogueTrouble("its scratch file in %s fails: make room there (%s)".formatted(Catalogue.SCRATCH, e.getMessage()));
        }
    }

    private void run() throws IOException {
        read();
        for (var lines = tree.inodes(); lines.hasNext(); ) {
            var line = lines.next();
            if (line.getMode() != 0) {
                compare(line.getIno());
            }
        }
        // No policy has this fingerprint, so every inode counts as unfinished.
        Batches.unfinished(volume, context.state(), "all", row -> {
            if (tree.inode(row.getIno()) == null) {
                compare(row.getIno());
            }
        });
        if (!differing.isEmpty()) {
            Batches.unfinished(volume, context.state(), null, row -> unfinished.put(row.getIno(), true));
            read();
        }
        report();
        if (pass.getCatalogueDamagedObjects() + pass.getCatalogueWrongInodes() > 0) {
            mend();
        }
        checkPoints();
        Catalogue.strays(context.store(), key -> {
            if (pass.getCatalogueTrouble().isEmpty()) {
                pass.setCatalogueTrouble(context.store() + "/" + key + " is not an object of Cairn's: move it elsewhere");
            }
        });
    }

    /// Every later restore point would build on a bad part.
    private void checkPoints() throws IOException {
        var points = context.points();
        var lastPart = new PointFile(context.state()).read().getChain().getLastPart();
        try {
            points.readChain(lastPart, lines -> pace.accept(lines.stream().mapToLong(CatalogueInode::getSerializedSize).sum()));
            checkNewestPointsCopies(points);
        } catch (UncheckedIOException volumeFailure) {
            throw volumeFailure.getCause();
        } catch (IOException e) {
            if (e instanceof StoreException trouble && (trouble.mayWorkLater() || trouble.kind() == Kind.COLD)) {
                throw e;
            }
            context.state().create(PointFile.DAMAGED);
            pass.setCatalogueDamagedObjects(pass.getCatalogueDamagedObjects() + 1);
            settings.found().accept("the restore points", Reason.of(e) + "; an agent makes a new point that does not need it");
        }
    }

    /// A file that never rests has no other copy. Each point has a new line for it, and has pinned the objects of its new lines.
    private void checkNewestPointsCopies(RestorePoints points) throws IOException {
        var markers = points.markers();
        if (markers.isEmpty() || markers.getLast().hasExpired(tree.horizonMillis())) {
            return;
        }
        var newestSeq = new AtomicLong();
        points.readChain(markers.getLast().key(), lines -> {
            var lookups = new Lookups(context.store());
            for (var line : lines) {
                var copy = line.getCopy().isEmpty() ? null : TierCopy.of(line);
                if (newestSeq.accumulateAndGet(line.getSeq(), Math::max) == line.getSeq() && copy != null && !isShared(line, copy)) {
                    checkCopy(copy, lookups);
                }
            }
        });
    }

    /// The copy of a live file has been verified already, and may have moved.
    private boolean isShared(CatalogueInode line, TierCopy copy) {
        try {
            var file = volume.file(line.getIno());
            var live = file == null ? null : context.tier().copy(file);
            return live != null && live.version() == copy.version();
        } catch (IOException e) {
            // A failure of the volume must not count as damage in the store.
            throw new UncheckedIOException(e);
        }
    }

    private void checkCopy(TierCopy copy, Lookups lookups) throws IOException {
        var damage = lookups.find(copy);
        boolean reads = damage == null && VerifyPlan.isInRotation(pass, copy);
        pace.accept(reads ? copy.storedBytes() : 0);
        try {
            damage = reads ? StoredCopy.readBack(context.store(), copy) : damage;
        } catch (StoreException e) {
            if (e.kind() != Kind.COLD) {
                throw e;
            }
            pass.setColdFiles(pass.getColdFiles() + 1);
            if (settings.thaw()) {
                StoredCopy.thaw(context.store(), copy);
            }
        }
        if (damage != null) {
            throw new IOException(damage.why());
        }
    }

    private void read() throws IOException {
        catalogue.readAll(tree, settings.thaw(), (_, objects) -> pace.accept(pass.getCatalogueBytes() / objects), (key, why) -> {
            if (why instanceof Catalogue.Unsupported) {
                throw why;
            }
            // An agent that puts objects together deletes them with good reason.
            if (!(why instanceof StoreException trouble && trouble.kind() == Kind.GONE) || catalogue.isLost(key)) {
                damaged.put(key, why.getMessage());
            }
        });
    }

    private long seqOfLine(long ino) {
        var line = tree.inode(ino);
        return line == null ? NO_LINE : line.getSeq();
    }

    private void compare(long ino) throws IOException {
        if (differs(ino)) {
            differing.put(ino, seqOfLine(ino));
        }
    }

    private boolean differs(long ino) throws IOException {
        var now = describe(ino, 0);
        return now != null && !Objects.equals(comparable(now), comparable(tree.inode(ino)));
    }

    /// Null for an inode that is gone. Reading a file is no change, so the catalogue does not follow access times.
    private static CatalogueInode comparable(CatalogueInode line) {
        return line == null || line.getMode() == 0 ? null
                : line.toBuilder().clearSeq().clearStoredMs().clearAtimeSec().clearAtimeNsec().build();
    }

    /// Null if the volume cannot read this inode, which holds up no other.
    private CatalogueInode describe(long ino, long seq) throws IOException {
        try {
            return volume.describe(ino, seq, context.tier());
        } catch (IOException e) {
            volume.file(Volume.ROOT);
            pass.setCatalogueTrouble(Reason.of(e));
            return null;
        }
    }

    private void report() throws IOException {
        damaged.values().forEach(why -> settings.found().accept("the catalogue", why));
        long wrong = 0;
        long example = 0;
        for (long ino : CatalogueTree.keys(differing)) {
            // A new file that has been deleted since has no line, as before.
            if (!unfinished.containsKey(ino) && differing.get(ino) == seqOfLine(ino) && differs(ino)) {
                wrong++;
                example = ino;
            }
        }
        pass.setCatalogueDamagedObjects(damaged.sizeAsLong()).setCatalogueWrongInodes(wrong);
        if (wrong > 0) {
            var path = volume.path(example);
            settings.found().accept("the catalogue", "its lines about %d files and directories are missing or outdated, such as %s"
                    .formatted(wrong, path == null ? "inode " + example : path));
        }
    }

    /// The lines come first, so that a restore fails until the catalogue is whole. Unfinished inodes get one too, because a busy
    /// directory may not be in a batch for a long time.
    private void mend() throws IOException {
        var lines = new ArrayList<CatalogueInode>();
        long seq = volume.commit();
        for (long ino : CatalogueTree.keys(differing)) {
            if (differing.get(ino) > seq) {
                throw new IOException("it is newer than the volume, which may be an old image: restore the tier to a new volume");
            }
            var line = describe(ino, seq);
            if (line != null) {
                lines.add(line);
            }
            if (lines.size() == Batches.ROWS || ino == differing.lastKey()) {
                HistorySweep.added(context, catalogue.write(lines), lines);
                lines.clear();
                seq = volume.commit();
            }
        }
        for (var key : CatalogueTree.keys(damaged)) {
            catalogue.empty(key);
        }
    }
}
