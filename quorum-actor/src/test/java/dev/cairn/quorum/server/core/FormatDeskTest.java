package dev.cairn.quorum.server.core;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.Farewell;
import dev.cairn.proto.RaiseFormat;
import dev.cairn.proto.RegisterMount;
import dev.cairn.proto.RenewLease;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.VolumeGeometry;
import dev.cairn.quorum.server.decision.ServerSettings;
import dev.cairn.quorum.state.ServerState;
import org.junit.jupiter.api.Test;

class FormatDeskTest {
    private static final VolumeGeometry OLD = ScriptedMounts.GEOMETRY.toBuilder().clearFormat().build();

    private final ServerState state = new ServerState();
    private ServerCore core;

    private void startTerm(VolumeGeometry labels) {
        core = new ServerCore(state, ServerSettings.DEFAULT);
        core.startTerm(labels, 0, 0);
    }

    private ServerMessage ask(long rid, long nr, ServerRequest.Builder request) {
        return core.decide(request.setProtocol(ServerCore.PROTOCOL).setFsid(OLD.getFsid()).setRid(rid).setRequestNr(nr).build(), 0)
                .sends().stream().filter(ServerMessage::hasReply).findFirst().orElseThrow();
    }

    private ServerReply register(long rid, int formatMax) {
        var mount = RegisterMount.newBuilder().setNodeId("node-" + rid).setFormatMax(formatMax);
        return ask(rid, 1, ServerRequest.newBuilder().setRegisterMount(mount)).getReply();
    }

    private ServerReply raise() {
        return ask(99, 1, ServerRequest.newBuilder().setRaiseFormat(RaiseFormat.newBuilder().setFormat(3))).getReply();
    }

    @Test
    void the_format_rises_when_the_last_old_mount_has_left_and_none_comes_back() {
        startTerm(OLD);
        register(1, 0);
        register(2, 3);
        assertThat(raise().getRefused().getWhy()).contains("node-1 runs Cairn 0.1");
        ask(1, 2, ServerRequest.newBuilder().setFarewell(Farewell.getDefaultInstance()));
        assertThat(raise().getFormatRaised().getFormatBefore()).isEqualTo(2);
        assertThat(ask(2, 2, ServerRequest.newBuilder().setRenewLease(RenewLease.getDefaultInstance())).getFormat()).isEqualTo(3);
        assertThat(register(3, 0).getRefused().getWhy()).contains("has format 3", "up to 2");
        assertThat(ServerState.restore(state.snapshot()).format()).isEqualTo(3);
    }

    @Test
    void a_new_server_does_not_guess_the_version_of_a_mount() {
        startTerm(OLD);
        register(1, 0);
        startTerm(OLD);
        assertThat(raise().getRefused().getWhy()).contains("node-1 has not told");
    }

    @Test
    void the_higher_format_of_labels_and_journal_counts() {
        startTerm(OLD);
        startTerm(OLD.toBuilder().setFormat(3).build());
        startTerm(OLD);
        assertThat(state.format()).isEqualTo(3);
    }
}
