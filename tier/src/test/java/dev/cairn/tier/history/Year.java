package dev.cairn.tier.history;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;

import dev.cairn.proto.CatalogueInode;
import dev.cairn.proto.TierStanding;
import dev.cairn.tier.Batches;
import dev.cairn.tier.Policy;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.TierCopy;
import dev.cairn.tier.agent.Jobs;
import dev.cairn.tier.agent.Schedule;
import dev.cairn.tier.health.Backlog;
import dev.cairn.tier.health.MountedTier;
import dev.cairn.tier.health.Terms;
import dev.cairn.tier.health.TierFinding;
import dev.cairn.tier.store.Bucket;
import dev.cairn.tier.store.ObjectStore;
import java.io.IOException;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.TreeSet;

/// One seeded year of [Programs], an agent with its real jobs, and a node that watches. Time passes in steps from seconds to days. Agents
/// stop, the store goes away, a file changes during every read, and clocks jump.
///
/// * After every step each due change has its copy, or health says otherwise. Without a fault health says nothing.
/// * After every object of the catalogue, a restore has each path that has always existed, with the contents of one moment.
/// * After every pass over the history, no restore point has expired early, and points are the trees of their moments.
/// * Requests to the store stay in proportion to the changes.
final class Year {
    private enum Fault { NONE, AGENT_STOPPED, STORE_AWAY, UPLOADS_REFUSED, FILE_NEVER_RESTS, AGENT_CLOCK }

    private static final Tier TIER = new Tier("cold", 255);
    private static final long DAY = Duration.ofDays(1).toSeconds();
    private static final Duration SET_BACK = Duration.ofHours(2);
    private static final int WRITES_PER_CHANGE_MAX = 2;
    private static final int REQUESTS_PER_CHANGE_MAX = 10;

    private final SplittableRandom random;
    private final Policy policy;
    private final boolean fromTimer;
    private long millis = 1_800_000_000_000L;
    private long agentAheadMillis;
    private final InstantSource clock = () -> Instant.ofEpochMilli(millis);
    private final Turns turns = new Turns();
    private final FeedVolume volume = new FeedVolume(turns, clock);
    private final ModelStore store = new ModelStore(clock);
    private final Programs programs;
    private final Moments moments = new Moments(volume, store);
    /// By key, when each marker of a restore point was stored.
    private final Map<String, Long> markerSeconds = new TreeMap<>();
    private final Backlog node = new Backlog(TIER);
    /// By inode and version, when it was written. Versions leave when the catalogue has them.
    private final Map<Long, TreeMap<Long, Long>> uncopied = new TreeMap<>();
    private final Set<String> restorable = new TreeSet<>();
    private final Map<String, Integer> requests = new TreeMap<>();
    private final Set<TierFinding> findings = EnumSet.noneOf(TierFinding.class);
    private TierContext context;
    private Jobs agent;
    private ObjectStore reached = store;
    private Fault fault = Fault.NONE;
    private long faultEndedSeconds;
    /// The times from which the clocks were set back.
    private final List<Long> setBackAtSeconds = new ArrayList<>();
    private int soundRuns;
    private long ranSeconds;
    private long tendedSeconds;

    /// The first seed has the policy of a new tier.
    Year(long seed) {
        random = new SplittableRandom(seed);
        fromTimer = seed % 3 == 0;
        policy = Policy.parse(Policy.text(255, Bucket.of("s3://model", "", "us-east-1", "", ""), true) + (seed == 1 ? "" : """
                copy { after = %s, except = [%s] }
                release.after = %s
                history { keep = %s, lock = %s }
                deleted.keep = %s
                """.formatted(any("0", "15 seconds", "10 minutes", "6 hours"), any("", "\"*.tmp\""), any("never", "0", "20 days"),
                any("0", "8 days", "30 days"), any(seed % 4 == 0 ? "compliance" : "none", "compliance"), any("0", "3 days"))));
        volume.states.put(TIER, new ModelState(volume, turns));
        volume.written = ino -> uncopied.computeIfAbsent(ino, _ -> new TreeMap<>()).put(volume.file(ino).version(), seconds());
        volume.whileRead = ino -> {
            for (var path : List.of("logs/app.log", "home/database")) {
                if (ino == volume.find(path) && (fault == Fault.FILE_NEVER_RESTS || random.nextInt(20) == 0)) {
                    volume.write(path);
                }
            }
        };
        programs = new Programs(volume, random.split());
        volume.snapshotMade = snapshot -> {
            moments.remember(snapshot);
            programs.keepBusy();
            programs.doOneThing();
        };
    }

    /// Has a real server get each request that the model lets through.
    Year on(ObjectStore real) {
        reached = new MirroredStore(store, real);
        return this;
    }

    private String any(String... choices) {
        return choices[random.nextInt(choices.length)];
    }

    private long seconds() {
        return millis / 1000;
    }

