package dev.cairn.link;

import com.google.protobuf.ByteString;
import dev.cairn.block.DeviceCall;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.DeviceLayer;
import dev.cairn.block.DeviceOperation;
import dev.cairn.block.DeviceUser;
import dev.cairn.block.IoPriority;
import dev.cairn.proto.DeviceReply;
import dev.cairn.proto.DeviceRequest;
import dev.cairn.proto.FlushDevice;
import dev.cairn.proto.ReadBytes;
import dev.cairn.proto.WriteBytes;
import java.lang.foreign.MemorySegment;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;

/// A device that another node owns, for one mount. Each request carries the map version of its call, also when it is sent again.
///
/// It keeps no account of unflushed writes, because the chunk map names each opening of the device. It waits only briefly for a link,
/// because its caller repeats the call until the map says that the device is out.
public final class RemoteDisk extends DeviceLayer {
    private static final Duration PATIENCE = Duration.ofMillis(250);
    /// The device's actor copies the bytes of an asynchronous write, and serves no other call meanwhile.
    private static final int ASYNC_BYTES_MAX = 256 << 10;

    /// One request, the bytes that go with it, and the memory for those that come back.
    private record Piece(DeviceRequest.Builder request, MemorySegment from, MemorySegment into) {
        /// A node of version 0.3 knows no durable writes.
        boolean lacksFlush(DeviceReply reply) {
            return request.getWrite().getDurable() && !reply.getFlushed();
        }
    }

    private final RemoteDevice remote;
    private final String name;

    public RemoteDisk(LinkClient client, ByteString uuid, String name, DeviceUser caller) {
        this(new RemoteDevice(client, Role.DATA, uuid, caller, PATIENCE), name);
    }

    private RemoteDisk(RemoteDevice remote, String name) {
        super(remote);
        this.remote = remote;
        this.name = name;
    }

    @Override
    public String name() {
        return name;
    }

    @Override
    public void serve(DeviceCall call) throws DeviceException {
        send(call.operation(), call.mapVersion());
    }

    @Override
    protected void carryOut(DeviceOperation operation) throws DeviceException {
        send(operation, DeviceCall.ANY_MAP);
    }

    @Override
    public CompletableFuture<Boolean> serveAsync(DeviceCall call) {
        if (call.operation().bytes() > ASYNC_BYTES_MAX) {
            return null;
        }
        var piece = piece(call.operation(), call.mapVersion(), 0);
        var attempt = remote.attempt(piece.request, piece.from, piece.into);
        return attempt == null ? null : attempt.thenApply(reply -> reply.isPresent() && !piece.lacksFlush(reply.get()));
    }

    private void send(DeviceOperation operation, long mapVersion) throws DeviceException {
        for (long at = 0; at == 0 || at < operation.bytes(); at += Frame.BULK_MAX) {
            var piece = piece(operation, mapVersion, at);
            if (piece.lacksFlush(remote.call(piece.request, piece.from, piece.into))) {
                send(new DeviceOperation.Flush(), mapVersion);
            }
        }
    }

    private Piece piece(DeviceOperation operation, long mapVersion, long at) {
        int bytes = (int) Math.min(Frame.BULK_MAX, operation.bytes() - at);
        var request = DeviceRequest.newBuilder().setMapVersion(mapVersion).setPriority(switch (operation.priority()) {
            case INTERACTIVE -> DeviceRequest.Priority.INTERACTIVE;
            case URGENT, STREAM -> DeviceRequest.Priority.STREAM;
            case REPAIR, BACKGROUND -> DeviceRequest.Priority.BACKGROUND;
        }).setRepairs(operation.priority() == IoPriority.URGENT || operation.priority() == IoPriority.REPAIR);
        var none = MemorySegment.NULL;
        return switch (operation) {
            case DeviceOperation.Read read -> new Piece(request.setRead(ReadBytes.newBuilder().setByteOffset(read.byteOffset() + at)
                    .setBytes(bytes).setUncached(read.uncached())), none, read.into().asSlice(at, bytes));
            case DeviceOperation.Write write -> new Piece(request.setWrite(WriteBytes.newBuilder().setByteOffset(write.byteOffset() + at)
                    .setDurable(write.durable())), write.from().asSlice(at, bytes), none);
            case DeviceOperation.Flush _ -> new Piece(request.setFlush(FlushDevice.getDefaultInstance()), none, none);
            case DeviceOperation.Discard discard -> new Piece(request.setDiscard(discard.blocks().toMessage()), none, none);
            case DeviceOperation.StartWriteBack _, DeviceOperation.Verify _ ->
                    throw new IllegalArgumentException("no mount asks an owned device for a " + operation.describe(blockBytes()));
        };
    }
}
