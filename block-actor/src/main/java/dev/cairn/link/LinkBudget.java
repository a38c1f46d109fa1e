package dev.cairn.link;

/// Direct memory that the links to one service or one device share. Without a bound, many links with a slow device behind them exhaust
/// the JVM's direct memory, and all of them end.
///
/// A request that does not fit is turned away and repeated by its sender. Pausing the socket would also hold back heartbeats and leases.
public final class LinkBudget {
    /// The JVM's limit for direct memory is that of the heap. TLS and frames that are still arriving need the rest.
    private static final int PART_OF_LIMIT = 16;

    private final long bytesMax;
    private long bytes;

    LinkBudget(long bytesMax) {
        this.bytesMax = bytesMax;
    }

    public static LinkBudget ofDirectMemory() {
        return new LinkBudget(Runtime.getRuntime().maxMemory() / PART_OF_LIMIT);
    }

    /// @param first the caller holds nothing yet. Half of the budget is kept for such callers, so that a few streams cannot starve them
    /// @return false when there is no room. An empty budget has room for anything
    synchronized boolean take(long wanted, boolean first) {
        if (wanted > 0 && bytes > 0 && bytes + wanted > (first ? bytesMax : bytesMax / 2)) {
            return false;
        }
        bytes += wanted;
        return true;
    }

    synchronized long takenBytes() {
        return bytes;
    }

    synchronized void give(long taken) {
        bytes -= taken;
    }
}
