package dev.cairn.gateway;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;

import dev.cairn.block.TestSeeds;
import dev.cairn.proto.GatewaySettings;
import dev.cairn.proto.GatewayView;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Plays three gateways through faults and commands. [GatewaySite] has the checks that hold in every history.
class GatewayHistoryTest {
    private static final List<String> USERS = List.of("alice", "bob");
    private static final List<String> KEYS = List.of("scanner", "backup");

    private GatewaySite site;
    private SimulatedHost a;
    private SimulatedHost b;
    private SimulatedHost c;

    private void play(long seed, GatewayOmission omission, Runnable history) {
        site = new GatewaySite(seed, omission);
        a = site.hosts.get(0);
        b = site.hosts.get(1);
        c = site.hosts.get(2);
        try {
            site.awaitService(30);
            history.run();
            site.settle();
        } catch (AssertionError e) {
            throw new AssertionError("%s%nwith -Dcairn.seed=%d, at %d s, after:%n%s".formatted(e.getMessage(), seed, site.nowSec,
                    site.lastNotes()), e);
        }
    }

    @Test
    @Tag("simulation")
    void any_order_of_faults_and_commands_keeps_the_promises() {
        TestSeeds.chosenOr(1, 6).forEach(seed -> play(seed, GatewayOmission.NONE, () -> {
            for (int step = 0; step < 60; step++) {
                var host = any(site.hosts);
                if (site.random.nextInt(5) < 2) {
                    fault(host);
                } else if (host.mountServes()) {
                    command(host);
                }
                site.pass(any(List.of(0, 0, 1, 1, 2, 3, 6, 12, 25)));
            }
        }));
    }

    private <T> T any(List<T> choices) {
        return choices.get(site.random.nextInt(choices.size()));
    }

    private void fault(SimulatedHost host) {
        int kind = site.random.nextInt(17);
        site.note("%s: fault %d".formatted(host, kind));
        switch (kind) {
            case 0 -> host.powerOff();
            case 1 -> site.hosts.stream().filter(other -> !other.equals(host)).forEach(SimulatedHost::powerOff);
            case 2 -> site.hosts.forEach(SimulatedHost::powerOff);
            case 3 -> host.isCut = true;
            case 4 -> host.isCtdbCut = true;
            case 5 -> host.isStalled = true;
            case 6 -> host.evict();
            case 7 -> stop(host);
            case 8 -> host.crashesAt = 1 + site.random.nextInt(6);
            case 9 -> Optional.ofNullable(host.servers.get(any(List.of(GatewayProtocol.values()))))
                    .ifPresent(server -> server.hangs = true);
            case 10 -> site.isFull = !site.isFull;
            case 11 -> site.isSlow = !site.isSlow;
            default -> {
                host.isOn = true;
                host.isStopped = host.isCut = host.isCtdbCut = host.isStalled = false;
                site.pass(any(List.of(0, 5, 15)));
            }
        }
    }

    private void command(SimulatedHost host) {
        if (site.random.nextInt(4) == 0) {
            host.crashesAt = 1 + site.random.nextInt(8);
        }
        var user = any(USERS);
        switch (site.random.nextInt(16)) {
            case 0, 1, 2 -> addUser(host, user);
            case 3, 4, 5, 6 -> Optional.of(user).filter(site.desired().settings()::containsUsers)
                    .ifPresent(_ -> site.setPassword(host, user));
            case 7 -> site.removeUser(host, user);
            case 8, 9 -> site.replaceKey(host, any(KEYS));
            case 10 -> site.removeKey(host, any(KEYS));
            case 11 -> {
                if (site.random.nextInt(3) == 0) {
                    site.disable(host);
                }
            }
            case 12 -> site.enable(host);
            default -> site.hosts.forEach(other -> site.logIn(other, user));
        }
    }

    private boolean addUser(SimulatedHost host, String name) {
        return site.run(host, operations -> operations.addUser(name, Optional.empty(), Optional.empty()));
    }

    private void stop(SimulatedHost... hosts) {
        for (var host : hosts) {
            host.isStopped = true;
            host.endSupervisor();
        }
    }

