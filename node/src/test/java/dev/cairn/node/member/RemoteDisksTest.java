package dev.cairn.node.member;

import com.google.protobuf.ByteString;
import com.typesafe.config.ConfigFactory;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.TestPorts;
import dev.cairn.link.Keyring;
import dev.cairn.link.Secret;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.slots.QuorumNode;
import java.time.Duration;
import java.util.HexFormat;
import java.util.List;
import org.apache.pekko.actor.typed.ActorSystem;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

/// The two disks belong to a node that does not answer.
@Tag("slow")
class RemoteDisksTest {
    private final ActorSystem<?> system = QuorumNode.startMounts(ConfigFactory.empty());
    private final RemoteDisks disks = new RemoteDisks(system, 1,
            new Keyring(new Secret(HexFormat.of().parseHex(DeviceLabel.newSecret()))));
    private final VolumeDevice first = VolumeDevice.newBuilder().setUuid(ByteString.copyFromUtf8("first")).setNodeIncarnation(7)
            .setLinkAddress("127.0.0.1").setLinkPort(TestPorts.reserve()).build();
    private final VolumeDevice second = first.toBuilder().setUuid(ByteString.copyFromUtf8("second")).build();

    @AfterEach
    void end() {
        disks.close();
        system.terminate();
    }

    private void sweep(VolumeDevice... listed) {
        var report = CopiesReport.newBuilder();
        List.of(listed).forEach(device -> report.addDevicesBuilder().setDevice(device));
        disks.sweep(report.build());
    }

    @Test
    void aDiskIsForgottenWhenTwoSweepsInARowHaveMissedIt() {
        var kept = disks.access(first);
        var removed = disks.access(second);
        sweep();
        sweep(first, second);
        sweep(first);
        assertThat(disks.access(second)).isSameAs(removed);
        sweep(first);
        assertThat(disks.access(second)).isNotSameAs(removed);
        assertThat(disks.access(first)).isSameAs(kept);
    }

    @Test
    void theFormerStartOfANodeIsNoLongerCalled() {
        disks.access(first);
        await().atMost(Duration.ofMinutes(1)).until(() -> disks.unreached().contains(7L));
        var restarted = first.toBuilder().setNodeIncarnation(8).build();
        sweep(restarted);
        sweep(restarted);
        assertThat(disks.unreached()).isEmpty();
    }
}
