package dev.cairn.tier.history;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.HistoryPass;
import dev.cairn.proto.WriteNotes;
import dev.cairn.text.Json;
import dev.cairn.tier.BucketUsers;
import dev.cairn.tier.Core;
import dev.cairn.tier.KeepFile;
import dev.cairn.tier.KeepRules;
import dev.cairn.tier.Policy;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.TierCopy;
import dev.cairn.tier.TierDirectory;
import dev.cairn.tier.TierState;
import dev.cairn.tier.Volume;
import dev.cairn.tier.agent.Jobs;
import dev.cairn.tier.agent.Schedule;
import dev.cairn.tier.history.ModelVolume.Block;
import dev.cairn.tier.history.ModelVolume.File;
import dev.cairn.tier.reclaim.HistorySweep;
import dev.cairn.tier.stage.Fetcher;
import dev.cairn.tier.stage.StageCore;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.CatalogueTree;
import dev.cairn.tier.store.ObjectKeys;
import dev.cairn.tier.store.ObjectStore;
import java.io.IOException;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.stream.Stream;

/// One seeded history of writers, readers, snapshots, an operator, failing buckets, and agents with their real cores and workers. An
/// agent may be killed, fail or stand still at any call to the volume or a bucket. Only the actors are replaced.
///
/// After every step, no agent has deleted an object that a file, a deleted file, a snapshot, the catalogue or a restored volume names.
/// No blocks are released without the copies that the policy wants, and no reader gets wrong bytes, or an error without a cause. When the
/// faults have ended, every file that can be saved has a sound copy in each tier, and the buckets hold nothing else.
final class History implements ModelVolume.Judge {
    /// A rule can be taken out: the code that applies it then always gets the answer that lets it go on.
    enum Rule {
        NONE(1, ""),
        BATCH_IS_OPEN(949, "was deleted"),
        FILE_NEEDS(11, "a file needs it"),
        SNAPSHOT_NEEDS(4, "a snapshot needs it"),
        CATALOGUE_NEEDS(186, "the catalogue needs it"),
        OTHER_VOLUME_NEEDS(31, "a restored volume needs it"),
        BATCH_STILL_EXISTS(571, "was deleted"),
        HISTORY_NEEDS(13, "an earlier state needs it"),
        COPY_IS_CONFIRMED(94, "was lost"),
        COPIES_IN_TWO_TIERS(1, "tiers with the released inode");

        /// The search for a history that notices the missing rule begins here. That only saves time.
        final long likelySeed;
        final String symptom;

        Rule(long likelySeed, String symptom) {
            this.likelySeed = likelySeed;
            this.symptom = symptom;
        }
    }

    private static final int STEPS = 2500;
    private static final String GUEST = BucketUsers.key("2");

    /// What the actor does for a core.
    private final class Actor<V, E> {
        final Core<V, E> core;
        final Core.Worker<V, E> worker;
        final Agent agent;

        Actor(Agent agent, Core<V, E> core, Core.Worker<V, E> worker) {
            this.agent = agent;
            this.core = core;
            this.worker = worker;
        }

        void tell(V event) {
            turns.requireAlive();
            core.on(event, nanos());
            tick();
        }

        void tick() {
            // A job with nothing to do would only use up steps.
            var idle = kept.isEmpty() ? Set.of(Schedule.Job.POINT, Schedule.Job.HISTORY) : Set.of(Schedule.Job.POINT);
            var effects = core.due(nanos()).stream().filter(effect -> !(effect instanceof Schedule.Run run && idle.contains(run.job())));
            effects.forEach(effect -> turns.start(agent, () -> {
                try {
                    worker.perform(effect, this::tell);
                } catch (IOException e) {
                    agent.failed = true;
                }
            }));
        }
    }

    private final class Agent {
        final long id = ++volume.lastNumber;
        final Tier tier;
        final List<Actor<?, ?>> actors;
        boolean failed;
        long standsUntilTurn;

        Agent(Tier tier) throws IOException {
            this.tier = tier;
            var context = TierContext.of(exposed(Volume.class, volume), tier, exposed(ObjectStore.class, stores.get(tier)), clock,
                    random.split());
            var schedule = new Actor<>(this, new Schedule(2, false, nanos()), new Jobs(context, () -> policy, false, _ -> {}));
            var fetcher = new Fetcher(context, id, () -> policy.release(), () -> schedule.tell(new Schedule.ReadersWait()));
            actors = List.of(schedule, new Actor<>(this, new StageCore(2, 1), fetcher));
            volume.agents.put(id, tier.name());
        }
    }

