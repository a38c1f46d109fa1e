package dev.cairn.tier.reclaim;

import dev.cairn.proto.CatalogueInode;
import dev.cairn.proto.HistoryPass;
import dev.cairn.text.Json;
import dev.cairn.tier.AgentStatus;
import dev.cairn.tier.BucketUsers;
import dev.cairn.tier.PointFile;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.TierCopy;
import dev.cairn.tier.TierDirectory;
import dev.cairn.tier.TierState;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.CatalogueTree;
import dev.cairn.tier.store.HistoryPolicy;
import dev.cairn.tier.store.ObjectKeys;
import dev.cairn.tier.store.ObjectStore;
import dev.cairn.tier.store.Pins;
import dev.cairn.tier.store.Seal;
import dev.cairn.tier.store.StoreException;
import dev.cairn.tier.store.Timeline;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.function.ToLongFunction;
import java.util.stream.Collectors;
import java.util.stream.Gatherers;
import java.util.stream.Stream;
import java.util.stream.StreamSupport;
import org.h2.mvstore.MVMap;
import org.h2.mvstore.MVStoreException;

/// Looks after a tier's history. One agent at a time reads the whole catalogue, and then:
///
///     renew the locks -> find the objects that nobody needs -> read what the catalogue has gained -> move the horizon -> delete
///
/// The second reading follows the questions of a [Deletion]. Without it, a copy that was stored and replaced during the pass would seem
/// to be needed by nobody. If the catalogue is large, such a pass also fills an [ExpiryQueue], and the daily work only serves that.
public final class HistorySweep {
    private static final String LAST = TierDirectory.HISTORY;
    private static final String REQUESTED = "history-changed";
    private static final String UNLOCKED = "history-unlocked";
    private static final Duration RETRY_MAX = Duration.ofDays(1);
    private static final int KEYS_AT_ONCE = 1000;

    private final TierContext context;
    private final Catalogue catalogue;
    private final ExpiryQueue queue;
    private IOException failure;
    private long retryMillis;

    public HistorySweep(TierContext context) throws IOException {
        this.context = context;
        catalogue = context.catalogue();
        queue = new ExpiryQueue(context);
    }

    public static HistoryPass last(TierState state) throws IOException {
        var line = state.line(LAST);
        return line.isEmpty() ? HistoryPass.getDefaultInstance() : Json.read(line, HistoryPass.newBuilder()).build();
    }

    /// Asks for a pass, which [SweepRules] may defer.
    public static void request(TierContext context) throws IOException {
        if (!context.state().exists(REQUESTED)) {
            context.state().create(REQUESTED);
        }
    }

    /// Locks a new object of the catalogue and the contents that it names.
    public static void added(TierContext context, String key, List<CatalogueInode> lines) throws IOException {
        var policy = context.history().get();
        if (policy.keeps() && lines.stream().anyMatch(line -> line.getMode() == 0)) {
            request(context);
        }
        if (policy.locks()) {
            var contents = lines.stream().map(TierCopy::of).filter(Objects::nonNull).flatMap(copy -> copy.keys().stream()).distinct();
            lockNew(context, Stream.concat(contents, Stream.of(key)), policy.lockedUntil(context.clock().instant()));
        }
    }

    /// Returns false if the store refuses. That holds up no copying: the status shows it, and the next pass tries again.
    public static boolean lockNew(TierContext context, Stream<String> keys, Instant until) throws IOException {
        try {
            requireObjectLock(context.store());
            context.store().retainAll(keys.toList(), until, context.history().get().isCompliance());
            return true;
        } catch (StoreException e) {
            context.status().fails(AgentStatus.Task.LOCKING, "the history is not locked: " + e.getMessage());
            context.state().create(UNLOCKED);
            request(context);
            return false;
        }
    }

