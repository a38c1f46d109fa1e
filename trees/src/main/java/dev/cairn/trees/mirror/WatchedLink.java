package dev.cairn.trees.mirror;

import dev.cairn.text.Ages;
import dev.cairn.util.Threads;
import java.io.FilterInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.InterruptedIOException;
import java.io.OutputStream;
import java.time.Duration;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.NullMarked;

/// Fails a read for which the source stays silent. ssh notices only a dead machine, and not a source whose volume hangs.
@NullMarked
final class WatchedLink implements SourceLink {
    static final Duration KEEPALIVE_EVERY = Duration.ofSeconds(10);
    /// Longer than a restart of the source's node, or a failover of its server.
    static final Duration SILENCE_MAX = Duration.ofMinutes(2);
    private final SourceLink link;
    /// A read of a pipe cannot be interrupted, so another thread waits in it.
    private final ExecutorService reader = Threads.pool("cairn-mirror-receive", 1);
    private Duration silenceMax = SILENCE_MAX;

    WatchedLink(SourceLink link) {
        this.link = link;
    }

    void limitSilence(Duration limit) {
        silenceMax = limit;
    }

    @Override
    public InputStream input() {
        return new FilterInputStream(link.input()) {
            @Override
            public int read(byte[] into, int offset, int length) throws IOException {
                if (reader.isShutdown()) {
                    throw new IOException("the connection to the source has ended");
                }
                try {
                    return reader.submit(() -> in.read(into, offset, length)).get(silenceMax.toNanos(), TimeUnit.NANOSECONDS);
                } catch (TimeoutException e) {
                    WatchedLink.this.close();
                    throw new IOException("the source has not answered for " + Ages.text(silenceMax)
                            + ": see 'cairn status' there, and try again", e);
                } catch (InterruptedException _) {
                    Thread.currentThread().interrupt();
                    throw new InterruptedIOException("interrupted");
                } catch (ExecutionException e) {
                    throw e.getCause() instanceof IOException failure ? failure : new IOException(e.getCause());
                }
            }
        };
    }

    @Override
    public OutputStream output() {
        return link.output();
    }

    @Override
    public void close() throws IOException {
        reader.shutdownNow();
        link.close();
    }
}
