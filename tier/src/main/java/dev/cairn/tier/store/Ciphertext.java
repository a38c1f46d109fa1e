package dev.cairn.tier.store;

import static dev.cairn.tier.store.Keyring.SEGMENT_BYTES;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.NonWritableChannelException;
import java.nio.channels.SeekableByteChannel;

/// The stretch of an encrypted object that has been fetched, as the channel that Tink decrypts from.
///
/// In Tink's format AES-GCM-HKDF an object is cut into segments of [Keyring#SEGMENT_BYTES]. Each ends with its tag, and the first begins
/// with the header. So the place of every byte can be calculated, and one request fetches what a read needs.
final class Ciphertext implements SeekableByteChannel {
    /// The header's length, the salt and the prefix of the nonces.
    static final int HEADER_BYTES = 1 + 32 + 7;
    /// Tink counts segments in an int when it decrypts. It would write a larger object that it cannot read.
    static final long STORED_BYTES_MAX = (Integer.MAX_VALUE - 1L) * SEGMENT_BYTES;
    private static final int TAG_BYTES = 16;

    private final long storedBytes;
    private final byte[] header;
    private final long from;
    private final byte[] fetched;
    private long position;

    /// @param fetched the object's bytes from the offset `from` on
    Ciphertext(long storedBytes, byte[] header, long from, byte[] fetched) {
        this.storedBytes = storedBytes;
        this.header = header;
        this.from = from;
        this.fetched = fetched;
    }

    /// Where the segment with this byte of the plaintext begins.
    static long segmentStart(long plainOffset) {
        return (plainOffset + HEADER_BYTES) / (SEGMENT_BYTES - TAG_BYTES) * SEGMENT_BYTES;
    }

    static long plainBytes(long storedBytes) {
        return Math.max(0, storedBytes - HEADER_BYTES - TAG_BYTES * Math.ceilDiv(storedBytes, SEGMENT_BYTES));
    }

    static long storedBytes(long plainBytes) {
        return HEADER_BYTES + plainBytes + TAG_BYTES * Math.ceilDiv(HEADER_BYTES + plainBytes, SEGMENT_BYTES - TAG_BYTES);
    }

    @Override
    public int read(ByteBuffer into) throws IOException {
        if (position >= storedBytes) {
            return -1;
        }
        boolean isFetched = position >= from && position < from + fetched.length;
        if (!isFetched && position >= HEADER_BYTES) {
            throw new IOException("offset " + position + " was not fetched");
        }
        byte[] source = isFetched ? fetched : header;
        int at = (int) (isFetched ? position - from : position);
        int count = Math.min(into.remaining(), source.length - at);
        into.put(source, at, count);
        position += count;
        return count;
    }

    @Override
    public long position() {
        return position;
    }

    @Override
    public SeekableByteChannel position(long newPosition) {
        position = newPosition;
        return this;
    }

    @Override
    public long size() {
        return storedBytes;
    }

    @Override
    public int write(ByteBuffer bytes) {
        throw new NonWritableChannelException();
    }

    @Override
    public SeekableByteChannel truncate(long size) {
        throw new NonWritableChannelException();
    }

    @Override
    public boolean isOpen() {
        return true;
    }

    @Override
    public void close() {}
}