    /// The date of the last seal, or 0 while something that a restore needs may lack the lock that the policy asks for.
    public static long lockedUntilSeconds(TierState state, HistoryPolicy policy) throws IOException {
        var last = last(state);
        long lockKeepSeconds = last.getLockKeepSec() != 0 ? last.getLockKeepSec() : last.getKeepSec();
        boolean isWeaker = lockKeepSeconds < policy.lockedKeep().toSeconds()
                || (policy.isCompliance() && !last.getLock().equals(policy.lock().name()));
        boolean hasGap = state.exists(UNLOCKED) || (!last.getPointsLocked() && new PointFile(state).read().getStartedSec() != 0);
        return policy.locks() && (isWeaker || hasGap) ? 0 : last.getLockedUntilSec();
    }

    private static void requireObjectLock(ObjectStore store) throws StoreException {
        if (!store.hasObjectLock()) {
            throw new StoreException(StoreException.Kind.OTHER,
                    store + " shows no Object Lock, which history.lock needs: enable it, and allow s3:GetBucketObjectLockConfiguration",
                    null);
        }
    }

    /// @param once the agent ends soon, so a short pass does not wait
    public void runIfDue(boolean once) throws IOException {
        long began = context.clock().millis();
        if (!context.history().get().locks()) {
            context.status().works(AgentStatus.Task.LOCKING);
        }
        if (!isDue(once) && !isQueueDue()) {
            return;
        }
        if (began < retryMillis && retryMillis - began <= RETRY_MAX.toMillis()) {
            throw failure;
        }
        context.state().create(LAST);
        try (var lock = context.state().lock(LAST, once)) {
            if (lock != null && isDue(once)) {
                new Pass().run();
                context.status().works(AgentStatus.Task.LOCKING);
            } else if (lock != null && isQueueDue()) {
                serveQueue();
            }
        } catch (IOException | MVStoreException | IllegalArgumentException e) {
            failure = new IOException("cannot look after the history: " + e.getMessage(), e);
            retryMillis = began + Math.min(RETRY_MAX.toMillis(), 10 * (context.clock().millis() - began));
            if (context.history().get().locks()) {
                context.state().create(UNLOCKED);
            }
            request(context);
            throw failure;
        }
    }

    private boolean isDue(boolean once) throws IOException {
        var policy = context.history().get();
        var last = last(context.state());
        if (!policy.keeps()) {
            // One last pass deletes what an earlier policy has kept.
            return last.getKeepSec() != 0;
        }
        boolean unlocked = context.state().exists(UNLOCKED) || context.status().trouble(AgentStatus.Task.LOCKING) != null;
        var since = new SweepRules.Since(context.batches().cursor().getNextBatch() - last.getNextBatch(), context.state().exists(REQUESTED),
                unlocked);
        return needsSeal(last, policy, context.clock().instant())
                || SweepRules.isDue(last, since, policy, context.clock().instant(), once);
    }

    private boolean isQueueDue() throws IOException {
        return queue.isOpen() && SweepRules.isQueueDue(last(context.state()), context.history().get(), context.clock().instant());
    }

    private void serveQueue() throws IOException {
        var pass = last(context.state()).toBuilder().setQueueServedSec(context.nowSeconds());
        var policy = context.history().get();
        if (!queue.files().isEmpty() || hasExpiredPoint(context.clock().millis() - policy.keep().toMillis())) {
            long horizonMillis = new ExpiryClock(context).agreedSeconds() * 1000 - policy.keep().toMillis();
            queue.dateUnused();
            var expired = queue.expired(horizonMillis);
            if ((!expired.isEmpty() || hasExpiredPoint(horizonMillis)) && policy.keep().equals(context.history().get().keep())) {
                moveHorizon(horizonMillis, policy);
                pass.setFromSec(Math.max(pass.getFromSec(), horizonMillis / 1000));
                if (!expired.isEmpty() && !deleteQueued(expired, pass)) {
                    pass.clearQueueServedSec();
                }
            }
        }
        if (hasNewlyForgotten(pass)) {
            pass.clearQueueServedSec();
        }
        context.state().replace(LAST, Json.sparse(pass));
    }

