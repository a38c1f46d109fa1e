package dev.cairn.fuse.cache;

import dev.cairn.fuse.wire.CachePolicy;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Queue;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.LongSupplier;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// The names of a shared volume that the kernel may use without asking. docs/design/names.md has the protocol.
///
/// A directory with such names becomes *suspect* when its lock goes, and stays so until they have been compared with the volume.
/// Names and revocations are noted on the mount's thread, so they arrive in their true order. Safe for all threads.
@NullMarked
public final class CachedNames {
    /// The kernel's timeout begins when the caller's thread reads the reply, so that thread gets a second more.
    static final Duration EXPIRED_AFTER = CachePolicy.SHARED_NAME_TIMEOUT.plusSeconds(1);
    /// While there is room, an expired name is still compared once. That covers a thread that has stalled for longer.
    static final Duration FORGOTTEN_AFTER = Duration.ofSeconds(30);
    /// Machines that take turns at a lock would compare the same names at every turn.
    static final Duration BACKOFF_AFTER_REVOKE = Duration.ofSeconds(5);
    /// A spool directory would make its calls wait for a timeout again and again.
    static final Duration BACKOFF_AFTER_CONFLICT = Duration.ofMinutes(10);

    /// One name as the kernel was told it.
    public static final class Name {
        public final long dir;
        public final long ino;
        /// Completes when the kernel no longer uses the name, if it has changed.
        public final CompletableFuture<Void> invalidated = new CompletableFuture<>();
        private final String key;
        private final long givenNanos;
        private boolean isClaimed;

        private Name(long dir, String key, long ino, long givenNanos) {
            this.dir = dir;
            this.key = key;
            this.ino = ino;
            this.givenNanos = givenNanos;
        }

        public byte[] bytes() {
            return key.getBytes(StandardCharsets.ISO_8859_1);
        }
    }

    /// The names of a suspect directory. A later revocation has a higher `generation`.
    public record Suspects(long dir, long generation, List<Name> names) {}

    private final int namesMax;
    private final LongSupplier nanoTime;
    private final NavigableMap<Long, Map<String, Name>> byDirectory = new TreeMap<>();
    /// The oldest first. It also has names that were replaced or removed since.
    private final Queue<Name> byAge = new ArrayDeque<>();
    /// The generation of each suspect directory.
    private final Map<Long, Long> suspect = new ConcurrentHashMap<>();
    private final Backoff revokedGroups = new Backoff(BACKOFF_AFTER_REVOKE);
    private final Backoff conflictDirectories = new Backoff(BACKOFF_AFTER_CONFLICT);
    private long generation;
    private long admittedNanos;
    private boolean isSuspended;

    public CachedNames(int namesMax, LongSupplier nanoTime) {
        this.namesMax = namesMax;
        this.nanoTime = nanoTime;
        admittedNanos = nanoTime.getAsLong() - EXPIRED_AFTER.toNanos();
    }

    /// Whether the kernel may cache the names that a reply about this directory gives it now.
    public synchronized boolean admits(long dir) {
        long nowNanos = nanoTime.getAsLong();
        evict(nowNanos);
        if (isSuspended || byAge.size() >= namesMax || isSuspect(dir) || conflictDirectories.has(dir, nowNanos)
                || revokedGroups.has(KnownInodes.firstOfGroup(dir), nowNanos)) {
            return false;
        }
        admittedNanos = nowNanos;
        return true;
    }

    private void evict(long nowNanos) {
        while (!byAge.isEmpty()
                && nowNanos - byAge.element().givenNanos >= (byAge.size() < namesMax ? FORGOTTEN_AFTER : EXPIRED_AFTER).toNanos()) {
            forget(byAge.remove());
        }
    }

    public synchronized void given(long dir, byte[] name, long ino) {
        add(new Name(dir, key(name), ino, nanoTime.getAsLong()));
    }

    private void add(Name name) {
        byDirectory.computeIfAbsent(name.dir, _ -> new HashMap<>()).put(name.key, name);
        byAge.add(name);
    }

    /// The kernel has dropped the name by itself.
    public synchronized void removed(long dir, byte[] name) {
        take(dir, key(name));
    }

