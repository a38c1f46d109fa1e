package dev.cairn.tier.agent;

import com.google.protobuf.ByteString;
import dev.cairn.linux.FileNames;
import dev.cairn.proto.ListChangesReply.Row;
import dev.cairn.proto.TierReport;
import dev.cairn.text.Ages;
import dev.cairn.text.Reason;
import dev.cairn.tier.Batches;
import dev.cairn.tier.DirectoryEntry;
import dev.cairn.tier.KeepFile;
import dev.cairn.tier.KeepRules;
import dev.cairn.tier.MountedVolume;
import dev.cairn.tier.PointFile;
import dev.cairn.tier.Policy;
import dev.cairn.tier.PolicyAdvice;
import dev.cairn.tier.SettingsBackup;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierDirectory;
import dev.cairn.tier.TierFile;
import dev.cairn.tier.health.Backlog;
import dev.cairn.tier.health.MountedTier;
import dev.cairn.tier.health.TierFinding;
import dev.cairn.tier.reclaim.ExpiryClock;
import dev.cairn.tier.reclaim.HeldFiles;
import dev.cairn.tier.reclaim.HistorySweep;
import dev.cairn.tier.store.HistoryPolicy;
import dev.cairn.tier.verify.Verifier;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.Objects;
import java.util.TreeMap;
import org.agrona.collections.LongHashSet;

/// Finds out whether a tier has all that its policy wants, and which files cannot be read. It asks only the volume, so it needs neither
/// an agent nor credentials.
public final class TierHealth {
    /// These keep a status quick during a large import, and short after a large loss.
    private static final int CHANGES_MAX = 20_000;
    private static final int PATHS_MAX = 20;

    private static final class EnoughSeen extends IOException {
        private static final long serialVersionUID = 1;
    }

    private final MountedVolume volume;
    private final Tier tier;
    private final TierReport.Builder report;
    private final boolean all;
    private final LongHashSet uncopied = new LongHashSet();
    private long changes;
    private long files;

    private TierHealth(MountedVolume volume, Tier tier, TierReport.Builder report, boolean all) {
        this.volume = volume;
        this.tier = tier;
        this.report = report;
        this.all = all;
    }

    /// What cannot be found out becomes a problem in the report: one broken tier hides no other.
    ///
    /// @param all count and name every file, however long that takes
    /// @return null when not even the tier's number is known
    public static Tier examine(TierDirectory dir, TierReport.Builder report, boolean all) {
        Tier tier = null;
        try (var volume = MountedVolume.of(dir.path())) {
            tier = dir.identity();
            var health = new TierHealth(volume, tier, report, all);
            health.findUnreadable();
            var policy = dir.policy();
            report.setUrl(policy.bucket().url()).setBatches(Batches.withChanges(volume.state(dir.name())));
            report.setExcludedIncomplete(!policy.copy().wantsAll());
            dir.requireIndex(policy, tier);
            PolicyAdvice.of(dir, policy).forEach(warning -> report.addWarnings(dir.policyFile() + ": " + warning));
            health.describeKeeping(policy);
            health.describeBacklog();
            HeldFiles.describe(volume, tier, policy.withCopies(health.copiesWanted()).release(), Instant.now().getEpochSecond(), all)
                    .forEach(report::addWarnings);
            for (var other : dir.sharedWith()) report.addWarnings(sharedWith(dir.name(), other));
            Batches.unfinished(volume, volume.state(dir.name()), policy.copy().fingerprint(),
                    change -> health.count(change, policy.copy()));
            report.setExcludedIncomplete(!policy.copy().wantsAll() && health.countExcluded(policy.copy()));
            report.setAllCopied(report.getUncopiedFiles() == 0 && report.getUnreadableFiles() == 0);
        } catch (EnoughSeen e) {
            report.setCountIncomplete(true);
        } catch (IOException e) {
            report.setCountIncomplete(true).addProblems(Reason.of(e));
        }
        return tier;
    }

