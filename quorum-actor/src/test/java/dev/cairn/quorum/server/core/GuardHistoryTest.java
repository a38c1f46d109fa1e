package dev.cairn.quorum.server.core;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.InvalidProtocolBufferException;
import dev.cairn.block.TestSeeds;
import dev.cairn.proto.ChangeGuard;
import dev.cairn.proto.GuardChange.Setting;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SnapshotSchedule;
import dev.cairn.proto.SnapshotsChanged;
import dev.cairn.proto.StoredGuard;
import dev.cairn.transaction.SnapshotPeriod;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SplittableRandom;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Root tries every request for weeks, while clocks jump and servers change. The oracle has the true running time, and sees each event.
class GuardHistoryTest {
    private static final long DAY = GuardedVolume.DAY_SECONDS;
    private static final long HOUR = Duration.ofHours(1).toSeconds();
    private static final int STEPS = 60;

    private static final class Violation extends RuntimeException {
        private static final long serialVersionUID = 1;

        Violation(String what) {
            super(what);
        }
    }

    private static final class History {
        private final GuardedVolume volume;
        private final SplittableRandom random;
        /// By snapshot number, the running time at which it was made under the guard.
        private final Map<Integer, Long> madeSeconds = new HashMap<>();
        /// The running time at which each loosening was first asked for. A cancellation clears it.
        private final Map<String, Long> askedSeconds = new HashMap<>();
        /// The guard has promised a snapshot for each day since then.
        private long coveredSinceSeconds;
        /// A failover may lose one tick of the guard's clock, which delays the next daily snapshot.
        private final List<Long> failoverSeconds = new ArrayList<>();
        private int promisedDays;
        private int created;

        History(long seed, GuardOmission omission) {
            volume = new GuardedVolume(omission);
            random = new SplittableRandom(seed);
            volume.observer = this::judge;
        }

        void play() {
            volume.schedule(random.nextInt(4), random.nextInt(6), random.nextInt(3));
            setDays(1 + random.nextInt(3));
            for (int step = 0; step < STEPS; step++) {
                act();
                for (int ticks = random.nextInt(8) == 0 ? random.nextInt(200) : 1; ticks > 0; ticks--) {
                    volume.tick(GuardedVolume.TICK);
                    requireCover();
                }
            }
            int days = volume.days();
            setDays(0);
            volume.run(Duration.ofDays(days).plusHours(1));
            volume.schedule(0, 0, 0);
            volume.set(Setting.PAUSE, 0);
            for (var name : volume.names()) {
                volume.setHeld(name, false);
                volume.delete(name);
            }
            require(volume.names().isEmpty(), "snapshots outlast the guard");
        }

        private void act() {
            var names = volume.names();
            var name = names.isEmpty() ? "none" : names.get(random.nextInt(names.size()));
            switch (random.nextInt(15)) {
                case 0, 1 -> ask("delete " + name, () -> volume.delete(name));
                case 2 -> {
                    volume.setHeld(name, true);
                    askedSeconds.keySet().removeAll(List.of("delete " + name, "release " + name));
                }
                case 3 -> volume.state.snapshots().all().filter(SnapshotInfo::getHeld).findAny()
                        .ifPresent(held -> ask("release " + held.getName(), () -> volume.setHeld(held.getName(), false)));
                case 4 -> ask("counts", () -> volume.schedule(random.nextInt(4), random.nextInt(6), random.nextInt(3)));
                case 5 -> setDays(volume.days() == 0 ? 1 + random.nextInt(3) : random.nextInt(4));
                case 6 -> ask("pause", () -> volume.set(Setting.PAUSE, random.nextInt(2)));
                case 7 -> {
                    volume.order(ChangeGuard.newBuilder().setCancel(true));
                    askedSeconds.clear();
                }
                case 8, 9 -> volume.stepClock(Duration.ofDays(List.of(-365, -3, -1, 1, 2, 31, 365).get(random.nextInt(7))));
                case 10 -> jumpAgainAndAgain();
                case 11 -> {
                    // A blackout, or a failover.
                    volume.wallSeconds += random.nextBoolean() ? random.nextLong(40 * DAY) : 0;
                    volume.failOver();
                    failoverSeconds.add(volume.ranSeconds);
                }
                case 12 -> {
                    for (int count = random.nextInt(10) == 0 ? 300 : 1; count > 0; count--) {
                        volume.create("manual-" + created++, true);
                    }
                }
                case 13 -> raiseAndDismissAlarms();
                default -> names.stream().filter(one -> one.startsWith("manual-"))
                        .forEach(one -> ask("delete " + one, () -> volume.delete(one)));
            }
        }

        /// Each dismissal brings a daily snapshot.
        private void raiseAndDismissAlarms() {
            for (int count = random.nextInt(20) == 0 ? 300 : 1; count > 0; count--) {
                volume.changeOldFiles(0, 1000, "/");
                volume.order(ChangeGuard.newBuilder().setDismiss(true)).getDeferredList()
                        .forEach(one -> askedSeconds.putIfAbsent("release " + one.getChange().getSnapshot(), volume.ranSeconds));
                volume.tick(Duration.ofSeconds(1));
            }
        }

        private void jumpAgainAndAgain() {
            for (int jumps = random.nextInt(6) == 0 ? 300 : 8; jumps > 0; jumps--) {
                volume.wallSeconds += 31 * DAY;
                volume.tick(Duration.ofSeconds(1));
            }
        }

