package dev.cairn.link;

import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.function.LongFunction;

/// What both ends of a link are given.
///
/// @param fsid     the volume that the link is about
/// @param keyring  has the volume's secret; whoever knows that is let in
/// @param silence  a link ends when nothing has come for so long. Each side sends something four times as often.
/// @param services by number, those that answer the other side
/// @param invited  the settings for a client that names a token's id in place of the fsid; it must not block
public record LinkSettings(long fsid, Keyring keyring, Duration silence, Map<Integer, LinkService> services,
        LongFunction<Optional<LinkSettings>> invited) {
    /// Short enough for a mount to reach another slot before its lease ends, long enough for a busy machine.
    private static final Duration SILENCE = Duration.ofSeconds(3);

    public LinkSettings(long fsid, Keyring keyring, Map<Integer, LinkService> services) {
        this(fsid, keyring, SILENCE, services);
    }

    public LinkSettings(long fsid, Keyring keyring, Duration silence, Map<Integer, LinkService> services) {
        this(fsid, keyring, silence, services, _ -> Optional.empty());
    }

    public LinkSettings inviting(LongFunction<Optional<LinkSettings>> others) {
        return new LinkSettings(fsid, keyring, silence, services, others);
    }

    public LinkSettings {
        if (silence.toMillis() < 4) throw new IllegalArgumentException("silence of " + silence);
        services = Map.copyOf(services);
    }
}
