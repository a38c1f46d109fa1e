package dev.cairn.link;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceCall;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceGate;
import dev.cairn.block.DeviceOperation;
import dev.cairn.block.DeviceUser;
import dev.cairn.block.Disk;
import dev.cairn.block.DiskStamp;
import dev.cairn.block.Extent;
import dev.cairn.block.FarLabel;
import dev.cairn.block.FencedException;
import dev.cairn.block.IoPriority;
import dev.cairn.block.MetadataBlock;
import dev.cairn.block.ShutOutException;
import dev.cairn.block.UnreachableException;
import dev.cairn.proto.DeviceFailure;
import dev.cairn.proto.DeviceLabel;
import dev.cairn.proto.DeviceReply;
import dev.cairn.proto.DeviceRequest;
import dev.cairn.proto.DeviceSession;
import dev.cairn.proto.FindMount;
import dev.cairn.proto.OpenDevice;
import dev.cairn.proto.ReadBytes;
import dev.cairn.proto.VerifyWrites;
import io.netty.buffer.ByteBuf;
import java.lang.foreign.MemorySegment;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import java.util.function.Supplier;

/// Carries the calls of other nodes, which use a [RemoteDevice], to the actors of this node's devices. They are the same calls as those
/// of a mount on this node, so fences hold for all.
public final class DeviceService implements LinkService {
    /// Of the service on a link.
    public static final int NUMBER = 1;
    /// Each open is remembered until its link ends, so a reader needs a new link after so many.
    private static final int READER_OPENS_MAX = 1024;

    /// Says whether the server knows the mount. A device's actor forgets its fences when its node starts anew; this is what keeps a mount
    /// out that was fenced before. The answer waits until an unsettled session at another node is fenced.
    @FunctionalInterface
    public interface Admission {
        CompletionStage<Boolean> admits(FindMount mount);
    }

    /// Each device has a budget of its own, so one that stalls leaves memory for the others.
    private record Served(DeviceGate gate, LinkBudget budget, ReaderShare readers) {}

    /// One open device over one link. It is over when the link is, or when the opener comes over another one.
    ///
    /// @param id by which the session can be fenced; 0 where only this node has the device
    private record Session(Link link, OpenDevice open, Served served, DeviceUser user, long id, BlockDevice device, AtomicInteger calls) {}

    /// Null for a device that this node does not have.
    private final Function<OpenDevice, DeviceGate> gates;
    private final Supplier<LinkBudget> budgets;
    private final Map<DeviceGate, Served> devices = new ConcurrentHashMap<>();
    private final Admission admission;
    private final long incarnation;
    private final Optional<DeviceSession> shared;
    private final long labelBytes;
    private final boolean servesStamps;
    /// By opener.
    private final Map<Long, Session> sessions = new ConcurrentHashMap<>();
    private final LinkBudget readersMemory = LinkBudget.ofDirectMemory();
    private final Map<Link, AtomicInteger> readersOpens = new ConcurrentHashMap<>();

    /// @param shared     names this node, if all slots have these devices. They bypass their page caches, so no write is lost with a node
    /// @param labelBytes at the start of each device are not served: they have the secret, which may be newer than the link's
    public DeviceService(DeviceGate metadata, DeviceGate data, Optional<DeviceSession> shared, Admission admission,
            Supplier<LinkBudget> budgets, long labelBytes) {
        this(open -> open.getUuid().isEmpty()
                ? Map.of(DeviceLabel.Role.METADATA, metadata, DeviceLabel.Role.DATA, data).get(open.getDevice())
                : null, shared, admission, budgets, labelBytes, false);
    }

    /// Serves the devices that this node owns. Their gates refuse a fenced mount by its map version, so nobody is asked about it.
    ///
    /// @param gates by uuid; null for a device that this node does not have
    public static DeviceService ofOwned(Function<ByteString, DeviceGate> gates) {
        return ofDisks(gates, false);
    }

    /// As [#ofOwned], on a machine whose node is stopped. A check reads each [DiskStamp] there, and a repair writes it.
    public static DeviceService ofStopped(Function<ByteString, DeviceGate> gates) {
        return ofDisks(gates, true);
    }

    private static DeviceService ofDisks(Function<ByteString, DeviceGate> gates, boolean servesStamps) {
        return new DeviceService(open -> gates.apply(open.getUuid()), Optional.empty(), _ -> CompletableFuture.completedFuture(true),
                LinkBudget.ofDisks(Runtime.getRuntime().maxMemory()), Disk.FIRST_BYTE, servesStamps);
    }

