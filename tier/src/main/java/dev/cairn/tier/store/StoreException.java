package dev.cairn.tier.store;

import java.io.IOException;

/// Why an object store did not do what it was asked. The message is one sentence for an operator: what happened, to what, what to do.
public final class StoreException extends IOException {
    public enum Kind {
        /// No answer, or none in time. It may be there again later, and what was asked may have been done.
        UNREACHABLE,
        /// The credentials are wrong or do not allow it.
        DENIED,
        NO_BUCKET,
        /// There is no such object.
        GONE,
        /// What came or was stored does not match its size or sum.
        DAMAGED,
        /// In a cold storage class: see [ObjectStore#thaw].
        COLD,
        /// The store takes no object of this size. Other objects are not affected.
        TOO_LARGE,
        OTHER
    }

    private final Kind kind;

    public StoreException(Kind kind, String message, Throwable cause) {
        super(message, cause);
        this.kind = kind;
    }

    public Kind kind() {
        return kind;
    }

    /// Nothing is wrong with the object.
    public boolean mayWorkLater() {
        return switch (kind) {
            case UNREACHABLE, DENIED, NO_BUCKET, OTHER -> true;
            case GONE, DAMAGED, COLD, TOO_LARGE -> false;
        };
    }
}
