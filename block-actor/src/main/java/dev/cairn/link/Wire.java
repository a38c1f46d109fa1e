package dev.cairn.link;

import dev.cairn.link.Secret.Side;
import dev.cairn.proto.Handshake;
import dev.cairn.proto.LinkHello;
import io.netty.buffer.Unpooled;
import io.netty.channel.AdaptiveRecvByteBufAllocator;
import io.netty.channel.Channel;
import io.netty.channel.ChannelFutureListener;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelOption;
import io.netty.channel.EventLoopGroup;
import io.netty.channel.MultiThreadIoEventLoopGroup;
import io.netty.channel.SimpleChannelInboundHandler;
import io.netty.channel.WriteBufferWaterMark;
import io.netty.channel.nio.NioIoHandler;
import io.netty.handler.codec.DecoderException;
import io.netty.handler.ssl.SslClosedEngineException;
import io.netty.handler.ssl.SslHandler;
import io.netty.handler.ssl.SslHandshakeCompletionEvent;
import io.netty.handler.timeout.IdleState;
import io.netty.handler.timeout.IdleStateEvent;
import io.netty.handler.timeout.IdleStateHandler;
import io.netty.util.NetUtil;
import io.netty.util.concurrent.DefaultThreadFactory;
import java.io.IOException;
import java.net.ConnectException;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.net.UnknownHostException;
import java.security.GeneralSecurityException;
import java.security.SecureRandom;
import java.security.cert.CertificateEncodingException;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLPeerUnverifiedException;
import javax.net.ssl.SSLProtocolException;

/// What both ends of a connection have in common: TLS, frames, heartbeats, and the greeting that makes a [Link] of it.
final class Wire {
    static final String TLS = "TLSv1.3";
    /// The first one needs the least time and is as good.
    static final List<String> CIPHERS = List.of("TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384");
    /// More than this is sent to nobody who does not take it. Three replicas of the largest window of writes fit in it.
    static final WriteBufferWaterMark UNSENT_MAX =
            new WriteBufferWaterMark(32 << 20, Math.clamp(Runtime.getRuntime().maxMemory() / 4, 64 << 20, 256 << 20));
    /// TLS takes a stream in pieces of this size. With Netty's 16 and 64 KiB, a MiB needs 64 buffers to leave and 16 reads to arrive.
    private static final int PIECE_BYTES = 256 << 10;
    private static final int RECEIVE_BYTES_MIN = 64, RECEIVE_BYTES_FIRST = 2048;
    private static final int GREETING_MAX = 4096;
    private static final int GREETING_SILENCES = 6;
    private static final String GONE = "it closed the connection before the greeting was over";

    private Wire() {}

    static EventLoopGroup threads(int count, String name) {
        return new MultiThreadIoEventLoopGroup(count, new DefaultThreadFactory(name, true), NioIoHandler.newFactory());
    }

    /// @param met completed with the link, or with the reason why there is none
    static void prepare(Channel channel, SslHandler tls, Side side, LinkSettings settings, Certificate own, CompletableFuture<Link> met) {
        channel.config().setOption(ChannelOption.TCP_NODELAY, true);
        tls.setWrapDataSize(PIECE_BYTES);
        // The other links of this thread get their turn after each MiB.
        channel.config().setRecvByteBufAllocator(new AdaptiveRecvByteBufAllocator(RECEIVE_BYTES_MIN, RECEIVE_BYTES_FIRST, PIECE_BYTES)
                .maxMessagesPerRead(Frame.BULK_MAX / PIECE_BYTES));
        long silence = settings.silence().toMillis();
        var frames = new FrameReader(GREETING_MAX);
        channel.pipeline().addLast(tls, new IdleStateHandler(silence, silence / 4, 0, TimeUnit.MILLISECONDS), frames,
                new Greeter(side, settings, own, tls, frames, met));
        // A peer that sends a byte now and then is never silent.
        var deadline = channel.eventLoop().schedule(() -> {
            if (met.completeExceptionally(new LinkException("it does not finish its greeting"))) channel.close();
        }, GREETING_SILENCES * silence, TimeUnit.MILLISECONDS);
        met.whenComplete((_, _) -> deadline.cancel(false));
    }

    static String text(SocketAddress address) {
        return address instanceof InetSocketAddress inet ? NetUtil.toSocketAddressString(inet.getHostString(), inet.getPort()) : String.valueOf(address);
    }

    static String reason(Throwable cause) {
        var why = cause instanceof DecoderException && cause.getCause() != null ? cause.getCause() : cause;
        // A client that does not wait any longer says so in plain text, which a server that has answered by now takes for a broken record. It has
        // itself forgotten by then who the server is.
        if (why instanceof SSLProtocolException && why.getCause() instanceof GeneralSecurityException || why instanceof SSLPeerUnverifiedException) return GONE;
        // BoringSSL names that broken record only in its message.
        if (why instanceof SSLException && String.valueOf(why.getMessage()).endsWith(":BAD_PACKET_LENGTH")) return GONE;
        if (why instanceof SslClosedEngineException) return "the connection is closed";
        if (why instanceof SSLException) return "it does not speak TLS as a Cairn node does (" + why.getMessage() + ")";
        if (why instanceof UnknownHostException) return "the name cannot be resolved";
        if (why instanceof ConnectException) return "nobody answers there (" + why.getMessage().replaceFirst(": .*", "") + ")";
        return why.getMessage() == null ? why.toString() : why.getMessage();
    }