    private DeviceService(Function<OpenDevice, DeviceGate> gates, Optional<DeviceSession> shared, Admission admission,
            Supplier<LinkBudget> budgets, long labelBytes, boolean servesStamps) {
        this.gates = gates;
        this.servesStamps = servesStamps;
        this.budgets = budgets;
        this.labelBytes = labelBytes;
        this.shared = shared;
        this.admission = admission;
        incarnation = shared.isPresent() ? UnflushedWrites.SHARED : new SecureRandom().nextLong();
    }

    @Override
    public void serve(LinkRequest request) throws InvalidProtocolBufferException {
        var asked = request.message(DeviceRequest.parser());
        long keyId = request.link().clientKeyId();
        if (keyId == 0) {
            serve(request, asked);
            return;
        }
        var refusal = ReaderFilter.refusal(asked, keyId);
        if (refusal.isPresent()) {
            request.reply(failed(DeviceFailure.Kind.DEVICE, refusal.get()).build());
        } else if (asked.hasOpen() && countOpen(request.link()) > READER_OPENS_MAX) {
            request.link().end("it has opened devices too often");
        } else {
            serve(request, confined(asked, keyId));
        }
    }

    private int countOpen(Link link) {
        int opens = readersOpens.computeIfAbsent(link, _ -> new AtomicInteger()).incrementAndGet();
        if (opens == 1) {
            link.ended().thenRun(() -> readersOpens.remove(link));
        }
        return opens;
    }

    /// A reader names only sessions and mounts of its own key, and none of its large reads overtakes small ones.
    private static DeviceRequest confined(DeviceRequest asked, long keyId) {
        var confined = asked.toBuilder().setOpener(ReaderFilter.rid(keyId, asked.getOpener()));
        if (asked.getOpen().getRid() != 0) {
            confined.getOpenBuilder().setRid(ReaderFilter.rid(keyId, asked.getOpen().getRid()));
        }
        if (asked.getPriority() == DeviceRequest.Priority.INTERACTIVE) {
            confined.setPriority(DeviceRequest.Priority.BY_SIZE);
        }
        return confined.build();
    }

    private void serve(LinkRequest request, DeviceRequest asked) {
        var session = sessions.get(asked.getOpener());
        if (asked.hasOpen()) {
            open(request, asked);
        } else if (session == null || session.link != request.link() || hasLostItsDisk(session)) {
            request.reply(failed(DeviceFailure.Kind.NOT_OPEN, "the device is not open on this link").build());
        } else {
            try {
                check(asked, request.frame().bulkBytes(), session.device);
                if (session.link.clientKeyId() != 0) {
                    checkForReader(asked.getRead(), request.frame().bulkBytes(), session);
                }
                ask(session, asked, request);
            } catch (DeviceException | IllegalArgumentException | ArithmeticException e) {
                request.reply(failed(session, e));
            }
        }
    }

    /// A disk that was removed and is added again keeps its uuid, but has a new gate. The former one refuses every call for ever.
    private boolean hasLostItsDisk(Session session) {
        return !session.open.getUuid().isEmpty() && !session.served.gate.equals(gates.apply(session.open));
    }

    /// History that goes wrong without the drain: a write hangs at the device; the link is cut; the mount writes again over the next
    /// link, and then something newer to the same block; the device goes on, and the first write comes last.
    private void open(LinkRequest request, DeviceRequest asked) {
        var open = asked.getOpen();
        var gate = gates.apply(open);
        if (gate == null) {
            request.fail("this node has no device " + (open.getUuid().isEmpty() ? open.getDeviceValue() : "with that uuid"));
            return;
        }
        var served = devices.computeIfAbsent(gate, _ -> new Served(gate, budgets.get(), new ReaderShare(readersMemory, System.nanoTime())));
        var user = new DeviceUser(open.getRid(), open.getEpoch());
        // The same for each open over one link: the mount may miss the answer to a second one.
        long id = shared.isPresent() ? request.link().id() ^ asked.getOpener() : 0;
        var session = new Session(request.link(), open, served, user, id, served.gate.open(user), new AtomicInteger());
        var opened = reply(session);
        var mount = FindMount.newBuilder().setRid(user.rid());
        shared.ifPresent(self -> {
            opened.setSession(self.toBuilder().setId(id));
            if (open.hasUnsettled() && open.getUnsettled().getNodeIncarnation() != self.getNodeIncarnation()) {
                mount.setUnsettled(open.getUnsettled());
            }
        });
        sessions.put(asked.getOpener(), session);
        request.link().ended().thenRun(() -> sessions.remove(asked.getOpener(), session));
        served.gate.drain(call -> call.user().equals(user) && call.operation().changes()).thenCompose(_ -> admission.admits(mount.build()))
                .whenComplete((admitted, error) -> {
                    var reply = error != null ? failed(DeviceFailure.Kind.NOT_OPEN, "the mount is not let in yet: " + error.getMessage())
                            : admitted ? opened
                            : failed(DeviceFailure.Kind.FENCED, "%s: the server does not know mount %016x (epoch %d)"
                                    .formatted(served.gate.name(), user.rid(), user.epoch()));
                    if (reply.hasFailure()) {
                        sessions.remove(asked.getOpener(), session);
                    }
                    request.reply(reply.build());
                });
    }

