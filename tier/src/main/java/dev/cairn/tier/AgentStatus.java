package dev.cairn.tier;

import dev.cairn.text.Reason;
import java.io.IOException;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.atomic.AtomicLong;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// What an agent has done, and what is wrong with it just now.
final class AgentStatus {
    private static final Logger LOG = LoggerFactory.getLogger("tier");

    /// Each is wrong until it has worked again.
    enum Task { POLICY, COPYING, RELEASING, FREEING, EXPIRY, STAGING, THAWING }

    final AtomicLong copiedFiles = new AtomicLong(), copiedBytes = new AtomicLong(), releasedFiles = new AtomicLong(), releasedBytes = new AtomicLong(),
            stagedBytes = new AtomicLong();
    private final Map<Task, String> troubles = new ConcurrentSkipListMap<>();
    /// By inode, the last part that could not be read, until it can.
    private final Map<Long, Damage> damaged = new ConcurrentSkipListMap<>();

    private record Damage(int part, String what) {}

    void works(Task task) {
        if (troubles.remove(task) != null) LOG.info("{} works again", task.name().toLowerCase());
    }

    void fails(Task task, String what) {
        var before = troubles.put(task, what);
        // Each attempt has a new key, which makes no new trouble.
        if (before == null || !before.replaceAll("[0-9]+", "").equals(what.replaceAll("[0-9]+", "")))
            LOG.warn("{}: {}", task.name().toLowerCase(), what);
    }

    void fails(Task task, IOException why) {
        fails(task, Reason.of(why));
    }

    void isDamaged(long ino, int part, String what) {
        if (damaged.put(ino, new Damage(part, what)) == null) LOG.error("inode {} cannot be read: {}", ino, what);
    }

    /// @return whether no other part of the file is known to be damaged
    boolean isWhole(long ino, int part) {
        return damaged.computeIfPresent(ino, (_, damage) -> damage.part == part ? null : damage) == null;
    }

    void isWhole(long ino) {
        damaged.remove(ino);
    }

    Set<Long> damagedFiles() {
        return damaged.keySet();
    }

    /// Empty when all is well.
    String trouble() {
        var all = new LinkedHashSet<>(troubles.values());
        damaged.values().stream().map(Damage::what).findFirst().ifPresent(what -> all.add(what + (damaged.size() == 1 ? "" : "; and %d more files".formatted(damaged.size() - 1))));
        return String.join("; ", all);
    }
}
