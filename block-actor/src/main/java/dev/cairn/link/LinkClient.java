package dev.cairn.link;

import dev.cairn.util.DirectBuffers;
import io.netty.bootstrap.Bootstrap;
import io.netty.channel.ChannelInitializer;
import io.netty.channel.ChannelOption;
import io.netty.channel.EventLoopGroup;
import io.netty.channel.socket.SocketChannel;
import io.netty.channel.socket.nio.NioSocketChannel;
import io.netty.handler.ssl.SslContext;
import io.netty.handler.ssl.SslContextBuilder;
import io.netty.handler.ssl.util.InsecureTrustManagerFactory;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import javax.net.ssl.SSLException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Keeps a link to one of several addresses: the first that lets this node in. When it ends, the next one is made, after
/// waits that grow.
public final class LinkClient implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(LinkClient.class);
    private static final Duration WAIT_MIN = Duration.ofMillis(50), WAIT_MAX = Duration.ofSeconds(2);

    private final LinkSettings settings;
    private volatile List<InetSocketAddress> addresses;
    private final SslContext tls;
    private final EventLoopGroup threads = Wire.threads(1, "cairn-link");
    private volatile CompletableFuture<Link> current = new CompletableFuture<>();
    private volatile String trouble = "it is being connected to";
    private volatile boolean closed, wasRefused;
    /// There is no link, and none is made until somebody wants one.
    private final AtomicBoolean dormant = new AtomicBoolean();
    // On the one thread only.
    private OptionalLong answeredCount = OptionalLong.empty();
    private Link unused;
    private final List<Consumer<Link>> wanting = new ArrayList<>();
    private final Map<InetSocketAddress, String> logged = new HashMap<>();
    private int next;
    private long waitMillis = WAIT_MIN.toMillis();
    private LinkRefusedException refused;

    private LinkClient(LinkSettings settings, List<InetSocketAddress> addresses) {
        this.settings = settings;
        this.addresses = List.copyOf(addresses);
        if (addresses.isEmpty()) throw new IllegalArgumentException("no address");
        try {
            // Who it is has to be shown by the secret: see Secret.
            tls = SslContextBuilder.forClient().trustManager(InsecureTrustManagerFactory.INSTANCE).endpointIdentificationAlgorithm(null)
                    .protocols(Wire.TLS).ciphers(Wire.CIPHERS).build();
        } catch (SSLException e) {
            throw new IllegalStateException("every JDK has " + Wire.TLS, e);
        }
    }

    /// Begins to connect; see [#link].
    public static LinkClient start(LinkSettings settings, List<InetSocketAddress> addresses) {
        var client = new LinkClient(settings, addresses);
        client.threads.execute(client::connect);
        return client;
    }

    /// Connects only when somebody asks for the [#link].
    public static LinkClient onDemand(LinkSettings settings, List<InetSocketAddress> addresses) {
        var client = new LinkClient(settings, addresses);
        client.dormant.set(true);
        return client;
    }

    /// The link that there is, or the next one. Fails with a [LinkRefusedException] when no address lets this node in; it goes on
    /// trying all the same, for whoever asks again. One that cannot be reached is waited for without end: [#trouble] says why.
    public CompletionStage<Link> link() {
        var link = current;
        if (dormant.get() && !closed && dormant.compareAndSet(true, false)) threads.execute(this::connect);
        return link;
    }

    /// Closes a link that has carried no question since the last call, and so ends its heartbeats. [#link] makes the next one.
    /// Not for a link on which this node has introduced itself, because its close says that the process has ended.
    public void closeIfUnused() {
        threads.execute(() -> linkNow().ifPresent(link -> {
            var before = answeredCount;
            answeredCount = link.answeredCount();
            if (before.isEmpty() || !before.equals(answeredCount)) return;
            answeredCount = OptionalLong.empty();
            unused = link;
            // In this order, whoever gets the next link's future also has that link made.
            dormant.set(true);
            current = new CompletableFuture<>();
            link.close();
        }));
    }

    public Optional<Link> linkNow() {
        return Optional.of(current).filter(link -> link.state() == Future.State.SUCCESS).map(CompletableFuture::join);
    }

    /// Gives `then` the link that there is and each one that follows. On the thread that also serves the link: it must not block.
    public void eachLink(Consumer<Link> then) {
        threads.execute(() -> {
            wanting.add(then);
            linkNow().ifPresent(then);
        });
    }

    /// Makes the next link to one of these. The one that there is stays.
    public void use(List<InetSocketAddress> others) {
        if (others.isEmpty()) throw new IllegalArgumentException("no address");
        threads.execute(() -> {
            addresses = List.copyOf(others);
            next = 0;
        });
    }

    /// What is in the way of a link; empty when there is one.
    public Optional<String> trouble() {
        return Optional.ofNullable(trouble);
    }

    /// Whether an address has refused this node in the latest round, and none has let it in.
    public boolean isRefused() {
        return wasRefused;
    }

    /// For messages.
    String addresses() {
        return addresses.stream().map(Wire::text).collect(Collectors.joining(", "));
    }

    private void connect() {
        if (closed) return;
        var address = addresses.get(next);
        next = (next + 1) % addresses.size();
        var met = new CompletableFuture<Link>();
        // Resolved anew each time: a name may come to mean another machine.
        var fresh = new InetSocketAddress(address.getHostString(), address.getPort());
        new Bootstrap().group(threads).channel(NioSocketChannel.class).option(ChannelOption.ALLOCATOR, DirectBuffers.POOL)
                .option(ChannelOption.WRITE_BUFFER_WATER_MARK, Wire.UNSENT_MAX)
                .option(ChannelOption.CONNECT_TIMEOUT_MILLIS, (int) settings.silence().toMillis())
                .handler(new ChannelInitializer<SocketChannel>() {
                    @Override
                    protected void initChannel(SocketChannel channel) {
                        Wire.prepare(channel, tls.newHandler(channel.alloc()), Secret.Side.CLIENT, settings, null, met);
                    }
                }).connect(fresh).addListener(connected -> {
                    if (!connected.isSuccess()) met.completeExceptionally(new LinkException(Wire.reason(connected.cause())));
                });
        met.whenComplete((link, error) -> {
            if (error == null) met(link, address);
            else failed(address, error);
        });
    }

    private void met(Link link, InetSocketAddress address) {
        if (closed) {
            link.close();
            return;
        }
        LOG.info("link to {}", Wire.text(address));
        logged.clear();
        trouble = null;
        refused = null;
        wasRefused = false;
        waitMillis = WAIT_MIN.toMillis();
        var made = current;
        link.ended().thenAccept(why -> {
            if (link != unused) ended(address, why);
        });
        made.complete(link);
        wanting.forEach(then -> then.accept(link));
    }

    // Before those are told who wait for replies: they ask for the next link at once.
    private void ended(InetSocketAddress address, String why) {
        if (closed) return;
        trouble = "the link to %s has ended: %s".formatted(Wire.text(address), why);
        LOG.warn("{}; connecting again", trouble);
        current = new CompletableFuture<>();
        // Not at once: a node that ends each link as soon as it has one would be asked without a pause.
        threads.schedule(this::connect, WAIT_MIN.toMillis(), TimeUnit.MILLISECONDS);
    }

    private void failed(InetSocketAddress address, Throwable error) {
        var why = "no link to %s: %s".formatted(Wire.text(address), error.getMessage());
        // The same trouble again is no news.
        if (!why.equals(logged.put(address, why))) LOG.warn(why);
        if (error instanceof LinkRefusedException) refused = new LinkRefusedException(why);
        // A refusal says more than a dead address, so it stays the trouble until a whole round has had none.
        if (refused != null) trouble = refused.getMessage();
        else if (next == 0 || !wasRefused) trouble = why;
        if (next != 0) {
            connect();
            return;
        }
        // All have been tried.
        wasRefused = refused != null;
        if (refused != null) {
            var waiting = current;
            current = new CompletableFuture<>();
            waiting.completeExceptionally(refused);
            refused = null;
        }
        threads.schedule(this::connect, waitMillis, TimeUnit.MILLISECONDS);
        // A restarted node is back within seconds, and writers then wait for its disks. A refusal costs a handshake, and lasts.
        waitMillis = Math.min(waitMillis + (wasRefused ? waitMillis : waitMillis / 16), WAIT_MAX.toMillis());
    }

    @Override
    public void close() {
        closed = true;
        trouble = "this node has closed it";
        var last = current;
        last.completeExceptionally(new LinkException(trouble));
        if (!last.isCompletedExceptionally()) last.join().close();
        threads.shutdownGracefully(0, 1, TimeUnit.SECONDS).awaitUninterruptibly();
    }
}