    private final SplittableRandom random;
    private final Rule aimedAt;
    private final Rule takenOut;
    private final Turns turns = new Turns();
    private long millis = 1_800_000_000_000L;
    private final InstantSource clock = () -> Instant.ofEpochMilli(millis);
    private final ModelVolume volume = new ModelVolume(turns, clock, this);
    private final Map<Tier, ModelStore> stores = new LinkedHashMap<>();
    private final List<Agent> agents = new ArrayList<>();
    /// By tier, the objects of a volume that was restored from it.
    private final Map<Tier, List<String>> guests = new LinkedHashMap<>();
    private final int copiesWanted;
    /// From seed 500 on, every agent that stands still with a new object loses its batch, nobody else can copy its files, and long
    /// pauses are frequent. Otherwise hundreds of histories pass before such an agent wakes up after its object has been deleted.
    private final boolean losesBatches;
    /// From seed 900 on, such an agent keeps its batch instead, and stands until the weekly sweep is due.
    private final boolean meetsSweeps;
    /// Two of three tiers keep their earlier states, and half of those lock them.
    private final String kept;
    /// Every other tier whose states are kept without locks takes its catalogue for large, and so has an `ExpiryQueue`.
    private boolean seemsLarge;
    private Policy policy;
    private boolean faults = true;
    private long standingUntilTurn;
    private String standingReference = "";
    /// The job that last asked whether a snapshot needs the standing object. Its next question about files is its last.
    private Turns.Task askedSnapshots;

    /// @param aimedAt the rule for which the policy and the events are chosen, whether it is taken out or not
    History(long seed, Rule aimedAt, Rule takenOut) {
        this.aimedAt = aimedAt;
        random = new SplittableRandom(seed);
        this.takenOut = takenOut;
        meetsSweeps = seed % 1400 >= 900;
        losesBatches = seed % 1400 >= 500 && !meetsSweeps;
        kept = aimedAt == Rule.HISTORY_NEEDS ? "history.keep = 1 second" : aimedAt != Rule.NONE || seed % 3 == 0 ? ""
                : "history { keep = %s, lock = %s }".formatted(seed % 2 == 0 ? "15 minutes" : "3 days",
                        seed % 3 == 1 ? "none" : "compliance");
        seemsLarge = aimedAt == Rule.NONE && (seed % 12 == 1 || seed % 12 == 4);
        for (var tier : List.of(new Tier("cold", 255), new Tier("warm", 254)).subList(0, 1 + random.nextInt(2))) {
            stores.put(tier, new ModelStore(clock));
            volume.states.put(tier, new ModelState(volume, turns));
        }
        copiesWanted = 1 + random.nextInt(stores.size());
        policy("release { after = %s, confirm = %s }, copy.after = %ds, verify { every = 20 minutes, read = 30%% }"
                .formatted(random.nextBoolean() ? "0s" : "never", random.nextInt(4) == 0 ? "read" : "size", random.nextInt(3)));
    }

    private void policy(String settings) {
        policy = Policy.parse("bucket.url = \"s3://model\", deleted.keep = 5 minutes, release.keep-free = 30%, " + settings + "\n" + kept)
                .withCopies(takenOut == Rule.COPIES_IN_TWO_TIERS ? 1 : copiesWanted);
    }

    private long nanos() {
        return millis * 1_000_000;
    }

    void play() throws IOException {
        try {
            for (int i = 0; i < 3; i++) {
                agents.add(new Agent(volume.tiers().get(i % stores.size())));
            }
            for (int i = 0; i < STEPS; i++) {
                if (i % 500 == 499 && aimedAt == Rule.NONE) {
                    restoreKeptStates(i == STEPS - 1);
                }
                int dice = random.nextInt(100);
                if (dice < 6) {
                    use();
                } else if (dice < 8) {
                    disturb();
                } else if (dice < 14) {
                    pass(random.nextInt(losesBatches ? 3 : 12) > 0 ? Duration.ofMillis(random.nextInt(2500))
                            : Duration.ofMinutes(random.nextInt(4) > 0 ? 11 : 2000));
                } else {
                    runOne();
                }
            }
            // A missing rule shows while the faults last.
            if (aimedAt == Rule.NONE) {
                settle();
            }
        } finally {
            agents.forEach(turns::kill);
        }
    }

