package dev.cairn.tier.store;

import static java.lang.foreign.ValueLayout.JAVA_BYTE;
import static java.nio.charset.StandardCharsets.UTF_8;

import dev.cairn.tier.store.Keyrings.Found;
import dev.cairn.tier.store.StoreException.Kind;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.time.Instant;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;

/// Encrypts every object with Tink's streaming AEAD. The associated data is the object's key, so objects cannot be swapped.
///
/// Without a key it passes everything through, once it has seen that the bucket is not encrypted. Every call begins by checking the key,
/// so nothing is stored, confirmed or deleted with a wrong one.
final class EncryptedStore implements StreamingStore {
    private static final int OBJECTS_REMEMBERED = 1000;
    private static final int BUFFER_BYTES = 256 << 10;

    /// @param found null for a bucket in the clear
    private record Checked(Settings.Version settings, Found found) {}

    /// @param header null until it has been fetched
    private record Head(long storedBytes, byte[] header) {}

    private final StreamingStore inner;
    private final Settings settings;
    private final Keyrings keyrings;
    private final KeyringLocks keyringLocks;
    private final boolean mendsKeyring;
    private final Map<String, Head> heads = Collections.synchronizedMap(new RecentMap<>(OBJECTS_REMEMBERED));
    private volatile Checked checked;

    EncryptedStore(StreamingStore inner, Settings settings, boolean mendsKeyring) {
        this.inner = inner;
        this.settings = settings;
        this.mendsKeyring = mendsKeyring;
        keyrings = new Keyrings(inner);
        keyringLocks = new KeyringLocks(inner);
    }

    /// Reads the key file and the keyring again with each new version of the settings.
    ///
    /// @return null for a bucket in the clear
    private Found keys() throws StoreException {
        var now = settings.current();
        var last = checked;
        if (last != null && last.settings.equals(now)) {
            return last.found;
        }
        Found found = null;
        if (!now.key().isEmpty()) {
            found = openKeyring(now.key(), last == null || last.found == null ? null : last.found.keyring());
        } else if (last == null || last.found != null) {
            keyrings.requireNone();
        }
        checked = new Checked(now, found);
        return found;
    }

    private Found openKeyring(String keyFile, Keyring known) throws StoreException {
        try {
            var found = keyrings.open(KeyFile.read(Path.of(keyFile)), mendsKeyring ? known : null);
            if (mendsKeyring && !found.unsound().isEmpty()) {
                keyrings.mend(found);
                keyringLocks.forget();
            }
            return found;
        } catch (StoreException e) {
            // The policy may name a new key by now.
            settings.expire();
            throw e;
        }
    }

    @Override
    public boolean isEncrypted() throws StoreException {
        return keys() != null;
    }

    // ---- storing

    @Override
    public void write(String key, long bytesMax, Source source) throws IOException {
        var keys = keys();
        if (keys == null) {
            inner.write(key, bytesMax, source);
            return;
        }
        if (Ciphertext.storedBytes(bytesMax) > Ciphertext.STORED_BYTES_MAX) {
            throw new StoreException(Kind.TOO_LARGE, this + " takes no encrypted file above 31 TiB: exclude it with copy.size-max", null);
        }
        inner.write(key, Ciphertext.storedBytes(bytesMax), sink -> {
            try {
                // Closing writes the last segment, so a failed source leaves the stream open.
                var out = keys.keyring().cipher().newEncryptingStream(new BufferedOutputStream(streamTo(sink), BUFFER_BYTES),
                        key.getBytes(UTF_8));
                var buffer = new byte[BUFFER_BYTES];
                source.writeTo(bytes -> {
                    for (long done = 0; done < bytes.byteSize(); done += buffer.length) {
                        int count = (int) Math.min(buffer.length, bytes.byteSize() - done);
                        MemorySegment.copy(bytes, JAVA_BYTE, done, buffer, 0, count);
                        out.write(buffer, 0, count);
                    }
                });
                out.close();
            } catch (GeneralSecurityException e) {
                throw new StoreException(Kind.OTHER, "cannot encrypt for " + this + ": " + e.getMessage(), e);
            }
        });
        heads.remove(key);
        keyringLocks.followDefault(keys.newest());
    }

    private static OutputStream streamTo(Sink sink) {
        return new OutputStream() {
            @Override
            public void write(int oneByte) throws IOException {
                write(new byte[] {(byte) oneByte}, 0, 1);
            }

            @Override
            public void write(byte[] bytes, int offset, int length) throws IOException {
                sink.write(MemorySegment.ofArray(bytes).asSlice(offset, length));
            }
        };
    }

    // ---- reading

    @Override
    public void read(String key, long offset, MemorySegment into) throws StoreException {
        var keys = keys();
        if (keys == null) {
            inner.read(key, offset, into);
            return;
        }
        for (long done = 0; done < into.byteSize(); done += PART_BYTES) {
            var part = into.asSlice(done, Math.min(PART_BYTES, into.byteSize() - done));
            try {
                decrypt(keys, key, offset + done, part);
            } catch (StoreException e) {
                if (e.kind() != Kind.DAMAGED) {
                    throw e;
                }
                // The object may have been replaced, or written with a data key that is newer than the keyring here.
                heads.remove(key);
                settings.expire();
                keys = keys();
                if (keys == null) {
                    throw e;
                }
                decrypt(keys, key, offset + done, part);
            }
        }
    }

