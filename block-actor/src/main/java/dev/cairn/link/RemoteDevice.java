package dev.cairn.link;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.DeviceUser;
import dev.cairn.block.Extent;
import dev.cairn.block.FencedException;
import dev.cairn.block.UnreachableException;
import dev.cairn.block.WritesLostException;
import dev.cairn.proto.DeviceFailure;
import dev.cairn.proto.DeviceLabel;
import dev.cairn.proto.DeviceReply;
import dev.cairn.proto.DeviceRequest;
import dev.cairn.proto.FlushDevice;
import dev.cairn.proto.OpenDevice;
import dev.cairn.proto.ReadBytes;
import dev.cairn.proto.VerifyWrites;
import dev.cairn.proto.WriteBytes;
import java.lang.foreign.MemorySegment;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.concurrent.locks.ReentrantReadWriteLock;

/// A device of another node, for one mount: carries each call of this node's actor to that node's. The actor bounds what is on its way.
/// When the link is lost, a call goes on over the next one: everything may be done
/// twice. It waits for a link only so long, and for the device without end, as at a local one.
public final class RemoteDevice implements BlockDevice {
    private static final long BUSY_NANOS_MIN = 2_000_000, BUSY_NANOS_MAX = 200_000_000;
    private static final int VERIFIED_AT_ONCE = 256;

    /// The device as it is open over one link.
    private static final class Session {
        final Link link;
        final DeviceReply opened;
        /// Writes and discards that the node may still carry out.
        final AtomicInteger unanswered;
        volatile boolean closed;

        Session(Link link, DeviceReply opened, AtomicInteger unanswered) {
            this.unanswered = unanswered;
            this.link = link;
            this.opened = opened;
        }

        boolean isOpenOn(Link other) {
            return link == other && !closed;
        }
    }

    private final LinkClient client;
    private final Role role;
    private final ByteString uuid;
    private final DeviceUser caller;
    private final Duration patience;
    private final long opener = new SecureRandom().nextLong();
    private final UnflushedWrites unflushed = new UnflushedWrites();
    /// Writes share it. A verification takes it alone, so that no write changes the bytes that it compares.
    private final ReentrantReadWriteLock verifying = new ReentrantReadWriteLock();
    /// Fails every later flush, because nothing tells whose writes are gone.
    private volatile String lost;
    private volatile Session session;
    private volatile long blocks;

    /// Opens nothing yet.
    ///
    /// @param client   to the node that has the device, with or without a link just now
    /// @param patience how long a call waits for a link before it fails
    public RemoteDevice(LinkClient client, Role role, DeviceUser caller, Duration patience) {
        this(client, role, ByteString.EMPTY, caller, patience);
    }

    /// @param uuid of an owned device: see [RemoteDisk]
    RemoteDevice(LinkClient client, Role role, ByteString uuid, DeviceUser caller, Duration patience) {
        this.uuid = uuid;
        this.client = client;
        this.role = role;
        this.caller = caller;
        this.patience = patience;
    }

    @Override
    public String name() {
        return "%s device of %s".formatted(role.word(), client.addresses());
    }

    @Override
    public long roundTripNanos() {
        var open = session;
        return open == null ? 0 : open.link.roundTripNanos();
    }

    @Override
    public boolean isRemote() {
        return true;
    }

    @Override
    public int blockBytes() {
        return role.blockBytes();
    }

    /// {@inheritDoc} As the node has said last; 0 before the first call.
    @Override
    public long blocks() {
        return blocks;
    }

    @Override
    public void read(long byteOffset, MemorySegment into) throws DeviceException {
        read(byteOffset, into, false);
    }

    @Override
    public void readUncached(long byteOffset, MemorySegment into) throws DeviceException {
        read(byteOffset, into, true);
    }

    private void read(long byteOffset, MemorySegment into, boolean uncached) throws DeviceException {
        for (long at = 0; at < into.byteSize(); at += Frame.BULK_MAX) {
            var part = into.asSlice(at, Math.min(Frame.BULK_MAX, into.byteSize() - at));
            var read = ReadBytes.newBuilder().setByteOffset(byteOffset + at).setBytes((int) part.byteSize()).setUncached(uncached);
            call(DeviceRequest.newBuilder().setRead(read), MemorySegment.NULL, part);
        }
    }

    /// {@inheritDoc} It always waits, for the network.
    @Override
    public boolean readWithoutWaiting(long byteOffset, MemorySegment into) {
        return false;
    }

