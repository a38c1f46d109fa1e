package dev.cairn.tier;

import java.io.IOException;
import java.util.List;
import java.util.function.Consumer;

/// A state machine without a clock, a thread or I/O: the same events at the same times always give the same effects.
public interface Core<V, E> {
    /// Carries an effect out, and tells the core what happened. It may block, and several effects may be under way at once.
    interface Worker<V, E> {
        /// An exception ends the agent.
        void perform(E effect, Consumer<V> events) throws IOException;
    }

    void on(V event, long nowNanos);

    /// The effects that are due now. It is called after each event, and several times a second.
    List<E> due(long nowNanos);
}
