package dev.cairn.fuse.activity;

import dev.cairn.proto.Caller;
import dev.cairn.proto.LockUse;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.NullMarked;

/// The file locks of a mount that leaves them to its kernel: one with `local_locks`, or the only mount of its volume.
@NullMarked
public final class KernelLocks {
    private static final Pattern LINE = Pattern.compile("\\d+: +(?<waits>-> +)?(?<kind>POSIX|FLOCK|OFDLCK) +\\w+ +(?<mode>READ|WRITE) +"
            + "(?<pid>-?\\d+) (?<major>\\p{XDigit}+):(?<minor>\\p{XDigit}+):(?<ino>\\d+) (?<first>\\d+) (?<last>\\d+|EOF)");

    private final String device;
    private final Supplier<String> table;
    private Map<LockUse, Long> waitingSinceNanos = Map.of();

    /// @param table reads /proc/locks
    KernelLocks(String device, Supplier<String> table) {
        this.device = device;
        this.table = table;
    }

    /// The kernel does not say when a wait began, so a wait counts from the first call that has seen it.
    public synchronized List<LockUse> read(long nowNanos) {
        var locks = new ArrayList<LockUse>();
        var since = new HashMap<LockUse, Long>();
        table.get().lines().map(LINE::matcher).filter(Matcher::matches)
                .filter(line -> ProcessTable.device(line.group("major"), line.group("minor")).equals(device)).forEach(line -> {
                    var lock = parse(line);
                    if (line.group("waits") != null) {
                        long sinceNanos = since.computeIfAbsent(lock.build(), same -> waitingSinceNanos.getOrDefault(same, nowNanos));
                        lock.setWaitedMillis(Math.max(0, Duration.ofNanos(nowNanos - sinceNanos).toMillis()));
                    }
                    locks.add(lock.build());
                });
        waitingSinceNanos = since;
        return locks;
    }

    private static LockUse.Builder parse(Matcher line) {
        return LockUse.newBuilder().setIno(Long.parseUnsignedLong(line.group("ino")))
                .setCaller(Caller.newBuilder().setPid(Math.max(0, Integer.parseInt(line.group("pid")))))
                .setFlock(line.group("kind").equals("FLOCK")).setWrite(line.group("mode").equals("WRITE"))
                .setFirst(Long.parseLong(line.group("first")))
                .setLast(line.group("last").equals("EOF") ? Long.MAX_VALUE : Long.parseLong(line.group("last")));
    }
}
