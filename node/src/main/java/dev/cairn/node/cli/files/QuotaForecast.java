package dev.cairn.node.cli.files;

import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.proto.TotalCounts.Kind;
import dev.cairn.text.Bytes;
import dev.cairn.transaction.Total;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.jspecify.annotations.NullMarked;

/// Follows a plan through the hard limits of space that the caller can see.
@NullMarked
final class QuotaForecast {
    private final Map<Total, Long> bytesLeft = new HashMap<>();
    private final Map<Total, Long> bytesLacking = new TreeMap<>();
    private final Total project;

    /// @param dir new files get its project
    QuotaForecast(VolumeCommand command, Path dir) {
        project = new Total(Kind.PROJECT, command.statMore(dir).getProject());
        for (var counts : command.totals(dir, new Total(Kind.USER, 0), project, true)) {
            var owner = Total.of(counts);
            if (counts.getLimits().getHardBlocks() > 0) {
                bytesLeft.put(owner, (counts.getLimits().getHardBlocks() - owner.size(counts::getCounts)) * VolumeCommand.BLOCK);
            }
        }
    }

    void charge(int uid, int gid, long bytes) {
        var user = new Total(Kind.USER, Integer.toUnsignedLong(uid));
        for (var owner : List.of(user, new Total(Kind.GROUP, Integer.toUnsignedLong(gid)), project)) {
            Long left = bytesLeft.computeIfPresent(owner, (_, before) -> before - bytes);
            if (left != null && left < 0 && bytes > 0) {
                bytesLacking.merge(owner, -left, Math::max);
            }
        }
    }

    Optional<String> excess() {
        return bytesLacking.entrySet().stream().findFirst()
                .map(lack -> "the quota of %s is %s too small".formatted(lack.getKey().text(), Bytes.human(lack.getValue())));
    }
}
