package dev.cairn.quorum.server.core;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.allocator.HolderId;
import dev.cairn.proto.ServerEvent;
import dev.cairn.quorum.server.replication.PlacedVolume;
import java.util.List;
import org.junit.jupiter.api.Test;

class ShortMountTest {
    private static final long SHORT = 8;

    private final PlacedVolume volume = new PlacedVolume(PlacedVolume.GIB);
    private final FreeingDesk freeing = new FreeingDesk(volume.state, () -> false);

    ShortMountTest() {
        volume.draft.emit(ServerEvent.newBuilder().setMountJoined(ServerEvent.MountJoined.newBuilder().setRid(SHORT).setNodeId("b")));
    }

    private boolean waits(long nowNanos) {
        return freeing.grant(volume.draft, SHORT, false, true, 0, nowNanos).getDataComes();
    }

    @Test
    void it_waits_for_the_blocks_that_another_mount_has_freed_but_not_for_ever() {
        var pools = volume.state.pools();
        pools.grant(HolderId.mount(PlacedVolume.RID), List.of(), pools.dataFree().toList());

        assertThat(waits(0)).isTrue();
        assertThat(waits(FreeingDesk.PATIENCE.toNanos() - 1)).isTrue();
        assertThat(waits(FreeingDesk.PATIENCE.toNanos())).isFalse();
    }

    @Test
    void it_waits_until_another_mount_has_shrunk_an_ordinary_share_to_the_low_mark() {
        var pools = volume.state.pools();
        var other = HolderId.mount(PlacedVolume.RID);
        var share = new ExtentSet(pools.dataFree().toList()).takeLowest(pools.policy().dataTarget());
        pools.grant(other, List.of(), share);
        volume.fill(1);
        assertThat(waits(0)).isTrue();

        new ExtentSet(share).takeLowest(pools.policy().dataTarget() - pools.policy().dataLowMark())
                .forEach(extent -> pools.useData(other, extent));
        assertThat(waits(1)).isFalse();
    }

    @Test
    void the_volume_is_full_only_when_no_refill_would_help_and_then_nobody_waits() {
        assertThat(volume.state.pools().dataExhausted(HolderId.mount(SHORT))).isFalse();
        volume.fill(1);

        assertThat(volume.state.pools().dataExhausted(HolderId.mount(SHORT))).isTrue();
        assertThat(waits(0)).isFalse();
    }
}
