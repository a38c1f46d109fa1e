package dev.cairn.maintenance.mirror;

import static java.nio.charset.StandardCharsets.UTF_8;

import dev.cairn.linux.HeldFile;
import dev.cairn.linux.ProcFiles;
import dev.cairn.maintenance.compare.TreePaths;
import dev.cairn.proto.MirrorFrame;
import dev.cairn.proto.MirrorMoment;
import dev.cairn.proto.MirrorPulled;
import dev.cairn.proto.MirrorRecord;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.UnreadableFile;
import dev.cairn.text.Reason;
import dev.cairn.transaction.SnapshotKind;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.ThreadLocalRandom;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Brings a mirror to a new snapshot of its source.
@NullMarked
public final class Pull {
    private static final MirrorRecord DEFAULTS =
            MirrorRecord.newBuilder().setWarnAfterSec(Duration.ofDays(1).toSeconds()).setKeepLast(24).setKeepDaily(30).build();
    /// A pull that meets unreadable files begins again without them. A tier that comes and goes must not keep it busy for ever.
    private static final int ATTEMPTS_MAX = 3;
    private static final String RESYNC = "--resync keeps the present files in a snapshot, and makes the directory equal to the source";

    /// What is null stays as the mirror has recorded it. So a pull by hand expires nothing that the timer's pulls keep.
    public record Options(SourceAddress source, @Nullable String name, boolean resync, boolean skipsUnreadable,
            @Nullable Duration warnAfter, @Nullable Integer keepLast, @Nullable Integer keepDaily) {}

    private final MirrorTarget target;
    private final MirrorVolume volume;
    private final Options options;
    private final PullObserver observer;
    private final MirrorPulled.Builder result = MirrorPulled.newBuilder();
    private List<UnreadableFile> skippable = List.of();

    public Pull(MirrorTarget target, Options options, PullObserver observer) {
        this.target = target;
        this.options = options;
        this.observer = observer;
        volume = target.volume;
    }

    public MirrorPulled run(SourceLink.Dialer dialer) throws IOException {
        // Fewer snapshots may be the operator's answer to a full volume. A promoted mirror keeps all.
        if (!isPromoted() && namesThisMirror()) {
            expire();
        }
        if (target.isApplying() && !options.resync) {
            target.applyPlan(observer, RESYNC);
        }
        requireKnownContents();
        skippable = options.skipsUnreadable ? target.record().getHeld().getSkippedList() : List.of();
        boolean isDone = false;
        for (int attempt = 1; !isDone; attempt++) {
            try (var link = dialer.connect()) {
                var in = new FrameReader(link.input());
                var out = new FrameWriter(link.output());
                isDone = pull(link, in, out, options.skipsUnreadable && attempt < ATTEMPTS_MAX);
                result.setReceivedBytes(result.getReceivedBytes() + in.bytes()).setSentBytes(result.getSentBytes() + out.bytes());
            }
        }
        expire();
        return result.setName(target.record().getName()).setSnapshot(target.record().getHeld().getLocalSnapshot()).build();
    }

    /// Keeps the cause for `status`.
    public void recordFailure(String why) throws IOException {
        Files.write(target.staging.failure(), why.getBytes(UTF_8));
    }

    /// A command with a mistyped directory brings another mirror's counts of snapshots.
    private boolean namesThisMirror() {
        return options.source.toString().equals(target.record().getSource())
                && (options.name == null || options.name.equals(target.record().getName()));
    }

    private boolean isPromoted() {
        return target.record().getPhase() == MirrorRecord.Phase.PROMOTING || target.record().getPhase() == MirrorRecord.Phase.PROMOTED;
    }

    private void requireKnownContents() throws IOException {
        if (options.resync || target.record().getPhase() == MirrorRecord.Phase.ABANDONED) {
            return;
        }
        if (isPromoted()) {
            throw new IOException("this mirror has been promoted: disable its timer. Otherwise " + RESYNC);
        }
        if (!target.record().hasHeld() && !target.isEmpty()) {
            throw new IOException("the directory is not empty, and is no mirror: name a new one. Otherwise " + RESYNC);
        }
        target.requireUnchanged(RESYNC);
    }

