package dev.cairn.tier;

import dev.cairn.proto.AgentReport;
import dev.cairn.text.Reason;
import dev.cairn.tier.store.ObjectStore;
import java.io.IOException;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.atomic.AtomicLong;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// What an agent has done, and what is wrong just now. All threads of the agent share it.
public final class AgentStatus {
    /// An agent counts no more damaged files than this.
    public static final int DAMAGED_MAX = 1000;
    private static final Logger LOG = LoggerFactory.getLogger("tier");

    /// A task has its trouble until it has worked again.
    public enum Task { POLICY, COPYING, UPLOADING, RELEASING, FREEING, EXPIRY, STAGING, THAWING, COUNTING, READING }

    public final AtomicLong copiedFiles = new AtomicLong(), copiedBytes = new AtomicLong(), releasedFiles = new AtomicLong(),
            releasedBytes = new AtomicLong(), stagedBytes = new AtomicLong();
    private final Map<Task, String> troubles = new ConcurrentSkipListMap<>();

    public void works(Task task) {
        if (troubles.remove(task) != null) {
            LOG.info("{} works again", task.name().toLowerCase(Locale.ROOT));
        }
    }

    public void fails(Task task, String what) {
        var before = troubles.put(task, what);
        // Each attempt has a new key, which makes no new trouble.
        if (before == null || !before.replaceAll("[0-9]+", "").equals(what.replaceAll("[0-9]+", ""))) {
            LOG.warn("{}: {}", task.name().toLowerCase(Locale.ROOT), what);
        }
    }

    public void fails(Task task, IOException why) {
        fails(task, Reason.of(why));
    }

    /// Takes the reason for each offline file whose copy is damaged.
    public void damaged(List<String> reasons) {
        if (reasons.isEmpty()) {
            works(Task.READING);
        } else {
            fails(Task.READING, reasons.getFirst() + (reasons.size() == 1 ? "" : "; and %d more files".formatted(reasons.size() - 1)));
        }
    }

    public AgentReport report(Tier tier, ObjectStore store) {
        var all = new LinkedHashSet<>(troubles.values());
        return AgentReport.newBuilder().setTier(tier.name()).setPid((int) ProcessHandle.current().pid()).setTrouble(String.join("; ", all))
                .setCopiedFiles(copiedFiles.get()).setCopiedBytes(copiedBytes.get()).setReleasedFiles(releasedFiles.get())
                .setReleasedBytes(releasedBytes.get()).setStagedBytes(stagedBytes.get()).build();
    }
}
