package dev.cairn.link;

import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.LongFunction;

/// What both ends of a link are given.
///
/// @param fsid     the volume that the link is about
/// @param keyring  has the volume's secret; whoever knows that is let in
/// @param silence  a link ends when nothing has come for so long. Each side sends something four times as often.
/// @param services by number, those that answer the other side
/// @param invited  the settings for a client that names a token's id in place of the fsid; it must not block
/// @param readers  the settings for a client that names a client key
/// @param limits   of the other side, if that is a reader
public record LinkSettings(long fsid, Keyring keyring, Duration silence, Map<Integer, LinkService> services,
        LongFunction<Optional<LinkSettings>> invited, Readers readers, Optional<ReaderLimits> limits) {
    /// It must not block.
    @FunctionalInterface
    public interface Readers {
        /// @throws LinkRefusedException if the key is not valid. After another LinkException the client tries again at once
        LinkSettings settings(long keyId) throws LinkException;

        /// The greeting waits for this. It ends when [#settings] has a definite answer, or the wait has lasted too long.
        default CompletionStage<?> whenKnown(long keyId) {
            return CompletableFuture.completedFuture(keyId);
        }
    }

    /// Short enough for a mount to reach another slot before its lease ends, long enough for a busy machine.
    private static final Duration SILENCE = Duration.ofSeconds(3);

    public LinkSettings(long fsid, Keyring keyring, Map<Integer, LinkService> services) {
        this(fsid, keyring, SILENCE, services);
    }

    public LinkSettings(long fsid, Keyring keyring, Duration silence, Map<Integer, LinkService> services) {
        this(fsid, keyring, silence, services, _ -> Optional.empty(), _ -> {
            throw new LinkRefusedException("this node admits no client keys; they need a volume of format 4 that can be shared");
        }, Optional.empty());
    }

    public LinkSettings inviting(LongFunction<Optional<LinkSettings>> others) {
        return new LinkSettings(fsid, keyring, silence, services, others, readers, limits);
    }

    public LinkSettings admitting(Readers others) {
        return new LinkSettings(fsid, keyring, silence, services, invited, others, limits);
    }

    public LinkSettings limitedTo(ReaderLimits bounds) {
        return new LinkSettings(fsid, keyring, silence, services, invited, readers, Optional.of(bounds));
    }

    public LinkSettings {
        if (silence.toMillis() < 4) throw new IllegalArgumentException("silence of " + silence);
        services = Map.copyOf(services);
    }
}
