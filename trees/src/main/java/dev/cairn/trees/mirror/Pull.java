package dev.cairn.trees.mirror;

import static java.nio.charset.StandardCharsets.UTF_8;

import dev.cairn.proto.MirrorFrame;
import dev.cairn.proto.MirrorMoment;
import dev.cairn.proto.MirrorPulled;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.UnreadableFile;
import dev.cairn.text.Ages;
import dev.cairn.text.Reason;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Brings a mirror to a new snapshot of its source.
///
/// [#attempt] has the steps of one connection. [PullRequest] decides what the source lists, and [MirrorRegistration] records the options.
@NullMarked
public final class Pull {
    /// A pull that meets unreadable files begins again without them. A tier that comes and goes must not keep it busy for ever.
    private static final int ATTEMPTS_MAX = 3;
    /// Version 0.7 sends no keepalives, and is silent while it compares two snapshots or waits for a tier.
    private static final Duration OLD_SOURCE_SILENCE_MAX = Duration.ofHours(6);
    static final String RESYNC = "--resync keeps the present files in a snapshot, and makes the directory equal to the source";

    /// What is null stays as the mirror has recorded it. So a pull by hand expires nothing that the timer's pulls keep.
    public record Options(SourceAddress source, @Nullable String name, boolean resync, boolean skipsUnreadable,
            @Nullable Duration warnAfter, @Nullable Integer keepLast, @Nullable Integer keepDaily) {}

    private enum Outcome {
        COMPLETE,
        /// The fetch has failed, and files of an abandoned plan may have been the cause. They are gone now.
        LEFTOVERS_REMOVED,
        /// The source cannot read some files, and the next attempt asks it to leave them out.
        MORE_TO_SKIP
    }

    private record Connection(WatchedLink link, FrameReader in, FrameWriter out) {}

    /// What the pull still reads from the source after it has made its snapshot.
    ///
    /// @param damagedFiles the inodes that the mirror's volume cannot read
    /// @param isCompared   false while the mirror may have wrong bytes from version 0.7: see [RollingComparison]
    private record FollowUp(List<Long> damagedFiles, boolean isCompared) {
        boolean isEmpty() {
            return damagedFiles.isEmpty() && isCompared;
        }
    }

