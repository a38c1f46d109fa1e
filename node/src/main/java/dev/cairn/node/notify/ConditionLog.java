package dev.cairn.node.notify;

import dev.cairn.node.cluster.ClusterConditions;
import dev.cairn.proto.ConditionReport;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Logs when each of a node's conditions begins and ends.
@NullMarked
public final class ConditionLog {
    private static final Logger LOG = LoggerFactory.getLogger(ConditionLog.class);

    /// By name, followed by the disks, slots and tiers that the text names.
    private Map<String, ConditionReport> present = Map.of();

    /// @param knowsCopies false while the server is silent, which ends no condition of the devices
    public void observe(List<ConditionReport> conditions, boolean knowsCopies) {
        var before = present;
        present = new LinkedHashMap<>(before);
        present.values().removeIf(found -> knowsCopies || !ClusterConditions.isAboutCopies(found.getName()));
        for (var found : conditions) {
            var named = Ledger.namedIn(found.getWhat());
            var key = found.getName() + (named.isEmpty() ? "" : " " + named);
            if (present.put(key, found) == null && !before.containsKey(key)) {
                LOG.info("condition {} begins ({}): {}", key, found.getSeverity(), Notification.printable(found.getWhat()));
            }
        }
        before.keySet().stream().filter(key -> !present.containsKey(key)).forEach(key -> LOG.info("condition {} ends", key));
    }
}
