package dev.cairn.node.cli.files;

import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.proto.MirrorMoment;
import dev.cairn.proto.RestoreStep;
import dev.cairn.proto.TotalCounts.Kind;
import dev.cairn.text.Bytes;
import dev.cairn.transaction.Total;
import dev.cairn.trees.mirror.Promotion;
import dev.cairn.trees.restore.RestorePlan;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.jspecify.annotations.NullMarked;

/// Follows a plan through the hard limits that the caller can see.
@NullMarked
final class QuotaForecast {
    /// What is left of one limit.
    private static final class Budget {
        long left;
        long lacking;

        Budget(long limit, long used) {
            left = limit == 0 ? Long.MAX_VALUE / 2 : limit - used;
        }

        void take(long amount) {
            left -= amount;
            if (amount > 0) {
                lacking = Math.max(lacking, -left);
            }
        }
    }

    private record Quota(Budget files, Budget bytes) {}

    private final Map<Total, Quota> quotas = new TreeMap<>();
    private final Total project;

    /// @param isForAllProjects otherwise only the limit of the directory's project is read
    private QuotaForecast(VolumeCommand command, Path dir, boolean isForAllProjects) {
        project = new Total(Kind.PROJECT, command.statMore(dir).getProject());
        for (var counts : command.totals(dir, new Total(Kind.USER, 0), isForAllProjects ? new Total(Kind.PROJECT, -1) : project, true)) {
            var owner = Total.of(counts);
            var limits = counts.getLimits();
            quotas.put(owner, new Quota(new Budget(limits.getHardFiles(), counts.getCounts(Total.FILES)),
                    new Budget(limits.getHardBlocks() * VolumeCommand.BLOCK, owner.size(counts::getCounts) * VolumeCommand.BLOCK)));
        }
    }

    /// Says which quota would stop the plan.
    ///
    /// @param dir new files get its project
    static Optional<String> excess(VolumeCommand command, Path dir, RestorePlan plan) {
        var forecast = new QuotaForecast(command, dir, false);
        plan.forEach(early -> forecast.charge(early.getFreed(), -1), step -> {
            forecast.charge(step.getAdded(), 1);
            if (!plan.removesEarly(step)) {
                forecast.charge(step.getFreed(), -1);
            }
        });
        return forecast.excess();
    }

    /// Says which quota would stop the promotion.
    static Optional<String> excess(VolumeCommand command, Path dir, Promotion promotion, MirrorMoment moment) throws IOException {
        var forecast = new QuotaForecast(command, dir, true);
        if (!forecast.quotas.isEmpty()) {
            promotion.forEachCharge(moment, (owner, blocks) -> forecast.charge(owner, 1, blocks * VolumeCommand.BLOCK));
        }
        return forecast.excess();
    }

    private Optional<String> excess() {
        for (var entry : quotas.entrySet()) {
            var quota = entry.getValue();
            if (quota.bytes.lacking > 0 || quota.files.lacking > 0) {
                return Optional.of("the quota of %s is %s too small".formatted(entry.getKey().text(),
                        quota.bytes.lacking > 0 ? Bytes.human(quota.bytes.lacking) : quota.files.lacking + " files"));
            }
        }
        return Optional.empty();
    }

    private void charge(RestoreStep.Usage usage, int sign) {
        var user = new Total(Kind.USER, Integer.toUnsignedLong(usage.getUid()));
        for (var owner : List.of(user, new Total(Kind.GROUP, Integer.toUnsignedLong(usage.getGid())), project)) {
            charge(owner, sign * usage.getFiles(), sign * usage.getBytes());
        }
    }

    private void charge(Total owner, long files, long bytes) {
        var quota = quotas.get(owner);
        if (quota != null) {
            quota.files.take(files);
            quota.bytes.take(bytes);
        }
    }
}
