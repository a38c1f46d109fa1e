package dev.cairn.quorum.server.decision;

/// An incarnation names one start of a node, and the place where the node ran: its machine and its state directory.
///
///     bits 63..52  0xca1; versions that recorded no place chose all 64 bits at random
///     bits 51..26  hash of the place
///     bits 25..0   random
///
/// A node locks its state directory, so a start at the same place proves that the earlier process has ended. A start with the same
/// node id at another place proves nothing: the directory or the whole machine may have been copied.
public final class Incarnations {
    private static final long MARK = 0xca1;
    private static final int FIELD_BITS = 26;
    private static final long FIELD = (1L << FIELD_BITS) - 1;

    private Incarnations() {}

    public static long of(long placeHash, long random) {
        return (MARK << (2 * FIELD_BITS)) | ((placeHash & FIELD) << FIELD_BITS) | (random & FIELD);
    }

    /// Whether two incarnations of one node id may run at the same time. Without a recorded place they count as restarts.
    public static boolean areCopies(long one, long other) {
        return hasPlace(one) && hasPlace(other) && one >>> FIELD_BITS != other >>> FIELD_BITS;
    }

    /// Whether `running` proves that `earlier`, of the same node id, has ended.
    public static boolean replaces(long running, long earlier) {
        return running != earlier && !areCopies(running, earlier);
    }

    private static boolean hasPlace(long incarnation) {
        return incarnation >>> (2 * FIELD_BITS) == MARK;
    }
}