    private void check(DeviceRequest asked, long bulkBytes, BlockDevice device) throws DeviceException {
        var ranges = asked.getVerify().getRangesList();
        long firstByte = switch (asked.getBodyCase()) {
            case READ -> asked.getRead().getByteOffset();
            case WRITE -> asked.getWrite().getByteOffset();
            case DISCARD -> Math.multiplyExact(Extent.of(asked.getDiscard()).start(), device.blockBytes());
            case VERIFY -> ranges.stream().mapToLong(VerifyWrites.Range::getByteOffset).min().orElse(Long.MAX_VALUE);
            case FLUSH, START_WRITE_BACK -> Long.MAX_VALUE;
            case OPEN, BODY_NOT_SET -> throw new IllegalArgumentException("no request to a device");
        };
        // The first block has nothing of Cairn's, and a reader tells a bad block from a failed device by it.
        boolean probes = asked.hasRead() && firstByte == 0 && asked.getRead().getBytes() <= MetadataBlock.BYTES;
        boolean isStamp = servesStamps && DiskStamp.isNote(firstByte, asked.hasWrite() ? bulkBytes : asked.getRead().getBytes());
        if (firstByte < labelBytes && !probes && !isStamp) {
            throw new DeviceException(device.name() + ": the label area is not served");
        }
        if (isTooLarge(asked.getRead().getBytes()) || ranges.stream().anyMatch(range -> isTooLarge(range.getBytes()))) {
            throw new IllegalArgumentException("a request for more than " + Frame.BULK_MAX + " bytes at once");
        }
    }

    /// A read beyond the end would count as a failure of the device. An owned disk ends with its [FarLabel].
    private static void checkForReader(ReadBytes read, long bulkBytes, Session session) throws DeviceException {
        long deviceBytes = session.device.blocks() * session.device.blockBytes();
        long endByte = session.open.getUuid().isEmpty() ? deviceBytes : FarLabel.firstByteOf(deviceBytes);
        if (bulkBytes > 0 || read.getBytes() == 0 || read.getByteOffset() > endByte - read.getBytes()) {
            throw new DeviceException(session.device.name() + ": these bytes are not served to a read-only key");
        }
    }

    private static boolean isTooLarge(int bytes) {
        return bytes < 0 || bytes > Frame.BULK_MAX;
    }

