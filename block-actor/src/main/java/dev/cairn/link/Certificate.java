package dev.cairn.link;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.math.BigInteger;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.KeyPairGenerator;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.security.SecureRandom;
import java.security.Signature;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.security.spec.ECGenParameterSpec;
import java.util.function.Function;

/// A certificate that says nothing: TLS wants one. It is new at each start; who is who is told by the [Secret].
///
/// The JDK has no public way to make one, so the few fields of X.509 version 1 (RFC 5280, 4.1) are written here.
record Certificate(X509Certificate certificate, PrivateKey key) {
    private static final int INTEGER = 0x02, BIT_STRING = 0x03, OID = 0x06, UTF8 = 0x0c, UTC_TIME = 0x17, SEQUENCE = 0x30, SET = 0x31;
    /// 1.2.840.10045.4.3.2
    private static final byte[] ECDSA_WITH_SHA256 = {0x2a, (byte) 0x86, 0x48, (byte) 0xce, 0x3d, 4, 3, 2};
    /// 2.5.4.3
    private static final byte[] COMMON_NAME = {0x55, 4, 3};

    static Certificate make() {
        return make(_ -> new BigInteger(64, new SecureRandom()));
    }

    static Certificate make(Function<PublicKey, BigInteger> serialNumber) {
        try {
            var pairs = KeyPairGenerator.getInstance("EC");
            pairs.initialize(new ECGenParameterSpec("secp256r1"));
            var pair = pairs.generateKeyPair();
            var algorithm = der(SEQUENCE, der(OID, ECDSA_WITH_SHA256));
            var name = der(SEQUENCE, der(SET, der(SEQUENCE, der(OID, COMMON_NAME), der(UTF8, ascii("cairn")))));
            var validity = der(SEQUENCE, der(UTC_TIME, ascii("200101000000Z")), der(UTC_TIME, ascii("491231235959Z")));
            var serial = der(INTEGER, serialNumber.apply(pair.getPublic()).toByteArray());
            var signed = der(SEQUENCE, serial, algorithm, name, validity, name, pair.getPublic().getEncoded());
            var signature = Signature.getInstance("SHA256withECDSA");
            signature.initSign(pair.getPrivate());
            signature.update(signed);
            var whole = der(SEQUENCE, signed, algorithm, der(BIT_STRING, new byte[1], signature.sign()));
            return new Certificate((X509Certificate) CertificateFactory.getInstance("X.509").generateCertificate(new ByteArrayInputStream(whole)),
                    pair.getPrivate());
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("every JDK has elliptic curves", e);
        }
    }

    private static byte[] ascii(String text) {
        return text.getBytes(StandardCharsets.US_ASCII);
    }

    /// Tag, length, value.
    private static byte[] der(int tag, byte[]... parts) {
        var value = new ByteArrayOutputStream();
        for (var part : parts) value.writeBytes(part);
        var whole = new ByteArrayOutputStream();
        whole.write(tag);
        int length = value.size();
        if (length >= 128) whole.write(length < 256 ? 0x81 : 0x82);
        if (length >= 256) whole.write(length >> 8);
        whole.write(length);
        whole.writeBytes(value.toByteArray());
        return whole.toByteArray();
    }
}
