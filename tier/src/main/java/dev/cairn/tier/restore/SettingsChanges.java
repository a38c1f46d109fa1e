package dev.cairn.tier.restore;

import dev.cairn.filesystem.values.Sizes;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.ChangeGuard;
import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.GuardChange;
import dev.cairn.proto.SetLimits;
import dev.cairn.proto.SnapshotSchedule;
import dev.cairn.proto.TotalCounts;
import dev.cairn.proto.VolumeSettings;
import dev.cairn.text.Bytes;
import dev.cairn.tier.MountedVolume;
import dev.cairn.tier.Policy;
import dev.cairn.tier.SettingsBackup;
import dev.cairn.tier.TierDirectory;
import dev.cairn.transaction.GuardText;
import dev.cairn.transaction.Total;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.LongFunction;
import org.jspecify.annotations.NullMarked;

/// The saved settings that a volume does not have.
///
/// @param policy    values in JSON, by setting
/// @param guardDays 0 unless the saved guard is longer than the volume's
@NullMarked
public record SettingsChanges(Map<String, String> policy, List<TotalCounts> quotas, Optional<SnapshotSchedule> schedule, int guardDays) {
    public static SettingsChanges between(VolumeSettings saved, TierDirectory tier) throws IOException {
        var own = tier.policy();
        var policy = new TreeMap<String, String>();
        for (var setting : saved.getPolicyList()) {
            var present = own.settings().get(setting.getName());
            boolean isSame = present != null && present.line() != 0 && present.json().equals(setting.getJson());
            if (SettingsBackup.isPortable(setting.getName()) && !isSame) {
                policy.put(setting.getName(), setting.getJson());
            }
        }
        if (own.bucket().isDirectory()) {
            // The store may be a download of a locked bucket.
            policy.remove("history.lock");
        }
        try (var volume = MountedVolume.of(tier.path())) {
            var quotas = Set.copyOf(volume.quotas());
            var snapshots = volume.snapshots();
            var had = snapshots.getSchedule();
            // A lower count would delete snapshots.
            var schedule = had.toBuilder().setHourly(Math.max(had.getHourly(), saved.getSchedule().getHourly()))
                    .setDaily(Math.max(had.getDaily(), saved.getSchedule().getDaily()))
                    .setMonthly(Math.max(had.getMonthly(), saved.getSchedule().getMonthly())).build();
            return new SettingsChanges(policy, saved.getQuotasList().stream().filter(quota -> !quotas.contains(quota)).toList(),
                    Optional.of(schedule).filter(wanted -> !wanted.equals(had)),
                    saved.getGuardDays() > snapshots.getGuard().getDays() ? saved.getGuardDays() : 0);
        }
    }

    public List<String> lines() {
        var lines = new ArrayList<String>();
        policy.forEach((name, json) -> lines.add("policy     " + name + " = " + new Policy.Setting(json, 0).text()));
        schedule.ifPresent(counts -> lines.add("snapshots  %d hourly, %d daily, %d monthly"
                .formatted(counts.getHourly(), counts.getDaily(), counts.getMonthly())));
        if (guardDays > 0) {
            lines.add("guard      " + GuardText.days(guardDays));
        }
        for (var quota : quotas) {
            var limits = quota.getLimits();
            long unit = quota.getKind() == TotalCounts.Kind.XATTR ? 1 : Sizes.BLOCK_BYTES;
            lines.add("quota      " + Total.of(quota).text() + ":" + limit("size", limits.getHardBlocks() * unit, Bytes::human)
                    + limit("soft-size", limits.getSoftBlocks() * unit, Bytes::human)
                    + limit("files", limits.getHardFiles(), Long::toString) + limit("soft-files", limits.getSoftFiles(), Long::toString));
        }
        return lines;
    }

    private static String limit(String option, long value, LongFunction<String> text) {
        return value == 0 ? "" : " --" + option + " " + text.apply(value);
    }

    /// Sets the quotas, the schedule and the guard.
    public void applyTo(MountedVolume volume) throws IOException {
        for (var quota : quotas) {
            volume.get(AdminRequest.newBuilder().setSetLimits(SetLimits.newBuilder().setTotal(quota)));
        }
        if (schedule.isPresent()) {
            change(volume, ChangeSnapshots.newBuilder().setSchedule(schedule.get()), "the snapshot schedule");
        }
        if (guardDays > 0) {
            var period = GuardChange.newBuilder().setSetting(GuardChange.Setting.DAYS).setValue(guardDays);
            change(volume, ChangeSnapshots.newBuilder().setGuard(ChangeGuard.newBuilder().setSet(period)), "the guard");
        }
    }

    private static void change(MountedVolume volume, ChangeSnapshots.Builder change, String what) throws IOException {
        var refused = volume.get(AdminRequest.newBuilder().setChangeSnapshots(change)).getSnapshotsChanged().getRefused();
        if (!refused.isEmpty()) {
            throw new IOException(what + " is not set: " + refused);
        }
    }
}
