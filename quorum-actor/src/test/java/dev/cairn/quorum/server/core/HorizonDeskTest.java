package dev.cairn.quorum.server.core;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.ExchangeSeqs;
import dev.cairn.proto.GetHorizon;
import dev.cairn.proto.RegisterMount;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.quorum.server.decision.ServerSettings;
import dev.cairn.quorum.state.ServerState;
import java.util.List;
import org.junit.jupiter.api.Test;

class HorizonDeskTest {
    private static final long RID = 7;

    /// The former server had journalled transaction 10, and its answer was lost. The mount names that seq to the new server.
    @Test
    void a_commit_that_the_former_server_took_does_not_hold_the_horizon_back_beside_a_busy_mount() {
        var horizon = new HorizonDesk(null, null);
        horizon.given(RID, List.of(10L, 11L));
        horizon.given(RID, List.of(20L));
        assertThat(horizon.now(30)).isEqualTo(9);
        horizon.passed(RID, 11);
        assertThat(horizon.now(30)).isEqualTo(19);
    }

    /// The first answer is only late, and the mount writes with its seqs. A horizon beyond them would hide those changes for ever.
    @Test
    void a_repeated_exchange_does_not_move_the_horizon_past_the_seqs_of_the_first_answer() {
        var core = new ServerCore(new ServerState(), ServerSettings.DEFAULT);
        core.startTerm(ScriptedMounts.GEOMETRY, 0, 1);
        ask(core, 1, ServerRequest.newBuilder().setRegisterMount(RegisterMount.newBuilder().setNodeId("n").setNodeIncarnation(1)));
        var question = ServerRequest.newBuilder().setGetHorizon(GetHorizon.getDefaultInstance());
        var exchange = ServerRequest.newBuilder().setExchangeSeqs(ExchangeSeqs.getDefaultInstance());
        var first = ask(core, 2, exchange).getFirst().getSeqsExchanged();

        assertThat(ask(core, 3, question)).isEmpty();
        assertThat(ask(core, 2, exchange)).extracting(ServerReply::getSeqsExchanged).containsExactly(first);

        var replies = ask(core, 4, exchange);
        assertThat(replies.getLast().getHorizon().getSeq()).isEqualTo(first.getSecondSeq());
        assertThat(ask(core, 2, exchange)).as("the answers to a repeat that was overtaken").isEmpty();
    }

    private static List<ServerReply> ask(ServerCore core, long requestNr, ServerRequest.Builder body) {
        body.setProtocol(ServerCore.PROTOCOL).setFsid(ScriptedMounts.GEOMETRY.getFsid()).setRid(RID).setRequestNr(requestNr);
        return core.decide(body.build(), 1).sends().stream().filter(ServerMessage::hasReply).map(ServerMessage::getReply).toList();
    }
}
