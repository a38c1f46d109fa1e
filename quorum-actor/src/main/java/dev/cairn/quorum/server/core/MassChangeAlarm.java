package dev.cairn.quorum.server.core;

import dev.cairn.proto.ChangedFiles;
import dev.cairn.proto.GuardChange;
import dev.cairn.proto.MassChange;
import dev.cairn.proto.OldFileRule;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SnapshotsChanged;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.state.GuardRules;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.transaction.AlarmLimits;
import dev.cairn.transaction.ChangedPaths;
import dev.cairn.transaction.RestoreHolds;
import dev.cairn.transaction.SnapshotKind;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.IntPredicate;
import java.util.stream.IntStream;
import org.jspecify.annotations.NullMarked;

/// Raises an alarm when a user changes many old files, and holds the last snapshot from before. It blocks nobody.
@NullMarked
final class MassChangeAlarm {
    /// A report with all of them fits the answer to an ioctl.
    static final int ALARMS_MAX = 6;
    /// A build on Monday replaces what Friday's has made.
    private static final Duration OLD_AFTER = Duration.ofDays(7);
    private static final int NAME_CHARS_MAX = 48;
    private static final long REPORTED_FILES_MAX = 1L << 32;

    private final ServerState state;
    private final SnapshotGuard guard;
    private final IntPredicate isDeleting;
    private final ChangeTallies tallies = new ChangeTallies();

    MassChangeAlarm(ServerState state, SnapshotGuard guard, IntPredicate isDeleting) {
        this.state = state;
        this.guard = guard;
        this.isDeleting = isDeleting;
    }

    private List<MassChange> alarms() {
        return state.snapshots().guard().getAlarmsList();
    }

    /// An attack goes on through a failover.
    void startTerm() {
        alarms().forEach(alarm -> tallies.assumeTripped(alarm.getChanged().getUid(), alarm.getChangedClockSeconds()));
    }

    /// The oldest first. A hold on a snapshot that a script or a program of Cairn deletes would make that program fail.
    private List<SnapshotInfo> holdable() {
        return state.snapshots().all().filter(one -> !isDeleting.test(one.getNr()))
                .filter(one -> SnapshotKind.SCHEDULED.includes(one) || SnapshotKind.PULLED.includes(one)).toList();
    }

    /// Empty while the guard is off. A tree that is unpacked with its old mtimes and removed on the same day is not old.
    Optional<OldFileRule> oldFileRule(long nowSeconds) {
        var holdable = guard.isOn() ? holdable() : List.<SnapshotInfo>of();
        if (holdable.isEmpty()) {
            return Optional.empty();
        }
        // Restored files are old at once, because an attack may return.
        var rules = state.snapshots().rules();
        int restoredNr = rules.firstSinceDismissal().map(SnapshotInfo::getNr).orElse(0);
        var ofYesterday = holdable.reversed().stream()
                .filter(one -> one.getNr() == restoredNr || guard.clockSeconds() - rules.madeSeconds(one) >= GuardRules.DAY_SECONDS)
                .findFirst();
        return Optional.of(OldFileRule.newBuilder().setSeq(ofYesterday.orElse(holdable.getLast()).getSeq())
                .setBeforeSeconds(Math.max(nowSeconds, guard.clockSeconds()) - OLD_AFTER.toSeconds())
                .setSnapshotNr(holdable.getLast().getNr()).build());
    }

    SnapshotsChanged count(DecisionDraft draft, List<ChangedFiles> reported, String node, long nowSeconds) {
        for (var changed : guard.isOn() ? reported : List.<ChangedFiles>of()) {
            boolean goesOn = tallies.hasTripped(changed.getUid(), guard.clockSeconds());
            tallies.add(checked(changed, node), AlarmLimits.of(state.snapshots().guard().getLimitsList(), changed.getUid()),
                    guard.clockSeconds()).ifPresent(tripped -> raise(draft, tripped, goesOn, nowSeconds));
        }
        return SnapshotsChanged.getDefaultInstance();
    }

