package dev.cairn.quorum.slots;

import dev.cairn.link.Secret;
import dev.cairn.link.SlotTls;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLSession;
import org.apache.pekko.remote.artery.tcp.SSLEngineProvider;
import scala.Option;

/// Gives Pekko's remoting the [SlotTls] of the volume. The handshake checks both sides, so sessions need no further check.
final class ArteryTls implements SSLEngineProvider {
    private final SSLContext context;

    ArteryTls(Secret secret) {
        context = SlotTls.of(secret).context();
    }

    private SSLEngine engine(boolean client) {
        var engine = context.createSSLEngine();
        engine.setUseClientMode(client);
        engine.setEnabledProtocols(new String[] {SlotTls.PROTOCOL});
        engine.setNeedClientAuth(!client);
        return engine;
    }

    @Override
    public SSLEngine createServerSSLEngine(String host, int port) {
        return engine(false);
    }

    @Override
    public SSLEngine createClientSSLEngine(String host, int port) {
        return engine(true);
    }

    @Override
    public Option<Throwable> verifyClientSession(String host, SSLSession session) {
        return Option.empty();
    }

    @Override
    public Option<Throwable> verifyServerSession(String host, SSLSession session) {
        return Option.empty();
    }
}