    /// Carries out what [Greeting] decides, then makes room for the link.
    private static final class Greeter extends SimpleChannelInboundHandler<Frame> {
        private final Side side;
        private LinkSettings settings;
        private final Certificate own;
        private final SslHandler tls;
        private final FrameReader frames;
        private final CompletableFuture<Link> met;
        private Greeting greeting;
        private long clientKeyId;
        private boolean waits;

        Greeter(Side side, LinkSettings settings, Certificate own, SslHandler tls, FrameReader frames, CompletableFuture<Link> met) {
            super(false);
            this.side = side;
            this.settings = settings;
            this.own = own;
            this.tls = tls;
            this.frames = frames;
            this.met = met;
        }

        @Override
        public void userEventTriggered(ChannelHandlerContext context, Object event) throws Exception {
            if (event instanceof SslHandshakeCompletionEvent done && done.isSuccess()) {
                begin(settings);
                if (side == Side.CLIENT) say(context, greeting.hello(clientKeyId));
            } else if (event instanceof IdleStateEvent idle && idle.state() == IdleState.READER_IDLE) {
                fail(context, new LinkException("it does not answer"));
            }
        }

        private void begin(LinkSettings chosen) throws CertificateEncodingException, SSLPeerUnverifiedException {
            var nonce = new byte[32];
            new SecureRandom().nextBytes(nonce);
            settings = chosen;
            clientKeyId = chosen.keyring().clientKeyId();
            greeting = new Greeting(side, Greeting.PROTOCOL, chosen.fsid(), chosen.keyring().all(), certificate(), nonce);
        }

        private byte[] certificate() throws CertificateEncodingException, SSLPeerUnverifiedException {
            return side == Side.SERVER ? own.certificate().getEncoded() : tls.engine().getSession().getPeerCertificates()[0].getEncoded();
        }

        @Override
        protected void channelRead0(ChannelHandlerContext context, Frame frame) throws IOException, CertificateEncodingException {
            Handshake heard;
            try {
                if (frame.kind() != Frame.Kind.HANDSHAKE || waits) throw new LinkException("the peer sent data before it proved the secret");
                heard = frame.message(Handshake.parser());
            } finally {
                frame.body().release();
            }
            if (side == Side.CLIENT || heard.getHello().getClientKey() == 0) {
                hear(context, heard);
                return;
            }
            waits = true;
            settings.readers().whenKnown(heard.getHello().getClientKey()).whenCompleteAsync((_, _) -> {
                waits = false;
                try {
                    hear(context, heard);
                } catch (IOException | CertificateEncodingException | RuntimeException e) {
                    exceptionCaught(context, e);
                }
            }, context.executor());
        }

        private void hear(ChannelHandlerContext context, Handshake heard) throws IOException, CertificateEncodingException {
            Greeting.Step step;
            try {
                if (side == Side.SERVER && heard.hasHello()) choose(heard.getHello());
                step = greeting.on(heard);
            } catch (LinkRefusedException e) {
                step = greeting.refuse(e.getMessage());
            }
            step.send().ifPresent(answer -> say(context, answer));
            if (step.refused().isPresent()) fail(context, new LinkRefusedException(step.refused().get()));
            if (!step.met()) return;
            var link = new Link(context.channel(), settings, side, clientKeyId);
            frames.admit(settings.limits().isPresent() ? ReaderLimits.FRAME_BYTES_MAX : Frame.BODY_MAX, link::heard);
            context.pipeline().replace(this, "link", link.new Handler());
            settings.keyring().admit(link, greeting.proved(), settings.limits().isPresent() ? ReaderLimits.LINKS_MAX : Integer.MAX_VALUE);
            met.complete(link);
        }

        /// The settings carry both the secret that has to be proved and the services that it opens, so the two cannot be mixed.
        private void choose(LinkHello hello) throws IOException, CertificateEncodingException {
            var other = hello.getClientKey() != 0 && hello.getFsid() == settings.fsid() ? settings.readers().settings(hello.getClientKey())
                    : settings.invited().apply(hello.getFsid()).orElse(null);
            if (other != null) begin(other);
        }

        private static void say(ChannelHandlerContext context, Handshake what) {
            context.channel().writeAndFlush(Frame.make(context.alloc(), Frame.Kind.HANDSHAKE, 0, 0, what, 0));
        }

        private void fail(ChannelHandlerContext context, Exception why) {
            met.completeExceptionally(why);
            // What has been said last is to arrive.
            context.channel().writeAndFlush(Unpooled.EMPTY_BUFFER).addListener(ChannelFutureListener.CLOSE);
        }

        @Override
        public void channelInactive(ChannelHandlerContext context) {
            met.completeExceptionally(new LinkException(GONE));
        }

        @Override
        public void exceptionCaught(ChannelHandlerContext context, Throwable cause) {
            fail(context, new LinkException(reason(cause)));
        }
    }
}