    private void decrypt(Found keys, String key, long offset, MemorySegment into) throws StoreException {
        var ciphertext = fetch(key, offset, into.byteSize());
        try (var plain = keys.keyring().cipher().newSeekableDecryptingChannel(ciphertext, key.getBytes(UTF_8))) {
            plain.position(offset);
            var buffer = ByteBuffer.allocate((int) Math.min(BUFFER_BYTES, into.byteSize()));
            long done = 0;
            while (done < into.byteSize()) {
                int count = plain.read(buffer.clear().limit((int) Math.min(buffer.capacity(), into.byteSize() - done)));
                if (count <= 0) {
                    throw new IOException("the plaintext ends at " + (offset + done));
                }
                MemorySegment.copy(buffer.array(), 0, into, JAVA_BYTE, done, count);
                done += count;
            }
        } catch (IOException | GeneralSecurityException e) {
            if (keys.isSuperseded()) {
                throw keyrings.wrongKey(keys.newest(), "this machine uses the older key " + keys.keyring().name().keyId());
            }
            throw damaged(key, "fails its authentication: somebody has changed, cut or swapped it", e);
        }
    }

    private Ciphertext fetch(String key, long offset, long bytes) throws StoreException {
        var head = heads.get(key);
        long storedBytes = head == null ? inner.size(key) : head.storedBytes;
        if (storedBytes < 0) {
            throw new StoreException(Kind.GONE, this + "/" + key + " is not there: somebody has deleted it; try to bring it back", null);
        }
        if (offset + bytes > Ciphertext.plainBytes(storedBytes)) {
            throw damaged(key, "is shorter than what was stored: somebody has changed it", null);
        }
        long from = Ciphertext.segmentStart(offset);
        var fetched = new byte[(int) (Math.min(storedBytes, Ciphertext.segmentStart(offset + bytes - 1) + Keyring.SEGMENT_BYTES) - from)];
        inner.read(key, from, MemorySegment.ofArray(fetched));
        byte[] header = from == 0 ? Arrays.copyOf(fetched, Ciphertext.HEADER_BYTES) : head == null ? null : head.header;
        if (header == null) {
            header = new byte[Ciphertext.HEADER_BYTES];
            inner.read(key, 0, MemorySegment.ofArray(header));
        }
        heads.put(key, new Head(storedBytes, header));
        return new Ciphertext(storedBytes, header, from, fetched);
    }

    private StoreException damaged(String key, String what, Exception cause) {
        return new StoreException(Kind.DAMAGED, this + "/" + key + " " + what, cause);
    }

    @Override
    public long size(String key) throws StoreException {
        boolean encrypted = isEncrypted();
        long storedBytes = inner.size(key);
        if (!encrypted || storedBytes < 0) {
            return storedBytes;
        }
        heads.put(key, new Head(storedBytes, null));
        return Ciphertext.plainBytes(storedBytes);
    }

    @Override
    public void list(String prefix, Consumer<StoredObject> each) throws StoreException {
        inner.list(prefix, !isEncrypted() ? each : object -> {
            if (!object.key().startsWith(Keyring.PREFIX)) {
                each.accept(new StoredObject(object.key(), Ciphertext.plainBytes(object.size()), object.stored()));
            }
        });
    }

    @Override
    public void delete(List<String> objectKeys) throws StoreException {
        keys();
        inner.delete(objectKeys);
    }

    /// A thaw reveals nothing, so `cairn stage` may ask for one on a machine without the key.
    @Override
    public Thaw thaw(String key) throws StoreException {
        return inner.thaw(key);
    }

    // ---- locking

    @Override
    public boolean hasObjectLock() throws StoreException {
        return inner.hasObjectLock();
    }

    /// The keyring is locked for as long as any object that needs it.
    @Override
    public Instant retain(String key, Instant until, boolean compliance) throws StoreException {
        var keys = keys();
        Instant keyringEnd;
        try {
            if (keys != null && keys.isSuperseded()) {
                // After a restore the newest keyring may be an intruder's.
                keyringLocks.retain(keys.keyring().name(), until, compliance);
            }
            keyringEnd = keys == null ? until : keyringLocks.retain(keys.newest(), until, compliance);
        } catch (StoreException e) {
            settings.expire();
            throw e.mayWorkLater() ? e : new StoreException(Kind.OTHER, "cannot lock the keyring: " + e.getMessage(), e);
        }
        return Collections.min(List.of(keyringEnd, inner.retain(key, until, compliance)));
    }

    @Override
    public Waits waits() {
        return inner.waits();
    }

    @Override
    public String toString() {
        return inner.toString();
    }

    @Override
    public void close() {
        inner.close();
    }

    @Override
    public boolean movesTimes() {
        return inner.movesTimes();
    }
}