    private String addAlice() {
        assertThat(addUser(a, "alice")).isTrue();
        site.pass(4);
        return setPassword(a);
    }

    private String setPassword(SimulatedHost host) {
        var password = site.setPassword(host, "alice").orElseThrow();
        site.pass(4);
        return password;
    }

    /// Returns the new holder, which is or is not CTDB's leader.
    private SimulatedHost moveAddress(boolean toLeader) {
        var holder = site.hosts.stream().filter(host -> site.ctdb.isLeader(host) == toLeader).findFirst().orElseThrow();
        site.hosts.forEach(host -> host.holds = host.equals(holder));
        site.pass(8);
        return holder;
    }

    /// Each history passes with all rules, and meets this harm without its own.
    private void prove(GatewayOmission omission, String harm, Runnable history) {
        play(1, GatewayOmission.NONE, history);
        assertThat(catchThrowable(() -> play(1, omission, history))).as(() -> omission + ", after:\n" + site.lastNotes())
                .hasMessageContaining(harm);
    }

    @Test
    void only_one_ganesha_answers_while_two_machines_have_the_address() {
        prove(GatewayOmission.GANESHA_TAKES_A_LOCK, "two Ganeshas answer", () -> {
            moveAddress(false).isCtdbCut = true;
            site.pass(30);
        });
    }

    @Test
    void a_holder_that_has_lost_its_mount_or_its_leader_gives_the_address_up() {
        prove(GatewayOmission.EVICTION_WITHDRAWS, "two machines keep the address", () -> {
            moveAddress(true).evict();
            site.pass(70);
        });
        prove(GatewayOmission.LAPSE_WITHDRAWS, "the clients are not served", () -> {
            moveAddress(true).isStalled = true;
            site.awaitService(30);
        });
        prove(GatewayOmission.NO_LEADER_WITHDRAWS, "two machines keep the address", () -> {
            moveAddress(false).isCtdbCut = true;
            site.pass(70);
        });
    }

    @Test
    void the_address_moves_within_the_times_of_the_guide() {
        for (Consumer<SimulatedHost> fault : List.<Consumer<SimulatedHost>>of(SimulatedHost::powerOff, SimulatedHost::evict,
                host -> host.isCut = true, host -> host.isStalled = true)) {
            play(1, GatewayOmission.NONE, () -> {
                fault.accept(moveAddress(true));
                site.pass(1);
                site.awaitService(30);
            });
        }
    }

    private void aGatewayThatMissedAChangeStartsAlone() {
        addAlice();
        site.replaceKey(a, "scanner");
        stop(b, c);
        site.pass(12);
        setPassword(a);
        site.removeKey(a, "scanner");
        site.pass(8);
        stop(a);
        b.isStopped = false;
        site.awaitService(40);
        assertThat(b.view.getTrouble()).contains("no running gateway has the latest version", "password alice");
    }

    @Test
    void a_gateway_that_has_missed_a_change_refuses_the_old_secrets_and_says_so() {
        prove(GatewayOmission.VOLUME_HAS_VERSIONS, "accepts a revoked secret", this::aGatewayThatMissedAChangeStartsAlone);
        prove(GatewayOmission.VERIFY_BEFORE_SERVING, "accepts a revoked secret", this::aGatewayThatMissedAChangeStartsAlone);
    }

    /// The databases of b see more transactions than those of a, which has the later password.
    private void divergeThenChange() {
        addAlice();
        stop(a, c);
        site.pass(12);
        for (int change = 0; change < 6; change++) {
            setPassword(b);
        }
        stop(b);
        a.isStopped = false;
        site.awaitService(40);
        setPassword(a);
    }

    @Test
    void a_returning_gateway_puts_no_old_password_under_a_running_samba() {
        prove(GatewayOmission.STALE_DATABASES_ARE_DISCARDED, "accepts a revoked secret", this::divergeThenChange);
    }

