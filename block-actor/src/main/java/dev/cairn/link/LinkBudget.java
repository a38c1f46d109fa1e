package dev.cairn.link;

import java.util.function.Supplier;

/// Direct memory that the links to one service or one device share. Without a bound, many links with a slow device behind them exhaust
/// the JVM's direct memory, and all of them end.
///
/// A request that does not fit is turned away and repeated by its sender. Pausing the socket would also hold back heartbeats and leases.
public final class LinkBudget {
    /// The JVM's limit for direct memory is that of the heap. TLS and frames that are still arriving need the rest.
    private static final int PART_OF_LIMIT = 16;
    /// For all disks of a node together.
    private static final int COMMON_PART_OF_LIMIT = 4;

    private final long bytesMax;
    /// Null unless this budget is a part of another one.
    private final LinkBudget common;
    private long bytes;

    LinkBudget(long bytesMax) {
        this(bytesMax, null);
    }

    private LinkBudget(long bytesMax, LinkBudget common) {
        this.bytesMax = bytesMax;
        this.common = common;
    }

    /// Makes a budget for each disk. Together they exceed their common bound by at most one request each, which keeps a sound disk
    /// working when stalled ones hold all the memory.
    static Supplier<LinkBudget> ofDisks(long directMemoryBytes) {
        var common = new LinkBudget(directMemoryBytes / COMMON_PART_OF_LIMIT);
        return () -> new LinkBudget(directMemoryBytes / PART_OF_LIMIT, common);
    }

    public static LinkBudget ofDirectMemory() {
        return new LinkBudget(Runtime.getRuntime().maxMemory() / PART_OF_LIMIT);
    }

    /// @param first the caller holds nothing yet. Half of the budget is kept for such callers, so that a few streams cannot starve them
    /// @return false when there is no room. An empty budget has room for anything
    synchronized boolean take(long wanted, boolean first) {
        return takeWithin(wanted, first ? bytesMax : bytesMax / 2, wanted == 0 || bytes == 0);
    }

    private synchronized boolean takeWithin(long wanted, long boundBytes, boolean mayExceed) {
        if ((!mayExceed && bytes + wanted > boundBytes) || (common != null && !common.takeWithin(wanted, common.bytesMax, mayExceed))) {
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
        if (common != null) {
            common.give(taken);
        }
    }
}
