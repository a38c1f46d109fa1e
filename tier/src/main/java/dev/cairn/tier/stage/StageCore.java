package dev.cairn.tier.stage;

import dev.cairn.proto.ContentsWait;
import dev.cairn.tier.Core;
import dev.cairn.tier.PartSums;
import dev.cairn.tier.TierCopy;
import dev.cairn.tier.stage.StagePlan.FileVersion;
import dev.cairn.tier.stage.StagePlan.Part;
import dev.cairn.tier.store.ObjectKeys;
import dev.cairn.tier.store.RecentMap;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;

/// Decides which waits an agent takes from the volume's queue, which parts it fetches when, and which waits it gives back. The
/// [StagePlan] keeps the order of the parts. Readers get an error only when it is certain that their contents cannot come.
public final class StageCore implements Core<StageCore.Event, StageCore.Effect> {
    public sealed interface Event {}

    record Taken(List<ContentsWait> waits) implements Event {}

    /// Of the waits that were `known`, the server says that only the `held` ones are left.
    record Held(Set<Long> known, List<Long> held) implements Event {}

    /// @param copy null unless the outcome is STAGED or COLD
    record Fetched(Part part, Outcome outcome, TierCopy copy) implements Event {}

    record Probed(boolean works) implements Event {}

    enum Outcome {
        STAGED,
        /// There was nothing to do, or the readers have got their error.
        DONE,
        /// Another tier or archive has to serve the readers.
        ELSEWHERE,
        /// The file has a new copy, and the old object was deleted.
        MOVED,
        /// The rest of its pack is being staged. A reader who went on file by file beside that would slow both down.
        WITH_PACK,
        COLD,
        /// The store refuses this object. Its waits go back to the queue, so that they keep no others out.
        REFUSED,
        /// This machine cannot use the store at all: it lacks the key, the credentials or the mount. Other agents may be able to.
        SHUT_OUT,
        /// The store is away, or the volume has no room.
        FAILED
    }

    public sealed interface Effect {}

    record Take(int more) implements Effect {}

    /// Tells the server how the agent is, and that it lives: a [Take] may have been waiting for long.
    record Report(Set<Long> known, long thawingObjects, boolean failing) implements Effect {}

    /// @param needed false for read-ahead
    record Fetch(Part part, boolean needed) implements Effect {}

    /// The server offers postponed waits again later, and the others only to other agents.
    record GiveBack(Set<Long> waits, boolean postponed) implements Effect {}

    /// Asks whether this machine can use the store again.
    record Probe() implements Effect {}

    private record Thaw(String object, long sinceNanos, long askAtNanos, long wantedNanos) {}

    private record Retry(Part part, long atNanos) {}

    private record Recent(long offset, long atNanos) {}

    private static final int WAITS_MAX = 64;
    private static final long SECOND = Duration.ofSeconds(1).toNanos();

    private final int fetchers;
    private final StagePlan plan;
    private final Map<FileVersion, Thaw> thaws = new HashMap<>();
    private final Deque<Retry> retries = new ArrayDeque<>();
    /// By pack: when a file of it was last needed, and from which offset the rest was last read ahead, or -1.
    private final Map<String, Recent> packs = new RecentMap<>(1000);
    private final List<Effect> pending = new ArrayList<>();
    /// Parts that get another attempt when a pack has been staged, which may have passed them over.
    private final List<Part> withPack = new ArrayList<>();
    private int fetchingPacks;
    private int fetching;
    private boolean taking;
    private boolean reporting;
    private Long reportedNanos;
    private Long failedNanos;
    /// Since then the agent leaves new waits to the others. It tries again when a probe works, and after a minute in any case.
    private Long shutOutNanos;
    private boolean probing;
    private long probedNanos;

    /// @param fetchers   parts that are fetched at once
    /// @param partsAhead the most that are fetched ahead of one reader
    public StageCore(int fetchers, int partsAhead) {
        this.fetchers = fetchers;
        plan = new StagePlan(partsAhead);
    }

    @Override
    public void on(Event event, long nowNanos) {
        switch (event) {
            case Taken(var waits) -> {
                taking = false;
                waits.forEach(plan::add);
            }
            case Held(var known, var held) -> {
                reporting = false;
                plan.held(known, held);
            }
            case Fetched(var part, var outcome, var copy) -> fetched(part, outcome, copy, nowNanos);
            case Probed(boolean works) -> {
                probing = false;
                probedNanos = nowNanos;
                if (works) {
                    shutOutNanos = null;
                } else {
                    failedNanos = nowNanos;
                }
            }
        }
    }

