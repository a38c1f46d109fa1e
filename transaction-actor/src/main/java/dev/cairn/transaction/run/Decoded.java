package dev.cairn.transaction.run;

/// What reading a block of a run gave: one of the three kinds of payload, or the reason why there is none.
sealed interface Decoded permits ItemBlock, RunIndex, BloomBlock, Decoded.Payload, Decoded.Damaged, Decoded.Foreign {
    /// What it weighs in the cache. The three below are never cached.
    default int heapBytes() {
        return 0;
    }

    /// A sound payload whose inside nobody has looked at yet.
    record Payload(byte[] raw) implements Decoded {}

    /// Bytes that cannot be trusted.
    record Damaged(String why) implements Decoded {}

    /// A sound block of something else: the run that the manifest names here has been merged and its space reused.
    record Foreign(String why) implements Decoded {}
}
