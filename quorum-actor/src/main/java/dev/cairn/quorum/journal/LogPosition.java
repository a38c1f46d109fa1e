package dev.cairn.quorum.journal;

/// An entry of the Raft log. Positions are ordered as an election orders the ends of logs: by term, then by index.
record LogPosition(long term, long index) {
    /// The end of an empty log.
    static final LogPosition NONE = new LogPosition(0, -1);

    boolean isBefore(LogPosition other) {
        return term != other.term ? term < other.term : index < other.index;
    }

    LogPosition max(LogPosition other) {
        return isBefore(other) ? other : this;
    }
}