    /// Returns false if full passes have to take over: other volumes have a say, or the store refuses.
    private boolean deleteQueued(List<String> expired, HistoryPass.Builder pass) throws IOException {
        long firstBatch = new BucketSweep(context).firstOwnBatch();
        if (firstBatch == Long.MAX_VALUE || hasNewlyForgotten(pass)) {
            return false;
        }
        try {
            queue.delete(expired, firstBatch);
            return true;
        } catch (StoreException e) {
            if (e.kind() != StoreException.Kind.DENIED) {
                throw e;
            }
            return false;
        }
    }

    private boolean hasNewlyForgotten(HistoryPass.Builder pass) throws IOException {
        return users().formerTenures().stream()
                .anyMatch(tenure -> tenure.until().getEpochSecond() > pass.getForgottenSecOrDefault(tenure.volume(), 0));
    }

    private BucketUsers users() throws IOException {
        return new BucketUsers(context.store(), context.volume().id());
    }

    private boolean hasExpiredPoint(long horizonMillis) throws IOException {
        return context.points().markers().stream().anyMatch(marker -> marker.hasExpired(horizonMillis));
    }

    private void moveHorizon(long horizonMillis, HistoryPolicy policy) throws IOException {
        added(context, catalogue.writeHorizon(horizonMillis), List.of());
        var file = new PointFile(context.state());
        try (var lock = file.lock(false)) {
            context.points().expire(horizonMillis);
            if (lock != null) {
                if (!policy.keeps()) {
                    file.write(file.read().toBuilder().clearChain().clearCompleteSec().build());
                }
                context.points().deleteUnusedParts(file.read().getChain().getLastPart());
            }
        } catch (StoreException e) {
            // Credentials that may not delete and locked objects are usual in archives.
            if (e.kind() != StoreException.Kind.DENIED) {
                throw e;
            }
        }
    }

    private static boolean needsSeal(HistoryPass last, HistoryPolicy policy, Instant now) {
        return !policy.locks() ? last.getLockedUntilSec() != 0
                : last.getLockedUntilSec() != policy.lockedUntil(now).getEpochSecond() || !last.getLock().equals(policy.lock().name())
                        || last.getLockKeepSec() != policy.lockedKeep().toSeconds() || !last.getPointsLocked();
    }

    private static Iterable<List<String>> inGroups(MVMap<String, ?> map) {
        return () -> StreamSupport.stream(CatalogueTree.keys(map).spliterator(), false).gather(Gatherers.windowFixed(KEYS_AT_ONCE))
                .iterator();
    }

    private final class Pass {
        private final ObjectStore store = context.store();
        private final HistoryPolicy policy = context.history().get();
        private final Instant now = context.clock().instant();
        private final HistoryPass last;
        private final HistoryPass.Builder pass = HistoryPass.newBuilder().setStartedSec(now.getEpochSecond())
                .setKeepSec(policy.keep().toSeconds()).setLock(policy.lock().name()).setLockKeepSec(policy.lockedKeep().toSeconds());
        private CatalogueTree tree;
        /// By object, when the last state that has it ended.
        private MVMap<String, Long> needed;
        private long horizonMillis;
        /// What has ended by then is expired. The horizon is later if an earlier pass has kept less.
        private long expiredMillis;
        private boolean hasStaleLines;
        private IOException trouble;

        Pass() throws IOException {
            last = last(context.state());
            pass.putAllForgottenSec(last.getForgottenSecMap()).setNextBatch(context.batches().cursor().getNextBatch())
                    .setOldestEndSec(now.getEpochSecond())
                    .setFormerLocksUntilSec(policy.locks() ? 0 : Math.max(last.getLockedUntilSec(), last.getFormerLocksUntilSec()));
        }