    /// The device reads from the frame that has come, and writes into the frame that is sent.
    private void ask(Session session, DeviceRequest asked, LinkRequest request) {
        int readBytes = asked.getRead().getBytes();
        long bytes = request.frame().bulkBytes() + (long) (asked.hasVerify() ? Frame.BULK_MAX : readBytes);
        var budget = session.served.budget;
        long keyId = session.link.clientKeyId();
        var readers = session.served.readers;
        var ofReader = keyId == 0 ? null : new ReaderShare.Read(keyId, asked.getRead().getByteOffset(), bytes, System.nanoTime());
        Runnable giveBack = ofReader == null ? () -> budget.give(bytes) : () -> readers.give(ofReader);
        var verdict = ofReader != null ? readers.take(ofReader)
                : budget.take(bytes, session.calls.get() == 0) ? ReaderShare.Verdict.ADMIT : ReaderShare.Verdict.BUSY;
        if (verdict == ReaderShare.Verdict.KNOWN_BAD) {
            request.reply(failed(session, new DeviceException("%s: a read near byte %d has failed lately, and is not repeated yet"
                    .formatted(session.device.name(), asked.getRead().getByteOffset()))));
            return;
        }
        if (verdict == ReaderShare.Verdict.BUSY) {
            // A mount of an older version opens the device again, which waits for its other calls.
            var busy = failed(DeviceFailure.Kind.NOT_OPEN, "the node is busy");
            busy.getFailureBuilder().setBusy(true);
            request.reply(busy.build());
            return;
        }
        ByteBuf success;
        try {
            success = request.frame(reply(session).setIntact(asked.hasVerify()).setFlushed(asked.getWrite().getDurable()).build(),
                    readBytes);
        } catch (RuntimeException | OutOfMemoryError e) {
            giveBack.run();
            throw e;
        }
        var priority = switch (asked.getPriority()) {
            case INTERACTIVE -> IoPriority.INTERACTIVE;
            case STREAM -> asked.getRepairs() ? IoPriority.URGENT : IoPriority.STREAM;
            case BACKGROUND -> asked.getRepairs() ? IoPriority.REPAIR : IoPriority.BACKGROUND;
            case BY_SIZE, UNRECOGNIZED -> asked.hasRead() ? IoPriority.ofRead(bytes, asked.getRead().getUncached()) : IoPriority.of(bytes);
        };
        var operation = switch (asked.getBodyCase()) {
            case READ -> new DeviceOperation.Read(asked.getRead().getByteOffset(),
                    MemorySegment.ofBuffer(success.nioBuffer(success.writerIndex(), readBytes)), asked.getRead().getUncached(), priority);
            case WRITE -> new DeviceOperation.Write(asked.getWrite().getByteOffset(), MemorySegment.ofBuffer(request.frame().bulk()),
                    asked.getWrite().getDurable(), priority);
            case DISCARD -> new DeviceOperation.Discard(Extent.of(asked.getDiscard()));
            case VERIFY -> new DeviceOperation.Verify(asked.getVerify().getRangesList());
            case FLUSH -> new DeviceOperation.Flush();
            case START_WRITE_BACK -> new DeviceOperation.StartWriteBack();
            case OPEN, BODY_NOT_SET -> throw new AssertionError("check has refused it");
        };
        var body = request.frame().body().retain();
        session.calls.incrementAndGet();
        DeviceCall.Guard guard = () -> {
            // A mount of an older version goes on over another node without fencing this one.
            if (!session.equals(sessions.get(asked.getOpener())) || (operation.changes() && !session.link.certain())) {
                throw new UnreachableException("the link is lost, or may be", null);
            }
        };
        var call = new DeviceCall(session.user, operation, asked.getMapVersion(), session.id, Duration.ZERO, guard);
        session.served.gate.ask(call).whenComplete((_, failure) -> {
            body.release();
            session.calls.decrementAndGet();
            if (ofReader != null && (failure == null || (failure instanceof DeviceException why && why.isOfMedium()))) {
                readers.ended(ofReader, failure != null, System.nanoTime());
            }
            if (failure != null) {
                success.release();
            }
            session.link.send(() -> failure == null ? success.writerIndex(success.writerIndex() + readBytes)
                    : request.frame(failed(session, failure), 0), giveBack);
        });
    }

    private DeviceReply failed(Session session, Throwable failure) {
        if (failure instanceof ShutOutException) {
            // The mount goes on over a node that is not shut out.
            session.link.close();
        }
        var reply = switch (failure) {
            case DeviceOperation.Mismatch _ -> reply(session).setIntact(false);
            case FencedException _ -> failed(DeviceFailure.Kind.FENCED, failure.getMessage());
            case UnreachableException _ -> failed(DeviceFailure.Kind.NOT_OPEN, failure.getMessage());
            case DeviceException _ -> failed(DeviceFailure.Kind.DEVICE, failure.getMessage());
            default -> failed(DeviceFailure.Kind.DEVICE, session.device.name() + ": " + failure);
        };
        return reply.build();
    }

    private DeviceReply.Builder failed(DeviceFailure.Kind kind, String why) {
        return DeviceReply.newBuilder().setIncarnation(incarnation).setFailure(DeviceFailure.newBuilder().setKind(kind).setWhy(why));
    }

    private DeviceReply.Builder reply(Session session) {
        return DeviceReply.newBuilder().setIncarnation(incarnation).setBlocks(session.device.blocks());
    }
}
