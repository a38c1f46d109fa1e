package dev.cairn.quorum.server;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.GetMounts;
import dev.cairn.proto.RegisterMount;
import dev.cairn.proto.RenewLease;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerRequest;
import dev.cairn.quorum.server.core.ScriptedMounts;
import dev.cairn.quorum.server.core.ServerCore;
import dev.cairn.quorum.server.decision.ServerSettings;
import dev.cairn.quorum.server.persistence.TestLease;
import dev.cairn.quorum.state.ServerState;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class OutboxTest {
    private static final long SECOND = 1_000_000_000;

    private final ServerCore core = new ServerCore(new ServerState(), ServerSettings.DEFAULT);
    private final TestLease lease = new TestLease();
    private final List<ServerMessage> heard = new ArrayList<>();
    private long nowNanos;
    private long requests;
    private final Outbox outbox = new Outbox(lease, () -> nowNanos);
    private ServerMessage registered;

    @BeforeEach
    void register() {
        core.startTerm(ScriptedMounts.GEOMETRY, 0, 0);
        registered = core.decide(request().setRegisterMount(RegisterMount.newBuilder().setNodeId("a").setNodeIncarnation(7)).build(), 0)
                .sends().stream().filter(ServerMessage::hasReply).findFirst().orElseThrow();
    }

    private ServerRequest.Builder request() {
        return ServerRequest.newBuilder().setProtocol(ServerCore.PROTOCOL).setFsid(ScriptedMounts.GEOMETRY.getFsid()).setRid(1)
                .setRequestNr(++requests);
    }

    /// Returns the lengths of the leases that the mount is granted.
    private List<Long> renewAfterSecond() {
        nowNanos += SECOND;
        heard.clear();
        outbox.renewalArrived(heard::add, request().setRenewLease(RenewLease.getDefaultInstance()).build());
        return heard.stream().map(message -> message.getReply().getLeaseRenewed().getLeaseMillis()).toList();
    }

    @Test
    void a_bounded_number_of_answers_waits_for_the_servers_lease() {
        lease.held = false;
        for (int i = 0; i < 2 * Outbox.KEPT_MAX; i++) {
            outbox.send(heard::add, registered);
        }
        assertThat(heard).isEmpty();
        lease.renew();
        outbox.flush();
        assertThat(heard).hasSize(Outbox.KEPT_MAX);
    }

    @Test
    void a_renewal_passes_a_slow_batch_and_the_server_counts_from_it() {
        outbox.beginWait(core.renewer(nowNanos));
        assertThat(renewAfterSecond()).containsExactly(5000L);
        lease.held = false;
        assertThat(renewAfterSecond()).isEmpty();
        outbox.endWait();
        var seen = core.decide(request().setGetMounts(GetMounts.getDefaultInstance()).build(), nowNanos).sends().getFirst();
        assertThat(seen.getReply().getMountsSeen().getMounts(0).getSilentMillis()).isEqualTo(1000);
    }

    @Test
    void a_mount_that_the_slow_batch_has_given_up_gets_no_lease() {
        var renewer = core.renewer(nowNanos);
        core.shutOut(Set.of(7L));
        outbox.beginWait(renewer);
        assertThat(renewAfterSecond()).isEmpty();
    }

    @Test
    void a_lease_that_a_successor_cannot_see_is_no_longer_than_that_one_waits() {
        lease.onlyPolled = true;
        outbox.send(heard::add, registered);
        assertThat(heard.getFirst().getReply().getRegistered().getLeaseMillis()).isEqualTo(2500);
        outbox.beginWait(core.renewer(nowNanos));
        assertThat(renewAfterSecond()).containsExactly(2500L);
    }
}