    /// Returns what happened, in one line.
    String play(int days) throws IOException {
        long end = seconds() + days * DAY;
        int steps = 0;
        for (; seconds() < end; steps++) {
            if (steps > 10 && random.nextInt(fault == Fault.NONE ? 30 : 10) == 0) {
                changeFault();
            }
            // No real commit spans hours.
            volume.commit();
            millis += 1000 * (1 + random.nextLong(List.of(30L, 1200L, DAY, DAY).get(random.nextInt(4))));
            if (random.nextInt(200) == 0) {
                setClocksBack();
            }
            programs.keepBusy();
            programs.doOneThing();
            volume.commit();
            if (fault != Fault.AGENT_STOPPED && (!fromTimer || seconds() - ranSeconds > DAY / 2)) {
                runAgent();
                // A step skips the hours in which a real agent would have tried its deferred lines again.
                if (fault == Fault.NONE && !volume.state(TIER.name()).list(Batches.DIR).isEmpty()) {
                    millis += Batches.AGAIN_AFTER.toMillis();
                    runAgent();
                }
                if (fault == Fault.NONE && !fromTimer) {
                    // A lasting agent sees within seconds what has changed during a restore point.
                    volume.commit();
                    run(Schedule.Job.COPY);
                }
            }
            judgeHealth();
        }
        assertThat(restorable).containsAll(Programs.LASTING);
        assertThat((long) requests.get("put")).as("uploads").isLessThan(WRITES_PER_CHANGE_MAX * volume.changes);
        assertThat(requests.values().stream().mapToLong(Long::valueOf).sum()).as("requests %s", requests)
                .isLessThan(REQUESTS_PER_CHANGE_MAX * volume.changes);
        assertThat(volume.file(volume.find("backup/daily.0/old")).hasOffline()).as("a file that is only linked is released")
                .isEqualTo(policy.release().after() != null);
        assertThat(markerSeconds.isEmpty()).isNotEqualTo(policy.makesPoints());
        return "%d steps, %d changes, %d points, requests %s, findings %s"
                .formatted(steps, volume.changes, markerSeconds.size(), requests, findings);
    }

    private void changeFault() throws IOException {
        if (fault == Fault.UPLOADS_REFUSED) {
            // The newest points lack contents now. Whatever a restore takes has to be the tree of its moment.
            store.refused = "nothing";
            moments.given("/");
            moments.given("/home");
        }
        fault = fault == Fault.NONE ? Fault.values()[1 + random.nextInt(Fault.values().length - 1)] : Fault.NONE;
        store.away = fault == Fault.STORE_AWAY;
        store.refused = fault == Fault.UPLOADS_REFUSED ? "packs/" : "nothing";
        agentAheadMillis = fault == Fault.AGENT_CLOCK ? 1000 * List.of(365 * DAY, -365 * DAY, 7200L, -40L).get(random.nextInt(4)) : 0;
        faultEndedSeconds = seconds();
        soundRuns = 0;
        agent = random.nextBoolean() ? null : agent;
    }

    private void setClocksBack() {
        setBackAtSeconds.add(seconds());
        faultEndedSeconds = seconds();
        millis -= SET_BACK.toMillis();
        soundRuns = 0;
    }

    private void runAgent() throws IOException {
        if (agent == null || fromTimer) {
            context = TierContext.of(volume, TIER, watchedStore(), () -> clock.instant().plusMillis(agentAheadMillis), random.split());
            agent = new Jobs(context, () -> policy, fromTimer, _ -> {});
        }
        ranSeconds = seconds();
        try {
            run(Schedule.Job.UPKEEP);
            run(Schedule.Job.COPY);
            run(Schedule.Job.RELEASE);
            run(Schedule.Job.POINT);
            if (!fromTimer) {
                run(Schedule.Job.DAMAGE);
            }
            // A pass reads the whole catalogue, so only the renewal of locks gets one more often than every ten days.
            if (seconds() - tendedSeconds > 10 * DAY || locksExpireBeforeNextRun()) {
                run(Schedule.Job.HISTORY);
                tendedSeconds = seconds();
                judgePoints();
            }
            run(Schedule.Job.VERIFY);
            if (fromTimer) {
                Terms.publish(context, policy, Terms.Run.SINGLE_DONE);
            }
        } catch (IOException e) {
            assertThat(fault).as("the cause of %s", e).isNotEqualTo(Fault.NONE);
        }
        soundRuns += fault == Fault.NONE && seconds() > faultEndedSeconds + 1200 ? 1 : 0;
    }

    private void run(Schedule.Job job) throws IOException {
        var events = new ArrayList<Schedule.Event>();
        int rounds = 0;
        do {
            assertThat(rounds++).as("rounds of %s without a rest, with %s", job, fault).isLessThan(100);
            agent.perform(new Schedule.Run(job, 0), events::add);
            // Without copy.after an agent follows a file that never rests for ever.
        } while (events.getLast().equals(new Schedule.Ended(job, Schedule.Outcome.MORE))
                && !(rounds > 20 && fault == Fault.FILE_NEVER_RESTS && policy.copy().after().isZero()));
    }