    @Test
    void a_gateway_that_was_cut_off_during_a_change_refuses_the_old_password_when_it_becomes_the_leader() {
        for (boolean holds : List.of(false, true)) {
            play(1, GatewayOmission.NONE, () -> {
                addAlice();
                var holder = moveAddress(false);
                var cut = holds ? holder
                        : site.hosts.stream().filter(host -> !host.holds && !site.ctdb.isLeader(host)).findFirst().orElseThrow();
                var others = site.hosts.stream().filter(host -> !host.equals(cut)).toArray(SimulatedHost[]::new);
                cut.isCtdbCut = true;
                site.pass(8);
                assertThat(site.setPassword(others[0], "alice")).isPresent();
                site.pass(2);
                stop(others);
                site.pass(20);
            });
        }
    }

    @Test
    void a_gateway_that_began_without_databases_discards_those_that_it_has_got_since() {
        play(1, GatewayOmission.NONE, () -> {
            addAlice();
            var late = site.hosts.stream().filter(host -> !site.ctdb.isLeader(host) && !host.holds).findFirst().orElseThrow();
            stop(late);
            site.pass(12);
            setPassword(a);
            late.isStopped = false;
            site.pass(20);
            late.isCtdbCut = true;
            site.pass(25);
            setPassword(a);
            assertThat(late.database(CredentialId.Kind.PASSWORD).live).isEmpty();
        });
    }

    @Test
    void a_password_that_a_recovery_has_overwritten_comes_back() {
        prove(GatewayOmission.OWN_COPY_RESTORES, "secrets are lost", () -> {
            divergeThenChange();
            site.hosts.forEach(SimulatedHost::powerOff);
        });
    }

    @Test
    void an_interrupted_change_does_not_pass_for_a_later_one() {
        prove(GatewayOmission.VERSIONS_HAVE_TAGS, "accepts a revoked secret", () -> {
            addAlice();
            stop(b, c);
            site.pass(12);
            a.crashesAt = 3;
            site.setPassword(a, "alice");
            while (a.crashesAt > 0) {
                site.pass(1);
            }
            stop(a);
            b.isStopped = false;
            site.awaitService(40);
            setPassword(b);
            stop(b);
            a.isStopped = false;
            site.awaitService(40);
        });
    }

    private void removeAliceFromAFullVolume() {
        addAlice();
        site.hosts.forEach(host -> site.logIn(host, "alice"));
        site.isFull = true;
        assertThat(site.removeUser(b, "alice")).as("the removal succeeds").isTrue();
        site.pass(10);
        assertThat(c.users(List.of("alice"))).isEmpty();
    }

    @Test
    void a_removal_works_on_a_full_volume_and_ends_the_sessions_everywhere() {
        prove(GatewayOmission.SESSIONS_END, "a removed user keeps a session", this::removeAliceFromAFullVolume);
        prove(GatewayOmission.REMOVAL_NEEDS_NO_SPACE, "the removal succeeds", this::removeAliceFromAFullVolume);
    }

    @Test
    void a_command_waits_for_a_gateway_that_the_others_miss_while_its_servers_run() {
        play(1, GatewayOmission.NONE, () -> {
            addAlice();
            site.logIn(c, "alice");
            c.isCtdbCut = true;
            site.pass(9);
            // A gateway whose S3 server restarts is not ready.
            assertThat(site.replaceKey(a, "admin")).isTrue();
            site.pass(2);
            var row = c.ownRow().orElseThrow().toBuilder().setState(GatewayState.DOWN).build();
            assertThat(c.servers).containsKey(GatewayProtocol.SMB);
            assertThat(GatewayState.hasFollowed(row, 0, site.desired().credentialChanges())).isFalse();
        });
    }

    @Test
    void the_number_of_a_removed_user_is_never_chosen_again() {
        prove(GatewayOmission.NUMBERS_RETIRE, "the number of a removed user", () -> {
            // A new user's own group would otherwise keep the number in use.
            site.run(a, operations -> operations.change(settings -> settings.putGroups("alice", 2000)));
            site.run(a, operations -> operations.addUser("alice", Optional.of(site.settings.getLastId() + 1), Optional.empty()));
            site.removeUser(a, "alice");
            site.pass(5);
            assertThat(addUser(a, "bob")).isTrue();
        });
    }

