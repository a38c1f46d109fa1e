package dev.cairn.quorum.server.core;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.RenewLease;
import dev.cairn.proto.ServerRequest;
import org.junit.jupiter.api.Test;

/// A mount that has stopped writing hears of the merge debt only when its lease is renewed.
class MergeDebtTest {
    private final ScriptedMounts cluster = new ScriptedMounts(1);
    private final ScriptedMounts.Mount writer = cluster.register(0, 1);

    @Test
    void the_renewal_of_a_lease_asks_to_slow_down_until_merging_has_caught_up() {
        for (int commit = 0; commit < 20; commit++) {
            cluster.write(writer);
            cluster.commit(writer, false);
        }
        // The first twelve logs are free, and each further one delays five operations of a hundred.
        assertThat(slowDownPercentAtRenewal()).isEqualTo(40);

        for (int job = 0; job < 10; job++) {
            cluster.claim(writer);
            cluster.finishJob(writer);
        }
        assertThat(slowDownPercentAtRenewal()).isZero();
    }

    private int slowDownPercentAtRenewal() {
        var reply = writer.ask(ServerRequest.newBuilder().setRenewLease(RenewLease.getDefaultInstance()));
        assertThat(reply.hasLeaseRenewed()).isTrue();
        return reply.getLeaseRenewed().getSlowDownPercent();
    }
}
