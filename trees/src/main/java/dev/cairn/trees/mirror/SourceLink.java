package dev.cairn.trees.mirror;

import java.io.Closeable;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import org.jspecify.annotations.NullMarked;

/// A connection to a [MirrorServer].
@NullMarked
public interface SourceLink extends Closeable {
    interface Dialer {
        SourceLink connect() throws IOException;
    }

    InputStream input();

    OutputStream output();

    /// Also ends a write that another thread waits in. It may be called twice.
    @Override
    void close() throws IOException;
}