    /// Counts the requests. Programs go on during an upload.
    private ObjectStore watchedStore() {
        return (ObjectStore) Proxy.newProxyInstance(getClass().getClassLoader(), new Class<?>[] {ObjectStore.class}, (_, method, args) -> {
            // A store answers these two from its own fields.
            if (!List.of("isEncrypted", "movesTimes").contains(method.getName())) {
                requests.merge(method.getName(), 1, Integer::sum);
            }
            var stored = method.getName().equals("put") ? (String) args[0] : "";
            try {
                millis += stored.isEmpty() ? 0 : 1;
                var result = method.invoke(reached, args);
                if (stored.startsWith("packs/") && random.nextInt(3) == 0) {
                    programs.doOneThing();
                } else if (stored.contains("/at/")) {
                    markerSeconds.put(stored, seconds());
                } else if (stored.startsWith("catalogue/") || method.getName().equals("delete")) {
                    judgeRestore();
                }
                return result;
            } catch (InvocationTargetException e) {
                throw e.getCause();
            }
        });
    }

    private void judgeRestore() {
        var restored = store.restored();
        for (var path : Programs.LASTING) {
            var line = restored.apply(path);
            var copy = TierCopy.of(line);
            if (copy == null) {
                assertThat(restorable.contains(path)).as("a restore lacks %s, with %s", path, fault).isFalse();
                continue;
            }
            restorable.add(path);
            byte[] pack = Objects.requireNonNull(store.objects.get(copy.object()), () -> "the copy of " + path + " has been deleted");
            byte expected = FeedVolume.byteOf(line.getIno(), copy.version());
            if (pack[(int) copy.offset()] != expected || pack[(int) copy.offset() + 1] != expected) {
                throw new AssertionError("the copy of " + path + " is not that of one moment");
            }
        }
    }

    private void judgePoints() {
        long keptFrom = seconds() - policy.history().keep().toSeconds() + DAY / 4;
        markerSeconds.forEach((key, made) -> assertThat(made < keptFrom || store.objects.containsKey(key)).as("%s is kept", key).isTrue());
        if (fault == Fault.NONE) {
            assertDoesNotThrow(() -> {
                var kept = moments.complete().stream().filter(marker -> marker.moment().getEpochSecond() >= keptFrom).toList();
                // Each point reads its whole chain, so the oldest and the newest stand for all.
                moments.requireRestorable(kept.isEmpty() ? kept : List.of(kept.getFirst(), kept.getLast()));
            });
        }
    }

    private boolean locksExpireBeforeNextRun() throws IOException {
        var view = new MountedTier(volume, volume.state(TIER.name()));
        return (fromTimer ? new Backlog(TIER).measure(view, seconds() + DAY / 2) : standing()).getLocksExpiring();
    }

    private TierStanding standing() throws IOException {
        return node.measure(new MountedTier(volume, volume.state(TIER.name())), seconds());
    }

    private void judgeHealth() throws IOException {
        var standing = standing();
        var found = TierFinding.of(standing);
        findings.addAll(found);
        // A point that has failed is tried again after six hours.
        assertThat(soundRuns < 2 ? List.of() : found).as("alarms without a fault: %s", standing)
                .isSubsetOf(ranSeconds <= faultEndedSeconds + DAY / 4 ? List.of(TierFinding.POINT_OVERDUE) : List.of());
        assertThat(volume.snapshots().getSnapshotsList()).isEmpty();
        assertThat(fault == Fault.FILE_NEVER_RESTS && seconds() == ranSeconds && seconds() > faultEndedSeconds + DAY
                && found.contains(TierFinding.BEHIND)).as("a busy file delays others").isFalse();
        uncopied.keySet().removeIf(ino -> volume.file(ino) == null);
        for (var file : uncopied.entrySet()) {
            long ino = file.getKey();
            var versions = file.getValue();
            var copy = TierCopy.of(store.catalogue.getOrDefault(ino, CatalogueInode.getDefaultInstance()));
            versions.headMap(copy == null ? 0 : copy.version(), true).clear();
            if (!versions.isEmpty() && node.busyFiles().stream().noneMatch(row -> row.getIno() == ino)) {
                long due = Math.min(volume.file(ino).changedSeconds() + policy.copy().after().toSeconds(),
                        versions.firstEntry().getValue() + policy.copy().maxDelay().toSeconds());
                // The lag counts from the first change that waits, whose time may be from before the clocks were set back.
                due += SET_BACK.toSeconds() * setBackAtSeconds.stream().filter(at -> at >= volume.file(ino).changedSeconds()).count();
                assertThat(seconds() - due <= standing.getLagLimitSeconds() + 1 || found.contains(TierFinding.BEHIND))
                        .as("health knows that %s (inode %d) has been due for %d s, with %s: %s", volume.path(ino), ino, seconds() - due,
                                fault, standing).isTrue();
            }
        }
        assertThat(volume.state(TIER.name()).list(Batches.DIR)).as("batches, with %s", fault).hasSizeLessThan(soundRuns < 2 ? 200 : 10);
    }
}
