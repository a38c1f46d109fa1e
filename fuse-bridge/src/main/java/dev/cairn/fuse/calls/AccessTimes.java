package dev.cairn.fuse.calls;

import static dev.cairn.fuse.wire.FuseProtocol.*;

import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.OperationKind;
import dev.cairn.filesystem.values.Time;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import java.io.IOException;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Whether reading moves access times, as the mount is now: `mount -o remount` makes it read-only, or noatime, and the kernel
/// tells nobody. So one looks when it matters, and trusts the result for a second.
final class AccessTimes {
    private static final Logger log = LoggerFactory.getLogger(AccessTimes.class);
    private static final long VALID_NANOS = Duration.ofSeconds(1).toNanos();

    private final String mount;
    private final Calls.Mounted mounted;
    private volatile boolean ofFiles, ofDirectories, reports;
    private volatile long lookedAt = System.nanoTime() - VALID_NANOS - 1;
    /// The time of the latest look whose renewal has begun.
    private final AtomicLong renewed = new AtomicLong(lookedAt);

    /// @param options that it is being mounted with
    AccessTimes(String mount, Set<String> options, Calls.Mounted mounted) {
        this.mount = mount;
        this.mounted = mounted;
        take(options);
    }

    private void take(Set<String> options) {
        ofFiles = !options.contains("ro") && !options.contains("noatime");
        reports = options.contains("ro") && !options.contains("noatime");
        ofDirectories = ofFiles && !options.contains("nodiratime");
    }

    /// Runs the operation by which a request reads its inode. If the access time is due, it is moved first: a stat after the read sees it.
    ///
    /// @param attempt does not return null
    <T> T read(Request request, OperationKind kind, Function<ReadTx, T> attempt, Consumer<T> done) {
        if (!moves(request)) return request.read(kind, attempt, done);
        long ino = request.buffer.node();
        T result = request.run(kind, tx -> Attributes.accessDue(tx, ino, System.currentTimeMillis() / 1000) ? null : attempt.apply(tx),
                read -> {
            if (read != null) done.accept(read);
        });
        if (result != null) return result;
        if (request.calls.readOnlyMounts.wasUsedBy(request)) return request.run(kind, attempt, done);
        try {
            request.run(OperationKind.NOTE_ACCESS, tx -> {
                Attributes.noteAccess(tx, ino, Time.now());
                return null;
            });
        } catch (Errno.Failure e) {
            log.debug("inode {} is read without a new access time: {}", ino, e.errno());
        }
        // The kernel knows that a read may move the time, but not that a copy may.
        if (kind == OperationKind.PLAN_COPY) request.calls.kernelCache.attributesChanged(ino);
        return request.run(kind, attempt, done);
    }

    /// Within an attempt that reads a file: see [ReadReports].
    void report(Request request, ReadTx tx, int openFlags) {
        if (reports && (openFlags & O_NOATIME) == 0 && !request.isInSnapshot()) request.calls.readReports.read(tx, request.buffer.node());
    }

    private boolean moves(Request request) {
        var buffer = request.buffer;
        boolean listing = buffer.opcode() == READDIR || buffer.opcode() == READDIRPLUS;
        // A copy does not say how its source was opened.
        boolean hasFlags = (listing || buffer.opcode() == READ) && buffer.has(IO_BYTES);
        if (hasFlags && ((buffer.argU32(IO_OPEN_FLAGS) & O_NOATIME) != 0 || listing && buffer.argU64(IO_OFFSET) != 0)) return false;
        if (request.isInSnapshot()) return false;
        long last = lookedAt;
        long ageNanos = System.nanoTime() - last;
        if (ageNanos > VALID_NANOS) {
            request.mayWait();
            look();
        } else if (ageNanos > VALID_NANOS / 2 && renewed.getAndSet(last) != last) {
            // If a stream's read-ahead waited for the look, its requests would go on in any order, with a seek for each.
            request.calls.away(this::look);
        }
        return listing ? ofDirectories : ofFiles;
    }

    private void look() {
        try {
            mounted.options().ifPresent(this::take);
        } catch (IOException e) {
            log.warn("{}: cannot read the mount options; the atime mode stays as it was: {}", mount, e.toString());
        }
        lookedAt = System.nanoTime();
    }
}