    @Test
    void a_name_that_differs_only_by_case_is_refused() {
        play(1, GatewayOmission.NONE, () -> {
            addAlice();
            assertThat(site.replaceKey(a, "scanner")).isTrue();
            assertThat(List.of(addUser(a, "Alice"), site.removeUser(a, "ALICE"), site.replaceKey(a, "Scanner"),
                    site.run(a, operations -> operations.addUser("bob", Optional.empty(),
                            Optional.of(List.of(new AccountRules.Membership("Alice", Optional.empty()))))))).containsOnly(false);
            assertThat(site.lastNotes()).contains("Alice differs from the user alice only by case");
        });
    }

    @Test
    void a_hung_server_is_restarted_and_a_second_hang_moves_the_address() {
        for (var protocol : GatewayProtocol.values()) {
            prove(GatewayOmission.PROBE_FINDS_HANGS, "the clients are not served", () -> {
                site.pass(5);
                a.servers.get(protocol).hangs = true;
                site.awaitService(35);
                assertThat(site.holders()).containsExactly(a);
                assertThat(a.view.getTrouble()).contains(protocol.program + " has answered no request");
                a.hangsAgain.add(protocol);
                site.pass(60);
                site.awaitService(10);
                assertThat(site.holders()).containsExactly(b);
                assertThat(a.view.getTrouble()).contains(protocol.program + " keeps hanging");
            });
        }
    }

    @Test
    void a_slow_or_full_volume_restarts_nothing() {
        prove(GatewayOmission.BUSY_IS_NO_HANG, "the actions on a slow volume", () -> {
            site.pass(10);
            int changes = a.changes;
            site.isSlow = true;
            site.isFull = true;
            site.pass(150);
            assertThat(a.changes).as("the actions on a slow volume").isEqualTo(changes);
            assertThat(a.view.getTrouble()).contains("too busy");
            assertThat(site.holders()).containsExactly(a);
        });
    }

    @Test
    void a_loop_that_hangs_is_reported_and_moves_nothing() {
        play(1, GatewayOmission.NONE, () -> {
            site.pass(10);
            a.hungLoops.put("settings", site.nowNanos());
            site.pass(110);
            assertThat(a.view.getTrouble()).isEmpty();
            site.pass(40);
            assertThat(a.view.getTrouble()).contains("its task 'settings' has hung");
            assertThat(site.holders()).containsExactly(a);
            a.hungLoops.clear();
        });
    }

    @Test
    void an_export_is_withheld_while_a_directory_above_it_is_closed() {
        play(1, GatewayOmission.NONE, () -> {
            site.closedDirectory = Optional.of(GatewaySite.MOUNT);
            site.pass(70);
            assertThat(a.servers.get(GatewayProtocol.NFS).loaded).doesNotContain("EXPORT");
            assertThat(a.view.getTrouble()).contains("an export of ganesha.conf is withheld", "line 1");
            site.closedDirectory = Optional.empty();
            site.pass(70);
            assertThat(a.files.get(GatewayProtocol.NFS.runningConfig())).contains("EXPORT");
        });
    }

    @Test
    void each_fault_is_reported_beside_the_others() {
        play(1, GatewayOmission.NONE, () -> {
            var open = "[snapshots]\npath = /archive/.snapshots\n";
            site.publicDirectories = Set.of(GatewaySite.MOUNT.resolve(".snapshots/first/s3"));
            configureSamba(open + "valid users alice\n");
            a.servers.get(GatewayProtocol.S3).hangs = true;
            site.pass(30);
            assertThat(a.view.getFaultsList()).extracting(GatewayView.Fault::getText).satisfiesExactly(
                    text -> assertThat(text).contains("versitygw has answered no request"),
                    text -> assertThat(text).contains("smb.conf has a slip", "line 3"),
                    text -> assertThat(text).contains("can read the S3 buckets", "first/s3"));
            site.publicDirectories = Set.of();
            configureSamba(open);
        });
    }

