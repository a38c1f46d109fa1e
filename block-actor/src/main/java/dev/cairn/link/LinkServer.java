package dev.cairn.link;

import dev.cairn.util.DirectBuffers;
import io.netty.bootstrap.ServerBootstrap;
import io.netty.channel.Channel;
import io.netty.channel.ChannelInitializer;
import io.netty.channel.ChannelOption;
import io.netty.channel.EventLoopGroup;
import io.netty.channel.socket.SocketChannel;
import io.netty.channel.socket.nio.NioServerSocketChannel;
import io.netty.handler.ssl.SslContext;
import io.netty.handler.ssl.SslContextBuilder;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.HashSet;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.TimeUnit;
import javax.net.ssl.SSLException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Lets other nodes in that know the volume's secret.
public final class LinkServer implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(LinkServer.class);
    /// They encrypt and copy; what blocks runs elsewhere. Each starts with its first link.
    private static final int THREADS_MIN = 2, THREADS_MAX = 16;
    private static final Duration LOG_AGAIN = Duration.ofMinutes(10);
    static final int GREETINGS_MAX = 256;

    private final LinkSettings settings;
    /// What it shows of itself: made for the first guest, since most nodes have none while they start.
    private Identity identity;
    private final EventLoopGroup threads = Wire.threads(threadCount(Runtime.getRuntime().availableProcessors()), "cairn-link-server");
    private final Set<Link> links = ConcurrentHashMap.newKeySet();
    /// The connections that have not proved the secret yet, the oldest first.
    private final Queue<Channel> greeting = new ConcurrentLinkedQueue<>();
    private final Channel listening;
    private final Set<String> logged = new HashSet<>();
    private long loggedSinceNanos = System.nanoTime();

    private LinkServer(LinkSettings settings, InetSocketAddress address) throws IOException {
        this.settings = settings;
        var bound = new ServerBootstrap().group(threads).channel(NioServerSocketChannel.class).option(ChannelOption.SO_REUSEADDR, true)
                .childOption(ChannelOption.ALLOCATOR, DirectBuffers.POOL).childOption(ChannelOption.WRITE_BUFFER_WATER_MARK, Wire.UNSENT_MAX)
                .childHandler(new ChannelInitializer<SocketChannel>() {
                    @Override
                    protected void initChannel(SocketChannel channel) throws SSLException {
                        accept(channel, identity());
                    }
                }).bind(address).awaitUninterruptibly();
        if (!bound.isSuccess()) {
            threads.shutdownGracefully();
            throw new IOException("cannot listen for links at %s: %s".formatted(Wire.text(address), Wire.reason(bound.cause())), bound.cause());
        }
        listening = bound.channel();
    }

    /// The other half of the cores is for the disks, the mount and the links that this node makes.
    static int threadCount(int cores) {
        return Math.clamp(cores / 2, THREADS_MIN, THREADS_MAX);
    }

    private record Identity(Certificate certificate, SslContext tls) {}

    private synchronized Identity identity() throws SSLException {
        if (identity == null) {
            var certificate = Certificate.make();
            identity = new Identity(certificate, SslContextBuilder.forServer(certificate.key(), certificate.certificate()).protocols(Wire.TLS).ciphers(Wire.CIPHERS).build());
        }
        return identity;
    }

    /// @param address port 0: any that is free, see [#port]
    /// @throws IOException when the address cannot be listened at
    public static LinkServer start(LinkSettings settings, InetSocketAddress address) throws IOException {
        return new LinkServer(settings, address);
    }

    public int port() {
        return ((InetSocketAddress) listening.localAddress()).getPort();
    }

    private void accept(SocketChannel channel, Identity self) {
        var met = new CompletableFuture<Link>();
        Wire.prepare(channel, self.tls.newHandler(channel.alloc()), Secret.Side.SERVER, settings, self.certificate, met);
        var from = Wire.text(channel.remoteAddress());
        greeting.add(channel);
        // The oldest one goes, so that idle connections keep no node out.
        var oldest = greeting.size() > GREETINGS_MAX ? greeting.poll() : null;
        if (oldest != null) oldest.close();
        met.whenComplete((link, error) -> {
            greeting.remove(channel);
            if (error != null) {
                if (isNews(channel.remoteAddress(), error)) LOG.warn("no link for {}: {}", from, error.getMessage());
                return;
            }
            LOG.info("link from {}", from);
            links.add(link);
            link.ended().thenAccept(why -> {
                links.remove(link);
                LOG.info("the link from {} has ended: {}", from, why);
            });
        });
    }

    /// A node that is refused tries again every few seconds, perhaps for months.
    private synchronized boolean isNews(InetSocketAddress from, Throwable why) {
        if (System.nanoTime() - loggedSinceNanos > LOG_AGAIN.toNanos()) {
            logged.clear();
            loggedSinceNanos = System.nanoTime();
        }
        return logged.add((from == null ? "" : from.getHostString()) + " " + why.getMessage());
    }

    /// Ends all links, too.
    @Override
    public void close() {
        listening.close().awaitUninterruptibly();
        links.forEach(Link::close);
        threads.shutdownGracefully(0, 1, TimeUnit.SECONDS).awaitUninterruptibly();
    }
}
