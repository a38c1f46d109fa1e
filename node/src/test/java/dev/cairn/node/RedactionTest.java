package dev.cairn.node;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import dev.cairn.node.status.Condition;
import dev.cairn.node.status.NodeStatus;
import dev.cairn.proto.AgentReport;
import dev.cairn.proto.CheckReport;
import dev.cairn.proto.ClusterDevice;
import dev.cairn.proto.Damage;
import dev.cairn.proto.NodeReport;
import dev.cairn.proto.ScrubReport;
import dev.cairn.text.Json;
import dev.cairn.text.Redaction;
import java.util.List;
import org.junit.jupiter.api.Test;

class RedactionTest {
    @Test
    void details_go_from_every_text_whatever_the_file_is_named() {
        var what = Redaction.withDetails("inode 7 is damaged", "secret; details: secret\nsecret");
        var status = NodeStatus.of(NodeReport.newBuilder().addAgents(AgentReport.newBuilder().setTier("cold").setTrouble("secret")),
                List.of(new Condition(Condition.Name.DATA_DAMAGED, what)));
        var redacted = (NodeReport) Redaction.of(status.report());
        assertThat(Json.line(redacted)).doesNotContain("secret").contains("inode 7 is damaged", "cold");
        assertThat(redacted.getWhyNotReady()).isEqualTo("data-damaged: inode 7 is damaged");
        assertThat(redacted.getAgents(0).getTrouble()).isNotEmpty();
    }

    @Test
    void fields_with_paths_go_at_any_depth() {
        var damage = Damage.newBuilder().setIno(7);
        var named = damage.clone().setPath("secret").setPathBase64(ByteString.copyFromUtf8("secret"));
        assertThat(Redaction.of(ScrubReport.newBuilder().addDamage(named).build()))
                .isEqualTo(ScrubReport.newBuilder().addDamage(damage).build());
    }

    @Test
    void a_device_keeps_its_path_for_the_page() {
        var device = ClusterDevice.newBuilder().setNr(3).setPath("/dev/sdb").build();
        assertThat(Redaction.of(device)).isEqualTo(device);
    }

    @Test
    void a_report_without_paths_stays_as_it_is() {
        var node = NodeReport.newBuilder().setState("/var/lib/cairn").setSlot(0).addAgents(AgentReport.getDefaultInstance()).build();
        assertThat(Redaction.of(node)).isEqualTo(node);
        var withMap = CheckReport.newBuilder().putChecked("inodes", 3).addProblems("one").build();
        assertThat(Redaction.of(withMap)).isEqualTo(withMap);
    }
}
