package dev.cairn.trees.mirror;

import static java.nio.charset.StandardCharsets.UTF_8;

import dev.cairn.linux.HeldFile;
import dev.cairn.linux.ProcFiles;
import dev.cairn.proto.MirrorFrame;
import dev.cairn.proto.MirrorMoment;
import dev.cairn.proto.MirrorPulled;
import dev.cairn.proto.MirrorRecord;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.UnreadableFile;
import dev.cairn.text.Ages;
import dev.cairn.text.Reason;
import dev.cairn.transaction.SnapshotKind;
import dev.cairn.trees.tree.TreePaths;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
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
    /// Version 0.7 sends no keepalives, and is silent while it compares two snapshots or waits for a tier.
    private static final Duration OLD_SOURCE_SILENCE_MAX = Duration.ofHours(6);
    static final String RESYNC = "--resync keeps the present files in a snapshot, and makes the directory equal to the source";

    /// What is null stays as the mirror has recorded it. So a pull by hand expires nothing that the timer's pulls keep.
    public record Options(SourceAddress source, @Nullable String name, boolean resync, boolean skipsUnreadable,
            @Nullable Duration warnAfter, @Nullable Integer keepLast, @Nullable Integer keepDaily) {}

    private final MirrorTarget target;
    private final MirrorVolume volume;
    private final Options options;
    private final PullObserver observer;
    private final MirrorPulled.Builder result = MirrorPulled.newBuilder();
    private final ForeignChanges foreign;
    private final FormerFiles formerFiles;
    private final long beganNanos = System.nanoTime();
    private List<UnreadableFile> skippable = List.of();
    private @Nullable Duration compareFor;
    private boolean comparesAll;

    public Pull(MirrorTarget target, Options options, PullObserver observer) {
        this.target = target;
        this.options = options;
        this.observer = observer;
        volume = target.volume;
        foreign = new ForeignChanges(target);
        formerFiles = new FormerFiles(target, observer);
    }

    /// Sets how long the pull may take if it has a [RollingComparison] to make. Null means the default.
    public Pull comparingFor(@Nullable Duration time) {
        compareFor = time;
        return this;
    }

    /// Makes the pull read all files at both sites, whatever the snapshots say.
    public Pull comparingAll(boolean isWanted) {
        comparesAll = isWanted;
        return this;
    }

    public MirrorPulled run(SourceLink.Dialer dialer) throws IOException {
        // Fewer snapshots may be the operator's answer to a full volume. A promoted mirror keeps all.
        if (!MirrorPhases.isPromoting(target.record()) && !MirrorPhases.isPromoted(target.record()) && namesThisMirror()) {
            expire();
        }
        if (start() == MirrorPhases.PullStart.FINISH_PLAN) {
            try {
                StoredPlan.finish(target, observer, RESYNC);
            } catch (StoredPlan.Failure e) {
                observer.note("the last pull cannot be finished, so a new one replaces it: " + Reason.of(e));
            }
        }
        requireKnownContents();
        skippable = options.skipsUnreadable ? target.record().getHeld().getSkippedList() : List.of();
        boolean isDone = false;
        for (int attempt = 1; !isDone; attempt++) {
            try (var link = new WatchedLink(dialer.connect())) {
                var in = new FrameReader(link.input());
                in.onLongWait(() -> observer.note("the source answers, but has sent nothing for a minute: 'cairn status' there shows "
                        + "whether it waits for a tier or for free space"));
                var out = new FrameWriter(link.output());
                isDone = pull(link, in, out, options.skipsUnreadable && attempt < ATTEMPTS_MAX);
                result.setReceivedBytes(result.getReceivedBytes() + in.bytes()).setSentBytes(result.getSentBytes() + out.bytes());
            }
        }
        expire();
        if (target.record().getHeld().getCompared()) {
            target.staging.clearComparison();
        }
        return result.setName(target.record().getName()).setSnapshot(target.record().getHeld().getLocalSnapshot()).build();
    }

    /// Keeps the cause for `status`.
    public void recordFailure(IOException failure, String why) throws IOException {
        try {
            Files.write(target.staging.failure(), why.getBytes(UTF_8));
        } finally {
            if (namesThisMirror()) {
                PullObstacle.record(target, failure, why);
            }
        }
    }

    /// A command with a mistyped directory brings another mirror's counts of snapshots.
    private boolean namesThisMirror() {
        return options.source.toString().equals(target.record().getSource())
                && (options.name == null || options.name.equals(target.record().getName()));
    }

    private MirrorPhases.PullStart start() {
        return MirrorPhases.pullStart(target.record(), options.resync);
    }

    private void requireKnownContents() throws IOException {
        switch (start()) {
            case FIRST -> {
                if (!target.isEmpty()) {
                    throw new IOException("the directory is not empty, and is no mirror: name a new one. Otherwise " + RESYNC);
                }
            }
            case INCREMENTAL -> foreign.requireNoneWhileIdle(RESYNC);
            case REFUSE_PROMOTING -> throw new PullObstacle(
                    "a promotion of this mirror has begun: finish it with 'cairn mirror promote %s'."
                    .formatted(target.shellWord("")) + " Otherwise " + RESYNC);
            case REFUSE_PROMOTED -> throw new IOException("this mirror has been promoted: disable its timer. Otherwise " + RESYNC);
            case FINISH_PLAN, REPAIR, RESYNC -> { }
        }
    }

    /// Returns false if it has to begin again, for example because it has met more files to skip.
    private boolean pull(WatchedLink link, FrameReader in, FrameWriter out, boolean maySkipMore) throws IOException {
        var hello = options.source.greet(in, target, options.resync || !target.record().hasHeld());
        if (!hello.getSendsKeepalives()) {
            link.limitSilence(OLD_SOURCE_SILENCE_MAX);
        }
        var token = target.staging.token();
        register();
        var held = target.heldSnapshot();
        boolean trustsDirectory = start() == MirrorPhases.PullStart.INCREMENTAL && held != null;
        var bases = trustsDirectory || comparesAll ? Map.<String, SnapshotInfo>of() : bases(held);
        var moment = MirrorMoment.newBuilder().setCreatedSec(Instant.now().getEpochSecond());
        var begin = MirrorFrame.Begin.newBuilder().setToken(token).setListAll(!trustsDirectory || comparesAll);
        var offer = begin(begin, bases, in, out);
        FrameRules.require(!begin.getListAll() || offer.getListsAll(), "it has only changes, and the mirror has no base");
        var former = trustsDirectory ? held : formerFiles.save(start());
        var base = bases.get(offer.getCommonMoment().isEmpty() ? begin.getBase() : offer.getCommonMoment());
        var plan = receivePlan(in, offer.getListsAll(), isNeedlessResync(hello, base) ? null : base, hello.getExactRanges());
        moment.setCompared(!plan.trustsHeld() || options.resync || target.record().getHeld().getCompared());
        in.limitWait(MirrorRules.chunkWait(target.record()));
        var damaged = target.damagedFiles();
        boolean comparesLater = !moment.getCompared() || !damaged.isEmpty();
        var fetcher = new ContentFetcher(target, in, observer, false);
        try (var equal = offer.getListsAll() ? new EqualRanges(target) : null) {
            RestoredFiles.requireRoom(target, plan.dataBytes());
            long fetchedBytes = fetcher.fetch(link, out, former, plan.dataBytes(), !comparesLater, equal);
            result.setContentBytes(result.getContentBytes() + fetchedBytes);
        } catch (IOException e) {
            if (!formerFiles.removeLeftovers(former)) {
                throw fetcher.isFull() ? RestoredFiles.explain(target, e) : e;
            }
            observer.note("the pull begins again without the files that an earlier one has left: " + Reason.of(e));
            return false;
        }
        var unreadable = fetcher.unreadable(maySkipMore ? MirrorRules.SKIPPED_MAX - offer.getSkippedCount() : 0);
        if (!unreadable.isEmpty()) {
            skippable = Stream.concat(offer.getSkippedList().stream(), unreadable.stream()).toList();
            return false;
        }
        requireKnownContents();
        if (!trustsDirectory) {
            formerFiles.requireAsCompared(former);
        }
        listSkipped(offer);
        apply(hello, offer, plan, moment);
        if (!damaged.isEmpty()) {
            observer.note("the new snapshot is made, and the pull now fetches damaged files again: " + damaged.size());
            new RollingComparison(target, link, in, out, observer, result, damaged).run(System.nanoTime() + comparisonTime().toNanos());
            result.setDamagedFiles(target.damagedFiles().size());
        }
        if (!moment.getCompared()) {
            compare(link, in, out);
        }
        confirm(in, out, comparesLater);
        result.setComparedAll(!plan.trustsHeld()).setSkippedFiles(offer.getSkippedCount());
        return true;
    }

    /// The snapshots that can prove a file unchanged, by their moments' names and best first.
    private Map<String, SnapshotInfo> bases(@Nullable SnapshotInfo held) throws IOException {
        if (options.resync) {
            return KnownMoments.of(volume, target.record().getDir());
        }
        return held == null ? Map.of() : Map.of(target.record().getHeld().getSnapshot(), held);
    }

    /// If a plain pull would do, a resync can only be meant to compare. Scripts for version 0.8 have no other option for that.
    private boolean isNeedlessResync(MirrorFrame.Hello hello, @Nullable SnapshotInfo base) throws IOException {
        var record = target.record();
        boolean isNeedless = options.resync && MirrorPhases.isIdle(record) && base != null && base.getNr() == record.getHeld().getLocalNr()
                && hello.getFsid() == record.getSourceFsid() && foreign.whileIdle() == null;
        if (isNeedless) {
            observer.note("nobody has changed the mirror, so --resync reads all files at both sites, as --compare-all does");
        }
        return isNeedless;
    }

    private MirrorFrame.Offer begin(MirrorFrame.Begin.Builder begin, Map<String, SnapshotInfo> bases, FrameReader in, FrameWriter out)
            throws IOException {
        var record = target.record();
        begin.setBase(record.getHeld().getSnapshot()).setMarksUnchanged(!bases.isEmpty());
        if (options.resync) {
            begin.addAllKnownMoments(bases.keySet());
            // A source of version 0.8 looks only at the base. It has the last pull's moment, even if an earlier one was promoted.
            bases.entrySet().stream().filter(base -> SnapshotKind.PULLED.includes(base.getValue(), record.getName())
                    && base.getValue().getNr() > record.getHeld().getLocalNr()).findFirst()
                    .map(Map.Entry::getKey).ifPresent(begin::setBase);
        }
        begin.setName(record.getName()).setResync(options.resync).setAcceptsKeepalives(true)
                .setWarnAfterSec(record.getWarnAfterSec()).addAllLacking(record.getHeld().getSkippedList()).addAllSkippable(skippable);
        out.send(MirrorFrame.newBuilder().setBegin(begin).setVerifying(target.staging.pinned().getSnapshot()));
        var offer = in.expect(MirrorFrame.BodyCase.OFFER).getOffer();
        FrameRules.require(skippable.containsAll(offer.getSkippedList()), "it skips a file unasked");
        explain(offer);
        return offer;
    }

    private void apply(MirrorFrame.Hello hello, MirrorFrame.Offer offer, PlanReceiver plan, MirrorMoment.Builder moment)
            throws IOException {
        var record = target.record();
        moment.setSnapshot(offer.getSnapshot()).setTop(MetadataWriter.accessOf(plan.top())).addAllSkipped(offer.getSkippedList())
                .setLocalSnapshot(target.nextSnapshotName(offer.getSkippedCount() > 0));
        if (!moment.getCompared()) {
            moment.setComparison(record.getHeld().getComparison());
        }
        formerFiles.deleteRepairSnapshot();
        // The timer's pulls must not make an interrupted comparison begin again.
        if (offer.getListsAll()) {
            Files.deleteIfExists(target.staging.equalRanges());
        }
        target.save(MirrorPhases.beginPlan(record, moment.build(), offer.getListsAll()).toBuilder().clearRepairSnapshot()
                .setSource(options.source.toString()).setSourceFsid(hello.getFsid()).setPath(hello.getPath()).build());
        StoredPlan.finish(target, observer, RESYNC);
    }

    private Duration comparisonTime() {
        return MirrorRules.comparisonTime(Objects.requireNonNullElse(compareFor, MirrorRules.compareFor(target.record())),
                Duration.ofNanos(System.nanoTime() - beganNanos));
    }

    private void compare(WatchedLink link, FrameReader in, FrameWriter out) throws IOException {
        var time = comparisonTime();
        observer.note("the new snapshot is made. Version 0.7 could leave wrong bytes, so the pull now compares files for up to "
                + Ages.text(time) + "; you can interrupt that");
        new RollingComparison(target, link, in, out, observer, result, List.of()).run(System.nanoTime() + time.toNanos());
        result.setComparedPercent(MirrorRules.comparedPercent(target.record().getHeld()));
    }

    private void listSkipped(MirrorFrame.Offer offer) throws IOException {
        var paths = offer.getSkippedPathsList().stream().map(FrameRules::printable).toList();
        paths.forEach(path -> observer.note("the new snapshot lacks " + path + ", which the source cannot read"));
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
        if (!record.getName().equals(target.record().getName())) {
            record.setFirstNr(volume.newestSnapshotNr() + 1);
        }
        requireSeparate(record.getName(), record.getKeepLast() + record.getKeepDaily());
        // A rename cannot cross the border of a project.
        try (var staging = HeldFile.open(target.staging.dir)) {
            target.setProject(staging.status().ino(), target.project());
        }
        target.save(record.build());
    }

    private void requireSeparate(String name, int keptSnapshots) throws IOException {
        int available = MirrorRules.KEPT_SNAPSHOTS_MAX;
        for (var other : volume.records()) {
            if (!MirrorRules.isTarget(other) || other.getDir() == target.record().getDir()) {
                continue;
            }
            var path = MirrorPhases.isPromoted(other) ? null : MirrorTarget.pathOf(volume, other);
            if (path != null && (TreePaths.relative(path, target.path) != null || TreePaths.relative(target.path, path) != null)) {
                throw new IOException("the directory overlaps that of mirror " + other.getName() + ": name one beside it");
            }
            if (other.getName().equals(name)) {
                throw new IOException("this volume has a mirror named " + name + " already" + (MirrorTarget.pathOf(volume, other) != null
                        ? ": choose another --name" : ", whose directory has been deleted: " + MirrorRules.startOver(name)));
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
        if (offer.getListsAll() && !comparesAll && start() == MirrorPhases.PullStart.INCREMENTAL) {
            observer.note("the two sides have lost their common base, so all files are compared, and only differences are sent");
        }
        if (!offer.getCaveat().isEmpty()) {
            observer.note("the source's snapshot has a caveat: " + FrameRules.printable(offer.getCaveat()));
        }
    }

    private PlanReceiver receivePlan(FrameReader in, boolean listsAll, @Nullable SnapshotInfo base, boolean isExact) throws IOException {
        try (var file = Files.newOutputStream(target.staging.plan()); var saved = base == null ? null : target.in(base, "");
             var matcher = new FileMatcher(target, saved)) {
            var receiver = new PlanReceiver(target, in, new FrameWriter(file), result.clearCreated().clearMoved().clearRemoved(), matcher,
                    isExact);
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

    private void confirm(FrameReader in, FrameWriter out, boolean hasCompared) {
        observer.progress(PullObserver.Step.CONFIRMING, 0, 0);
        try {
            if (hasCompared) {
                out.sendEnd();
            }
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
