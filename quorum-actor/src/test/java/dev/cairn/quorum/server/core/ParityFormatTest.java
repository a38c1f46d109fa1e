package dev.cairn.quorum.server.core;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.Formats;
import dev.cairn.proto.CopyPolicy;
import dev.cairn.proto.ManageCopies;
import dev.cairn.proto.RegisterMount;
import dev.cairn.quorum.server.replication.MapDesk;
import dev.cairn.quorum.server.replication.MirrorDesk;
import dev.cairn.quorum.server.replication.PlacedVolume;
import dev.cairn.replication.map.Code;
import org.junit.jupiter.api.Test;

class ParityFormatTest {
    @Test
    void parity_waits_for_an_older_mount_and_then_keeps_such_mounts_out() {
        var volume = new PlacedVolume(PlacedVolume.GIB);
        var formats = new FormatDesk(volume.state, new MirrorDesk(volume.state, new MapDesk(volume.state, _ -> true)));
        var older = RegisterMount.newBuilder().setVersion("0.4.0").setFormatMax(Formats.V4).build();
        assertThat(formats.admits(PlacedVolume.RID, older)).isTrue();
        assertThat(formats.obstacleTo(order("3"))).isEmpty();
        assertThat(formats.obstacleTo(order("4+2")).orElseThrow()).contains("runs Cairn 0.4.0");

        assertThat(formats.admits(PlacedVolume.RID, RegisterMount.newBuilder().setFormatMax(Formats.V5).build())).isTrue();
        assertThat(formats.obstacleTo(order("4+2"))).isEmpty();
        formats.raiseTo(volume.draft, Formats.V5);
        assertThat(formats.admits(PlacedVolume.RID + 1, older)).isFalse();
    }

    private static ManageCopies order(String form) {
        return ManageCopies.newBuilder().setPolicy(Code.parse(form).applyTo(CopyPolicy.newBuilder())).build();
    }
}