    /// Returns false if it has met more files to skip.
    private boolean pull(SourceLink link, FrameReader in, FrameWriter out, boolean maySkipMore) throws IOException {
        var hello = options.source.greet(in, target, options.resync || !target.record().hasHeld());
        var token = target.staging.token();
        register();
        var record = target.record();
        boolean trustsDirectory = !options.resync && record.getPhase() == MirrorRecord.Phase.IDLE && target.heldSnapshot() != null;
        var moment = MirrorMoment.newBuilder().setCreatedSec(Instant.now().getEpochSecond());
        out.send(MirrorFrame.newBuilder().setBegin(MirrorFrame.Begin.newBuilder().setName(record.getName()).setToken(token)
                .setBase(record.getHeld().getSnapshot()).setListAll(!trustsDirectory).setResync(options.resync)
                .setWarnAfterSec(record.getWarnAfterSec()).addAllLacking(record.getHeld().getSkippedList()).addAllSkippable(skippable))
                .setVerifying(target.staging.pinned().getSnapshot()));
        var offer = in.expect(MirrorFrame.BodyCase.OFFER).getOffer();
        FrameRules.require(trustsDirectory || offer.getListsAll(), "it has only changes, and the mirror has no base");
        FrameRules.require(skippable.containsAll(offer.getSkippedList()), "it skips a file unasked");
        explain(offer);
        var former = trustsDirectory ? target.heldSnapshot() : target.isEmpty() ? null : saveFormerFiles();
        var plan = receivePlan(in, offer.getListsAll());
        var fetcher = new ContentFetcher(target, in, observer);
        result.setContentBytes(result.getContentBytes() + fetcher.fetch(link, out, former, plan.dataBytes()));
        var unreadable = fetcher.unreadable(maySkipMore ? MirrorRules.SKIPPED_MAX - offer.getSkippedCount() : 0);
        if (!unreadable.isEmpty()) {
            skippable = Stream.concat(offer.getSkippedList().stream(), unreadable.stream()).toList();
            return false;
        }
        requireKnownContents();
        if (!trustsDirectory) {
            requireAsCompared(former);
        }
        listSkipped(offer);
        moment.setSnapshot(offer.getSnapshot()).setTop(MetadataWriter.accessOf(plan.top())).addAllSkipped(offer.getSkippedList())
                .setLocalSnapshot(MirrorRules.targetSnapshot(record.getName(), nextSnapshotNr(), offer.getSkippedCount() > 0));
        target.save(record.toBuilder().setPhase(MirrorRecord.Phase.DETACHING).setPending(moment).setListsAll(offer.getListsAll())
                .setSource(options.source.toString()).setSourceFsid(hello.getFsid()).setPath(hello.getPath()));
        target.applyPlan(observer, RESYNC);
        confirm(in, out);
        result.setComparedAll(offer.getListsAll()).setSkippedFiles(offer.getSkippedCount());
        return true;
    }

    /// The snapshot of an interrupted attempt serves again, so that a timer's attempts do not use up the volume's snapshots.
    private SnapshotInfo saveFormerFiles() throws IOException {
        var name = target.record().getName();
        int heldNr = target.record().getHeld().getLocalNr();
        var saved = volume.snapshots().reversed().stream()
                .filter(snapshot -> snapshot.getNr() > heldNr && SnapshotKind.BEFORE_RESYNC.includes(snapshot, name))
                .findFirst().orElse(null);
        if (saved == null || target.foreignChange(saved, _ -> false) != null) {
            saved = volume.createSnapshot(SnapshotKind.beforeResyncName(name, nextSnapshotNr()));
        }
        observer.note("snapshot " + saved.getName() + " has the directory's former files, until you delete it");
        return saved;
    }

    /// A former source is open to its programs. A file that one of them changes after its comparison would pass for the source's.
    ///
    /// @param former null if the directory was empty
    private void requireAsCompared(@Nullable SnapshotInfo former) throws IOException {
        if (former != null && volume.snapshot(former.getName()) == null) {
            throw new IOException("snapshot " + former.getName() + " was deleted during the pull: pull again");
        }
        var change = former == null && !target.isEmpty() ? "a file was created" : target.foreignChange(former, _ -> false);
        if (change != null) {
            throw new IOException(change + " during the pull: stop the programs that write to the directory, and repeat the command");
        }
    }

    private void listSkipped(MirrorFrame.Offer offer) throws IOException {
        var paths = offer.getSkippedPathsList().stream().map(FrameRules::printable).toList();
        paths.forEach(path -> observer.note("the new moment lacks " + path + ", which the source cannot read"));
        if (paths.isEmpty()) {
            Files.deleteIfExists(target.staging.skipped());
        } else {
            Files.write(target.staging.skipped(), paths);
        }
    }

