package dev.cairn.link;

import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.MessageLite;
import com.google.protobuf.Parser;
import com.google.protobuf.StringValue;
import io.netty.buffer.ByteBuf;
import io.netty.channel.Channel;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelOption;
import io.netty.channel.SimpleChannelInboundHandler;
import io.netty.channel.socket.nio.NioChannelOption;
import io.netty.handler.timeout.IdleState;
import io.netty.handler.timeout.IdleStateEvent;
import io.netty.handler.timeout.IdleStateHandler;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.security.SecureRandom;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Supplier;
import jdk.net.ExtendedSocketOptions;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// A connection to another node that has shown the volume's secret. Both sides may ask and tell; what one side sends arrives in
/// its order. It ends once and for all; [LinkClient] makes the next one. Safe for many threads.
public final class Link {
    private static final Logger LOG = LoggerFactory.getLogger(Link.class);

    /// Smaller messages need no budget: a lease is renewed whatever else goes on.
    private static final int SMALL_BYTES = 64 << 10;

    /// How a link has ended.
    public enum End {
        CLOSED_BY_PEER,
        /// By a TCP reset, or another error of the connection.
        BROKEN,
        /// By this side, mostly after silence.
        GIVEN_UP;

        /// Whether the other side's process has ended, or has closed the link. A reset proves nothing: firewalls send them, too.
        public boolean provesExit() {
            return this == CLOSED_BY_PEER;
        }
    }

    private record Question(CompletableFuture<Frame> reply, long sinceNanos) {}

    private final Channel channel;
    private final LinkSettings settings;
    private final String peer;
    private final InetAddress address;
    private final long id = new SecureRandom().nextLong();
    private final AtomicLong requests = new AtomicLong();
    private final Map<Long, Question> asked = new ConcurrentHashMap<>();
    private final CompletableFuture<String> ended = new CompletableFuture<>();
    private final Secret.Side side;
    private final long clientKeyId;
    private volatile End how = End.GIVEN_UP;
    private volatile boolean closing, quiet;
    private volatile long heardAt = System.nanoTime();
    private volatile long roundTripNanos;

    Link(Channel channel, LinkSettings settings, Secret.Side side, long clientKeyId) {
        this.clientKeyId = clientKeyId;
        this.side = side;
        this.channel = channel;
        this.settings = settings;
        this.peer = Wire.text(channel.remoteAddress());
        this.address = ((InetSocketAddress) channel.remoteAddress()).getAddress();
    }

    /// Random; the other side has another one.
    long id() {
        return id;
    }

    /// Of the client key that the link has proved; 0 for any other secret.
    public long clientKeyId() {
        return clientKeyId;
    }

    /// Address and port of the other side.
    public String peer() {
        return peer;
    }

    /// Of the other side.
    public InetAddress address() {
        return address;
    }

    /// How many questions this side has asked; empty while one has no reply.
    OptionalLong answeredCount() {
        return asked.isEmpty() ? OptionalLong.of(requests.get()) : OptionalLong.empty();
    }

    /// The time of the quickest reply, or 0 before the first. Recent times would include the queue that this figure sizes.
    long roundTripNanos() {
        return roundTripNanos;
    }

    public boolean hasEnded() {
        return ended.isDone();
    }

    /// Once it has ended.
    public End how() {
        return how;
    }

    /// Completed with the reason in words.
    public CompletionStage<String> ended() {
        return ended;
    }

    /// Asks a service of the other side. Fails with a [LinkException] when the link ends before the reply is there; then nobody
    /// knows whether the request has been carried out. It waits for as long as the link lives.
    public <T> CompletionStage<T> ask(int service, MessageLite message, Parser<T> reply) {
        return ask(service, message, 0, _ -> {}).thenApply(frame -> {
            try {
                return frame.message(reply);
            } catch (InvalidProtocolBufferException e) {
                throw new IllegalStateException(peer + " replied what is no reply", e);
            } finally {
                frame.body().release();
            }
        });
    }

    /// Tells a service of the other side something, and does not learn whether that arrives.
    public void tell(int service, MessageLite message) {
        send(frame(Frame.Kind.REQUEST, service, 0, message, 0));
    }