    /// The texts go into mails, and into commands that root runs.
    private static ChangedFiles checked(ChangedFiles changed, String node) {
        return ChangedFiles.newBuilder().setUid(changed.getUid()).setUser(plain(changed.getUser())).setProgram(plain(changed.getProgram()))
                .setPid(changed.getPid()).setFiles(Math.clamp(changed.getFiles(), 0, REPORTED_FILES_MAX)).setNode(node)
                .setPath(ChangedPaths.printable(changed.getPath())).setSnapshotNr(changed.getSnapshotNr()).build();
    }

    private static String plain(String name) {
        var plain = name.replaceAll("[^A-Za-z0-9_.:@+\\[\\]\\\\ -]", "?");
        return plain.substring(0, Math.min(plain.length(), NAME_CHARS_MAX));
    }

    /// Changes that follow a user's last ones within a day may be the same attack, so they need the same snapshot. Later ones get an alarm
    /// of their own.
    ///
    /// @param goesOn the user has not paused since reaching the limit
    private void raise(DecisionDraft draft, ChangedFiles tripped, boolean goesOn, long nowSeconds) {
        var alarms = alarms();
        int own = IntStream.range(0, alarms.size()).filter(index -> alarms.get(index).getChanged().getUid() == tripped.getUid()
                        && guard.clockSeconds() - alarms.get(index).getChangedClockSeconds() < GuardRules.DAY_SECONDS)
                .findFirst().orElse(alarms.size());
        if (own == alarms.size() && own < ALARMS_MAX) {
            var alarm = MassChange.newBuilder().setChanged(tripped).setRaisedSeconds(nowSeconds)
                    .setChangedClockSeconds(guard.clockSeconds()).setLastSnapshotNr(state.snapshots().lastNr());
            holdFor(draft, alarm);
            guard.update(draft, stored -> stored.addAlarms(alarm));
            return;
        }
        int index = Math.min(own, ALARMS_MAX - 1);
        var alarm = alarms.get(index).toBuilder();
        var sum = ChangeTallies.sum(tripped, alarm.getChanged());
        alarm.setWidenings(alarm.getWidenings() + (goesOn && sum.getPath().equals(alarm.getChanged().getPath()) ? 0 : 1))
                .setFurtherUsers(alarm.getFurtherUsers() || tripped.getUid() != sum.getUid()).setChanged(sum)
                .setChangedClockSeconds(guard.clockSeconds());
        guard.update(draft, stored -> stored.setAlarms(index, alarm));
    }

    /// If the snapshots from before have expired, the oldest one has lost the least.
    private void holdFor(DecisionDraft draft, MassChange.Builder alarm) {
        var holdable = holdable();
        holdable.reversed().stream().filter(one -> one.getNr() <= alarm.getChanged().getSnapshotNr()).findFirst()
                .or(() -> holdable.stream().findFirst()).ifPresent(snapshot -> {
                    var release = SnapshotGuard.about(GuardChange.Setting.RELEASE, snapshot.getName());
                    alarm.setSnapshot(snapshot.getName()).setOwnsHold(!RestoreHolds.isHeldByOperator(snapshot)
                            || state.snapshots().guard().getLooseningsList().stream().anyMatch(one -> one.getChange().equals(release)));
                    guard.hold(draft, snapshot);
                });
    }

    /// The release of the alarms' snapshots waits as any other release does.
    SnapshotsChanged dismiss(DecisionDraft draft, String node, long nowSeconds) {
        var releases = alarms().stream().filter(MassChange::getOwnsHold).map(MassChange::getSnapshot)
                .filter(name -> state.snapshots().named(name).filter(RestoreHolds::isHeldByOperator).isPresent())
                .map(name -> SnapshotGuard.about(GuardChange.Setting.RELEASE, name)).distinct().toList();
        tallies.forgetTripped();
        if (!alarms().isEmpty()) {
            guard.update(draft, stored -> stored.clearAlarms().setDismissedAfterNr(state.snapshots().lastNr()));
        }
        return guard.request(draft, releases, node, nowSeconds);
    }
}
