package dev.cairn.quorum.server.core;

import dev.cairn.proto.ChangedFiles;
import dev.cairn.quorum.state.GuardRules;
import dev.cairn.transaction.AlarmLimits;
import dev.cairn.transaction.ChangedPaths;
import java.util.LinkedHashMap;
import java.util.Optional;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Adds up the old files that each user has changed on all mounts, and says when a user has reached a limit. It is soft state.
@NullMarked
final class ChangeTallies {
    /// Beyond that, the user who has been quiet for longest is forgotten.
    static final int USERS_MAX = 1 << 14;
    private static final long BURST_SECONDS = AlarmLimits.BURST.toSeconds();

    /// A window opens with a change, and lasts for a fixed time.
    private static final class Tally {
        long lastSeconds;
        long burstSeconds;
        long burstFiles;
        /// The changes since the user last paused for the length of a burst. An attack may have begun below the limit.
        @Nullable ChangedFiles episode;
        long episodeSeconds;
        @Nullable ChangedFiles day;
        long daySeconds;
        boolean hasTripped;
    }

    private final LinkedHashMap<Integer, Tally> byUid = new LinkedHashMap<>(2, 1, true);

    /// The sum has the earliest snapshot, and the latest program.
    static ChangedFiles sum(@Nullable ChangedFiles earlier, ChangedFiles later) {
        return earlier == null ? later : later.toBuilder().setFiles(earlier.getFiles() + later.getFiles())
                .setPath(ChangedPaths.common(earlier.getPath(), later.getPath()))
                .setSnapshotNr(Math.min(earlier.getSnapshotNr(), later.getSnapshotNr())).build();
    }

    /// Returns the changes that belong into an alarm: first those that have reached the limit, then all others until the user pauses.
    Optional<ChangedFiles> add(ChangedFiles changed, long burstLimit, long clockSeconds) {
        var tally = tally(changed.getUid());
        if (clockSeconds - tally.lastSeconds >= BURST_SECONDS) {
            tally.hasTripped = false;
            tally.episode = null;
        }
        tally.lastSeconds = clockSeconds;
        if (tally.hasTripped) {
            return Optional.of(changed);
        }
        if (tally.burstFiles == 0 || clockSeconds - tally.burstSeconds >= BURST_SECONDS) {
            tally.burstSeconds = clockSeconds;
            tally.burstFiles = 0;
        }
        if (tally.episode == null || clockSeconds - tally.episodeSeconds >= GuardRules.DAY_SECONDS) {
            tally.episodeSeconds = clockSeconds;
            tally.episode = null;
        }
        if (tally.day == null || clockSeconds - tally.daySeconds >= GuardRules.DAY_SECONDS) {
            tally.daySeconds = clockSeconds;
            tally.day = null;
        }
        tally.burstFiles += changed.getFiles();
        tally.episode = sum(tally.episode, changed);
        tally.day = sum(tally.day, changed);
        var tripped = tally.day.getFiles() >= burstLimit * AlarmLimits.BURSTS_PER_DAY && tally.day.getFiles() > tally.episode.getFiles()
                ? tally.day : tally.burstFiles >= burstLimit || tally.day.getFiles() >= burstLimit * AlarmLimits.BURSTS_PER_DAY
                ? tally.episode : null;
        if (tripped != null) {
            assumeTripped(changed.getUid(), clockSeconds);
        }
        return Optional.ofNullable(tripped);
    }

    boolean hasTripped(int uid, long clockSeconds) {
        var tally = byUid.get(uid);
        return tally != null && tally.hasTripped && clockSeconds - tally.lastSeconds < BURST_SECONDS;
    }

    void assumeTripped(int uid, long clockSeconds) {
        forget(uid);
        var tally = tally(uid);
        tally.hasTripped = true;
        tally.lastSeconds = clockSeconds;
    }

    private Tally tally(int uid) {
        var tally = byUid.computeIfAbsent(uid, _ -> new Tally());
        if (byUid.size() > USERS_MAX) {
            byUid.pollFirstEntry();
        }
        return tally;
    }

    void forget(int uid) {
        byUid.remove(uid);
    }

    /// The users who have reached their limits begin anew.
    void forgetTripped() {
        byUid.values().removeIf(tally -> tally.hasTripped);
    }

    int size() {
        return byUid.size();
    }
}