    /// The kernel moves its entry with inode and timeout, even if another machine has given the old name to another inode.
    public synchronized void renamed(long fromDir, byte[] from, long toDir, byte[] to, boolean exchanges) {
        boolean wasSuspect = isSuspect(fromDir) || isSuspect(toDir);
        var source = take(fromDir, key(from));
        var target = take(toDir, key(to));
        if (source != null) {
            add(new Name(toDir, key(to), source.ino, source.givenNanos));
        }
        if (target != null && exchanges) {
            add(new Name(fromDir, key(from), target.ino, target.givenNanos));
        }
        if (wasSuspect) {
            markSuspect(fromDir, fromDir);
            markSuspect(toDir, toDir);
        }
    }

    /// Another mount may change the inode group from `first` to `last`, both included.
    synchronized void revoked(long first, long last) {
        revokedGroups.add(first, nanoTime.getAsLong());
        markSuspect(first, last);
    }

    synchronized void allRevoked() {
        markSuspect(Long.MIN_VALUE, Long.MAX_VALUE);
    }

    private void markSuspect(long first, long last) {
        generation++;
        byDirectory.subMap(first, true, last, true).keySet().forEach(dir -> suspect.put(dir, generation));
    }

    public boolean isSuspect(long dir) {
        return !suspect.isEmpty() && suspect.containsKey(dir);
    }

    /// Returns null if the directory is not suspect.
    public synchronized @Nullable Suspects suspects(long dir) {
        evict(nanoTime.getAsLong());
        var since = suspect.get(dir);
        return since == null ? null : new Suspects(dir, since, List.copyOf(byDirectory.getOrDefault(dir, Map.of()).values()));
    }

    /// None of the names has changed.
    public synchronized void confirmed(Suspects compared) {
        suspect.remove(compared.dir, compared.generation);
        compared.names.stream().filter(name -> !untilExpired(name).isPositive()).forEach(this::forget);
    }

    /// The name has changed. Returns true for the one caller that has to invalidate it: a second notice could hit the name's next use.
    public synchronized boolean claim(Name name) {
        if (untilExpired(name).isPositive()) {
            conflictDirectories.add(name.dir, nanoTime.getAsLong());
        }
        boolean isFirst = !name.isClaimed;
        name.isClaimed = true;
        return isFirst;
    }

    public Duration untilExpired(Name name) {
        return EXPIRED_AFTER.minusNanos(nanoTime.getAsLong() - name.givenNanos);
    }

    /// Whether nothing has replaced or removed this note.
    public synchronized boolean isCurrent(Name name) {
        return name.equals(byDirectory.getOrDefault(name.dir, Map.of()).get(name.key));
    }

    public synchronized void forget(Name name) {
        if (isCurrent(name)) {
            take(name.dir, name.key);
        }
    }

    private @Nullable Name take(long dir, String key) {
        var names = byDirectory.get(dir);
        if (names == null) {
            return null;
        }
        var taken = names.remove(key);
        if (names.isEmpty()) {
            byDirectory.remove(dir);
            suspect.remove(dir);
        }
        return taken;
    }

    /// Admits no name until [#resume]. Returns the time until the last one has expired.
    public synchronized Duration suspend() {
        isSuspended = true;
        return EXPIRED_AFTER.minusNanos(nanoTime.getAsLong() - admittedNanos);
    }

    public synchronized void resume() {
        isSuspended = false;
    }

    /// This charset maps each byte to one character.
    private static String key(byte[] name) {
        return new String(name, StandardCharsets.ISO_8859_1);
    }

    /// A set of inode numbers, each of which leaves it after a fixed time.
    private final class Backoff {
        private final Duration length;
        private final LinkedHashMap<Long, Long> endNanos = new LinkedHashMap<>();

        Backoff(Duration length) {
            this.length = length;
        }

        void add(long ino, long nowNanos) {
            endNanos.putLast(ino, nowNanos + length.toNanos());
            while (endNanos.size() > namesMax || nowNanos - endNanos.firstEntry().getValue() >= 0) {
                endNanos.pollFirstEntry();
            }
        }

        boolean has(long ino, long nowNanos) {
            var end = endNanos.get(ino);
            return end != null && nowNanos - end < 0;
        }
    }
}