    /// As [#tell], but drops a large message when the budget has no room for it.
    public void offer(int service, MessageLite message, LinkBudget shared) {
        var budget = settings.limits().map(ReaderLimits::unsentLarge).orElse(shared);
        int bytes = message.getSerializedSize();
        if (bytes <= SMALL_BYTES) tell(service, message);
        else if (budget.take(bytes, true)) send(() -> frame(Frame.Kind.REQUEST, service, 0, message, 0), () -> budget.give(bytes));
    }

    /// Replaces heartbeats by TCP's keepalive; both sides have to. A kernel resets the connection of a process that ends with unread
    /// bytes. Without heartbeats there are none, so the other side sees an orderly close, which proves the end.
    public void quiet() {
        quiet = true;
        // Its timers would go on waking the link's thread.
        var pipeline = channel.pipeline();
        channel.eventLoop().execute(() -> Optional.ofNullable(pipeline.get(IdleStateHandler.class)).ifPresent(pipeline::remove));
        var config = channel.config();
        config.setOption(NioChannelOption.of(ExtendedSocketOptions.TCP_KEEPIDLE), 1);
        config.setOption(NioChannelOption.of(ExtendedSocketOptions.TCP_KEEPINTERVAL), 1);
        config.setOption(NioChannelOption.of(ExtendedSocketOptions.TCP_KEEPCOUNT), Math.clamp(settings.silence().toSeconds(), 1, 100));
        config.setOption(ChannelOption.SO_KEEPALIVE, true);
    }

    public void close() {
        closing = true;
        end("closed by this node");
    }

    /// Writes bulk data to the end of a frame.
    @FunctionalInterface
    interface Bulk {
        void writeTo(ByteBuf frame);
    }

    /// The reply's body belongs to who asked.
    CompletableFuture<Frame> ask(int service, MessageLite message, int bulkBytes, Bulk bulk) {
        if (ended.isDone()) return CompletableFuture.failedFuture(lost());
        long request = requests.incrementAndGet();
        var reply = new CompletableFuture<Frame>();
        asked.put(request, new Question(reply, System.nanoTime()));
        var frame = frame(Frame.Kind.REQUEST, service, request, message, bulkBytes);
        bulk.writeTo(frame);
        send(frame);
        // It may have ended before it was noted down.
        if (ended.isDone() && asked.remove(request) != null) reply.completeExceptionally(lost());
        return reply;
    }

    ByteBuf frame(Frame.Kind kind, int service, long request, MessageLite message, int bulkBytes) {
        return Frame.make(channel.alloc(), kind, service, request, message, bulkBytes);
    }

    /// @param freed runs when the frame has left this process, or never will
    void send(Supplier<ByteBuf> frame, Runnable freed) {
        // The channel's thread may have ended too, and would never tell the listener.
        if (ended.isDone()) {
            freed.run();
            frame.get().release();
            return;
        }
        var sent = channel.newPromise().addListener(done -> {
            freed.run();
            if (!done.isSuccess()) end(Wire.reason(done.cause()));
        });
        try {
            channel.writeAndFlush(frame.get(), sent);
        } catch (RuntimeException | OutOfMemoryError e) {
            sent.tryFailure(e);
        }
    }

    void send(ByteBuf frame) {
        if (settings.limits().isPresent()) {
            sendWithin(settings.limits().get().unsentSmall(), frame);
            return;
        }
        // What waits to be sent is bounded by those who wait for replies, but for what is only told.
        if (!channel.isWritable() && channel.isActive()) end("the peer has stopped reading");
        channel.writeAndFlush(frame, channel.voidPromise());
    }

    private void sendWithin(LinkBudget budget, ByteBuf frame) {
        long bytes = frame.readableBytes() + (long) ReaderLimits.FRAME_OVERHEAD_BYTES;
        if (budget.take(bytes, true)) {
            send(() -> frame, () -> budget.give(bytes));
        } else {
            frame.release();
            end("the peer has stopped reading");
        }
    }

    void fail(long request, String why) {
        if (request != 0) send(frame(Frame.Kind.FAILURE, 0, request, StringValue.of(why), 0));
    }

    private LinkException lost() {
        return new LinkException("the link to " + peer + " has ended: " + ended.join());
    }

