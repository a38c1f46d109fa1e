package dev.cairn.link;

import java.math.BigInteger;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.PublicKey;
import java.util.Arrays;
import java.util.HexFormat;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;

/// What the nodes of a volume know and nobody else. A handshake never sends it.
///
/// A proof is an HMAC over who speaks, the volume, both nonces, and the certificate of the TLS session. Somebody in the middle who
/// does not know the secret has to show a certificate of his own: the proofs of both sides then are about another certificate than
/// the one that the other side knows, and fit nowhere.
public final class Secret {
    /// Shorter ones could be guessed from a proof.
    public static final int BYTES_MIN = 16;
    /// X.509 allows 20, including the sign.
    private static final int SERIAL_BYTES = 19;

    /// Who proves it. Otherwise a proof could be sent back as one's own.
    enum Side { CLIENT, SERVER }

    private final SecretKeySpec key;

    public Secret(byte[] secret) {
        if (secret.length < BYTES_MIN) throw new IllegalArgumentException("a secret of " + secret.length + " bytes; it takes " + BYTES_MIN);
        key = new SecretKeySpec(secret, "HmacSHA256");
    }

    byte[] proof(Side side, long fsid, byte[] clientNonce, byte[] serverNonce, byte[] certificate) {
        // The nonces have a fixed length, checked before: nothing can move from one to the other.
        return hmac("cairn link, " + side, ByteBuffer.allocate(8).putLong(0, fsid).array(), clientNonce, serverNonce, certificate);
    }

    /// The key of a token. Nobody can tell this secret from it, and it ends with this secret.
    public Secret forInvitation(long id) {
        return new Secret(Arrays.copyOf(hmac("cairn invitation", ByteBuffer.allocate(8).putLong(0, id).array()), BYTES_MIN));
    }

    /// A client key. Nobody can tell this secret from it, and it ends with this secret.
    public Secret forClient(long id) {
        return new Secret(hmac("cairn reader", ByteBuffer.allocate(8).putLong(0, id).array()));
    }

    /// Shows those who have this secret that the author of a claim about a history has had it too.
    public byte[] signHistory(byte[] claim) {
        return hmac("cairn history", claim);
    }

    /// Tells this secret from another one, and reveals nothing about it. It is never 0.
    public long id() {
        return ByteBuffer.wrap(hmac("cairn fingerprint")).getLong() | 1;
    }

    /// The serial number for a certificate of this key: see [SlotTls].
    BigInteger endorse(PublicKey publicKey) {
        return new BigInteger(1, hmac("cairn slot key", publicKey.getEncoded()), 0, SERIAL_BYTES);
    }

    private byte[] hmac(String purpose, byte[]... parts) {
        try {
            var mac = Mac.getInstance("HmacSHA256");
            mac.init(key);
            mac.update(purpose.getBytes(StandardCharsets.US_ASCII));
            for (var part : parts) mac.update(part);
            return mac.doFinal();
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("every JDK has HmacSHA256", e);
        }
    }

    /// As labels and files have it.
    public String toHex() {
        return HexFormat.of().formatHex(key.getEncoded());
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof Secret secret && key.equals(secret.key);
    }

    @Override
    public int hashCode() {
        return key.hashCode();
    }

    @Override
    public String toString() {
        return "Secret";
    }
}
