package dev.cairn.link;

import dev.cairn.util.TokenBucket;
import java.time.Duration;
import org.jspecify.annotations.NullMarked;

/// What all links of one client key together may cost one node.
///
/// @param frames       a link ends when a frame finds it empty, because the link's thread also serves the other nodes
/// @param unsentSmall  a link ends when its peer leaves so many small messages unread
/// @param unsentLarge  a large message that does not fit is dropped, and its mount asks again
@NullMarked
public record ReaderLimits(TokenBucket frames, LinkBudget unsentSmall, LinkBudget unsentLarge) {
    /// Each of a key's mounts has two links to a node.
    static final int LINKS_MAX = 40;
    /// The largest honest frame lists 8192 locks.
    static final int FRAME_BYTES_MAX = 512 << 10;
    /// What a frame costs beside its bytes, and the bytes for which a frame pays one token.
    static final int FRAME_OVERHEAD_BYTES = 256;
    private static final int FRAMES_PER_SECOND = 100_000;
    private static final long UNSENT_BYTES_MAX = 8 << 20;

    public static ReaderLimits ofOneKey(long nowNanos) {
        return new ReaderLimits(new TokenBucket(Duration.ofSeconds(1).dividedBy(FRAMES_PER_SECOND), FRAMES_PER_SECOND, nowNanos),
                new LinkBudget(UNSENT_BYTES_MAX), new LinkBudget(UNSENT_BYTES_MAX));
    }
}