        void run() throws IOException {
            // A tier that has only been filled has nothing to count or delete.
            if (last.getStartedSec() != 0 || policy.locks() || context.state().exists(REQUESTED)) {
                context.state().delete(REQUESTED);
                context.state().delete(UNLOCKED);
                if (last.getQueueServedSec() != 0) {
                    // If this pass is killed, the emptied queue must not count as complete.
                    context.state().replace(LAST, Json.sparse(last.toBuilder().clearQueueServedSec()));
                }
                queue.reset(SweepRules.wantsQueue(last, policy));
                try (var opened = CatalogueTree.ofVersions(Catalogue.SCRATCH)) {
                    tree = opened;
                    needed = tree.scratchMap("needed");
                    sweep();
                }
                if (hasStaleLines || tree.isMisdated()) {
                    catalogue.compactIfAllowed(Catalogue.SCRATCH);
                } else {
                    catalogue.compactIfMany(Catalogue.SCRATCH);
                }
            }
            pass.setStoreMovesTimes(last.getStoreMovesTimes() || store.movesTimes());
            pass.setCatalogueBytes(catalogue.sizes().getSum()).setTookMs(context.clock().millis() - now.toEpochMilli());
            context.state().replace(LAST, Json.sparse(pass));
        }

        private void sweep() throws IOException {
            // A damaged object stops the deleting, because its lines are unknown. The locks must not run out because of it.
            var objects = catalogue.readAll(tree, false, (_, _) -> {}, (_, why) -> trouble = new IOException(why.getMessage()
                    + "; nothing expires until 'cairn tier verify " + context.tier().name() + " DIR' has mended the catalogue", why));
            long counted = new ExpiryClock(context).countedSeconds();
            expireBy(counted);
            count();
            boolean isReadable = trouble == null;
            boolean isCatalogueLocked = policy.locks() && lock(objects);
            if (trouble != null) {
                // Each retry reads the whole catalogue, and refused uploads add to it.
                if (isReadable && isCatalogueLocked) {
                    catalogue.compactIfMany(Catalogue.SCRATCH);
                }
                throw trouble;
            }
            if (needsSeal(last, policy, now)) {
                new Seal(context.volume().id(), context.clock().millis(), pass.getLockedUntilSec()).write(store, policy.isCompliance());
            }
            var unused = findUnused();
            if (!policy.keeps() || ((!unused.isEmpty() || hasStaleLines || hasExpiredPoint(horizonMillis)) && !policy.isBehind(now))) {
                delete(unused);
            }
            new Collector(context).delete(Seal.expired(store, context.volume().id(), counted));
            pass.setFromSec(tree.fromMillis() == Timeline.NEVER ? 0 : Math.max(horizonMillis, tree.fromMillis()) / 1000);
        }

        private void expireBy(long seconds) {
            expiredMillis = policy.keeps() ? Math.min(now.toEpochMilli(), seconds * 1000) - policy.keep().toMillis() : now.toEpochMilli();
            horizonMillis = Math.max(tree.horizonMillis(), expiredMillis);
        }

        private void count() {
            hasStaleLines = false;
            pass.clearVersions().clearBytes();
            for (var timeline : tree.timelines(horizonMillis)) {
                var seen = new HashSet<TierCopy>();
                for (var span : timeline.spans().reversed()) {
                    var copy = TierCopy.of(span.line());
                    if (copy != null && seen.add(copy)) {
                        needed.merge(copy.object(), span.endMillis(), Math::max);
                        if (span.endMillis() != Timeline.NEVER && !Pins.isShared(span.line())) {
                            expiresAfter(span.endMillis());
                            pass.setVersions(pass.getVersions() + 1).setBytes(pass.getBytes() + copy.storedBytes());
                        }
                    }
                }
                // Dropping a line rewrites the whole catalogue, so expired lines gather for the kept time.
                hasStaleLines |= timeline.expiredMillis() <= horizonMillis - policy.keep().toMillis();
            }
        }

