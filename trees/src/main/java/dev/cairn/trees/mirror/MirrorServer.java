package dev.cairn.trees.mirror;

import dev.cairn.proto.MirrorFrame;
import dev.cairn.proto.MirrorMoment;
import dev.cairn.proto.MirrorRecord;
import dev.cairn.proto.ScannedFile;
import dev.cairn.text.Reason;
import dev.cairn.transaction.SnapshotKind;
import dev.cairn.trees.compare.ContentDigest;
import dev.cairn.trees.compare.TreeScan;
import dev.cairn.trees.tree.TreePaths;
import dev.cairn.util.Worker;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Serves one connection of a mirror. The mirror can read one directory's snapshots, and roll the snapshots that its token owns.
@NullMarked
public final class MirrorServer {
    private final MirrorVolume volume;
    private final String path;
    private final FrameReader in;
    private final FrameWriter out;

    /// @param path of the served directory, from the volume's root
    public MirrorServer(MirrorVolume volume, String path, InputStream in, OutputStream out) {
        this.volume = volume;
        this.path = path;
        this.in = new FrameReader(in);
        this.out = new FrameWriter(out);
    }

    /// Returns false after it has told the mirror of a failure.
    ///
    /// @param served the directory as the command line names it
    /// @param advice completes the commands in a message
    public boolean serve(String served, UnaryOperator<String> advice) throws IOException {
        var keepalives = new Worker("mirror-keepalive", WatchedLink.KEEPALIVE_EVERY, this::sendKeepalive);
        try {
            // A pull in the wrong direction must fail before the greeting. Once the pulling side has the greeting, it records its
            // own directory as a mirror.
            requireNoMirror();
            out.send(MirrorFrame.newBuilder().setHello(MirrorFrame.Hello.newBuilder().setProtocol(FrameRules.PROTOCOL)
                    .setFsid(volume.fsid()).setServed(TreePaths.bytes(served)).setPath(TreePaths.bytes(path))
                    .setExactRanges(true).setSendsKeepalives(true)));
            var first = in.expect(MirrorFrame.BodyCase.BEGIN);
            var begin = first.getBegin();
            if (begin.getAcceptsKeepalives()) {
                keepalives.startAfter(WatchedLink.KEEPALIVE_EVERY);
            }
            if (begin.hasVerify()) {
                verify(begin);
            } else {
                pull(begin, first.getVerifying());
            }
            out.sendEnd();
            return true;
        } catch (IOException e) {
            out.send(MirrorFrame.newBuilder().setFailure(advice.apply(Reason.of(e))));
            return false;
        } finally {
            keepalives.close(WatchedLink.KEEPALIVE_EVERY);
        }
    }

    /// A long diff or a tier may keep the mirror waiting, but a volume whose node or server hangs must not.
    private void sendKeepalive() throws IOException {
        volume.newestSnapshotNr();
        out.send(MirrorFrame.newBuilder().setKeepalive(true));
    }

    /// A copy of a mirror would lack the projects, the retention and the top's owner, and might catch a plan half applied.
    private void requireNoMirror() throws IOException {
        var mirror = MirrorTarget.unpromotedAround(volume, path);
        if (mirror != null) {
            throw new IOException("the directory belongs to mirror %s, which pulls from %s: check the direction, or promote it first"
                    .formatted(mirror.getName(), mirror.getSource()));
        }
    }

    private MirrorRecord.Builder recordOf(MirrorFrame.Begin begin) throws IOException {
        var token = ContentDigest.sha256(begin.getToken().asReadOnlyByteBuffer());
        var all = volume.records().stream().filter(record -> !MirrorRules.isTarget(record)).toList();
        var known = all.stream().filter(record -> record.getName().equals(begin.getName())).findFirst();
        if (known.isPresent() && !known.get().getTokenSha256().equals(token)) {
            throw new IOException("another mirror has the name %s: choose another --name, or run 'cairn mirror forget %s DIR' there"
                    .formatted(begin.getName(), begin.getName()));
        }
        if (known.isEmpty() && all.size() >= MirrorRules.MIRRORS_MAX) {
            throw new IOException("the volume has " + all.size() + " mirrors: end one with 'cairn mirror forget NAME DIR' there");
        }
        return known.map(MirrorRecord::toBuilder).orElseGet(() ->
                MirrorRecord.newBuilder().setName(begin.getName()).setTokenSha256(token).setSinceSec(Instant.now().getEpochSecond()));
    }

    /// The mirror holds the pending moment if only its confirmation was lost. A resync can also begin at an earlier moment.
    private Optional<MirrorMoment> baseOf(MirrorRecord.Builder record, MirrorFrame.Begin begin) {
        var earlier = begin.getResync() && begin.getListAll() ? begin.getKnownMomentsList() : List.<String>of();
        return Stream.concat(Stream.of(begin.getBase()), earlier.stream())
                .filter(name -> !name.isEmpty() && TreePaths.text(record.getPath()).equals(path))
                .flatMap(name -> Stream.of(record.getHeld(), record.getPending()).filter(moment -> moment.getSnapshot().equals(name)))
                .findFirst();
    }

