package dev.cairn.fuse.calls;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.filesystem.client.VolumeClient;
import dev.cairn.proto.FileLock;
import java.util.List;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

class MountParkingTest {
    @Test
    void a_stop_ends_a_reclaim_that_no_server_answers() {
        var stop = new CompletableFuture<Void>();
        var parking = new MountParking(new VolumeClient(_ -> stop.cancel(false)));
        assertThatThrownBy(() -> parking.reclaim(List.of(FileLock.getDefaultInstance()), stop)).isInstanceOf(CancellationException.class)
                .hasMessageContaining("stopped");
    }
}