    private MirrorRecord.Builder withOptions() {
        var known = target.record().getKeepLast() == 0 ? DEFAULTS : target.record();
        return target.record().toBuilder()
                .setWarnAfterSec(options.warnAfter == null ? known.getWarnAfterSec() : options.warnAfter.toSeconds())
                .setKeepLast(Objects.requireNonNullElse(options.keepLast, known.getKeepLast()))
                .setKeepDaily(Objects.requireNonNullElse(options.keepDaily, known.getKeepDaily()));
    }

    private void register() throws IOException {
        var record = withOptions();
        if (record.getName().isEmpty()) {
            // The suffix tells two mirrors on one machine apart.
            var host = ProcFiles.hostName().replaceAll("\\..*|^[^A-Za-z0-9]+|[^A-Za-z0-9-]", "");
            record.setName("%.24s-%04x".formatted(host.isEmpty() ? "host" : host, ThreadLocalRandom.current().nextInt(1 << 16)))
                    .setSinceSec(Instant.now().getEpochSecond()).setSource(options.source.toString());
        }
        if (options.name != null && !options.name.equals(record.getName())) {
            if (record.hasHeld() && !options.resync) {
                throw new IOException("this mirror's name is " + record.getName() + ": leave --name out");
            }
            record.setName(options.name);
        }
        requireSeparate(record.getName(), record.getKeepLast() + record.getKeepDaily());
        // A rename cannot cross the border of a project.
        try (var staging = HeldFile.open(target.staging.dir)) {
            target.setProject(staging.status().ino(), target.project());
        }
        target.save(target.isApplying() ? record.setPhase(MirrorRecord.Phase.ABANDONED) : record);
    }

    private void requireSeparate(String name, int keptSnapshots) throws IOException {
        int available = MirrorRules.KEPT_SNAPSHOTS_MAX;
        for (var other : volume.records()) {
            if (!MirrorRules.isTarget(other) || other.getDir() == target.record().getDir()) {
                continue;
            }
            var path = other.getPhase() == MirrorRecord.Phase.PROMOTED ? null : MirrorTarget.pathOf(volume, other);
            if (path != null && (TreePaths.relative(path, target.path) != null || TreePaths.relative(target.path, path) != null)) {
                throw new IOException("the directory overlaps that of mirror " + other.getName() + ": name one beside it");
            }
            if (other.getName().equals(name)) {
                throw new IOException("this volume has a mirror named " + name + " already: choose another --name");
            }
            available -= path == null ? 0 : other.getKeepLast() + other.getKeepDaily();
        }
        // Otherwise all mirrors of the volume would stop some weeks later.
        if (keptSnapshots > available) {
            throw new IOException("the volume's other mirrors leave %d snapshots, and this one keeps %d: lower --keep-last or --keep-daily"
                    .formatted(available, keptSnapshots));
        }
    }

    private void explain(MirrorFrame.Offer offer) {
        if (offer.getListsAll() && target.record().hasHeld() && !options.resync) {
            observer.note("the two sides have lost their common base, so all files are compared, and only differences are sent");
        }
        if (!offer.getCaveat().isEmpty()) {
            observer.note("the source's snapshot has a caveat: " + FrameRules.printable(offer.getCaveat()));
        }
    }

    private PlanReceiver receivePlan(FrameReader in, boolean listsAll) throws IOException {
        try (var file = Files.newOutputStream(target.staging.plan())) {
            var receiver = new PlanReceiver(target, in, new FrameWriter(file), result.clearCreated().clearMoved().clearRemoved());
            receiver.receive(listsAll, observer);
            return receiver;
        } catch (IOException e) {
            // Only a plan can tell which staged files are of no use, so those must not keep every plan out.
            if (volume.freeBytes() < FrameRules.CHUNK_BYTES) {
                target.staging.clear();
                throw new IOException("the mirror's volume is full: enlarge it, or delete old snapshots (" + Reason.of(e) + ")", e);
            }
            throw e;
        }
    }

    private int nextSnapshotNr() throws IOException {
        return Math.max(volume.newestSnapshotNr(), target.record().getHeld().getLocalNr()) + 1;
    }

    private void confirm(FrameReader in, FrameWriter out) {
        observer.progress(PullObserver.Step.CONFIRMING, 0, 0);
        try {
            out.send(MirrorFrame.newBuilder().setDone(true).setVerifying(target.staging.pinned().getSnapshot()));
            in.expect(MirrorFrame.BodyCase.END);
        } catch (IOException e) {
            observer.note("the pull is complete, but the source will hear of that only with the next one: " + Reason.of(e));
        }
    }

    private void expire() throws IOException {
        for (var name : MirrorRules.expired(withOptions().build(), target.staging.pinned(), volume.snapshots())) {
            volume.deleteSnapshot(name);
        }
    }
}
