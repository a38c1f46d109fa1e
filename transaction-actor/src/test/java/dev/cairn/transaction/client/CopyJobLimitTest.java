package dev.cairn.transaction.client;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.replication.io.MountChunks;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class CopyJobLimitTest {
    @ParameterizedTest
    @CsvSource({"0, 64, 4096, 1", "12, 2, 4096, 1", "12, 64, 128, 1", "12, 64, 4096, 6", "36, 16, 4096, 8", "36, 64, 1024, 4"})
    void the_scarcest_of_own_disks_cores_and_memory_bounds_the_jobs(int disks, int cores, long mebibytes, int jobs) {
        var map = ChunkMapDelta.newBuilder().setWhole(true).setVersion(1);
        for (int nr = 0; nr < 100; nr++) {
            map.addDevices(VolumeDevice.newBuilder().setNr(nr).setNodeId(nr < disks ? "a" : "b"));
        }
        var chunks = new MountChunks();
        chunks.follow(map.build());

        int jobsMax = chunks.look(new CopyJobLimit("a", cores, mebibytes << 20)::jobsMax);

        assertThat(jobsMax).isEqualTo(jobs);
    }
}
