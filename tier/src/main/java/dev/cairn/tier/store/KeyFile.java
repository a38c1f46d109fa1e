package dev.cairn.tier.store;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.crypto.tink.Aead;
import com.google.crypto.tink.Configuration;
import com.google.crypto.tink.InsecureSecretKeyAccess;
import com.google.crypto.tink.KeysetHandle;
import com.google.crypto.tink.TinkJsonProtoKeysetFormat;
import com.google.crypto.tink.aead.AeadConfig2026;
import com.google.crypto.tink.aead.PredefinedAeadParameters;
import dev.cairn.linux.MountTable;
import dev.cairn.linux.TrustedPath;
import dev.cairn.text.ConfigText;
import dev.cairn.text.Reason;
import dev.cairn.tier.store.StoreException.Kind;
import java.io.IOException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.security.GeneralSecurityException;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/// The operator's key: a Tink keyset in JSON with one AES-256-GCM key. It encrypts only the bucket's [Keyring].
public final class KeyFile {
    private static final int BYTES_MAX = 64 << 10;
    private static final Configuration TINK = AeadConfig2026.get();

    /// A pipe can be read only once, and a store asks for its key again.
    private static final Map<Path, KeyFile> PIPED = new ConcurrentHashMap<>();

    private final Path path;
    private final String id;
    private final Aead aead;

    private KeyFile(Path path, KeysetHandle keyset) throws GeneralSecurityException {
        this.path = path;
        id = "%08x".formatted(keyset.getPrimary().getId());
        aead = keyset.getPrimitive(TINK, Aead.class);
    }

    /// Makes a new key in a file that must not exist yet.
    public static KeyFile create(Path path) throws IOException {
        try {
            TrustedPath.require(path);
            requireOutsideVolumes(path, path.getParent().toRealPath());
            var keyset = KeysetHandle.generateNew(PredefinedAeadParameters.AES256_GCM, TINK);
            var text = TinkJsonProtoKeysetFormat.serializeKeyset(keyset, TINK, InsecureSecretKeyAccess.get());
            DurableFiles.create(path, (text + "\n").getBytes(UTF_8));
            return new KeyFile(path, keyset);
        } catch (FileAlreadyExistsException e) {
            throw new IOException(path + " exists, and a bucket may need the key in it: choose another name", e);
        } catch (GeneralSecurityException e) {
            throw new IOException("cannot make a key: " + e.getMessage(), e);
        }
    }

    public static KeyFile read(Path path) throws StoreException {
        if (PIPED.containsKey(path)) {
            return PIPED.get(path);
        }
        String text;
        boolean piped = isPipe(path);
        try {
            TrustedPath.require(path);
            if (!piped) {
                requireOutsideVolumes(path, path.toRealPath());
            }
            if (Files.getPosixFilePermissions(path).contains(PosixFilePermission.OTHERS_READ)) {
                throw new IOException("every user can read " + path + ": chmod 600 it");
            }
            try (var in = Files.newInputStream(path)) {
                text = ConfigText.withoutSpaceAndComments(ConfigText.decode(in.readNBytes(BYTES_MAX)));
            }
        } catch (NoSuchFileException e) {
            throw new StoreException(Kind.DENIED, "the key file " + path + " is missing on this machine: copy the tier's key there", e);
        } catch (IOException e) {
            throw new StoreException(Kind.DENIED, "the key file " + path + " cannot be used: " + Reason.of(e), e);
        }
        try {
            var json = text.substring(text.indexOf('{'), text.lastIndexOf('}') + 1);
            var key = new KeyFile(path, TinkJsonProtoKeysetFormat.parseKeyset(json, TINK, InsecureSecretKeyAccess.get()));
            if (piped) {
                PIPED.put(path, key);
            }
            return key;
        } catch (GeneralSecurityException | RuntimeException _) {
            // The parser's message could quote the key.
            throw new StoreException(Kind.DENIED, path + (text.isEmpty() ? " is empty" : " is no key file, or is damaged")
                    + ": give a whole copy of the file that 'cairn tier key new FILE' has made; a new key opens no existing store", null);
        }
    }

    static boolean isPipe(Path path) {
        return Files.exists(path) && !Files.isRegularFile(path) && !Files.isDirectory(path);
    }

    /// A key on the volume would be lost with it, and could be released into the bucket that it opens.
    private static void requireOutsideVolumes(Path path, Path real) throws IOException {
        if (MountTable.read().containing(real).filter(MountTable.Entry::isCairn).isPresent()) {
            throw new IOException(path + " is on a Cairn volume, and would be lost with it: keep the key elsewhere, such as in /etc/cairn");
        }
    }

    public Path path() {
        return path;
    }

    /// Eight hexadecimal digits that tell keys apart. They are no secret.
    public String id() {
        return id;
    }

    Aead aead() {
        return aead;
    }
}
