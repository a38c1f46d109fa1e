package dev.cairn.node.crash;

import dev.cairn.node.status.Condition;
import dev.cairn.node.status.Condition.Name;
import dev.cairn.node.status.Subject;
import dev.cairn.proto.CrashRecord;
import dev.cairn.proto.CrashRecords;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// The crashes that nobody has acknowledged, and their conditions. It has no clock and does no I/O.
///
/// Their age counts from the start that has noticed them, because the machine may have been off for a week.
@NullMarked
record Crashes(CrashRecords records) {
    static final Crashes NONE = new Crashes(CrashRecords.getDefaultInstance());
    static final Duration SHOWN_FOR = Duration.ofDays(1);
    private static final int LOOP_CRASHES = 3;
    private static final int KEPT_MAX = 100;

    /// A start that dies before it has replaced the record of the run finds the same crash again.
    Crashes with(CrashRecord crash, Instant now) {
        if (records.getCrashesList().stream().anyMatch(known -> known.getRun().equals(crash.getRun()))) {
            return this;
        }
        var kept = new ArrayList<>(records.getCrashesList().stream().filter(known -> isRecent(known, now)).toList());
        if (kept.size() >= KEPT_MAX) {
            kept.remove(1);
        }
        kept.add(crash.toBuilder().setNoticedSec(now.getEpochSecond()).build());
        return new Crashes(CrashRecords.newBuilder().addAllCrashes(kept).build());
    }

    private static boolean isRecent(CrashRecord crash, Instant now) {
        return Math.abs(now.getEpochSecond() - crash.getNoticedSec()) < SHOWN_FOR.toSeconds();
    }

    /// Crashes during the following starts must not hide the one that has lost changes, so the first such crash stands beside the last.
    List<Condition> conditions(Instant now) {
        var all = records.getCrashesList();
        if (all.isEmpty() || !isRecent(all.getLast(), now)) {
            return List.of();
        }
        var last = new Crash(all.getLast());
        var first = all.stream().filter(crash -> crash.getRun().getMounted()).limit(1).map(Crash::new);
        var found = new ArrayList<Condition>();
        if (all.size() >= LOOP_CRASHES) {
            found.add(new Condition(Name.CRASH_LOOP, "the node has crashed %s%d times within a day, last %s: %s"
                    .formatted(all.size() < KEPT_MAX ? "" : "at least ", all.size(), last.when(), last.cause())));
        }
        Stream.concat(first, Stream.of(last)).distinct().map(Crashes::condition).forEach(found::add);
        return Collections.unmodifiableList(found);
    }

    private static Condition condition(Crash crash) {
        var prevention = crash.prevention().map(how -> "Before the node's next start or restart, " + how);
        return new Condition(Name.NODE_CRASHED, "the node " + crash.what(), Stream.of(crash.check().stream(), prevention.stream(),
                Stream.of("'cairn acknowledge --state STATE' on its machine ends this warning, which otherwise lasts a day"))
                .flatMap(step -> step).collect(Collectors.joining(". "))).about(Subject.Kind.CRASH.named(crash.lastAlive()));
    }
}
