package dev.cairn.link;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;

import dev.cairn.util.DirectBuffers;
import io.netty.buffer.Unpooled;
import io.netty.channel.embedded.EmbeddedChannel;
import io.netty.handler.ssl.SslContextBuilder;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import javax.net.ssl.SSLContext;
import org.junit.jupiter.api.Test;

/// What the log says about a connection that ends during the TLS handshake.
class WireTest {
    /// Nodes of version 0.2 have the JDK's TLS, and give up like this when a slot is paused or busy.
    @Test
    void a_client_that_gives_up_is_not_blamed_for_its_tls() throws Exception {
        var client = SSLContext.getDefault().createSSLEngine();
        client.setUseClientMode(true);
        var sent = ByteBuffer.allocate(64 << 10);
        client.wrap(ByteBuffer.allocate(0), sent);
        client.closeOutbound();
        while (!client.isOutboundDone()) {
            client.wrap(ByteBuffer.allocate(0), sent);
        }
        assertThat(reasonAfter(sent.flip())).isEqualTo("it closed the connection before the greeting was over");
    }

    @Test
    void a_client_of_another_protocol_is_named_as_one() throws Exception {
        assertThat(reasonAfter(StandardCharsets.US_ASCII.encode("GET /metrics HTTP/1.1\r\n\r\n"))).startsWith("it does not speak TLS");
    }

    private static String reasonAfter(ByteBuffer received) throws Exception {
        var certificate = Certificate.make();
        var tls = SslContextBuilder.forServer(certificate.key(), certificate.certificate()).protocols(Wire.TLS).build();
        var server = new EmbeddedChannel(tls.newHandler(DirectBuffers.POOL));
        try {
            return Wire.reason(catchThrowable(() -> server.writeInbound(Unpooled.wrappedBuffer(received))));
        } finally {
            server.releaseOutbound();
            server.pipeline().close();
        }
    }
}
