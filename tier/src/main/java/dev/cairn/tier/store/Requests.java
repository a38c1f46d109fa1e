package dev.cairn.tier.store;

import java.util.List;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Gatherers;
import java.util.stream.Stream;

/// Makes many small requests at once, because each mostly waits for the network.
final class Requests {
    static final int AT_ONCE = 16;

    interface Request<T, R> {
        R make(T argument) throws StoreException;
    }

    private Requests() {}

    /// Returns the answers in the order of the arguments. After a failure it begins no further request, and throws.
    static <T, R> List<R> all(Stream<T> arguments, Request<T, R> request) throws StoreException {
        var failure = new AtomicReference<StoreException>();
        List<R> answers = arguments.gather(Gatherers.<T, R>mapConcurrent(AT_ONCE, argument -> {
            try {
                return failure.get() == null ? request.make(argument) : null;
            } catch (StoreException e) {
                failure.compareAndSet(null, e);
                return null;
            }
        })).toList();
        if (failure.get() != null) {
            throw failure.get();
        }
        return answers;
    }
}