    private void describeKeeping(Policy policy) throws IOException {
        var state = volume.state(tier.name());
        var keep = new KeepFile(state).read(policy, Instant.now().getEpochSecond());
        describeHistory(KeepRules.history(keep, policy));
        new PointFile(state).readProgress().ifPresent(report::setPointProgress);
        var trouble = new PointFile(state).read().getTrouble();
        if (policy.makesPoints() && !trouble.isEmpty()) {
            report.addWarnings("the last restore point is not complete: " + trouble);
        }
        report.addAllWarnings(KeepRules.announcements(keep, tier.name()));
        var lag = ExpiryClock.storeLag(state, Instant.now());
        if (lag.isPositive()) {
            report.addWarnings("the store's clock was " + Ages.text(lag)
                    + " behind an agent's, and versions expire by the earlier one: correct the wrong clock");
        }
        var values = new TreeMap<String, String>();
        policy.settings().forEach((name, setting) -> values.put(name, setting.text()));
        KeepRules.periods(keep).forEach((name, period) -> values.put(name, KeepRules.text(period.getInForceSec())));
        values.put("release.after", policy.release().after() == null ? "never" : Ages.text(policy.release().after()));
        values.put("history.point-every", policy.makesPoints() ? Ages.text(policy.pointEvery()) : "never");
        values.put("release.copies", Integer.toString(copiesWanted()));
        values.keySet().removeIf(name -> !SettingsBackup.isPortable(name));
        values.forEach((name, value) -> report.addInForceBuilder().setName(name).setValue(value));
    }

    /// As an agent that starts now counts them.
    private int copiesWanted() throws IOException {
        int copies = 1;
        for (var other : TierDirectory.all(volume.root)) {
            try {
                copies = Math.max(copies, other.policy().release().copies());
            } catch (IOException reportedByThatTier) {
                copies = Math.max(copies, 2);
            }
        }
        return copies;
    }

    private void describeBacklog() throws IOException {
        var backlog = new Backlog(tier);
        var standing = backlog.measure(new MountedTier(volume, volume.state(tier.name())), Instant.now().getEpochSecond());
        report.setStanding(standing);
        for (var row : backlog.busyFiles()) {
            var path = volume.path(row.getIno());
            if (path != null || DirectoryEntry.of(row.getDir(), row.getPath()).holder(volume) != 0) {
                var whole = whole(path != null ? path : text(row.getPath()));
                if (backlog.isInRecentPoint(row)) {
                    report.addBusyInPoint(whole);
                } else {
                    report.addUnprotected(whole);
                }
            }
        }
        // The description of the history reports its locks, by the policy as it is now.
        TierFinding.of(standing).stream().filter(finding -> finding != TierFinding.LOCKS_EXPIRING)
                .forEach(finding -> report.addProblems(finding.what(tier.name(), standing) + "; " + finding.action(tier.name())));
    }

    private void describeHistory(HistoryPolicy policy) throws IOException {
        var pass = HistorySweep.last(volume.state(tier.name()));
        long lockedUntil = HistorySweep.lockedUntilSeconds(volume.state(tier.name()), policy);
        report.setHistoryKeepSec(policy.keep().toSeconds()).setHistoryCountedSec(pass.getStartedSec()).setHistoryFromSec(pass.getFromSec())
                .setHistoryLockedUntilSec(lockedUntil).setHistoryVersions(pass.getVersions())
                .setHistoryBytes(pass.getBytes()).setHistoryCatalogueBytes(pass.getCatalogueBytes());
        if (policy.locks() && lockedUntil < Instant.now().plus(policy.lockedKeep()).getEpochSecond()) {
            report.addProblems("the history is not locked for all of history.keep: 'cairn tier run " + tier.name()
                    + " DIR' locks it, or says why it cannot");
        }
        if (pass.getFromSec() > Instant.now().plus(Duration.ofDays(1)).getEpochSecond()) {
            report.addProblems("the history begins in the future, because a clock is or was wrong: correct it, then 'cairn tier run "
                    + tier.name() + " DIR' mends that");
        }
        var lastLock = Instant.ofEpochSecond(Math.max(pass.getLockedUntilSec(), pass.getFormerLocksUntilSec()));
        if (!policy.locks() && lastLock.isAfter(Instant.now())) {
            report.addWarnings("the policy no longer locks the history, and the last locks end at " + lastLock + ": see history.lock");
        }
        if (policy.locks() && pass.getStoreMovesTimes()) {
            report.addWarnings("the server changes an object's time with its lock, as Ceph before version 18 does, so an intruder can "
                    + "hide states from --at: upgrade the server, or compare a restore with one by --written-times");
        }
        if (!policy.keeps() && policy.lock() != HistoryPolicy.Lock.NONE) {
            report.addWarnings("history.lock locks nothing, because the tier keeps no history: set history.keep");
        }
        if (pass.getMissingObjects() > 0) {
            report.addWarnings(pass.getMissingObjects() + " objects with earlier versions of files are missing in the store: "
                    + "put them back from a backup if you need those versions");
        }
    }

