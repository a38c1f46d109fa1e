package dev.cairn.tier.store;

import static java.nio.charset.StandardCharsets.US_ASCII;

import com.google.crypto.tink.Configuration;
import com.google.crypto.tink.KeysetHandle;
import com.google.crypto.tink.StreamingAead;
import com.google.crypto.tink.TinkProtoKeysetFormat;
import com.google.crypto.tink.streamingaead.AesGcmHkdfStreamingParameters;
import com.google.crypto.tink.streamingaead.StreamingAeadConfig2026;
import java.security.GeneralSecurityException;
import java.security.SecureRandom;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.regex.Pattern;

/// The data keys of a bucket: a Tink keyset for streaming AEAD, which is stored encrypted by the operator's [KeyFile].
///
///     cairn-keys/GENERATION-KEYID-RANDOM.1
///     cairn-keys/GENERATION-KEYID-RANDOM.2      the same bytes, because the whole bucket depends on them
///
/// Each generation has the data keys of the one before, and a new one for new objects. The associated data is the name without `.1`.
record Keyring(Name name, KeysetHandle keyset, StreamingAead cipher, byte[] encrypted) {
    static final String PREFIX = "cairn-keys/";
    static final int BYTES_MAX = 1 << 20;
    /// With larger segments the JVM takes longer until it uses the CPU's AES instructions. Smaller ones would limit an object's size.
    static final int SEGMENT_BYTES = 16 << 10;
    private static final int KEY_BYTES = 32;
    private static final SecureRandom RANDOM = new SecureRandom();
    private static final Configuration TINK = StreamingAeadConfig2026.get();

    /// @param keyId  of the key file that opens it
    /// @param random keeps two commands that run at once from replacing each other's keyring
    record Name(int generation, String keyId, String random) {
        static final Comparator<Name> BY_AGE = Comparator.comparing(Name::toString);
        private static final Pattern KEY = Pattern.compile(PREFIX + "([0-9]{6})-([0-9a-f]{8})-([0-9a-f]{16})\\.[12]");

        static Optional<Name> of(String objectKey) {
            var match = KEY.matcher(objectKey);
            return match.matches() ? Optional.of(new Name(Integer.parseInt(match.group(1)), match.group(2), match.group(3)))
                    : Optional.empty();
        }

        List<String> objectKeys() {
            return List.of(this + ".1", this + ".2");
        }

        @Override
        public String toString() {
            return String.format(Locale.ROOT, "%s%06d-%s-%s", PREFIX, generation, keyId, random);
        }
    }

    static Keyring first(KeyFile key) throws GeneralSecurityException {
        return make(1, KeysetHandle.newBuilder(), key);
    }

    Keyring next(KeyFile key) throws GeneralSecurityException {
        return make(name.generation + 1, KeysetHandle.newBuilder(keyset), key);
    }

    private static Keyring make(int generation, KeysetHandle.Builder older, KeyFile key) throws GeneralSecurityException {
        var parameters = AesGcmHkdfStreamingParameters.builder().setKeySizeBytes(KEY_BYTES).setDerivedAesGcmKeySizeBytes(KEY_BYTES)
                .setHkdfHashType(AesGcmHkdfStreamingParameters.HashType.SHA256).setCiphertextSegmentSizeBytes(SEGMENT_BYTES).build();
        var keyset = older.addEntry(KeysetHandle.generateEntryFromParameters(parameters).withRandomId().makePrimary())
                .setConfiguration(TINK).build();
        var name = new Name(generation, key.id(), "%016x".formatted(RANDOM.nextLong()));
        byte[] associated = name.toString().getBytes(US_ASCII);
        return open(name, TinkProtoKeysetFormat.serializeEncryptedKeyset(keyset, key.aead(), associated, TINK), key);
    }

    static Keyring open(Name name, byte[] encrypted, KeyFile key) throws GeneralSecurityException {
        var keyset = TinkProtoKeysetFormat.parseEncryptedKeyset(encrypted, key.aead(), name.toString().getBytes(US_ASCII), TINK);
        return new Keyring(name, keyset, keyset.getPrimitive(TINK, StreamingAead.class), encrypted);
    }
}
