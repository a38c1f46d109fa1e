package dev.cairn.link;

import java.io.IOException;
import java.net.Socket;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.MessageDigest;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import javax.net.ssl.KeyManager;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.TrustManager;
import javax.net.ssl.X509ExtendedTrustManager;

/// Mutual TLS from the volume's secret, for the ports whose protocols have no room for a [Greeting]: Pekko's and Ratis'.
///
/// Each side makes a fresh key pair. The serial number of its certificate is an HMAC of the public key under the secret, and the
/// handshake proves that the side owns this key. Host names and dates play no part, so nothing needs to be configured or renewed.
public record SlotTls(KeyManager keys, TrustManager trust) {
    public static final String PROTOCOL = "TLSv1.3";

    public static SlotTls of(Secret secret) {
        var own = Certificate.make(secret::endorse);
        try {
            // The store never leaves memory. PKCS12 would spend thousands of hash rounds on the empty password.
            var store = KeyStore.getInstance("JKS");
            store.load(null, null);
            store.setKeyEntry("slot", own.key(), new char[0], new X509Certificate[] {own.certificate()});
            var keys = KeyManagerFactory.getInstance("SunX509");
            keys.init(store, new char[0]);
            return new SlotTls(keys.getKeyManagers()[0], new Trust(secret));
        } catch (GeneralSecurityException | IOException e) {
            throw new IllegalStateException("this JDK cannot keep a TLS key", e);
        }
    }

    public SSLContext context() {
        try {
            var context = SSLContext.getInstance(PROTOCOL);
            context.init(new KeyManager[] {keys}, new TrustManager[] {trust}, null);
            return context;
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("this JDK has no " + PROTOCOL, e);
        }
    }

    /// The JDK would add a host name check to a trust manager that is not "extended".
    private static final class Trust extends X509ExtendedTrustManager {
        private final Secret secret;

        Trust(Secret secret) {
            this.secret = secret;
        }

        private void check(X509Certificate[] chain) throws CertificateException {
            if (chain.length != 1 || !MessageDigest.isEqual(secret.endorse(chain[0].getPublicKey()).toByteArray(),
                    chain[0].getSerialNumber().toByteArray())) {
                throw new CertificateException("the other side does not have the volume's secret");
            }
        }

        @Override
        public void checkClientTrusted(X509Certificate[] chain, String type) throws CertificateException {
            check(chain);
        }

        @Override
        public void checkClientTrusted(X509Certificate[] chain, String type, Socket socket) throws CertificateException {
            check(chain);
        }

        @Override
        public void checkClientTrusted(X509Certificate[] chain, String type, SSLEngine engine) throws CertificateException {
            check(chain);
        }

        @Override
        public void checkServerTrusted(X509Certificate[] chain, String type) throws CertificateException {
            check(chain);
        }

        @Override
        public void checkServerTrusted(X509Certificate[] chain, String type, Socket socket) throws CertificateException {
            check(chain);
        }

        @Override
        public void checkServerTrusted(X509Certificate[] chain, String type, SSLEngine engine) throws CertificateException {
            check(chain);
        }

        @Override
        public X509Certificate[] getAcceptedIssuers() {
            return new X509Certificate[0];
        }
    }
}