    private String whole(String belowRoot) {
        return FileNames.text(volume.root) + "/" + belowRoot;
    }

    private static String text(ByteString path) {
        return FileNames.text(path.toByteArray());
    }

    private static String sharedWith(String tier, String fsid) {
        return "volume " + fsid + " uses this prefix, too, so old copies are not deleted. When that volume is gone for good: "
                + "'cairn tier forget " + tier + " DIR --volume " + fsid + "'. Its history then stays only for history.keep";
    }

    private void count(Row change, Policy.Copying wanted) throws IOException {
        if (!all && ++changes > CHANGES_MAX) throw new EnoughSeen();
        var file = uncopied.contains(change.getIno()) ? null : volume.file(change.getIno());
        if (file == null || !tier.lacksCopy(file)) return;
        var path = change.getPath().isEmpty() ? volume.path(file.ino()) : text(change.getPath());
        if (path == null || !wanted.wants(path, file.size(), file.project())) return;
        countUncopied(file);
    }

    /// Agents leave no note in a file that they pass over, so this looks at every file. Returns whether there were too many.
    private boolean countExcluded(Policy.Copying wanted) throws IOException {
        return volume.files(0, 0, row -> {
            if (!all && ++files > CHANGES_MAX) return false;
            var file = uncopied.contains(row.getIno()) ? null : volume.file(row.getIno());
            var path = file == null || !tier.lacksCopy(file) ? null : volume.path(file.ino());
            if (path == null || path.startsWith(Batches.OWN_FILES)) return true;
            if (wanted.wants(path, file.size(), file.project())) countUncopied(file);
            else report.setExcludedFiles(report.getExcludedFiles() + 1).setExcludedBytes(report.getExcludedBytes() + file.size());
            return true;
        });
    }

    private void countUncopied(TierFile file) {
        uncopied.add(file.ino());
        report.setUncopiedFiles(uncopied.size()).setUncopiedBytes(report.getUncopiedBytes() + file.size());
    }

    private void findUnreadable() throws IOException {
        findUnreadable(tier.damaged(), "damaged", "the copies of the damaged files are missing or changed: put their objects back "
                + "(from the bucket's versions or a backup; the agent's log names them), then read the files again");
        volume.having(tier.damaged(), ino -> {
            // An online file can be read, but has no usable copy until an agent has made a new one.
            var file = volume.file(ino);
            if (file != null && file.links() > 0 && !file.hasOffline()) {
                countUncopied(file);
            }
            return true;
        });
        var verified = Verifier.last(volume, tier);
        report.setVerifiedSec(verified.getFinishedSec()).setVerifiedFiles(verified.getCheckedFiles())
                .setVerifiedReadBytes(verified.getReadBytes()).setUnreadableFiles(report.getUnreadableFiles() + verified.getUnnotedFiles());
        for (var damaged : verified.getUnnotedList()) {
            report.addUnreadableBuilder().setIno(damaged.getIno()).setWhy(damaged.getDeleted() ? "deleted" : "snapshot")
                    .setPath(whole(text(damaged.getPath())));
        }
        if (verified.getUnnotedFiles() > 0) {
            report.addProblems("deleted files or files of snapshots need copies that are missing or changed: put their objects back, "
                    + "then run 'cairn tier verify " + tier.name() + " DIR'");
        }
        if (Verifier.catalogueProblem(verified) != null) report.addProblems(Verifier.catalogueProblem(verified));
        findUnreadable(tier.lost(), "lost", "the lost files had no copy when the volume was restored: look for them in the old "
                + "volume's restore points and earlier states, then write them again or delete them");
    }

    private void findUnreadable(String note, String why, String advice) throws IOException {
        long before = report.getUnreadableFiles();
        volume.having(note, ino -> {
            var file = volume.file(ino);
            if (file == null || file.links() == 0 || !file.hasOffline()) return true;
            report.setUnreadableFiles(report.getUnreadableFiles() + 1);
            if (!all && report.getUnreadableCount() >= PATHS_MAX) return true;
            report.addUnreadableBuilder().setIno(ino).setWhy(why).setPath(whole(Objects.toString(volume.path(ino), "")));
            return true;
        });
        if (report.getUnreadableFiles() > before) report.addProblems(advice);
    }
}