        private void expiresAfter(long endMillis) {
            pass.setOldestEndSec(Math.min(pass.getOldestEndSec(), endMillis / 1000));
        }

        /// Between two renewals it locks the recent lines again, because their agent may have been killed or refused.
        ///
        /// @return whether the catalogue has got its locks
        private boolean lock(MVMap<String, Boolean> catalogueObjects) throws IOException {
            requireObjectLock(store);
            long sinceMillis = needsSeal(last, policy, now) ? 0 : last.getStartedSec() * 1000 - CatalogueTree.CLOCK_SKEW_MILLIS;
            MVMap<String, Long> dates = tree.scratchMap("lock-dates");
            for (var timeline : tree.timelines(horizonMillis)) {
                for (var span : timeline.spans()) {
                    var copy = TierCopy.of(span.line());
                    if (copy != null && (Pins.isPin(span.line()) ? span.endMillis() : span.line().getStoredMs()) >= sinceMillis) {
                        var until = policy.lockedUntil(Instant.ofEpochMilli(Math.min(now.toEpochMilli(), needed.get(copy.object()))));
                        copy.keys().forEach(key -> dates.put(key, until.getEpochSecond()));
                    }
                }
            }
            // A point's date follows from its moment, so a renewal leaves its marker alone unless the policy has changed.
            var markers = context.points().markers().stream()
                    .filter(marker -> !marker.hasExpired(horizonMillis) && marker.stored().toEpochMilli() >= sinceMillis).toList();
            context.points().objectsOf(markers).forEach((key, moment) ->
                    dates.put(key, policy.lockedUntil(moment.isBefore(now) ? moment : now).getEpochSecond()));
            pass.setLockedUntilSec(policy.lockedUntil(now).getEpochSecond()).setPointsLocked(true);
            retain(dates);
            if (needsSeal(last, policy, now) && trouble == null) {
                rewriteCatalogue();
            }
            dates.clear();
            catalogue.list(object -> {
                if (object.stored().toEpochMilli() >= sinceMillis && catalogueObjects.containsKey(object.key())) {
                    dates.put(object.key(), pass.getLockedUntilSec());
                }
            });
            return retain(dates);
        }

        /// A restore goes by the times of the catalogue's objects, and some servers change an object's time with its lock. So new
        /// objects get the new locks, and the old locks guard the earlier states. Objects that stay are renewed after all.
        private void rewriteCatalogue() throws IOException {
            try {
                catalogue.compactIfAllowed(Catalogue.SCRATCH);
            } catch (IOException e) {
                trouble = e;
            }
        }

        /// Returns false if the store has refused a lock.
        private boolean retain(MVMap<String, Long> dates) throws IOException {
            boolean isAccepted = true;
            for (var keys : inGroups(dates)) {
                for (var group : keys.stream().collect(Collectors.groupingBy(dates::get)).entrySet()) {
                    try {
                        store.retainAll(group.getValue(), Instant.ofEpochSecond(group.getKey()), policy.isCompliance());
                    } catch (StoreException e) {
                        if (e.kind() == StoreException.Kind.UNREACHABLE) {
                            throw e;
                        }
                        trouble = e;
                        isAccepted = false;
                    }
                }
            }
            return isAccepted;
        }

