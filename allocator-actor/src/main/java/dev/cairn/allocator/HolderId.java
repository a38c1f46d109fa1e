package dev.cairn.allocator;

/// Who has blocks in hand that are neither free nor used yet.
///
/// @param id the mount's rid, or the number of the merge job
public record HolderId(Kind kind, long id) implements Comparable<HolderId> {
    public enum Kind { MOUNT, JOB, JOURNAL, UNPLACED }

    /// From format 4 on the server's journal lies on the metadata device.
    public static final HolderId JOURNAL = new HolderId(Kind.JOURNAL, 0);

    /// Has the blocks that lie in no chunk.
    public static final HolderId UNPLACED = new HolderId(Kind.UNPLACED, 0);

    public static HolderId mount(long rid) {
        return new HolderId(Kind.MOUNT, rid);
    }

    public static HolderId job(long id) {
        return new HolderId(Kind.JOB, id);
    }

    @Override
    public int compareTo(HolderId other) {
        int byKind = kind.compareTo(other.kind);
        return byKind != 0 ? byKind : Long.compareUnsigned(id, other.id);
    }

    @Override
    public String toString() {
        return switch (kind) {
            case MOUNT -> "mount %016x".formatted(id);
            case JOB -> "merge job " + id;
            case JOURNAL -> "the journal";
            case UNPLACED -> "no chunk";
        };
    }
}