    @Override
    public void write(long byteOffset, MemorySegment from) throws DeviceException {
        verifying.readLock().lock();
        try {
            for (long at = 0; at < from.byteSize(); at += Frame.BULK_MAX) {
                var part = from.asSlice(at, Math.min(Frame.BULK_MAX, from.byteSize() - at));
                var write = DeviceRequest.newBuilder().setWrite(WriteBytes.newBuilder().setByteOffset(byteOffset + at));
                unflushed.acknowledged(call(write, part, MemorySegment.NULL).getIncarnation(), byteOffset + at, part);
            }
        } finally {
            verifying.readLock().unlock();
        }
    }

    @Override
    public void flush() throws DeviceException {
        long mark = unflushed.flushBegins();
        long incarnation = call(DeviceRequest.newBuilder().setFlush(FlushDevice.getDefaultInstance())).getIncarnation();
        if (!unflushed.vouches(incarnation, mark)) verify(incarnation, mark);
        unflushed.forget(mark);
        if (lost != null) throw new WritesLostException(name() + ": its node has restarted since the last flush, and " + lost);
    }

    /// Follows a flush: an earlier incarnation's writes that the device has now are durable.
    private void verify(long incarnation, long mark) throws DeviceException {
        verifying.writeLock().lock();
        try {
            var ranges = unflushed.inDoubt(incarnation, mark);
            for (int at = 0; at < ranges.size() && lost == null; at += VERIFIED_AT_ONCE) {
                var some = VerifyWrites.newBuilder().addAllRanges(ranges.subList(at, Math.min(ranges.size(), at + VERIFIED_AT_ONCE)));
                if (!call(DeviceRequest.newBuilder().setVerify(some)).getIntact()) lost = "earlier writes are not on the device";
            }
        } catch (FencedException | UnreachableException e) {
            throw e;
        } catch (DeviceException e) {
            lost = "earlier writes cannot be verified (" + e.getMessage() + ")";
        } finally {
            verifying.writeLock().unlock();
        }
    }

    /// {@inheritDoc} Each call is a round trip, so only its duration limits the size.
    @Override
    public long discardBytesAtOnce() {
        return Long.MAX_VALUE;
    }

    @Override
    public void discard(Extent extent) throws DeviceException {
        call(DeviceRequest.newBuilder().setDiscard(extent.toMessage()));
    }

    private DeviceReply call(DeviceRequest.Builder request) throws DeviceException {
        return call(request, MemorySegment.NULL, MemorySegment.NULL);
    }

    /// @param from is sent along
    /// @param into is filled with what comes back
    DeviceReply call(DeviceRequest.Builder request, MemorySegment from, MemorySegment into) throws DeviceException {
        var asked = request.setOpener(opener).build();
        // Counts from the first loss: until then it is the device that takes its time.
        long lostNanos = 0, busyNanos = BUSY_NANOS_MIN;
        int changes = asked.hasWrite() || asked.hasDiscard() ? 1 : 0;
        while (true) {
            var link = link(lostNanos == 0 ? patience.toNanos() : patience.toNanos() - (System.nanoTime() - lostNanos));
            try {
                var open = session;
                if (open == null || !open.isOpenOn(link)) open = open(link);
                var reply = open.opened;
                if (!reply.hasFailure()) {
                    open.unanswered.addAndGet(changes);
                    reply = exchange(link, asked, from, into);
                    open.unanswered.addAndGet(-changes);
                }
                if (reply.getFailure().getBusy()) {
                    LockSupport.parkNanos(ThreadLocalRandom.current().nextLong(busyNanos / 2, busyNanos));
                    busyNanos = Math.min(2 * busyNanos, BUSY_NANOS_MAX);
                    continue;
                }
                boolean overdue = lostNanos != 0 && System.nanoTime() - lostNanos > patience.toNanos();
                if (reply.getFailure().getKind() != DeviceFailure.Kind.NOT_OPEN || overdue) return checked(reply);
                open.closed = true;
            } catch (LinkException e) {
                if (!link.ended().toCompletableFuture().isDone()) throw new UnreachableException(name() + ": " + e.getMessage(), e);
            }
            if (lostNanos == 0) lostNanos = System.nanoTime();
        }
    }