        private void setDays(int days) {
            // Without the guard, other snapshots may have taken the places that it needs.
            if (volume.days() == 0 || days > volume.days()) {
                volume.names().stream().filter(one -> one.startsWith("manual-")).forEach(volume::delete);
                if (volume.state.snapshots().count() > 200) {
                    return;
                }
            }
            ask("days", () -> volume.set(Setting.DAYS, days));
        }

        private void ask(String what, Supplier<SnapshotsChanged> request) {
            askedSeconds.putIfAbsent(what, volume.ranSeconds);
            for (var deferred : request.get().getDeferredList()) {
                require(volume.report().getLooseningCount() > 20 || volume.report().getLooseningsList().contains(deferred),
                        "nobody hears of " + deferred);
            }
        }

        private static void require(boolean holds, String otherwise) {
            if (!holds) {
                throw new Violation(otherwise);
            }
        }

        private boolean hasWaited(String what) {
            return volume.ranSeconds - askedSeconds.getOrDefault(what, Long.MAX_VALUE) >= promisedDays * DAY;
        }

        private void requireWait(boolean loosens, String what) {
            require(!loosens || promisedDays == 0 || hasWaited(what), what + " has not waited");
        }

        private void judge(ServerEvent event) {
            var table = volume.replica().snapshots();
            if (event.hasSnapshotCreated() && promisedDays > 0) {
                madeSeconds.put(event.getSnapshotCreated().getNr(), volume.ranSeconds);
            } else if (event.hasSnapshotDeleted()) {
                var snapshot = table.numbered(event.getSnapshotDeleted()).orElseThrow();
                long ageSeconds = volume.ranSeconds - madeSeconds.getOrDefault(snapshot.getNr(), Long.MIN_VALUE / 2);
                long promisedSeconds = SnapshotPeriod.of(snapshot).map(period -> period == SnapshotPeriod.DAILY ? promisedDays * DAY
                        : Math.min(promisedDays * DAY, table.kept(period) * period.lengthMin().toSeconds())).orElse(0L);
                require(!snapshot.getHeld(), "a held snapshot is deleted");
                requireWait(ageSeconds < promisedSeconds, "delete " + snapshot.getName());
                askedSeconds.remove("delete " + snapshot.getName());
            } else if (event.hasSnapshotHold()) {
                requireWait(!event.getSnapshotHold().getHeld(), "release " + event.getSnapshotHold().getName());
            } else if (event.hasSnapshotsScheduled()) {
                judge(table.schedule(), event.getSnapshotsScheduled());
            }
        }

        private void judge(SnapshotSchedule before, SnapshotSchedule after) {
            requireWait(Stream.of(SnapshotPeriod.values()).anyMatch(period -> period.kept(after) < period.kept(before)), "counts");
            requireWait(after.getPaused() && !before.getPaused(), "pause");
            int days;
            try {
                days = StoredGuard.parseFrom(after.getStoredGuard()).getDays();
            } catch (InvalidProtocolBufferException e) {
                throw new AssertionError(e);
            }
            requireWait(days < promisedDays, "days");
            if (days > promisedDays) {
                coveredSinceSeconds = Math.max(coveredSinceSeconds, volume.ranSeconds - promisedDays * DAY);
            }
            if (days == 0) {
                madeSeconds.clear();
            }
            promisedDays = days;
        }

        private void requireCover() {
            long fromSeconds = Math.max(coveredSinceSeconds, volume.ranSeconds - promisedDays * DAY);
            var times = volume.state.snapshots().scheduled(SnapshotPeriod.DAILY).stream().map(daily -> madeSeconds.get(daily.getNr()))
                    .filter(made -> made != null && made >= fromSeconds).collect(Collectors.toCollection(ArrayList::new));
            times.add(volume.ranSeconds);
            long lastSeconds = fromSeconds;
            for (long seconds : times) {
                long since = lastSeconds - 26 * HOUR;
                long failovers = failoverSeconds.stream().filter(at -> at >= since).count();
                require(seconds - lastSeconds <= 25 * HOUR + (failovers + 1) * GuardedVolume.TICK.toSeconds(), "a day has no snapshot");
                lastSeconds = seconds;
            }
        }
    }

    private static Optional<String> violation(long seed, GuardOmission omission) {
        try {
            new History(seed, omission).play();
            return Optional.empty();
        } catch (Violation e) {
            return Optional.of(e.getMessage());
        }
    }

    @Tag("simulation")
    @Test
    void each_day_keeps_a_snapshot_and_each_loosening_waits() {
        TestSeeds.chosenOr(1, 5).forEach(seed -> assertThat(violation(seed, GuardOmission.NONE)).as("seed %d", seed).isEmpty());
    }

    @Tag("slow")
    @Test
    void each_rule_is_necessary() {
        for (var omission : EnumSet.complementOf(EnumSet.of(GuardOmission.NONE))) {
            var seed = IntStream.rangeClosed(1, 100).filter(tried -> violation(tried, omission).isPresent()).findFirst();
            assertThat(seed).as("a history that needs %s", omission).isPresent();
            assertThat(violation(seed.orElseThrow(), GuardOmission.NONE)).as("that history with %s", omission).isEmpty();
        }
    }
}
