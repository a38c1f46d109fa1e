package dev.cairn.link;

import com.google.protobuf.InvalidProtocolBufferException;
import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceGate;
import dev.cairn.block.DeviceUser;
import dev.cairn.block.Extent;
import dev.cairn.block.FencedException;
import dev.cairn.block.ShutOutException;
import dev.cairn.proto.DeviceFailure;
import dev.cairn.proto.DeviceLabel;
import dev.cairn.proto.DeviceReply;
import dev.cairn.proto.DeviceRequest;
import dev.cairn.proto.DeviceSession;
import dev.cairn.proto.FindMount;
import dev.cairn.proto.VerifyWrites;
import io.netty.buffer.ByteBuf;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.security.SecureRandom;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;

/// Serves this node's devices to mounts of other nodes, who have them as a [RemoteDevice]. Every call goes through the device's
/// [DeviceGate] like those of a mount on this node, so fences hold for all.
public final class DeviceService implements LinkService {
    /// Of the service on a link.
    public static final int NUMBER = 1;

    /// Says whether the server knows the mount. A gate forgets its fences when its node starts anew; this is what keeps a mount out
    /// that was fenced before. The answer waits until an unsettled session at another node is fenced.
    @FunctionalInterface
    public interface Admission {
        CompletionStage<Boolean> admits(FindMount mount);
    }

    private final Map<DeviceLabel.Role, DeviceGate> devices;
    private final Admission admission;
    private final Executor io;
    private final long incarnation;
    private final Optional<DeviceSession> shared;
    private final LinkBudget budget;
    private final long labelBytes;
    private final Map<Long, Session> sessions = new ConcurrentHashMap<>();      // by opener

    /// @param shared names this node, if all slots have these devices. They bypass their page caches, so no write is lost with a node
    /// @param labelBytes at the start of each device are not served: they have the secret, which may be newer than the link's
    /// @param io     threads that may block on the devices: they bound how much goes on at once
    public DeviceService(DeviceGate metadata, DeviceGate data, Optional<DeviceSession> shared, Admission admission, Executor io,
            LinkBudget budget, long labelBytes) {
        this.labelBytes = labelBytes;
        incarnation = shared.isPresent() ? UnflushedWrites.SHARED : new SecureRandom().nextLong();
        this.shared = shared;
        this.budget = budget;
        devices = Map.of(DeviceLabel.Role.METADATA, metadata, DeviceLabel.Role.DATA, data);
        this.admission = admission;
        this.io = io;
    }

    /// One open device over one link. It is over when the link is, or when the opener comes over another one; then no call
    /// begins any more.
    private static final class Session {
        final Link link;
        final BlockDevice device;
        private int calls = 1;           // the first is its opening
        private boolean over;
        private final CompletableFuture<Void> ended = new CompletableFuture<>();

        Session(Link link, BlockDevice device) {
            this.link = link;
            this.device = device;
        }

        synchronized boolean enter() {
            if (!over) calls++;
            return !over;
        }

        synchronized boolean hasOneCall() {
            return calls == 1;
        }

        /// Looked at again before anything is changed: a mount of an older version goes on over another node without fencing this one.
        synchronized boolean current() {
            return !over && link.certain();
        }

        void leave() {
            boolean last;
            synchronized (this) {
                last = --calls == 0 && over;
            }
            if (last) ended.complete(null);
        }

        /// Done when the last call has ended.
        CompletableFuture<Void> end() {
            boolean idle;
            synchronized (this) {
                over = true;
                idle = calls == 0;
            }
            if (idle) ended.complete(null);
            return ended;
        }
    }

    @Override
    public void serve(LinkRequest request) throws InvalidProtocolBufferException {
        var asked = request.message(DeviceRequest.parser());
        if (asked.hasOpen()) {
            open(request, asked);
            return;
        }
        var session = sessions.get(asked.getOpener());
        if (session == null || session.link != request.link() || !session.enter()) {
            request.reply(failed(DeviceFailure.Kind.NOT_OPEN, "the device is not open on this link"));
            return;
        }
        long bytes = request.frame().bulkBytes()
                + (long) (asked.hasVerify() ? Frame.BULK_MAX : Math.clamp(asked.getRead().getBytes(), 0, Frame.BULK_MAX));
        if (!budget.take(bytes, session.hasOneCall())) {
            session.leave();
            // A mount of an older version opens the device again, which waits for its other calls.
            var busy = failed(DeviceFailure.Kind.NOT_OPEN, "the node is busy").toBuilder();
            busy.getFailureBuilder().setBusy(true);
            request.reply(busy.build());
            return;
        }
        var body = request.frame().body().retain();
        try {
            io.execute(() -> request.link().send(() -> {
                try {
                    return carryOut(session, asked, request);
                } finally {
                    body.release();
                    session.leave();
                }
            }, () -> budget.give(bytes)));
        } catch (RuntimeException rejected) {        // the node ends
            budget.give(bytes);
            body.release();
            session.leave();
            throw rejected;
        }
    }

