package dev.cairn.tier.verify;

import com.google.protobuf.ByteString;
import dev.cairn.block.Formats;
import dev.cairn.linux.FileNames;
import dev.cairn.proto.VerifyPass;
import dev.cairn.proto.WriteNotes;
import dev.cairn.text.Json;
import dev.cairn.tier.Batches;
import dev.cairn.tier.BucketUsers;
import dev.cairn.tier.Lookups;
import dev.cairn.tier.PartSums;
import dev.cairn.tier.StoredCopy;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.TierState;
import dev.cairn.tier.Volume;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.ObjectKeys;
import dev.cairn.tier.store.StoreException;
import dev.cairn.tier.store.StoreException.Kind;
import dev.cairn.tier.verify.VerifyPlan.Item;
import dev.cairn.util.RateLimit;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Verifies the copies of a tier, in steps of some seconds. Each step saves its place, so any agent or command can resume. The caller
/// holds the [#lock].
///
/// It looks for every object that a file needs, and reads those that the [VerifyPlan] selects. A live file keeps the result in its
/// notes, and a damaged copy is replaced because of that note. The last step is the [CatalogueCheck].
public final class Verifier {
    private static final Logger LOG = LoggerFactory.getLogger(Verifier.class);
    private static final String CURRENT = "verify";
    private static final String LAST = "verified";
    private static final Duration STEP = Duration.ofSeconds(5);
    /// Looking for an object counts as this much, so that the rate bounds the number of requests too.
    private static final long LOOKUP_BYTES = 32 << 10;
    private static final int NAMED_MAX = 20;

    /// @param thaw whether cold objects that are due are thawed, for the next verification to read
    /// @param pause waits
    /// @param found hears the path and the reason for each damaged copy
    public record Settings(long bytesPerSecond, boolean thaw, Consumer<Duration> pause, BiConsumer<String, String> found) {}

    private final TierContext context;
    private final Tier tier;
    private final NeededCopies copies;

    public Verifier(TierContext context) {
        this.context = context;
        tier = context.tier();
        copies = new NeededCopies(context.volume(), tier);
    }

    /// Null if another agent or command verifies, and `wait` is false.
    public TierState.Lock lock(boolean wait) throws IOException {
        if (!context.volume().hasFormat(Formats.V4)) {
            throw new IOException("verifying keeps its results on the volume, which needs format 4: run 'cairn upgrade DIR'");
        }
        context.state().create(CURRENT);
        return context.state().lock(CURRENT, wait);
    }

    /// The newest verification, finished or not. Its `started_sec` is 0 if there never was one.
    public VerifyPass current() throws IOException {
        return load(context.state(), CURRENT);
    }

    /// Null unless the verification could not check or mend the catalogue.
    public static String catalogueProblem(VerifyPass pass) {
        return pass.getCatalogueTrouble().isEmpty() ? null
                : "the catalogue may not restore the volume: " + pass.getCatalogueTrouble() + "; then verify again";
    }

    public static boolean isUnderWay(VerifyPass pass) {
        return pass.getStartedSec() != 0 && pass.getFinishedSec() == 0;
    }

    /// The last verification that has finished, without the damage that no deleted file or snapshot has any more.
    public static VerifyPass last(Volume volume, Tier tier) throws IOException {
        var last = load(volume.state(tier.name()), LAST);
        var left = last.toBuilder().clearUnnoted();
        for (var damaged : last.getUnnotedList()) {
            if (isNeeded(volume, tier, damaged.getObject(), damaged.getDeleted(), damaged.getIno())) {
                left.addUnnoted(damaged);
            }
        }
        return left.setUnnotedFiles(last.getUnnotedFiles() - last.getUnnotedCount() + left.getUnnotedCount()).build();
    }

    private static boolean isNeeded(Volume volume, Tier tier, String object, boolean deleted, long ino) throws IOException {
        return deleted ? volume.having(tier.reference(object), other -> other != ino) : volume.isInSnapshot(tier.reference(object));
    }

    private static VerifyPass load(TierState state, String name) throws IOException {
        var line = state.line(name);
        return line.isEmpty() ? VerifyPass.getDefaultInstance() : Json.read(line, VerifyPass.newBuilder()).build();
    }

    /// Finds out what a new verification would read. It lists the catalogue, and changes nothing.
    public VerifyPass plan(int readPercent) throws IOException {
        var plan = new VerifyPlan(tier, load(context.state(), LAST), readPercent, context.nowSeconds());
        copies.walk(VerifyPass.Place.getDefaultInstance(), item -> {
            plan.add(item);
            return true;
        });
        var catalogue = new Catalogue(context.store(), context.volume().id());
        return plan.finish().toBuilder().setCatalogueBytes(catalogue.sizes().getSum()).build();
    }