    private void fetched(Part part, Outcome outcome, TierCopy copy, long nowNanos) {
        fetching--;
        if (part.nr() == StagePlan.BEHIND) {
            fetchingPacks--;
            withPack.forEach(plan::putOff);
            withPack.clear();
        }
        switch (outcome) {
            case STAGED -> staged(part, copy, nowNanos);
            case DONE -> { }
            case ELSEWHERE -> pending.add(new GiveBack(plan.drop(part.of()), false));
            case MOVED -> plan.renew(part);
            case WITH_PACK -> {
                if (fetchingPacks > 0) {
                    withPack.add(part);
                    return;
                }
                plan.renew(part);
            }
            case COLD -> {
                // Thousands of objects may take hours, so the store is asked about each less and less often.
                long since = thaws.containsKey(part.of()) ? thaws.get(part.of()).sinceNanos : nowNanos;
                thaws.put(part.of(), new Thaw(copy.object(), since, nowNanos + Math.min(300 * SECOND, (nowNanos - since) / 4), nowNanos));
                pending.add(new GiveBack(plan.postpone(part.of()), true));
            }
            case REFUSED, SHUT_OUT -> {
                failedNanos = nowNanos;
                if (outcome == Outcome.SHUT_OUT) {
                    shutOutNanos = nowNanos;
                    probedNanos = nowNanos;
                }
                pending.add(new GiveBack(plan.postpone(part.of()), true));
            }
            case FAILED -> {
                failedNanos = nowNanos;
                retries.add(new Retry(part, nowNanos + 2 * SECOND));
                return;
            }
        }
        plan.brought(part);
    }

    private void staged(Part part, TierCopy copy, long nowNanos) {
        thaws.values().removeIf(thaw -> thaw.object.equals(copy.object()));
        if (!ObjectKeys.isPack(copy.object())) {
            plan.ahead(part, (int) Math.ceilDiv(copy.size(), PartSums.PART_BYTES));
            return;
        }
        // One file may have been opened alone. A reader who needs a second one of a pack is likely to need the rest.
        var before = packs.get(copy.object());
        if (before == null || nowNanos - before.atNanos >= 60 * SECOND) {
            packs.put(copy.object(), new Recent(-1, nowNanos));
        } else if (before.offset < 0 || copy.offset() < before.offset) {
            packs.put(copy.object(), new Recent(copy.offset(), nowNanos));
            plan.behind(part);
        }
    }

    @Override
    public List<Effect> due(long nowNanos) {
        while (!retries.isEmpty() && nowNanos - retries.getFirst().atNanos >= 0) {
            plan.putOff(retries.removeFirst().part);
        }
        // Read-ahead leaves one fetcher free for readers who wait.
        for (Part part; fetching < fetchers && (part = plan.next(fetching < fetchers - 1)) != null; ) {
            var thaw = thaws.computeIfPresent(part.of(), (_, old) -> new Thaw(old.object, old.sinceNanos, old.askAtNanos, nowNanos));
            if (thaw != null && nowNanos - thaw.askAtNanos < 0) {
                pending.add(new GiveBack(plan.postpone(part.of()), true));
                plan.brought(part);
            } else {
                fetching++;
                fetchingPacks += part.nr() == StagePlan.BEHIND ? 1 : 0;
                pending.add(new Fetch(part, plan.isNeeded(part)));
            }
        }
        if (shutOutNanos != null && nowNanos - shutOutNanos < 60 * SECOND) {
            if (!probing && nowNanos - probedNanos >= 2 * SECOND) {
                probing = true;
                pending.add(new Probe());
            }
        } else if (!taking && plan.urgent() < WAITS_MAX) {
            taking = true;
            pending.add(new Take(WAITS_MAX - plan.urgent()));
        }
        if (!reporting && (reportedNanos == null || nowNanos - reportedNanos >= 10 * SECOND)) {
            reporting = true;
            reportedNanos = nowNanos;
            // Waits are offered again within seconds. After two minutes the readers of an object have gone.
            thaws.values().removeIf(thaw -> nowNanos - thaw.wantedNanos > 120 * SECOND);
            boolean failing = plan.urgent() > 0 || (failedNanos != null && nowNanos - failedNanos < 20 * SECOND);
            pending.add(new Report(plan.waits(), thaws.values().stream().map(Thaw::object).distinct().count(), failing));
        }
        var effects = pending.stream().filter(effect -> !(effect instanceof GiveBack back && back.waits.isEmpty())).toList();
        pending.clear();
        return effects;
    }
}