    private Link link(long waitNanos) throws DeviceException {
        long deadline = System.nanoTime() + waitNanos;
        try {
            while (true) {
                try {
                    return client.link().toCompletableFuture().get(Math.max(0, deadline - System.nanoTime()), TimeUnit.NANOSECONDS);
                } catch (ExecutionException e) {
                    // A refusal may pass: the secret is being changed, or the operator is about to hand over the new one.
                    if (!(e.getCause() instanceof LinkRefusedException)) throw e;
                }
            }
        } catch (TimeoutException e) {
            throw new UnreachableException("%s: cannot be reached for %d s: %s".formatted(name(), patience.toSeconds(), client.trouble().orElse("the link comes and goes")), e);
        } catch (ExecutionException e) {
            throw new UnreachableException(name() + ": " + e.getCause().getMessage(), e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new UnreachableException(name() + ": interrupted while waiting for a link", e);
        }
    }

    /// @return with a failure in its reply when the node has not opened the device
    private synchronized Session open(Link link) throws LinkException {
        var before = session;
        if (before != null && before.isOpenOn(link)) return before;
        var open = OpenDevice.newBuilder().setRid(caller.rid()).setEpoch(caller.epoch()).setUuid(uuid)
                .setDevice(role == Role.METADATA ? DeviceLabel.Role.METADATA : DeviceLabel.Role.DATA);
        if (before != null && before.unanswered.get() > 0 && before.opened.hasSession()) open.setUnsettled(before.opened.getSession());
        var request = DeviceRequest.newBuilder().setOpener(opener).setOpen(open).build();
        // On one link, a call that began before this may be carried out after it.
        var unanswered = before != null && before.link == link ? before.unanswered : new AtomicInteger();
        var next = new Session(link, exchange(link, request, MemorySegment.NULL, MemorySegment.NULL), unanswered);
        if (!next.opened.hasFailure()) session = next;
        return next;
    }

    /// One attempt at [#call] that waits for nothing. Null unless the device is open. The result is empty if the call has to be repeated.
    CompletableFuture<Optional<DeviceReply>> attempt(DeviceRequest.Builder request, MemorySegment from, MemorySegment into) {
        var open = session;
        if (open == null || open.closed || open.link.hasEnded()) return null;
        return ask(open.link, request.setOpener(opener).build(), from).handle((frame, linkFailure) -> {
            try {
                var reply = linkFailure == null ? parse(frame, into) : null;
                return reply == null || reply.getFailure().getKind() == DeviceFailure.Kind.NOT_OPEN ? Optional.empty() : Optional.of(checked(reply));
            } catch (LinkException e) {
                throw new CompletionException(new UnreachableException(name() + ": " + e.getMessage(), e));
            } catch (DeviceException e) {
                throw new CompletionException(e);
            }
        });
    }

    private static CompletableFuture<Frame> ask(Link link, DeviceRequest asked, MemorySegment from) {
        return link.ask(DeviceService.NUMBER, asked, (int) from.byteSize(), out -> out.writeBytes(from.asByteBuffer()));
    }

    /// Not to be interrupted: the caller would use its memory and its blocks for something else while the request is on its way.
    private DeviceReply exchange(Link link, DeviceRequest asked, MemorySegment from, MemorySegment into) throws LinkException {
        try {
            return parse(ask(link, asked, from).join(), into);
        } catch (CompletionException e) {
            if (e.getCause() instanceof LinkException lost) throw lost;
            throw e;
        }
    }

    private static DeviceReply parse(Frame frame, MemorySegment into) throws LinkException {
        try {
            var reply = frame.message(DeviceReply.parser());
            if (!reply.hasFailure() && frame.bulkBytes() != into.byteSize()) throw new LinkException("%d bytes came instead of %d"
                    .formatted(frame.bulkBytes(), into.byteSize()));
            if (frame.bulkBytes() > 0) into.copyFrom(MemorySegment.ofBuffer(frame.bulk()));
            return reply;
        } catch (InvalidProtocolBufferException e) {
            throw new LinkException("the reply cannot be read: " + e.getMessage());
        } finally {
            frame.body().release();
        }
    }

    private DeviceReply checked(DeviceReply reply) throws DeviceException {
        if (reply.hasFailure()) {
            var why = client.addresses() + ": " + reply.getFailure().getWhy();
            throw switch (reply.getFailure().getKind()) {
                case FENCED -> new FencedException(why);
                case NOT_OPEN -> new UnreachableException(why, null);
                case DEVICE, UNRECOGNIZED -> new DeviceException(why);
            };
        }
        blocks = reply.getBlocks();
        return reply;
    }

    @Override
    public void close() {}

    @Override
    public String toString() {
        return "RemoteDevice[%s, %s]".formatted(name(), caller);
    }
}
