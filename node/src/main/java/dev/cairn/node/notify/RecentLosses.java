package dev.cairn.node.notify;

import dev.cairn.fuse.calls.FailedWriteBacks;
import dev.cairn.fuse.calls.Losses;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.status.Condition;
import dev.cairn.node.status.Condition.Name;
import dev.cairn.proto.ConditionReport;
import dev.cairn.proto.LossRecords;
import dev.cairn.text.Json;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Keeps the warnings about lost changes beyond the end of their mount. They report an event, so no check could find them again.
@NullMarked
public final class RecentLosses {
    private static final Logger LOG = LoggerFactory.getLogger(RecentLosses.class);
    private static final String FILE = "losses.json";
    private static final Map<Name, Duration> SHOWN_FOR =
            new EnumMap<>(Map.of(Name.CHANGES_LOST, Losses.RECENT, Name.WRITE_BACK_FAILED, FailedWriteBacks.SHOWN_FOR));

    private final StateDirectory state;
    private volatile LossRecords records = LossRecords.getDefaultInstance();

    public RecentLosses(StateDirectory state) {
        this.state = state;
        var file = state.dir().resolve(FILE);
        try {
            if (Files.exists(file)) {
                records = Json.read(Files.readString(file), LossRecords.newBuilder()).build();
            }
        } catch (IOException e) {
            LOG.warn("cannot read {} ({}); only the log tells of earlier losses", file, e.getMessage());
        }
    }

    public synchronized void observe(List<ConditionReport> conditions, Instant now) throws IOException {
        var next = records.toBuilder();
        for (var found : conditions) {
            var known = records.getLatestOrDefault(found.getName(), LossRecords.Loss.getDefaultInstance());
            boolean isLoss = SHOWN_FOR.keySet().stream().anyMatch(name -> name.text().equals(found.getName()));
            if (isLoss && !known.getWhat().equals(found.getWhat())) {
                next.putLatest(found.getName(), known.toBuilder().setWhat(found.getWhat()).setSeenSec(now.getEpochSecond()).build());
            }
        }
        var updated = next.build();
        if (!updated.equals(records)) {
            state.store(FILE, Json.sparse(updated) + "\n");
            records = updated;
        }
    }

    /// The warnings that still last, but which the present mount does not know.
    public List<Condition> missingFrom(List<Condition> present, Instant now) {
        var missing = new ArrayList<Condition>();
        SHOWN_FOR.forEach((name, lasts) -> {
            var loss = records.getLatestMap().get(name.text());
            if (loss != null && Math.abs(now.getEpochSecond() - loss.getSeenSec()) < lasts.toSeconds()
                    && present.stream().noneMatch(found -> found.name() == name)) {
                missing.add(new Condition(name, loss.getWhat()));
            }
        });
        return missing;
    }
}
