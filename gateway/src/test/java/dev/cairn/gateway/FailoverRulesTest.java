package dev.cairn.gateway;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.GatewayLease;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/// Machine 0 has the address. Its node renews a lease of 5 s, and its CTDB answers, a second at a time.
class FailoverRulesTest {
    private static final long SECOND = Duration.ofSeconds(1).toNanos();
    private static final CtdbView.Member HEALTHY = new CtdbView.Member(true, true, true);

    private final GatewayLease.Builder lease = GatewayLease.newBuilder().setRun(1).setRid(1);
    private final FailoverRules rules = new FailoverRules(0, lease.build(), 0);
    private CtdbView.Member peer = HEALTHY;
    private boolean renews = true;
    private boolean answers = true;
    private boolean leaderless;
    private long now;

    private String during(int seconds) {
        for (int second = 0; second < seconds; second++) {
            now += SECOND;
            if (renews) {
                lease.setEndNanos(now + 5 * SECOND);
            }
            if (answers) {
                rules.heard(new ObservedState.Dated<>(new CtdbView(List.of(HEALTHY, peer), 0, true, leaderless), now, now));
            }
            var why = rules.whyWithdraw(lease.build(), now);
            if (why.isPresent()) {
                return why.get();
            }
        }
        return "stays";
    }

    @BeforeEach
    void start() {
        assertThat(during(100)).isEqualTo("stays");
    }

    @Test
    void a_slow_change_of_the_server_keeps_the_address_but_a_stalled_node_loses_it() {
        renews = false;
        assertThat(during(17)).isEqualTo("stays");
        renews = true;
        assertThat(during(1)).isEqualTo("stays");
        renews = false;
        assertThat(during(20)).isEqualTo("the mount does not serve");
    }

    @Test
    void a_machine_that_is_cut_off_withdraws_when_the_others_take_over() {
        renews = false;
        assertThat(during(9)).isEqualTo("stays");
        peer = CtdbView.Member.ABSENT;
        assertThat(during(1)).isEqualTo("the mount does not serve");
    }

    @Test
    void the_last_gateway_does_not_count_as_cut_off() {
        peer = CtdbView.Member.ABSENT;
        assertThat(during(1)).isEqualTo("stays");
        renews = false;
        assertThat(during(17)).isEqualTo("stays");
    }

    @Test
    void a_restart_keeps_the_address_but_an_eviction_does_not() {
        renews = false;
        lease.setRestarting(true).setEndNanos(now + 90 * SECOND);
        assertThat(during(80)).isEqualTo("stays");
        renews = true;
        lease.setRestarting(false).setRun(2).setRid(2);
        assertThat(during(80)).isEqualTo("stays");
        lease.setRid(3);
        assertThat(during(1)).isEqualTo("the mount was evicted");
    }

    @Test
    void a_ctdb_that_hangs_or_has_no_leader_keeps_no_address() {
        answers = false;
        assertThat(during(20)).isEqualTo("CTDB does not answer");
        answers = true;
        assertThat(during(1)).isEqualTo("stays");
        leaderless = true;
        assertThat(during(30)).isEqualTo("stays");
        assertThat(during(15)).isEqualTo("CTDB has no leader");
    }

    @Test
    void a_failing_server_moves_the_address_only_to_a_better_machine() {
        assertThat(rules.isEligible(true, true, false, now)).isTrue();
        assertThat(rules.isEligible(true, false, true, now + 10 * SECOND)).isTrue();
        assertThat(rules.isEligible(true, false, true, now + 20 * SECOND)).isFalse();
        peer = new CtdbView.Member(true, true, false);
        assertThat(during(30)).isEqualTo("stays");
        assertThat(rules.isEligible(true, false, true, now)).isTrue();
    }

    @Test
    void a_machine_is_a_standby_once_its_servers_run_and_stays_one_through_a_reload() {
        assertThat(rules.isEligible(false, false, false, now)).isFalse();
        assertThat(rules.isEligible(false, true, false, now)).isTrue();
        assertThat(rules.isEligible(false, false, false, now)).isTrue();
        assertThat(rules.isEligible(false, false, true, now)).isFalse();
    }
}