    void end(String why) {
        if (!ended.complete(why)) return;
        // A node that has connected never closes of its own accord, but when it says so: a connection that its machine closes tells the
        // other side that the process has ended. What is left over is closed by the other side, or with the process.
        if (side == Secret.Side.SERVER || how == End.CLOSED_BY_PEER || closing) channel.close();
        for (var request : asked.keySet()) {
            var question = asked.remove(request);
            if (question != null) question.reply.completeExceptionally(lost());
        }
    }

    /// Whether the other side still has this link for certain. It gives it up after some silence, and goes on over another link, perhaps to
    /// another node. What it had sent before may arrive much later: this process was paused, or the network was cut.
    boolean certain() {
        return certainAt(System.nanoTime());
    }

    private boolean certainAt(long nowNanos) {
        return !ended.isDone() && nowNanos - heardAt < settings.silence().toNanos() / 2;
    }

    /// Bytes have arrived. A gap before them ends the link, however long their frame has taken as a whole.
    void heard() {
        long nowNanos = System.nanoTime();
        if (side == Secret.Side.SERVER && !quiet && !certainAt(nowNanos)) end("nothing has come for too long");
        heardAt = nowNanos;
    }

    private void received(Frame frame) {
        // This process may have been paused since the frame's bytes were read.
        heard();
        if (settings.limits().isPresent()
                && !settings.limits().get().frames().take(1 + frame.body().readableBytes() / ReaderLimits.FRAME_OVERHEAD_BYTES, heardAt))
            end("its client key sends too much");
        if (ended.isDone()) return;
        switch (frame.kind()) {
            case REQUEST -> {
                var service = settings.services().get(frame.service());
                if (service == null) {
                    fail(frame.request(), "this node has no service " + frame.service());
                    return;
                }
                try {
                    service.serve(new LinkRequest(this, frame));
                } catch (InvalidProtocolBufferException | RuntimeException e) {
                    // A reader could fill the log otherwise.
                    if (settings.limits().isPresent()) end("a request could not be served: " + e);
                    else LOG.warn("{}: a request to service {} could not be served", peer, frame.service(), e);
                    fail(frame.request(), "the request could not be served: " + e);
                }
            }
            case REPLY -> {
                var question = asked.remove(frame.request());
                if (question == null) return;
                long tookNanos = heardAt - question.sinceNanos;
                if (roundTripNanos == 0 || tookNanos < roundTripNanos) roundTripNanos = tookNanos;
                frame.body().retain();
                if (!question.reply.complete(frame)) frame.body().release();
            }
            case FAILURE -> {
                var question = asked.remove(frame.request());
                if (question != null) question.reply.completeExceptionally(new LinkException(peer + ": " + text(frame)));
            }
            case HEARTBEAT -> {}
            case HANDSHAKE -> end("it begins the handshake again");
        }
    }

    private static String text(Frame frame) {
        try {
            return frame.message(StringValue.parser()).getValue();
        } catch (InvalidProtocolBufferException e) {
            return "failed, and its reason cannot be read";
        }
    }

    /// The link's end in the channel.
    final class Handler extends SimpleChannelInboundHandler<Frame> {
        Handler() {
            super(false);
        }

        @Override
        protected void channelRead0(ChannelHandlerContext context, Frame frame) {
            try {
                received(frame);
            } finally {
                frame.body().release();
            }
        }

        @Override
        public void userEventTriggered(ChannelHandlerContext context, Object event) {
            if (!(event instanceof IdleStateEvent idle) || quiet || ended.isDone()) return;
            if (idle.state() == IdleState.WRITER_IDLE) send(frame(Frame.Kind.HEARTBEAT, 0, 0, null, 0));
            else end("nothing has come for %d ms".formatted(settings.silence().toMillis()));
        }

        @Override
        public void channelInactive(ChannelHandlerContext context) {
            if (!ended.isDone()) how = End.CLOSED_BY_PEER;
            end("closed by the other side");
        }

        @Override
        public void exceptionCaught(ChannelHandlerContext context, Throwable cause) {
            if (!ended.isDone()) how = End.BROKEN;
            end(Wire.reason(cause));
        }
    }

    @Override
    public String toString() {
        return "Link[" + peer + "]";
    }
}