    private <T> T any(Collection<T> all) {
        return List.copyOf(all).get(random.nextInt(all.size()));
    }

    private void pass(Duration time) throws IOException {
        millis += time.toMillis();
        for (var agent : List.copyOf(agents)) {
            if (agent.failed) {
                restart(agent);
            }
        }
        agents.forEach(agent -> agent.actors.forEach(Actor::tick));
    }

    private boolean runOne() {
        var tasks = turns.runnable().stream()
                .filter(task -> Math.max(task.standsUntilTurn, ((Agent) task.owner).standsUntilTurn) <= turns.count || !faults).toList();
        if (tasks.isEmpty()) {
            turns.count++;
            return false;
        }
        long changesBefore = changes();
        turns.run(any(tasks));
        if (changes() == changesBefore) {
            return true;
        }
        stores.forEach((tier, store) -> needed(tier).forEach((object, who) -> {
            if (store.deleted.contains(object)) {
                throw new AssertionError(object + " of tier " + tier.name() + " was deleted, and " + who + " needs it");
            }
        }));
        return true;
    }

    private long changes() {
        return volume.seq + stores.values().stream().mapToLong(store -> store.changes).sum();
    }

    private void restart(Agent agent) throws IOException {
        turns.kill(agent);
        volume.states.values().forEach(state -> state.unlock(agent, false));
        volume.agentEnded(agent.id);
        agents.set(agents.indexOf(agent), new Agent(agent.tier));
    }

    // ---- what users do

    private void use() {
        var live = volume.live();
        var file = live.size() < 4 || (live.size() < 9 && random.nextInt(4) == 0) ? new File(++volume.lastNumber) : any(live);
        int dice = file.version == 0 ? 0 : random.nextInt(20);
        boolean retained = file.retainedUntil > volume.nowSeconds();
        if (dice < 9 && !retained) {
            write(file, dice < 4);
        } else if (dice < 11 && !retained) {
            file.deleted = true;
            file.changedSeconds = volume.nowSeconds();
            file.notes.keySet().removeIf(note -> note.contains(".indx."));
            volume.changed(file, false);
        } else if (dice < 16) {
            volume.read(file);
        } else if (dice < 17) {
            file.retainedUntil = Math.max(file.retainedUntil, volume.nowSeconds() + (random.nextInt(4) == 0 ? 100_000_000 : 2000));
            volume.changed(file, false);
        } else if (volume.snapshots.size() < 2 && dice < 19) {
            volume.makeSnapshot();
        } else if (!volume.snapshots.isEmpty()) {
            volume.snapshots.remove(any(volume.snapshots.keySet()));
        }
    }

    /// A file with large holes gets an object of its own, and the others share packs.
    private void write(File file, boolean whole) {
        int count = 1 + random.nextInt(random.nextInt(3) == 0 ? 10 : 2);
        if (volume.space().freeBytes() < (long) count * ModelVolume.BLOCK) {
            volume.writerWaits = true;
            return;
        }
        if (whole) {
            file.blocks.clear();
            file.sizeBlocks = 0;
        }
        int first = random.nextInt(6) == 0 ? 20 : random.nextInt(file.sizeBlocks + 1);
        for (int nr = first; nr < first + count; nr++) {
            file.blocks.put(nr, new Block(1 + random.nextInt(255), ++volume.lastNumber, 0));
        }
        file.sizeBlocks = Math.max(file.sizeBlocks, first + count);
        volume.files.put(file.ino, file);
        volume.changed(file, true);
    }

    // ---- what goes wrong

