package dev.cairn.maintenance.scrub;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.DiskScrub;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.replication.io.Route;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class FragmentLeadersTest {
    private static final Extent BLOCKS = new Extent(0, 1024);
    private static final int DEVICES = 7;

    /// The devices whose passes read the chunk.
    private static List<Integer> readers(Chunk chunk, long verifyVersion) {
        var change = ChunkMapDelta.newBuilder().setVersion(1).addChunks(chunk.toMessage());
        IntStream.range(0, DEVICES)
                .forEach(nr -> change.addDevices(VolumeDevice.newBuilder().setNr(nr).setVerifyVersion(verifyVersion).setVerifyAll(true)));
        var map = new ChunkMap();
        map.apply(change.build());
        var targets = chunk.copies().stream().map(copy -> new Route.Target(copy, map.device(copy.device()))).toList();
        var route = new Route(1, Role.DATA, BLOCKS, targets, List.of(), true);
        return IntStream.range(0, DEVICES).filter(nr -> {
            var leaders = new FragmentLeaders(DiskScrub.newBuilder().setDevice(nr).setVerifyVersion(verifyVersion).build(), map);
            return leaders.fold(route, map).targets().getFirst().copy().device() == nr;
        }).boxed().toList();
    }

    /// Each pass comes to the chunk at its own time, so with another reader after the drop, all of them could skip it.
    @ParameterizedTest
    @ValueSource(longs = {0, 1})
    void theSamePassReadsAChunkBeforeAndAfterADrop(long verifyVersion) {
        for (int index = 0; index < DEVICES - 1; index++) {
            int moved = index;
            var copies = IntStream.range(0, DEVICES).mapToObj(nr -> new Copy(Role.DATA, nr, 0, 4, nr < DEVICES - 1 ? nr : moved)).toList();
            var moving = new Chunk(Role.DATA, BLOCKS, copies, List.of(copies.get(moved)));
            assertThat(readers(moving, verifyVersion)).hasSize(1)
                    .isEqualTo(readers(moving.with(moving.staying(), List.of()), verifyVersion));
        }
    }
}
