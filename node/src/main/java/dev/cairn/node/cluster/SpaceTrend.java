package dev.cairn.node.cluster;

import dev.cairn.node.status.Condition;
import dev.cairn.node.status.Condition.Name;
import dev.cairn.node.status.Subject;
import dev.cairn.node.status.Subject.Cause;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.CopyPolicy;
import dev.cairn.proto.Space;
import dev.cairn.proto.SpaceReport;
import dev.cairn.proto.SpaceSamples;
import dev.cairn.proto.SpaceSamples.Sample;
import dev.cairn.proto.TierStanding;
import dev.cairn.proto.TierSummary;
import dev.cairn.text.Ages;
import dev.cairn.text.Bytes;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Warns before the volume is full, and says how long its free space lasts. It has no clock and does no I/O.
@NullMarked
public final class SpaceTrend {
    private static final int WARN_PERCENT = 90;
    private static final Duration SAMPLE_EVERY = Duration.ofHours(1);
    private static final Duration WINDOW = Duration.ofDays(7);
    private static final Duration RATE_AFTER = Duration.ofMinutes(1);
    /// One large copy on a new volume is no trend.
    private static final int FORECAST_SAMPLES_MIN = 48;
    private static final Duration SOON = Duration.ofDays(14);
    /// A warning ends only well away from its beginning, or a volume at the limit would send mail all day.
    private static final Duration STILL_SOON = Duration.ofDays(21);
    private static final int MARGIN_PERCENT = 1;
    private static final double ADVICE_SLACK_PERCENT = 0.5;

    private record Growth(long bytes, Duration during) {
        Duration timeToFill(long freeBytes) {
            return Duration.ofSeconds((long) ((double) freeBytes / bytes * during.toSeconds()));
        }
    }

    private final List<Sample> samples;
    private final Map<String, Cause> raised = new HashMap<>();

    public SpaceTrend(SpaceSamples stored) {
        samples = new ArrayList<>(stored.getSamplesList());
    }

    public static int warnPercent(CopyPolicy policy) {
        return policy.getWarnFullPercent() == 0 ? WARN_PERCENT : policy.getWarnFullPercent();
    }

    public SpaceSamples samples() {
        return SpaceSamples.newBuilder().addAllSamples(samples).build();
    }

    /// On a machine's own disks the metadata grows into the free space, so only a pair's metadata can fill by itself.
    public List<Condition> observe(SpaceReport space, CopiesReport copies, List<TierSummary> tiers, long nowSec) {
        samples.removeIf(sample -> sample.getAtSec() > nowSec || nowSec - sample.getAtSec() > WINDOW.toSeconds());
        if (samples.isEmpty() || nowSec - samples.getLast().getAtSec() >= SAMPLE_EVERY.toSeconds()) {
            samples.add(Sample.newBuilder().setAtSec(nowSec).setDataBytes(usedBytes(space.getData()))
                    .setMetadataBytes(usedBytes(space.getMetadata())).build());
        }
        var first = samples.getFirst();
        var during = Duration.ofSeconds(nowSec - first.getAtSec());
        int percent = warnPercent(copies.getPolicy());
        var keptFree = tiers.stream().map(TierSummary::getStanding).filter(TierStanding::hasKeepFreePercent)
                .mapToInt(TierStanding::getKeepFreePercent).max();
        var data = judge("data", space.getData(), percent, keptFree, new Growth(usedBytes(space.getData()) - first.getDataBytes(), during));
        var metadata = judge("metadata", space.getMetadata(), CopiesView.isCluster(copies) ? 100 : percent, OptionalInt.empty(),
                new Growth(usedBytes(space.getMetadata()) - first.getMetadataBytes(), during));
        return Stream.concat(data.stream(), metadata.stream()).toList();
    }

    private static long usedBytes(Space space) {
        return space.getUsed() * space.getBlockBytes();
    }

    /// A tier fills the volume on purpose. It has fallen behind only when half of what it should keep free is used.
    private Optional<Condition> judge(String kind, Space space, int warnPercent, OptionalInt keptFreePercent, Growth growth) {
        long freeBytes = (space.getFree() + space.getHeld()) * space.getBlockBytes();
        double percent = 100.0 * usedBytes(space) / Math.max(1, usedBytes(space) + freeBytes);
        double limit = keptFreePercent.isEmpty() ? warnPercent : Math.max(warnPercent, 100 - keptFreePercent.getAsInt() / 2.0);
        var before = raised.remove(kind);
        boolean grows = growth.bytes > 0 && growth.during.compareTo(RATE_AFTER) >= 0;
        boolean isAbove = percent >= (before == Cause.ABOVE_LIMIT ? endPercent(limit) : limit);
        boolean forecastHolds = grows && keptFreePercent.isEmpty() && samples.size() >= FORECAST_SAMPLES_MIN
                && growth.timeToFill(freeBytes).compareTo(STILL_SOON) < 0;
        boolean isSoon = forecastHolds && (before != null || growth.timeToFill(freeBytes).compareTo(SOON) < 0);
        if (limit >= 100 || !(isAbove || isSoon)) {
            return Optional.empty();
        }
        var cause = isAbove ? Cause.ABOVE_LIMIT : Cause.GROWING;
        raised.put(kind, cause);
        var what = "the %s space is %d%% full, with %s free".formatted(kind, (int) percent, Bytes.human(freeBytes))
                + (keptFreePercent.isEmpty() ? "" : ", although a tier should keep %d%% free".formatted(keptFreePercent.getAsInt()))
                + (grows ? "; at the rate of the last %s, that lasts %s".formatted(Ages.text(growth.during), days(growth, freeBytes)) : "")
                + (space.getSnapshots() == 0 ? "" : "; only snapshots hold " + Bytes.human(space.getSnapshots() * space.getBlockBytes()));
        // Only 100 ends a forecast. The volume may grow a little before the operator reads the advice.
        int advisedPercent = IntStream.of(95, 98, 99)
                .filter(higher -> !forecastHolds && percent + ADVICE_SLACK_PERCENT < endPercent(higher)).findFirst().orElse(100);
        return Optional.of(new Condition(Name.NEARLY_FULL, what, Condition.ofNearlyFull(advisedPercent))
                .about(Subject.Kind.SPACE.named(kind).because(cause)));
    }

    private static double endPercent(double limitPercent) {
        return limitPercent - Math.min(MARGIN_PERCENT, (100 - limitPercent) / 2);
    }

    private static String days(Growth growth, long freeBytes) {
        long days = growth.timeToFill(freeBytes).toDays();
        return days == 0 ? "less than a day" : days == 1 ? "one day" : days > 365 ? "over a year" : days + " days";
    }
}