    /// History that goes wrong without the wait: a write hangs at the device; the link is cut; the mount writes again over the next
    /// link, and then something newer to the same block; the device goes on, and the first write comes last.
    private void open(LinkRequest request, DeviceRequest asked) {
        var open = asked.getOpen();
        var gate = devices.get(open.getDevice());
        if (gate == null) {
            request.fail("this node has no device " + open.getDeviceValue());
            return;
        }
        var caller = new DeviceUser(open.getRid(), open.getEpoch());
        // The same for each open over one link: the mount may miss the answer to a second one.
        long id = request.link().id() ^ asked.getOpener();
        var session = new Session(request.link(), shared.isPresent() ? gate.open(caller, id) : gate.open(caller));
        var opened = reply(session.device);
        var mount = FindMount.newBuilder().setRid(caller.rid());
        shared.ifPresent(self -> {
            opened.setSession(self.toBuilder().setId(id));
            if (open.hasUnsettled() && open.getUnsettled().getNodeIncarnation() != self.getNodeIncarnation()) {
                mount.setUnsettled(open.getUnsettled());
            }
        });
        var before = sessions.put(asked.getOpener(), session);
        request.link().ended().thenCompose(_ -> session.end()).thenRun(() -> sessions.remove(asked.getOpener(), session));
        (before == null ? CompletableFuture.<Void>completedFuture(null) : before.end()).thenCompose(_ -> admission.admits(mount.build()))
                .whenComplete((admitted, error) -> {
                    session.leave();
                    if (error != null) request.reply(failed(DeviceFailure.Kind.NOT_OPEN, "the mount is not let in yet: " + error.getMessage()));
                    else if (admitted) request.reply(opened.build());
                    else request.reply(failed(DeviceFailure.Kind.FENCED, "%s: the server does not know mount %016x (epoch %d)"
                                .formatted(gate.name(), caller.rid(), caller.epoch())));
                });
    }

    private ByteBuf carryOut(Session session, DeviceRequest asked, LinkRequest request) {
        var device = session.device;
        try {
            if ((asked.hasWrite() || asked.hasDiscard()) && !session.current())
                return request.frame(failed(DeviceFailure.Kind.NOT_OPEN, "the link is lost, or may be"), 0);
            if (firstByte(asked, device) < labelBytes) throw new DeviceException(device.name() + ": the label area is not served");
            switch (asked.getBodyCase()) {
                case READ -> {
                    return read(device, asked, request);
                }
                case VERIFY -> {
                    return request.frame(reply(device).setIntact(isIntact(device, asked.getVerify())).build(), 0);
                }
                case WRITE -> device.write(asked.getWrite().getByteOffset(), MemorySegment.ofBuffer(request.frame().bulk()));
                case FLUSH -> device.flush();
                case START_WRITE_BACK -> device.startWriteBack();
                case DISCARD -> device.discard(new Extent(asked.getDiscard().getStart(), asked.getDiscard().getCount()));
                case OPEN, BODY_NOT_SET -> throw new IllegalArgumentException("no request to a device");
            }
            return request.frame(reply(device).build(), 0);
        } catch (FencedException e) {
            return request.frame(failed(DeviceFailure.Kind.FENCED, e.getMessage()), 0);
        } catch (ShutOutException e) {
            // The mount goes on over a node that is not shut out.
            request.link().close();
            return request.frame(failed(DeviceFailure.Kind.DEVICE, e.getMessage()), 0);
        } catch (DeviceException | RuntimeException e) {
            return request.frame(failed(DeviceFailure.Kind.DEVICE, e instanceof DeviceException ? e.getMessage() : device.name() + ": " + e), 0);
        }
    }

    private static long firstByte(DeviceRequest asked, BlockDevice device) {
        return switch (asked.getBodyCase()) {
            case READ -> asked.getRead().getByteOffset();
            case WRITE -> asked.getWrite().getByteOffset();
            case DISCARD -> Math.multiplyExact(asked.getDiscard().getStart(), device.blockBytes());
            case VERIFY -> asked.getVerify().getRangesList().stream().mapToLong(range -> range.getByteOffset()).min().orElse(Long.MAX_VALUE);
            case FLUSH, START_WRITE_BACK, OPEN, BODY_NOT_SET -> Long.MAX_VALUE;
        };
    }

    /// The device writes into the frame that is sent.
    private ByteBuf read(BlockDevice device, DeviceRequest asked, LinkRequest request) throws DeviceException {
        int bytes = asked.getRead().getBytes();
        if (bytes < 0 || bytes > Frame.BULK_MAX) throw new IllegalArgumentException("read of " + bytes + " bytes at once");
        var frame = request.frame(reply(device).build(), bytes);
        try {
            device.read(asked.getRead().getByteOffset(), MemorySegment.ofBuffer(frame.nioBuffer(frame.writerIndex(), bytes)));
            return frame.writerIndex(frame.writerIndex() + bytes);
        } catch (DeviceException | RuntimeException e) {
            frame.release();
            throw e;
        }
    }

    /// Reads past the page cache, which keeps showing pages whose write-back has failed.
    private static boolean isIntact(BlockDevice device, VerifyWrites asked) throws DeviceException {
        int block = device.blockBytes();
        try (var arena = Arena.ofConfined()) {
            var buffer = arena.allocate(Frame.BULK_MAX + 2L * block, block);
            for (var range : asked.getRangesList()) {
                long offset = range.getByteOffset();
                long lead = Math.floorMod(offset, block);
                device.readUncached(offset - lead, buffer.asSlice(0, Math.ceilDiv(lead + range.getBytes(), block) * block));
                if (!UnflushedWrites.range(offset, buffer.asSlice(lead, range.getBytes())).equals(range)) return false;
            }
        }
        return true;
    }

    private DeviceReply.Builder reply(BlockDevice device) {
        return DeviceReply.newBuilder().setIncarnation(incarnation).setBlocks(device.blocks());
    }

    private DeviceReply failed(DeviceFailure.Kind kind, String why) {
        return DeviceReply.newBuilder().setIncarnation(incarnation).setFailure(DeviceFailure.newBuilder().setKind(kind).setWhy(why)).build();
    }
}
