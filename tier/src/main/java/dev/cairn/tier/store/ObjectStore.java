package dev.cairn.tier.store;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;

/// Where the copies of a tier are: objects, each stored whole under its key. Keys are relative to the tier's place in its bucket.
/// All calls may come from several threads, and each of them may be repeated. A call that waits for long says so in [#trouble].
/// Sizes and offsets are those of the contents as they were given, however they are stored.
public interface ObjectStore extends AutoCloseable {
    /// Stores an object whole or not at all, in place of one that had the key. The store has confirmed its sum when this returns.
    ///
    /// A large object waits for the end of an outage, so that its parts are not sent again.
    ///
    /// @throws StoreException when the store is why it did not work; what `contents` throws comes through as it is
    void put(String key, Contents contents) throws IOException;

    /// Fills `into` with the object's bytes from `offset` on, or throws. What comes is what the store has: who knows a sum compares it.
    void read(String key, long offset, MemorySegment into) throws StoreException;

    /// @return in bytes; -1 when there is no such object
    long size(String key) throws StoreException;

    /// Those that are not there are gone already. If some are refused, it deletes the others and then throws DENIED.
    void delete(List<String> keys) throws StoreException;

    /// All objects whose keys begin with `prefix`, in any order. For file contents the size may be the compressed one.
    void list(String prefix, Consumer<StoredObject> each) throws StoreException;

    /// Whether the object can be read now. What lies in a cold storage class is asked for, once: call again until it is there.
    Thaw thaw(String key) throws StoreException;

    /// Whether [#retain] works.
    default boolean hasObjectLock() throws StoreException {
        return false;
    }

    /// Ceph 16 keeps 32 bits of a lock's date, so a date after 2106 would end the lock that the object has.
    Instant LOCK_DATE_MAX = Instant.parse("2100-01-01T00:00:00Z");

    /// Whether the store has been seen to give an object a new time when its lock is renewed.
    default boolean movesTimes() {
        return false;
    }

    /// Has the store refuse to delete or replace an object before a date, and reads that back. It never shortens a lock.
    ///
    /// @param compliance whether the lock also holds against the bucket's administrator
    /// @return `until`, or an earlier end: the latest that the store takes, or that of a lock in compliance mode, which a weaker one must not extend
    default Instant retain(String key, Instant until, boolean compliance) throws StoreException {
        throw new StoreException(StoreException.Kind.OTHER, this + " has no Object Lock", null);
    }

    /// As [#retain], for those of the objects that are there. If some are refused, it locks the others and then throws.
    default void retainAll(List<String> keys, Instant until, boolean compliance) throws StoreException {
        StoreException refusal = null;
        for (var key : keys)
            try {
                if (retain(key, until, compliance).isBefore(until))
                    refusal = new StoreException(StoreException.Kind.OTHER, this + "/" + key + " or the keyring cannot be locked until " + until
                            + ": if it has a shorter lock in compliance mode, set history.lock = compliance; if the server takes no such date, add a tier on another server, because a lower history.keep would delete the older versions", null);
            } catch (StoreException e) {
                if (e.kind() == StoreException.Kind.UNREACHABLE) throw e;
                if (e.kind() != StoreException.Kind.GONE) refusal = e;
            }
        if (refusal != null) throw refusal;
    }

    default boolean isEncrypted() throws StoreException {
        return false;
    }

    /// Why a call has been waiting, as one sentence for an operator.
    default Optional<String> trouble() {
        return Optional.empty();
    }

    /// How the store is called in messages: `s3://BUCKET/PREFIX`, or the directory.
    @Override
    String toString();

    @Override
    void close();

    /// The shortest stretch that is stored by itself.
    int PART_BYTES = 16 << 20;

    /// What an object will be. Several threads read stretches of it, whose ends are multiples of [#PART_BYTES], or that of the contents.
    interface Contents {
        long size();

        /// Fills `into`, which is native memory, with the bytes from `offset` on, or throws.
        void read(long offset, MemorySegment into) throws IOException;

        static Contents of(byte[] bytes) {
            return of(MemorySegment.ofArray(bytes));
        }

        static Contents of(MemorySegment bytes) {
            return new Contents() {
                @Override
                public long size() {
                    return bytes.byteSize();
                }

                @Override
                public void read(long offset, MemorySegment into) {
                    into.copyFrom(bytes.asSlice(offset, into.byteSize()));
                }
            };
        }
    }

    record StoredObject(String key, long size, Instant stored) {}

    enum Thaw {
        READY,
        /// Takes hours, depending on the storage class.
        COMING
    }
}