        /// By object, when the last volume that may have had it was forgotten.
        private MVMap<String, Long> findUnused() throws IOException {
            long firstBatch = new BucketSweep(context).firstOwnBatch();
            var forgottenMillis = forgottenMillis();
            MVMap<String, Long> unnamed = tree.scratchMap("unnamed");
            pass.setMissingObjects(needed.values().stream().filter(end -> end != Timeline.NEVER).count());
            for (var prefix : List.of(ObjectKeys.PACKS, ObjectKeys.FILES)) {
                store.list(prefix, object -> {
                    var end = needed.get(object.key());
                    if (end == null && ObjectKeys.isKey(object.key()) && ObjectKeys.batch(object.key()) >= firstBatch
                            && forgottenMillis.applyAsLong(object) <= expiredMillis) {
                        unnamed.put(object.key(), forgottenMillis.applyAsLong(object));
                    } else if (end != null && end != Timeline.NEVER) {
                        pass.setMissingObjects(Math.max(0, pass.getMissingObjects() - 1));
                    }
                });
            }
            MVMap<String, Long> unused = tree.scratchMap("unused");
            for (var keys : inGroups(unnamed)) {
                new Collector(context).ask(keys, context.volume().tiers(), users()).candidates()
                        .forEach(key -> unused.put(key, unnamed.get(key)));
            }
            if (!unnamed.isEmpty()) {
                // A snapshot, a lock or a refusal may keep these objects, and nothing announces its end.
                expiresAfter(0);
            }
            // Only a full pass knows what other volumes, alive or forgotten, keep.
            if (queue.isOpen() && firstBatch != Long.MAX_VALUE
                    && pass.getForgottenSecMap().values().stream().allMatch(seconds -> seconds * 1000 <= expiredMillis)) {
                fillQueue(unnamed);
            }
            return unused;
        }

        private void fillQueue(MVMap<String, Long> unnamed) throws IOException {
            MVMap<String, Long> ended = tree.scratchMap("ended");
            for (var objects : List.of(unnamed, needed)) {
                for (var key : CatalogueTree.keys(objects)) {
                    if (objects.get(key) != Timeline.NEVER) {
                        ended.put(key, 0L);
                    }
                }
            }
            for (var keys : inGroups(ended)) {
                queue.add(keys);
            }
            pass.setQueueServedSec(now.getEpochSecond());
        }

        /// All that a forgotten volume may have stored counts as replaced when it was forgotten. That needs none of its catalogue,
        /// which may be damaged or forged.
        private ToLongFunction<ObjectStore.StoredObject> forgottenMillis() throws IOException {
            var tenures = policy.keeps() ? users().formerTenures() : List.<BucketUsers.Tenure>of();
            long firstOwn = context.batches().firstNumber();
            long seconds = Math.max(now.getEpochSecond(), policy.reachedSeconds());
            pass.clearForgottenSec();
            for (var tenure : tenures) {
                long seen = Math.max(last.getForgottenSecOrDefault(tenure.volume(), seconds), tenure.until().getEpochSecond());
                pass.putForgottenSec(tenure.volume(), Math.min(seconds, seen));
                if (seen * 1000 > expiredMillis) {
                    expiresAfter(seen * 1000);
                }
            }
            return object -> tenures.stream()
                    .filter(tenure -> (tenure.from().equals(Instant.MIN) && ObjectKeys.batch(object.key()) < firstOwn)
                            || (!object.stored().isBefore(tenure.from()) && !object.stored().isAfter(tenure.until())))
                    .mapToLong(tenure -> pass.getForgottenSecOrThrow(tenure.volume()) * 1000).max().orElse(Long.MIN_VALUE);
        }

        /// A restore registers its volume and then reads the horizon. So it either sees the new horizon, or stops the deleting.
        private void delete(MVMap<String, Long> unused) throws IOException {
            if (policy.keeps()) {
                expireBy(new ExpiryClock(context).agreedSeconds());
            }
            catalogue.readAll(tree, false, (_, _) -> {}, Catalogue.Unreadable.FAIL);
            count();
            if (!policy.keep().equals(context.history().get().keep())) {
                return;
            }
            moveHorizon(horizonMillis, policy);
            if (users().others().isEmpty()) {
                for (var keys : inGroups(unused)) {
                    var expired = keys.stream().filter(key -> !needed.containsKey(key) && unused.get(key) <= expiredMillis).toList();
                    if (!new Collector(context).delete(expired)) {
                        throw new IOException(store + " does not answer, so expired copies stay for now");
                    }
                }
            }
        }
    }
}
