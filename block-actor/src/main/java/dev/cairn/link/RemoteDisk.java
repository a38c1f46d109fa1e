package dev.cairn.link;

import com.google.protobuf.ByteString;
import dev.cairn.block.DeviceCall;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.DeviceLayer;
import dev.cairn.block.DeviceOperation;
import dev.cairn.block.DeviceUser;
import dev.cairn.proto.DeviceRequest;
import dev.cairn.proto.FlushDevice;
import dev.cairn.proto.ReadBytes;
import dev.cairn.proto.WriteBytes;
import java.lang.foreign.MemorySegment;
import java.time.Duration;

/// A device that another node owns, for one mount. Each request carries the map version of its call, also when it is sent again.
///
/// It keeps no account of unflushed writes, because the chunk map names each opening of the device. It waits only briefly for a link,
/// because its caller repeats the call until the map says that the device is out.
public final class RemoteDisk extends DeviceLayer {
    private static final Duration PATIENCE = Duration.ofMillis(250);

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

    private void send(DeviceOperation operation, long mapVersion) throws DeviceException {
        long at = 0;
        do {
            int bytes = (int) Math.min(Frame.BULK_MAX, operation.bytes() - at);
            var request = DeviceRequest.newBuilder().setMapVersion(mapVersion);
            var from = MemorySegment.NULL;
            var into = MemorySegment.NULL;
            switch (operation) {
                case DeviceOperation.Read read -> {
                    request.setRead(ReadBytes.newBuilder().setByteOffset(read.byteOffset() + at).setBytes(bytes)
                            .setUncached(read.uncached()));
                    into = read.into().asSlice(at, bytes);
                }
                case DeviceOperation.Write write -> {
                    request.setWrite(WriteBytes.newBuilder().setByteOffset(write.byteOffset() + at));
                    from = write.from().asSlice(at, bytes);
                }
                case DeviceOperation.Flush _ -> request.setFlush(FlushDevice.getDefaultInstance());
                case DeviceOperation.Discard discard -> request.setDiscard(discard.blocks().toMessage());
                case DeviceOperation.StartWriteBack _, DeviceOperation.Verify _ ->
                        throw new IllegalArgumentException("no mount asks an owned device for a " + operation.describe(blockBytes()));
            }
            remote.call(request, from, into);
            at += bytes;
        } while (at < operation.bytes());
    }
}
