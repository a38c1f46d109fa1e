package dev.cairn.fuse.wire;

import java.time.Duration;
import java.util.function.LongSupplier;

/// How long the kernel may remember what it was told, in one place.
///
/// A mount that has the volume for itself sees every change pass through its own kernel, so nothing ever becomes stale. Where others
/// mount it too, the kernel may remember for as long as this mount holds the locks: a revoke has it forget, and when the daemon is
/// stopped or cut off, what is told ends with the lease. FUSE_AUTO_INVAL_DATA makes read(2) ask for attributes that have ended,
/// and drop pages when mtime or size have changed.
///
/// @param nanos  how long what is told now may be remembered
/// @param names  whether that goes for names as well
/// @param shared others change files too. Otherwise the kernel keeps pages until told to drop them, so a file that was just
///               written is read back without a request
/// @param nameNanosMax a shorter time for names; null if there is none
public record CachePolicy(LongSupplier nanos, boolean names, boolean shared, LongSupplier nameNanosMax) {
    /// It is short because a call may have to wait it out: see docs/design/names.md.
    public static final Duration SHARED_NAME_TIMEOUT = Duration.ofSeconds(1);
    /// Eleven days and a half: for ever, and far from every overflow in the kernel's jiffies.
    private static final long FOR_EVER = 1_000_000_000_000_000L;

    /// Of a mount that has the volume for itself.
    public static CachePolicy exclusive() {
        return new CachePolicy(() -> FOR_EVER, true, false, null);
    }

    /// Of such a mount with a lease, after which it may lose its uncommitted changes. Their names must end with the lease, unless the
    /// kernel can be told to forget them: see [#with].
    public static CachePolicy exclusive(LongSupplier leaseEndNanos) {
        return new CachePolicy(() -> FOR_EVER, true, false, shared(leaseEndNanos).nanos);
    }

    /// @param leaseEndNanos when the lease ends, as [System#nanoTime]
    public static CachePolicy shared(LongSupplier leaseEndNanos) {
        return new CachePolicy(() -> Math.max(0, leaseEndNanos.getAsLong() - System.nanoTime()), true, true, SHARED_NAME_TIMEOUT::toNanos);
    }

    /// The kernel remembers what it reads, and asks for everything else: for mounts on which a change can have been made and
    /// still fail, since it did not become durable. The kernel believes then that nothing has changed.
    public CachePolicy asking() {
        return new CachePolicy(() -> 0, false, shared, null);
    }

    /// An exclusive mount's names need no end on a kernel that can drop them all after a loss.
    public CachePolicy with(InitNegotiation negotiated) {
        return shared || negotiated.minor() < FuseProtocol.MINOR_EPOCH ? this : new CachePolicy(nanos, names, false, null);
    }

    /// Whether the kernel may remember that a name is missing. On a shared volume only names that exist are tracked.
    public boolean missingNames() {
        return names && !shared;
    }

    /// A number that changes well before a name that is told now expires: after half a second, or two seconds under a lease alone.
    public int period() {
        return nameNanosMax == null ? 0 : (int) (System.nanoTime() >> (shared ? 29 : 31));
    }

    long attributeNanos() {
        return nanos.getAsLong();
    }

    /// Of attributes in the reply to a change of an inode that others may know. The kernel takes those whatever it has been told
    /// since it asked, so a revoke in between would be undone.
    long changedAttributeNanos() {
        return shared ? 0 : nanos.getAsLong();
    }

    long nameNanos() {
        return names ? (nameNanosMax == null ? nanos : nameNanosMax).getAsLong() : 0;
    }
}