    /// Opens the tree with which the new snapshot is compared, and names it in the offer if the mirror has left the choice.
    private @Nullable SnapshotTree openBase(MirrorFrame.Begin begin, String held, SnapshotTree now, MirrorFrame.Offer.Builder offer)
            throws IOException {
        if (begin.getListAll() && begin.getKnownMomentsCount() > 0) {
            var known = KnownMoments.of(volume, now.ino());
            offer.setCommonMoment(begin.getKnownMomentsList().stream().filter(known::containsKey).findFirst().orElse(""));
            var common = known.get(offer.getCommonMoment());
            return common == null ? null : SnapshotTree.of(volume, common, now.ino(), path, "");
        }
        var base = begin.getListAll() && !begin.getMarksUnchanged() ? null : volume.snapshot(held);
        return base == null ? null : new SnapshotTree(volume, base, path);
    }

    private void pull(MirrorFrame.Begin begin, String verifying) throws IOException {
        var record = recordOf(begin);
        var held = baseOf(record, begin);
        if (held.isEmpty() && !begin.getBase().isEmpty() && !begin.getResync()) {
            throw new IOException("the volume does not know the mirror's last pull: one side has gone back to another history, or "
                    + "the mirror was forgotten. The mirror may have the newer files; --resync makes it equal to the source");
        }
        if (!MirrorRules.admitPull(record, volume.newestSnapshotNr(), Instant.now().getEpochSecond())) {
            throw new IOException("the volume has made %d snapshots today: wait %d minutes between pulls"
                    .formatted(MirrorRules.DAILY_SNAPSHOTS_MAX, MirrorRules.RATIONED_EVERY.toMinutes()));
        }
        held.ifPresentOrElse(moment -> MirrorRules.hold(record, moment), () -> record.clearHeld().clearWhole());
        // The record comes first, so that no snapshot is ever without one.
        var name = SnapshotKind.mirrorBaseName(begin.getName(), ThreadLocalRandom.current().nextLong());
        volume.save(record.setWarnAfterSec(begin.getWarnAfterSec()).setPath(TreePaths.bytes(path))
                .setPending(MirrorMoment.newBuilder().setSnapshot(name).setCreatedSec(Instant.now().getEpochSecond())).build());
        volume.deleteSourceSnapshots(begin.getName(), snapshot -> snapshot.getName().equals(record.getHeld().getSnapshot())
                || MirrorRules.isPinned(snapshot, verifying, Instant.now().getEpochSecond()));
        var offer = MirrorFrame.Offer.newBuilder().setSnapshot(name);
        try (var now = new SnapshotTree(volume, volume.createSnapshot(name), path);
             var base = openBase(begin, record.getHeld().getSnapshot(), now, offer)) {
            ChunkServer.skipUnreadable(now, begin.getSkippableList(), offer);
            if (offer.getSkippedCount() > 0) {
                update(begin, name, known -> known.setPending(known.getPending().toBuilder().addAllSkipped(offer.getSkippedList())));
            }
            var comparable = base != null && base.ino() == now.ino() ? base : null;
            boolean listsAll = comparable == null || begin.getListAll();
            out.send(MirrorFrame.newBuilder().setOffer(offer.setListsAll(listsAll).setCaveat(now.info.getCaveat())));
            try (var changes = new ChangeSender(now, begin.getLackingList(), offer.getSkippedList(), out)) {
                if (comparable == null || listsAll) {
                    changes.sendAll(comparable);
                } else {
                    changes.sendSince(comparable, volume);
                }
            }
            out.sendEnd();
            ChunkServer.serve(now, in, out);
        }
        confirm(begin, name, record.getHeld().getSnapshot());
    }

    private void confirm(MirrorFrame.Begin begin, String snapshot, String former) throws IOException {
        var verifying = in.expect(MirrorFrame.BodyCase.DONE).getVerifying();
        if (update(begin, snapshot, record -> MirrorRules.hold(record, record.getPending()).clearPending())
                && !former.equals(verifying) && volume.snapshot(former) != null) {
            volume.deleteSnapshot(former);
        }
    }

    /// Returns false if a later connection has taken over meanwhile.
    private boolean update(MirrorFrame.Begin begin, String pending, UnaryOperator<MirrorRecord.Builder> change) throws IOException {
        var record = recordOf(begin);
        boolean isCurrent = record.getPending().getSnapshot().equals(pending);
        if (isCurrent) {
            volume.save(change.apply(record).build());
        }
        return isCurrent;
    }

    private void verify(MirrorFrame.Begin begin) throws IOException {
        var info = TreePaths.text(recordOf(begin).getPath()).equals(path) ? volume.snapshot(begin.getBase()) : null;
        if (info == null || !SnapshotKind.MIRROR_BASE.includes(info, begin.getName())) {
            throw new IOException("the snapshot of the last pull is gone: pull, and verify again");
        }
        try (var tree = new SnapshotTree(volume, info, TreePaths.join(path, TreePaths.text(begin.getVerify().getBelow())));
             var scan = new TreeScan(tree.top, begin.getVerify().getRecall(), TreeScan.JOBS_DEFAULT)) {
            for (ScannedFile file; (file = scan.next()) != null; ) {
                out.write(MirrorFrame.newBuilder().setScanned(file));
                if (!scan.isReady()) {
                    out.flush();
                }
            }
        }
    }
}
