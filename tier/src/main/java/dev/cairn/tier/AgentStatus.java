package dev.cairn.tier;

import dev.cairn.proto.AgentReport;
import dev.cairn.text.Reason;
import dev.cairn.tier.store.ObjectStore;
import java.io.IOException;
import java.util.LinkedHashSet;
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
    public enum Task {
        POLICY, COPYING, UPLOADING, RELEASING, FREEING, EXPIRY, STAGING, THAWING, COUNTING, READING, VERIFYING, HISTORY, LOCKING, SETTINGS,
        POINTS
    }

    public final AtomicLong copiedFiles = new AtomicLong(), copiedBytes = new AtomicLong(), releasedFiles = new AtomicLong(),
            releasedBytes = new AtomicLong(), stagedBytes = new AtomicLong();
    public final AtomicLong verifiedSeconds = new AtomicLong();
    private volatile long damagedFiles;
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

    /// Null if the task has none.
    public String trouble(Task task) {
        return troubles.get(task);
    }

    /// @param why the reason for the first file that needs a damaged copy
    public void damaged(long files, String why) {
        damagedFiles = files;
        if (files == 0) {
            works(Task.READING);
        } else {
            fails(Task.READING, why + (files == 1 ? "" : "; and %d more files".formatted(files - 1)));
        }
    }

    public AgentReport report(Tier tier, ObjectStore store) {
        var all = new LinkedHashSet<>(troubles.values());
        store.trouble().ifPresent(all::add);
        return AgentReport.newBuilder().setTier(tier.name()).setPid((int) ProcessHandle.current().pid()).setTrouble(String.join("; ", all))
                .setCopiedFiles(copiedFiles.get()).setCopiedBytes(copiedBytes.get()).setReleasedFiles(releasedFiles.get())
                .setReleasedBytes(releasedBytes.get()).setStagedBytes(stagedBytes.get()).setDamagedFiles(damagedFiles)
                .setVerifiedSec(verifiedSeconds.get()).build();
    }
}
