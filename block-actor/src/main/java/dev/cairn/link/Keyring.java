package dev.cairn.link;

import java.util.HashSet;
import java.util.List;
import java.util.Set;

/// The secret that a node's links prove, and the one that is to follow it. A link lives only as long as its secret is the current one.
/// Safe for many threads.
public final class Keyring {
    private static final String CHANGED = "the volume's secret has changed";

    private final Set<Link> links = new HashSet<>();
    private Secret current;
    /// Null when no change is expected.
    private Secret next;
    private long clientKeyId;
    /// Null until [#close].
    private String whyClosed;

    public Keyring(Secret secret) {
        this(secret, 0);
    }

    /// @param clientKeyId not 0: the secret is the client key with this id
    public Keyring(Secret secret, long clientKeyId) {
        current = secret;
        this.clientKeyId = clientKeyId;
    }

    /// 0 for the volume's secret.
    public synchronized long clientKeyId() {
        return clientKeyId;
    }

    /// A reader goes on with another key.
    public void changeClientKey(Secret key, long id) {
        synchronized (this) {
            clientKeyId = id;
        }
        change(key);
    }

    public synchronized List<Link> links() {
        return List.copyOf(links);
    }

    /// Ends all links, also those whose greeting is under way.
    public void close(String why) {
        synchronized (this) {
            whyClosed = why;
        }
        links().forEach(link -> link.end(why));
    }

    public synchronized Secret current() {
        return current;
    }

    /// The current secret, and then the next one if there is one.
    synchronized List<Secret> all() {
        return next == null ? List.of(current) : List.of(current, next);
    }

    /// Links that this node makes prove this secret too. It becomes the current one when another node proves it.
    public synchronized void expect(Secret secret) {
        if (!secret.equals(current)) {
            next = secret;
        }
    }

    /// Makes the secret the current one, and ends all links of another one.
    public void change(Secret secret) {
        replace(secret).forEach(link -> link.end(CHANGED));
    }

    /// Returns the links to end. The caller does that without the lock, because the end of a link runs other people's code.
    private synchronized List<Link> replace(Secret secret) {
        if (secret.equals(current)) {
            return List.of();
        }
        current = secret;
        next = null;
        var outdated = List.copyOf(links);
        links.clear();
        return outdated;
    }

    /// Takes a new link, whose other side has proved this secret. The secret may have changed during the handshake.
    void admit(Link link, Secret proved, int linksMax) {
        List<Link> outdated;
        String why;
        synchronized (this) {
            why = links.size() >= linksMax ? "its client key has too many links" : whyClosed;
            outdated = proved.equals(next) ? replace(proved) : List.of();
            if (proved.equals(current) && why == null) {
                links.add(link);
            } else {
                outdated = List.of(link);
            }
        }
        link.ended().thenRun(() -> forget(link));
        outdated.forEach(old -> old.end(why == null ? CHANGED : why));
    }

    private synchronized void forget(Link link) {
        links.remove(link);
    }
}
