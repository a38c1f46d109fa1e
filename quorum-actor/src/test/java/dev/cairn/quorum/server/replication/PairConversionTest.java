package dev.cairn.quorum.server.replication;

import static dev.cairn.quorum.server.replication.PlacedVolume.GIB;
import static dev.cairn.quorum.server.replication.PlacedVolume.MIB;
import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.ManageCopies;
import org.junit.jupiter.api.Test;

class PairConversionTest {
    @Test
    void a_pair_tells_whether_a_replacement_fits_before_it_gets_the_disk() {
        var volume = new PlacedVolume(256 * MIB, 4 * GIB);
        volume.fill(0.5);
        var before = volume.map.toMessage();
        var both = ManageCopies.newBuilder().setDryRun(true).addRemove(0).addRemove(1).build();
        var large = volume.device("a", 3 * GIB);

        assertThat(volume.order(both.toBuilder().addAdd(volume.device("a", GIB))).toString()).contains("would not fit");
        assertThat(volume.order(both.toBuilder().addAdd(large)).getCopiesReport().getDataCopiesAfter()).isEqualTo(1);
        assertThat(volume.order(both.toBuilder().clearRemove().addRemove(0).addAdd(large)).getCopiesReport().getDataCopiesAfter())
                .isEqualTo(2);
        assertThat(volume.map.toMessage()).isEqualTo(before);
    }
}