    @Test
    void an_included_file_reaches_the_servers_only_by_a_reload() {
        play(1, GatewayOmission.NONE, () -> {
            var shares = Path.of("/etc/shares.conf");
            site.hosts.forEach(host -> host.files.put(shares, "[one]\n"));
            configureSamba("include = " + shares + "\n");
            site.pass(10);
            var samba = a.servers.get(GatewayProtocol.SMB);
            a.files.put(shares, "[two]\n");
            addAlice();
            site.pass(70);
            assertThat(a.servers.get(GatewayProtocol.SMB)).isSameAs(samba);
            configureSamba("include = " + shares + "\n");
            assertThat(a.servers.get(GatewayProtocol.SMB)).isNotSameAs(samba);
        });
    }

    @Test
    void a_gateway_that_lacks_an_included_file_does_not_serve_without_it() {
        play(1, GatewayOmission.NONE, () -> {
            var restriction = Path.of("/etc/only.conf");
            List.of(b, c).forEach(host -> host.files.put(restriction, "valid users = alice\n"));
            configureSamba("[shared]\ninclude = " + restriction + "\n");
            assertThat(a.servers).doesNotContainKey(GatewayProtocol.SMB);
            assertThat(a.view.getTrouble()).contains("lacks a file that smb.conf includes");
            site.awaitService(40);
            a.files.put(restriction, "valid users = alice\n");
        });
    }

    @Test
    void a_full_system_disk_holds_no_removal_up() {
        play(1, GatewayOmission.NONE, () -> {
            site.hosts.forEach(host -> host.isSystemDiskFull = true);
            removeAliceFromAFullVolume();
            assertThat(a.servers.get(GatewayProtocol.SMB).sessions).isEmpty();
            site.hosts.forEach(host -> host.isSystemDiskFull = false);
        });
    }

    @Test
    void the_secrets_of_an_earlier_site_do_not_enter_a_new_one() {
        play(1, GatewayOmission.NONE, () -> {
            addAlice();
            setPassword(a);
            List.of(a, b, c).forEach(site::disable);
            site.forgetVolume();
            site.enable(a);
            site.awaitService(40);
            var password = addAlice();
            site.enable(c);
            site.pass(30);
            assertThat(c.accepts(CredentialId.password("alice"), password)).isTrue();
        });
    }

    @Test
    void many_passwords_without_versions_hold_no_server_up() {
        play(1, GatewayOmission.NONE, () -> {
            stop(a, b, c);
            var settings = site.settings.toBuilder();
            for (int number = 0; number < 70; number++) {
                var password = new SmbPassword("user" + number, "hash" + number + ":[U]:");
                settings.putUsers(password.user(), GatewaySettings.User.newBuilder().setUid(2000 + number).build());
                site.hosts.forEach(host -> host.database(CredentialId.Kind.PASSWORD).live.put(CredentialId.password(password.user()),
                        password.secret()));
                site.entered(CredentialId.password(password.user()), password.secret());
            }
            site.settings = settings.build();
            a.isStopped = false;
            while (!a.servers.containsKey(GatewayProtocol.SMB)) {
                site.pass(1);
            }
            assertThat(site.desired().usersWithoutVersion()).isNotEmpty();
        });
    }

    private void configureSamba(String config) {
        site.run(a, operations -> operations.change(settings -> settings.setReloads(settings.getReloads() + 1)
                .putServices("smb", GatewaySettings.Service.newBuilder().setConfig(config).build())));
        site.pass(5);
    }

    @Test
    void enable_and_disable_can_be_repeated_after_any_interruption() {
        prove(GatewayOmission.FILES_ARE_SET_ASIDE, "the files after disable", () -> {
            for (int enabling = 1; enabling <= 14; enabling++) {
                for (int disabling = 1; disabling <= 18; disabling++) {
                    c.crashesAt = disabling;
                    site.disable(c);
                    c.crashesAt = 0;
                    assertThat(site.disable(c)).isTrue();
                    c.crashesAt = enabling;
                    site.enable(c);
                }
            }
        });
    }
}