    private void disturb() throws IOException {
        var agent = any(agents);
        var store = stores.get(agent.tier);
        var contents = store.objects.keySet().stream().filter(ObjectKeys::isKey).toList();
        switch (random.nextInt(14)) {
            case 0, 1 -> restart(agent);
            case 2, 3 -> agent.standsUntilTurn = turns.count + random.nextInt(400);
            case 4 -> {
                agent.standsUntilTurn = turns.count + random.nextInt(400);
                volume.state(agent.tier.name()).unlock(agent, true);
            }
            case 5 -> store.away = random.nextBoolean();
            case 6 -> store.mayDelete = random.nextInt(3) > 0;
            case 7 -> store.refused = contents.isEmpty() || random.nextBoolean() ? "files/" + random.nextInt(10) : any(contents);
            case 8 -> {
                if (!contents.isEmpty() && random.nextBoolean()) {
                    var key = any(contents);
                    store.objects.remove(key);
                    store.lost.put(key, turns.count);
                } else if (!contents.isEmpty()) {
                    var key = any(contents);
                    Arrays.fill(store.objects.get(key), (byte) 0);
                    store.changed.add(key);
                }
            }
            case 9 -> {
                // A restore says that it is there, and then reads the catalogue.
                if (random.nextInt(4) == 0 && store.objects.putIfAbsent(GUEST, new byte[1]) == null) {
                    guests.put(agent.tier, catalogued(store).toList());
                }
            }
            case 10 -> volume.state(agent.tier.name()).delete("looked-for-leftovers");
            default -> stores.values().forEach(one -> one.away = false);
        }
    }

    /// The worst moment to stand still lies between storing an object and noting it. Others may take the batch over, and fail too.
    private void standStill(Agent agent, String object) {
        // In the aimed histories one job stands at a time, so that others are free to delete its object. It wakes up when they have.
        boolean aimed = meetsSweeps || losesBatches;
        if (aimed && turns.count < standingUntilTurn) {
            return;
        }
        long until = turns.count + (aimed ? 1500 : random.nextInt(1200));
        standingUntilTurn = until;
        standingReference = agent.tier.reference(object);
        turns.current.standsUntilTurn = aimed ? 0 : until;
        if (meetsSweeps) {
            millis += Duration.ofDays(8).toMillis();
        } else if (losesBatches || random.nextBoolean()) {
            volume.state(agent.tier.name()).unlock(agent, true);
            stores.get(agent.tier).refused = losesBatches || random.nextBoolean() ? object.substring(0, 6) : "nothing";
        }
        turns.await(() -> !aimed || !faults || turns.count >= Math.min(until, standingUntilTurn)
                || stores.get(agent.tier).deleted.contains(object));
    }

    /// A job that has just heard that no file needs the object stands still, and the object's batch goes on to its end.
    private void changePlaces() {
        standingUntilTurn = 0;
        turns.current.standsUntilTurn = turns.count + 600;
        turns.await(() -> true);
    }

