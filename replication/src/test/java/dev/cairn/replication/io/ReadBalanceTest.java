package dev.cairn.replication.io;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.allocator.Stripes;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.replication.io.Route.Target;
import dev.cairn.replication.map.Copy;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class ReadBalanceTest {
    private final ReadBalance balance = new ReadBalance();
    private long stripe;

    private static Target replica(int device) {
        return new Target(new Copy(Role.DATA, device, 0), VolumeDevice.newBuilder().setNr(device).build());
    }

    private void readStripesOn(int pairs) {
        for (int i = 0; i < 40; i++) {
            var targets = new ArrayList<>(List.of(replica(i % pairs), replica(pairs + i % pairs)));
            balance.sort(stripe++ * Stripes.BLOCKS, targets, (_, _) -> 0);
        }
    }

    @Test
    void only_the_disks_of_the_latest_stripes_count_as_in_use() {
        readStripesOn(9);
        assertThat(balance.disksInUse()).isBetween(17, 18);

        readStripesOn(1);
        assertThat(balance.disksInUse()).isEqualTo(2);
    }

    @Test
    void a_disk_that_stands_in_for_a_few_stripes_does_not_count() {
        readStripesOn(1);
        for (int device : List.of(4, 5, 5)) {
            balance.sort(stripe++ * Stripes.BLOCKS, new ArrayList<>(List.of(replica(device))), (_, _) -> 0);
            assertThat(balance.disksInUse()).isEqualTo(2);
        }
    }

    @Test
    void a_file_that_is_read_again_counts_with_its_own_disks() {
        readStripesOn(9);
        readStripesOn(1);
        stripe = 0;

        readStripesOn(9);
        assertThat(balance.disksInUse()).isBetween(17, 18);
        readStripesOn(1);
        assertThat(balance.disksInUse()).isEqualTo(2);
    }
}