    private final MirrorTarget target;
    private final MirrorVolume volume;
    private final Options options;
    private final PullObserver observer;
    private final MirrorPulled.Builder result = MirrorPulled.newBuilder();
    private final MirrorRegistration registration;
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
        registration = new MirrorRegistration(target, options);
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
        if (mayExpireFirst()) {
            expire();
        }
        finishStoredPlan();
        requireKnownContents();
        skippable = options.skipsUnreadable ? target.record().getHeld().getSkippedList() : List.of();
        Outcome outcome;
        int attemptNr = 0;
        do {
            outcome = connectAndAttempt(dialer, ++attemptNr);
        } while (outcome != Outcome.COMPLETE);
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
            if (registration.namesThisMirror()) {
                PullObstacle.record(target, failure, why);
            }
        }
    }

    /// When the volume is full, the operator may lower the counts of snapshots, and the pull needs that room before it can fetch. A mirror
    /// that is being promoted, or has been, keeps all its snapshots.
    private boolean mayExpireFirst() {
        return !MirrorPhases.isPromoting(target.record()) && !MirrorPhases.isPromoted(target.record()) && registration.namesThisMirror();
    }

    private MirrorPhases.PullStart start() {
        return MirrorPhases.pullStart(target.record(), options.resync);
    }

    private void finishStoredPlan() throws IOException {
        if (start() == MirrorPhases.PullStart.FINISH_PLAN) {
            try {
                StoredPlan.finish(target, observer, RESYNC);
            } catch (StoredPlan.Failure e) {
                observer.note("the last pull cannot be finished, so a new one replaces it: " + Reason.of(e));
            }
        }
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

    private Outcome connectAndAttempt(SourceLink.Dialer dialer, int attemptNr) throws IOException {
        try (var link = new WatchedLink(dialer.connect())) {
            var in = new FrameReader(link.input());
            in.onLongWait(() -> observer.note("the source answers, but has sent nothing for a minute: 'cairn status' there shows "
                    + "whether it waits for a tier or for free space"));
            var out = new FrameWriter(link.output());
            var outcome = attempt(new Connection(link, in, out), attemptNr);
            result.setReceivedBytes(result.getReceivedBytes() + in.bytes()).setSentBytes(result.getSentBytes() + out.bytes());
            return outcome;
        }
    }

    private Outcome attempt(Connection source, int attemptNr) throws IOException {
        var hello = greet(source);
        var token = target.staging.token();
        registration.save();
        var request = new PullRequest(target, options.resync, comparesAll);
        var moment = MirrorMoment.newBuilder().setCreatedSec(Instant.now().getEpochSecond());
        var offer = begin(source, request.begin().setToken(token));
        FrameRules.require(request.isAnsweredBy(offer), "it has only changes, and the mirror has no base");

        var former = switch (request.directory) {
            case HELD -> request.held;
            case UNKNOWN -> formerFiles.save(start());
        };
        var plan = receivePlan(source.in, offer.getListsAll(), trustedBase(hello, request.baseOf(offer)), hello.getExactRanges());
        moment.setCompared(leavesAllCompared(plan));

        source.in.limitWait(MirrorRules.chunkWait(target.record()));
        var followUp = new FollowUp(target.damagedFiles(), moment.getCompared());
        var fetcher = new ContentFetcher(target, source.in, observer, false);
        try (var equal = offer.getListsAll() ? new EqualRanges(target) : null) {
            RestoredFiles.requireRoom(target, plan.dataBytes());
            long fetchedBytes = fetcher.fetch(source.link, source.out, former, plan.dataBytes(), followUp.isEmpty(), equal);
            result.setContentBytes(result.getContentBytes() + fetchedBytes);
        } catch (IOException e) {
            if (!formerFiles.removeLeftovers(former)) {
                throw fetcher.isFull() ? RestoredFiles.explain(target, e) : e;
            }
            observer.note("the pull begins again without the files that an earlier one has left: " + Reason.of(e));
            return Outcome.LEFTOVERS_REMOVED;
        }
        var unreadable = fetcher.unreadable(toleratedUnreadableFiles(offer, attemptNr));
        if (!unreadable.isEmpty()) {
            skippable = Stream.concat(offer.getSkippedList().stream(), unreadable.stream()).toList();
            return Outcome.MORE_TO_SKIP;
        }

        // A fetch can take days, and somebody may have written to the directory meanwhile.
        requireKnownContents();
        if (request.directory == PullRequest.Directory.UNKNOWN) {
            formerFiles.requireAsCompared(former);
        }
        listSkipped(offer);
        apply(hello, offer, plan, moment);

        follow(source, followUp);
        confirm(source, followUp);
        result.setComparedAll(!plan.trustsHeld()).setSkippedFiles(offer.getSkippedCount());
        return Outcome.COMPLETE;
    }

    private MirrorFrame.Hello greet(Connection source) throws IOException {
        boolean acceptsAnotherSource = options.resync || !target.record().hasHeld();
        var hello = options.source.greet(source.in, target, acceptsAnotherSource);
        if (!hello.getSendsKeepalives()) {
            source.link.limitSilence(OLD_SOURCE_SILENCE_MAX);
        }
        return hello;
    }

    private MirrorFrame.Offer begin(Connection source, MirrorFrame.Begin.Builder begin) throws IOException {
        begin.addAllSkippable(skippable);
        source.out.send(MirrorFrame.newBuilder().setBegin(begin).setVerifying(target.staging.pinned().getSnapshot()));
        var offer = source.in.expect(MirrorFrame.BodyCase.OFFER).getOffer();
        FrameRules.require(skippable.containsAll(offer.getSkippedList()), "it skips a file unasked");
        explain(offer);
        return offer;
    }

    private void explain(MirrorFrame.Offer offer) {
        if (offer.getListsAll() && !comparesAll && start() == MirrorPhases.PullStart.INCREMENTAL) {
            observer.note("the two sides have lost their common base, so all files are compared, and only differences are sent");
        }
        if (!offer.getCaveat().isEmpty()) {
            observer.note("the source's snapshot has a caveat: " + FrameRules.printable(offer.getCaveat()));
        }
    }

    /// Returns the snapshot that may prove files unchanged, or null if the pull reads them all.
    private @Nullable SnapshotInfo trustedBase(MirrorFrame.Hello hello, @Nullable SnapshotInfo base) throws IOException {
        // Version 0.8 has no --compare-all, so its scripts use --resync to compare. A resync that nothing calls for must still do that.
        if (options.resync && wouldPlainPullDo(hello, base)) {
            observer.note("nobody has changed the mirror, so --resync reads all files at both sites, as --compare-all does");
            return null;
        }
        return base;
    }

    private boolean wouldPlainPullDo(MirrorFrame.Hello hello, @Nullable SnapshotInfo base) throws IOException {
        var record = target.record();
        boolean sharesHeldMoment = base != null && base.getNr() == record.getHeld().getLocalNr();
        boolean isSameSource = hello.getFsid() == record.getSourceFsid();
        return MirrorPhases.isIdle(record) && sharesHeldMoment && isSameSource && foreign.whileIdle() == null;
    }

    private PlanReceiver receivePlan(FrameReader in, boolean listsAll, @Nullable SnapshotInfo base, boolean isExact) throws IOException {
        try (var file = Files.newOutputStream(target.staging.plan()); var saved = base == null ? null : target.in(base, "");
             var matcher = new FileMatcher(target, saved)) {
            var receiver = new PlanReceiver(target, in, new FrameWriter(file), result.clearCreated().clearMoved().clearRemoved(), matcher,
                    isExact);
            receiver.receive(listsAll, observer);
            return receiver;
        } catch (IOException e) {
            // Files that an earlier pull has staged may fill the volume. Only a plan can tell which of them are still of use, and now the
            // plan has no room. So they all go, or no pull would ever get further.
            if (volume.freeBytes() < FrameRules.CHUNK_BYTES) {
                target.staging.clear();
                throw new IOException("the mirror's volume is full: enlarge it, or delete old snapshots (" + Reason.of(e) + ")", e);
            }
            throw e;
        }
    }

    /// The pulls of version 0.7 could miss writes, so every file has to be compared once. Nothing is left to compare after a plan that
    /// takes no contents on trust, after a resync, or if earlier pulls have finished the comparison.
    private boolean leavesAllCompared(PlanReceiver plan) {
        return !plan.trustsHeld() || options.resync || target.record().getHeld().getCompared();
    }

    private int toleratedUnreadableFiles(MirrorFrame.Offer offer, int attemptNr) {
        boolean maySkipMore = options.skipsUnreadable && attemptNr < ATTEMPTS_MAX;
        return maySkipMore ? MirrorRules.SKIPPED_MAX - offer.getSkippedCount() : 0;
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

    private void apply(MirrorFrame.Hello hello, MirrorFrame.Offer offer, PlanReceiver plan, MirrorMoment.Builder moment)
            throws IOException {
        var record = target.record();
        moment.setSnapshot(offer.getSnapshot()).setTop(MetadataWriter.accessOf(plan.top())).addAllSkipped(offer.getSkippedList())
                .setLocalSnapshot(target.nextSnapshotName(offer.getSkippedCount() > 0));
        if (!moment.getCompared()) {
            moment.setComparison(record.getHeld().getComparison());
        }
        formerFiles.deleteRepairSnapshot();
        // A comparison of all files logs the ranges that it has found equal, so that it can go on after an interruption. The timer's
        // pulls run in between, and must leave that log alone.
        if (offer.getListsAll()) {
            Files.deleteIfExists(target.staging.equalRanges());
        }
        target.save(MirrorPhases.beginPlan(record, moment.build(), offer.getListsAll()).toBuilder().clearRepairSnapshot()
                .setSource(options.source.toString()).setSourceFsid(hello.getFsid()).setPath(hello.getPath()).build());
        StoredPlan.finish(target, observer, RESYNC);
    }

    private void follow(Connection source, FollowUp followUp) throws IOException {
        if (!followUp.damagedFiles.isEmpty()) {
            observer.note("the new snapshot is made, and the pull now fetches damaged files again: " + followUp.damagedFiles.size());
            compare(source, followUp.damagedFiles, comparisonTime());
            result.setDamagedFiles(target.damagedFiles().size());
        }
        if (!followUp.isCompared) {
            var time = comparisonTime();
            observer.note("the new snapshot is made. Version 0.7 could leave wrong bytes, so the pull now compares files for up to "
                    + Ages.text(time) + "; you can interrupt that");
            compare(source, List.of(), time);
            result.setComparedPercent(MirrorRules.comparedPercent(target.record().getHeld()));
        }
    }

    private Duration comparisonTime() {
        return MirrorRules.comparisonTime(Objects.requireNonNullElse(compareFor, MirrorRules.compareFor(target.record())),
                Duration.ofNanos(System.nanoTime() - beganNanos));
    }

    private void compare(Connection source, List<Long> damagedFiles, Duration time) throws IOException {
        new RollingComparison(target, source.link, source.in, source.out, observer, result, damagedFiles)
                .run(System.nanoTime() + time.toNanos());
    }

    private void confirm(Connection source, FollowUp followUp) {
        observer.progress(PullObserver.Step.CONFIRMING, 0, 0);
        try {
            // The source serves reads until it gets an end. Without a follow-up, the fetch has sent that end already.
            if (!followUp.isEmpty()) {
                source.out.sendEnd();
            }
            source.out.send(MirrorFrame.newBuilder().setDone(true).setVerifying(target.staging.pinned().getSnapshot()));
            source.in.expect(MirrorFrame.BodyCase.END);
        } catch (IOException e) {
            observer.note("the pull is complete, but the source will hear of that only with the next one: " + Reason.of(e));
        }
    }

    private void expire() throws IOException {
        for (var name : MirrorRules.expired(registration.withOptions().build(), target.staging.pinned(), volume.snapshots())) {
            volume.deleteSnapshot(name);
        }
    }
}