    /// Wraps what an agent uses, so that other things can happen before each call, and the call can fail.
    private <T> T exposed(Class<T> type, T real) {
        return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, (_, method, args) -> {
            // The many reads of a catalogue would use up the steps, and its objects never change.
            boolean fallible = method.getExceptionTypes().length > 0
                    && !(method.getName().equals("read") && ((String) args[0]).startsWith("catalogue/"));
            if (type == TierState.class && method.getName().equals("replace")) {
                assertThat((String) args[1]).as("a verification of a sound catalogue").doesNotContain("catalogue_wrong", "catalogue_dam");
                if (seemsLarge && args[0].equals(TierDirectory.HISTORY)) {
                    // It is only just large, so that a single batch pays for the pass that fills the queue.
                    args[1] = Json.sparse(Json.read((String) args[1], HistoryPass.newBuilder()).setCatalogueBytes((1 << 20) + 1));
                }
            }
            turns.requireAlive();
            if (turns.current != null && fallible && faults) {
                if (random.nextInt(3) == 0) {
                    turns.await(() -> true);
                }
                if (type == Volume.class && random.nextInt(method.getName().equals("describe") ? 20 : 300) == 0) {
                    throw new IOException("the volume fails");
                }
            }
            try {
                var result = withoutRule(method.getName(), args);
                result = result != null ? result : method.invoke(real, args);
                if (faults && method.getName().equals("put") && ObjectKeys.isKey((String) args[0])
                        && random.nextInt(losesBatches || meetsSweeps ? 3 : 8) == 0) {
                    standStill((Agent) turns.current.owner, (String) args[0]);
                }
                if (meetsSweeps && faults && args != null && standingReference.equals(args[0]) && isCalledBy("Collector.ask")) {
                    if (method.getName().equals("isInSnapshot")) {
                        askedSnapshots = turns.current;
                    } else if (turns.current.equals(askedSnapshots)) {
                        changePlaces();
                    }
                }
                return result instanceof TierState state ? exposed(TierState.class, state) : result;
            } catch (InvocationTargetException e) {
                throw e.getCause();
            }
        }));
    }

    /// The answer that takes the rule out; null for all other calls.
    private Object withoutRule(String call, Object[] args) {
        return switch (takenOut) {
            case NONE, COPIES_IN_TWO_TIERS, HISTORY_NEEDS -> null;
            case BATCH_IS_OPEN -> (call.equals("exists") && isCalledBy("Collector.needed")) ? false : null;
            case FILE_NEEDS -> (call.equals("having") && isCalledBy("Collector.needed")) ? false : null;
            case SNAPSHOT_NEEDS -> call.equals("isInSnapshot") ? false : null;
            case CATALOGUE_NEEDS -> call.equals("list") && isCalledBy("Batches.beingReplaced") ? List.of() : null;
            case OTHER_VOLUME_NEEDS -> call.equals("list") && args[0].equals("volumes/") && isCalledBy("Collector.deleteUnused") ? 0 : null;
            case COPY_IS_CONFIRMED -> call.equals("size") && isCalledBy("Lookups.find") && isCalledBy("Round.confirm")
                    ? Long.MAX_VALUE : null;
            case BATCH_STILL_EXISTS -> call.equals("note")
                    ? volume.note((Long) args[0], ((WriteNotes) args[1]).toBuilder().clearWhileExists().build()) : null;
        };
    }

    private static boolean isCalledBy(String method) {
        return StackWalker.getInstance()
                .walk(frames -> frames.anyMatch(frame -> (frame.getClassName() + "." + frame.getMethodName()).endsWith(method)));
    }

    // ---- the model of who needs what

    private static String object(String note) {
        return note.split(" ")[2];
    }

    private static Stream<String> catalogued(ModelStore store) {
        return store.catalogue.values().stream().map(line -> line.getCopy() + line.getOlderCopy()).filter(copy -> !copy.isEmpty())
                .map(History::object);
    }

    private Map<String, String> needed(Tier tier) {
        var needed = new HashMap<String, String>();
        var name = TierCopy.attribute(tier.name());
        if (policy.history().keeps()) {
            stores.get(tier).states.objectsSince(horizonMillis()).keySet().forEach(object -> needed.put(object, "an earlier state"));
        }
        guests.getOrDefault(tier, List.of()).forEach(object -> needed.put(object, "a restored volume"));
        catalogued(stores.get(tier)).forEach(object -> needed.put(object, "the catalogue"));
        Stream.concat(volume.snapshots.values().stream(), Stream.of(volume)).forEach(tree -> tree.files.values().stream()
                .filter(file -> file.notes.containsKey(name))
                .forEach(file -> needed.put(object(file.notes.get(name)), tree.equals(volume) ? "a file" : "a snapshot")));
        return needed;
    }

    private long horizonMillis() {
        return takenOut == Rule.HISTORY_NEEDS ? 0 : millis - policy.history().keep().toMillis();
    }

    /// Restores the oldest state within the kept time, or all of them.
    private void restoreKeptStates(boolean all) throws IOException {
        for (var store : policy.history().keeps() ? stores.values() : List.<ModelStore>of()) {
            boolean away = store.away;
            var refused = store.refused;
            store.away = false;
            store.refused = "nothing";
            for (long time : store.states.timesSince(horizonMillis()).stream().limit(all ? Long.MAX_VALUE : 1).toList()) {
                store.states.requireRestorable(store, time);
            }
            store.away = away;
            store.refused = refused;
        }
    }

    /// Each state is locked until it leaves the kept time.
    private void requireLocks(ModelStore store) {
        var ends = store.states.objectsSince(horizonMillis());
        store.objects.keySet().stream().filter(key -> key.startsWith("catalogue/")).forEach(key -> ends.put(key, millis));
        ends.keySet().retainAll(store.objects.keySet());
        ends.forEach((key, end) -> assertThat(store.lockedUntil.get(key)).as("the lock of " + key)
                .isAfterOrEqualTo(Instant.ofEpochMilli(Math.min(end, millis)).plus(policy.history().keep())));
    }

    private void requireNoExpiredLines(ModelStore store) throws IOException {
        try (var tree = CatalogueTree.ofVersions(Catalogue.SCRATCH).load(store.reader(), (_, _) -> {},
                Catalogue.Unreadable.FAIL)) {
            long bound = millis - policy.history().keep().multipliedBy(2).plusDays(1).toMillis();
            assertThat(tree.timelines(bound)).as("lines that have expired").allMatch(timeline -> timeline.expiredMillis() > bound);
        }
    }

    @Override
    public void releases(File file) {
        var tier = ((Agent) turns.current.owner).tier;
        var current = volume.tiers().stream().filter(one -> one.copy(file.seen()) != null)
                .filter(one -> one.copy(file.seen()).version() == file.version).toList();
        assertThat(current).as("tiers with the released inode %d", file.ino).contains(tier).hasSizeGreaterThanOrEqualTo(copiesWanted);
        assertThat(stores.get(tier).lost.getOrDefault(tier.copy(file.seen()).object(), Long.MAX_VALUE))
                .as("the turn in which the copy of the released inode %d was lost", file.ino).isGreaterThanOrEqualTo(turns.current.began);
    }

    @Override
    public void readerFails(File file) {
        var tier = ((Agent) turns.current.owner).tier;
        assertThat(stores.get(tier).lost.size() + stores.get(tier).changed.size()).as("reasons for EIO of inode %d", file.ino).isPositive();
    }

    private boolean hasSoundCopy(Tier tier, File file, long version) {
        var copy = tier.copy(file.seen());
        return copy != null && copy.covers(version) && stores.get(tier).isSound(copy);
    }

    private boolean canBeSaved(File file) {
        return file.blocks.values().stream().filter(Block::offline)
                .allMatch(block -> volume.tiers().stream().anyMatch(tier -> hasSoundCopy(tier, file, block.releasedVersion())));
    }

    /// A step of days would count for expiry only a week later. The operator vouches for the last one, as `tier confirm --clock` does.
    private void confirmClock() throws IOException {
        for (var state : volume.states.values()) {
            new KeepFile(state).update(keep -> KeepRules.confirmClock(keep, volume.nowSeconds()), false);
        }
    }

    /// Only those drop lines, and find what a dead agent has stored.
    private void resumeFullPasses() throws IOException {
        seemsLarge = false;
        for (var state : volume.states.values()) {
            var last = HistorySweep.last(state).toBuilder();
            state.replace(TierDirectory.HISTORY, Json.sparse(last.clearCatalogueBytes().clearQueueServedSec()));
        }
    }

    private void settle() throws IOException {
        faults = false;
        guests.clear();
        volume.snapshots.clear();
        for (var store : stores.values()) {
            store.away = false;
            store.mayDelete = true;
            store.refused = "nothing";
            store.objects.remove(GUEST);
        }
        policy("release.after = never, verify { every = 1 day, read = 100% }");
        for (int week = 0; week < 4; week++) {
            pass(Duration.ofDays(8));
            if (week == 3 && seemsLarge) {
                resumeFullPasses();
            }
            if (week == 3) {
                confirmClock();
            }
            for (int i = 0; i < 8; i++) {
                for (int runs = 0; runOne(); runs++) {
                    assertThat(runs).as("turns without rest").isLessThan(10_000);
                }
                pass(Duration.ofSeconds(i == 3 ? 700 : 3));
            }
            restoreKeptStates(true);
            if (policy.history().locks()) {
                stores.values().forEach(this::requireLocks);
            }
        }
        for (var store : policy.history().keeps() ? stores.values() : List.<ModelStore>of()) {
            requireNoExpiredLines(store);
        }
        stores.forEach((tier, store) -> {
            for (var file : volume.live()) {
                var what = "inode %d in tier %s, with %s and %s".formatted(file.ino, tier.name(), file.notes, file.blocks);
                if (canBeSaved(file)) {
                    assertThat(hasSoundCopy(tier, file, file.version) && tier.hasCurrentCopy(file.seen())).as("saved: " + what).isTrue();
                    assertThat(file.retainedUntil < volume.nowSeconds() || store.isLocked(tier.copy(file.seen()).object()))
                            .as("locked: " + what).isTrue();
                } else if (tier.copy(file.seen()) != null && !store.isSound(tier.copy(file.seen()))) {
                    assertThat(tier.damage(file.seen())).as("damage: " + what).isNotNull();
                }
            }
            assertThat(store.objects.keySet().stream().filter(key -> ObjectKeys.isKey(key) && !store.isLocked(key)))
                    .as("objects of tier " + tier.name()).isSubsetOf(needed(tier).keySet());
        });
    }
}