    public void save(VerifyPass pass) throws IOException {
        if (pass.getFinishedSec() != 0) {
            context.state().replace(LAST, Json.sparse(pass));
        }
        context.state().replace(CURRENT, Json.sparse(pass));
    }

    /// Goes on for some seconds, and returns the verification as it has saved it.
    public VerifyPass step(VerifyPass pass, Settings settings) throws IOException {
        var step = new Step(pass.toBuilder(), settings);
        boolean more = copies.walk(pass.getPlace(), step::visit);
        step.readRun();
        if (!more) {
            CatalogueCheck.run(context, step.pass, settings, bytes -> step.pace(Math.max(bytes, LOOKUP_BYTES)));
        }
        var now = step.pass.setFinishedSec(more ? 0 : context.nowSeconds()).build();
        save(now);
        return now;
    }

    public static void sleep(Duration time) {
        try {
            Thread.sleep(time);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private interface Check {
        /// Null if nothing is wrong.
        Tier.Damage run() throws IOException;
    }

    private final class Step {
        final VerifyPass.Builder pass;
        final Settings settings;
        final Instant began = context.clock().instant();
        final Lookups lookups = new Lookups(context.store());
        /// Small files that follow each other in their pack, and come by one read.
        final List<Item> run = new ArrayList<>();
        final RateLimit limit = new RateLimit(0);
        String lookedFor = "";

        Step(VerifyPass.Builder pass, Settings settings) {
            this.pass = pass;
            this.settings = settings;
        }

        boolean hasTime() {
            return Duration.between(began, context.clock().instant()).compareTo(STEP) < 0;
        }

        void pace(long bytes) {
            long restNanos = limit.charge(settings.bytesPerSecond, bytes, 0, Duration.between(began, context.clock().instant()).toNanos());
            if (restNanos > 0) {
                settings.pause.accept(Duration.ofNanos(restNanos));
            }
        }

        boolean visit(Item item) throws IOException {
            var copy = item.copy();
            boolean resumed = copy.object().equals(pass.getReadingObject());
            if (!copy.object().equals(lookedFor)) {
                lookedFor = copy.object();
                pace(LOOKUP_BYTES * copy.keys().size());
            }
            if (!passes(item, () -> lookups.find(copy))) {
                pass.clearReadingObject();
            } else if (!resumed && !VerifyPlan.select(tier, pass, item)) {
                note(item, tier.checked(item.file(), Tier.Check.FOUND, context.nowSeconds()));
            } else if (ObjectKeys.isPack(copy.object())) {
                var last = run.isEmpty() ? copy : run.getLast().copy();
                if (!last.object().equals(copy.object()) || last.offset() + last.size() != copy.offset()
                        || copy.offset() + copy.size() - run.getFirst().copy().offset() > PartSums.PART_BYTES) {
                    readRun();
                }
                run.add(item);
            } else if (!read(item, resumed ? pass.getReadingPart() : 0, true)) {
                return false;
            }
            pass.setPlace(item.place()).setCheckedFiles(pass.getCheckedFiles() + 1);
            return hasTime();
        }

        /// Returns false if the time of the step was over before the last part.
        boolean read(Item item, int firstPart, boolean mayStop) throws IOException {
            var copy = item.copy();
            pass.clearReadingObject().setReadingPart(firstPart);
            int parts = (int) Math.ceilDiv(copy.size(), PartSums.PART_BYTES);
            boolean sound = passes(item, () -> {
                var source = new StoredCopy(context.store(), copy);
                try (var arena = Arena.ofConfined()) {
                    var buffer = arena.allocate(Math.min(copy.size(), PartSums.PART_BYTES));
                    do {
                        transferred(source.readPart(pass.getReadingPart(), buffer));
                        pass.setReadingPart(pass.getReadingPart() + 1);
                    } while (pass.getReadingPart() < parts && (hasTime() || !mayStop));
                }
                return null;
            });
            if (sound && pass.getReadingPart() < parts) {
                pass.setReadingObject(copy.object());
                return false;
            }
            if (sound) {
                isSound(item);
            }
            return true;
        }

        void readRun() throws IOException {
            if (run.isEmpty()) {
                return;
            }
            var first = run.getFirst().copy();
            var bytes = MemorySegment.ofArray(new byte[Math.toIntExact(run.stream().mapToLong(item -> item.copy().size()).sum())]);
            StoreException failure = null;
            try {
                context.store().read(first.object(), first.offset(), bytes);
                transferred(bytes.byteSize());
            } catch (StoreException e) {
                failure = e;
            }
            // The step may have stopped within a large file. That place has to survive these reads.
            var reading = Map.entry(pass.getReadingObject(), pass.getReadingPart());
            for (var item : run) {
                var copy = item.copy();
                if (failure != null && failure.kind() == Kind.COLD) {
                    isCold(item, item.equals(run.getFirst()));
                } else if (failure == null && PartSums.of(bytes.asSlice(copy.offset() - first.offset(), copy.size())).equals(copy.sum())) {
                    isSound(item);
                } else {
                    // Reading the file alone tells a bad transfer from a bad copy, and the bad file from its neighbours.
                    read(item, 0, false);
                }
            }
            pass.setReadingObject(reading.getKey()).setReadingPart(reading.getValue());
            run.clear();
        }

        void transferred(long bytes) {
            pass.setReadBytes(pass.getReadBytes() + bytes);
            pace(bytes);
        }

        /// Runs a check, and deals with every result but success. It throws only if the store as a whole fails.
        boolean passes(Item item, Check check) throws IOException {
            Tier.Damage damage;
            try {
                damage = check.run();
            } catch (StoreException e) {
                if (e.kind() == Kind.COLD) {
                    isCold(item, true);
                    return false;
                }
                if (e.mayWorkLater()) {
                    isRefused(item, e);
                    return false;
                }
                damage = Tier.Damage.of(e, pass.getReadingPart());
            }
            if (damage != null) {
                isDamaged(item, damage);
            }
            return damage == null;
        }

        void isRefused(Item item, StoreException why) throws IOException {
            if (why.kind() == Kind.UNREACHABLE) {
                throw why;
            }
            // This throws too unless the one object is the cause.
            context.store().size(BucketUsers.key(context.volume().id()));
            LOG.warn("the copy of inode {} cannot be verified: {}", item.file().ino(), why.getMessage());
            pass.setRefusedFiles(pass.getRefusedFiles() + 1);
        }

        /// A copy that is thawing keeps its turn. Otherwise it loses it, or cold copies would take the whole share every time.
        void isCold(Item item, boolean request) throws IOException {
            pass.setColdFiles(pass.getColdFiles() + 1);
            try {
                if (settings.thaw && request) {
                    StoredCopy.thaw(context.store(), item.copy());
                }
                note(item, tier.checked(item.file(), settings.thaw ? Tier.Check.FOUND : Tier.Check.COLD, context.nowSeconds()));
            } catch (StoreException e) {
                isRefused(item, e);
            }
        }

        void isSound(Item item) throws IOException {
            pass.setReadFiles(pass.getReadFiles() + 1);
            note(item, tier.checked(item.file(), Tier.Check.SOUND, context.nowSeconds()));
            if (item.live() && tier.damage(item.file()) != null) {
                // The object has been put back. A batch lists the file for release again, or copies what has changed since.
                context.batches().add(List.of(Batches.changed(item.file().ino())));
            }
        }

        void note(Item item, WriteNotes notes) throws IOException {
            if (item.live()) {
                context.volume().note(item.file().ino(), notes);
            }
        }

        /// The file may have got a new copy or have gone meanwhile, and an agent has then deleted the object with good reason.
        void isDamaged(Item item, Tier.Damage damage) throws IOException {
            long ino = item.file().ino();
            boolean deleted = item.place().getPhase() == VerifyPass.Phase.DELETED;
            // A new copy of the live file does not help a snapshot.
            if (item.live() && context.volume().isInSnapshot(tier.reference(item.copy().object()))) {
                VerifyPlan.suspect(pass, item);
            }
            if (item.live() ? !context.volume().note(ino, tier.foundDamaged(item.file(), damage))
                    : !isNeeded(context.volume(), tier, item.copy().object(), deleted, ino)) {
                return;
            }
            pass.setDamagedFiles(pass.getDamagedFiles() + 1);
            var path = item.live() ? Objects.toString(context.volume().path(ino), "") : copies.path(item.place());
            settings.found.accept(path + (deleted ? " (deleted)" : ""), damage.why());
            if (!item.live()) {
                VerifyPlan.remember(pass, item);
                pass.setUnnotedFiles(pass.getUnnotedFiles() + 1);
                if (pass.getUnnotedCount() < NAMED_MAX) {
                    pass.addUnnotedBuilder().setIno(ino).setObject(item.copy().object()).setDeleted(deleted)
                            .setPath(ByteString.copyFrom(FileNames.bytes(path.substring(0, Math.min(path.length(), 500)))));
                }
            }
        }
    }
}
