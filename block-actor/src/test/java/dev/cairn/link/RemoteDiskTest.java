package dev.cairn.link;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import dev.cairn.block.DeviceCall;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceGate;
import dev.cairn.block.DeviceOperation;
import dev.cairn.block.DeviceUser;
import dev.cairn.block.Disk;
import dev.cairn.block.DiskStamp;
import dev.cairn.block.FencedException;
import dev.cairn.block.UnreachableException;
import dev.cairn.block.simulated.SimulatedDevice;
import dev.cairn.proto.DeviceReply;
import dev.cairn.proto.DeviceRequest;
import java.lang.foreign.Arena;
import java.lang.foreign.ValueLayout;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

@Tag("slow")
class RemoteDiskTest {
    private static final ByteString UUID = ByteString.copyFromUtf8("disk");
    private static final DeviceUser MOUNT = new DeviceUser(1, 1);

    private static DeviceCall under(long mapVersion, DeviceOperation operation) {
        return new DeviceCall(MOUNT, operation, mapVersion, 0, Duration.ZERO, DeviceCall.Guard.NONE);
    }

    @Test
    void theOwnersGateJudgesEachCallByItsMapVersion() throws Exception {
        var kit = ActorTestKit.create();
        var keyring = new Keyring(new Secret(new byte[32]));
        var gate = DeviceGate.start(kit.system(), SimulatedDevice.create("disk", 4096, 1024));
        var present = new AtomicReference<>(gate);
        var service = DeviceService.ofOwned(uuid -> uuid.equals(UUID) ? present.get() : null);
        var served = new LinkSettings(7, keyring, Map.of(DeviceService.NUMBER, service));
        try (var server = LinkServer.start(served, new InetSocketAddress("127.0.0.1", 0));
                var client = LinkClient.start(new LinkSettings(7, keyring, Map.of()),
                        List.of(new InetSocketAddress("127.0.0.1", server.port())))) {
            client.link().toCompletableFuture().join();
            var disk = new RemoteDisk(client, UUID, "disk", MOUNT);
            var bytes = Arena.ofAuto().allocate(Frame.BULK_MAX + 4096L).fill((byte) 1);
            var write = new DeviceOperation.Write(Disk.FIRST_BYTE, bytes);
            gate.requireMap(DeviceCall.ANY_MAP);
            assertThatThrownBy(() -> disk.serve(under(5, write))).isInstanceOf(FencedException.class);
            gate.requireMap(5);
            disk.serve(under(5, write));
            bytes.fill((byte) 2);
            assertThatThrownBy(() -> disk.serve(under(4, write))).isInstanceOf(FencedException.class);
            disk.serve(under(6, new DeviceOperation.Read(Disk.FIRST_BYTE, bytes, false)));
            assertThat(bytes.mismatch(Arena.ofAuto().allocate(bytes.byteSize()).fill((byte) 1))).isEqualTo(-1);
            disk.serve(under(5, new DeviceOperation.Read(0, bytes.asSlice(0, 4096), false)));
            assertThatThrownBy(() -> disk.read(0, Arena.ofAuto().allocate(68 << 10))).hasMessageContaining("label area");
            assertThatThrownBy(() -> disk.serve(under(5, new DeviceOperation.Write(0, bytes)))).hasMessageContaining("label area");
            assertThatThrownBy(() -> new RemoteDisk(client, ByteString.copyFromUtf8("other"), "other", MOUNT).serve(under(5, write)))
                    .isInstanceOf(UnreachableException.class);

            // The disk is removed and added again, while the mount keeps its link.
            gate.requireMap(DeviceCall.ANY_MAP);
            present.set(DeviceGate.start(kit.system(), SimulatedDevice.create("disk", 4096, 1024)));
            disk.serve(under(9, new DeviceOperation.Read(Disk.FIRST_BYTE, bytes, false)));
            assertThat(bytes.get(ValueLayout.JAVA_BYTE, 0)).isZero();
        } finally {
            kit.shutdownTestKit();
        }
    }

    @Test
    void aStoppedMachineServesTheStampAndNothingElseOfTheLabelArea() throws Exception {
        var kit = ActorTestKit.create();
        var gate = DeviceGate.start(kit.system(), SimulatedDevice.create("disk", 4096, 1024));
        var served = new LinkSettings(7, new Keyring(new Secret(new byte[32])),
                Map.of(DeviceService.NUMBER, DeviceService.ofStopped(_ -> gate)));
        try (var server = LinkServer.start(served, new InetSocketAddress("127.0.0.1", 0));
                var client = LinkClient.start(served, List.of(new InetSocketAddress("127.0.0.1", server.port())))) {
            client.link().toCompletableFuture().join();
            var disk = new RemoteDisk(client, UUID, "disk", MOUNT);
            new DiskStamp(5, Optional.empty()).write(disk, 7);
            assertThat(DiskStamp.read(disk, 7).generation()).isEqualTo(5);
            assertThatThrownBy(() -> disk.read(64 << 10, Arena.ofAuto().allocate(4096))).hasMessageContaining("label area");
            assertThatThrownBy(() -> disk.read(72 << 10, Arena.ofAuto().allocate(64 << 10))).hasMessageContaining("label area");
            assertThatThrownBy(() -> disk.write(72 << 10, Arena.ofAuto().allocate(64 << 10))).hasMessageContaining("label area");
        } finally {
            kit.shutdownTestKit();
        }
    }

    @ParameterizedTest(name = "the owner has version 0.3: {0}")
    @ValueSource(booleans = {false, true})
    void aDurableWriteEndsWithAFlush(boolean isOld) throws Exception {
        var kit = ActorTestKit.create();
        var keyring = new Keyring(new Secret(new byte[32]));
        var device = SimulatedDevice.create("disk", 4096, 1024);
        var owner = DeviceGate.start(kit.system(), device);
        var service = DeviceService.ofOwned(_ -> owner);
        var requests = new AtomicInteger();
        LinkService counted = request -> {
            requests.incrementAndGet();
            if (isOld && request.message(DeviceRequest.parser()).hasWrite()) {
                request.reply(DeviceReply.getDefaultInstance());
            } else {
                service.serve(request);
            }
        };
        var served = new LinkSettings(7, keyring, Duration.ofMinutes(1), Map.of(DeviceService.NUMBER, counted));
        try (var server = LinkServer.start(served, new InetSocketAddress("127.0.0.1", 0));
                var client = LinkClient.start(served, List.of(new InetSocketAddress("127.0.0.1", server.port())))) {
            client.link().toCompletableFuture().join();
            var gate = DeviceGate.start(kit.system(), "disk", 4096, user -> new RemoteDisk(client, UUID, "disk", user));
            var write = under(5, new DeviceOperation.Write(Disk.FIRST_BYTE, Arena.ofAuto().allocate(4096), true));
            // The first call opens the device, and the second one needs no thread.
            gate.ask(write).join();
            requests.set(0);
            gate.ask(write).join();
            assertThat(device.flushes()).isEqualTo(2);
            assertThat(requests).hasValue(isOld ? 3 : 1);

            device.failFlushes();
            assertThatThrownBy(() -> gate.ask(write).join()).hasCauseExactlyInstanceOf(DeviceException.class);
        } finally {
            kit.shutdownTestKit();
        }
    }
}
