package dev.cairn.it;

import static dev.cairn.it.GatewaysTest.Protocols.WITHOUT_S3;
import static dev.cairn.it.GatewaysTest.Protocols.WITH_S3;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.it.GatewaysTest.Protocols;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Three hosts with systemd follow docs/guides/shared-address.md, and real clients use their address. A site is slow to set up, so each
/// has several subjects. With [GatewayPackageTest] they try each row of the guide's table once, and the long form repeats each fault.
///
/// A trial has the fault, what the address must do, and the longest pauses in seconds: that of SMB and S3, and of NFS. The tests that
/// limit a pause are exclusive.
@Tag("slow")
@Tag("split")
@Tag("cluster")
class SharedAddressTest {
    static final String RIGHTS = "nobody_gets_more_than_on_the_mount " + Long.getLong("cairn.seed", 1);
    private static final int REPEATS = GatewaysTest.LONG ? 3 : 1;
    private static final List<String> NEW_SITE = List.of("make_cluster a b c", "follow a Enable", "enable_standbys", "enter_once");

    @Test
    void the_guide_sets_up_a_site_that_outlasts_mistakes_and_undoes_it() throws IOException {
        run(WITH_S3, List.of("make_cluster b c", "refusals_change_nothing", "enable_all", "enter_once", "all_hosts_serve",
                "secrets_stay_hidden", "mistakes_on_a_host_move_nothing", "disable_all"));
    }

    @Test
    void a_site_keeps_rights_and_revocations() throws IOException {
        run(WITH_S3, NEW_SITE, List.of(RIGHTS, "buckets_stay_private", "revocations_are_final"));
    }

    @Test
    void hung_servers_are_replaced_and_a_reload_changes_what_runs() throws IOException {
        run(WITH_S3, NEW_SITE,
                List.of("add_members", "hung_servers_are_replaced ping_pong mistakes_reach_no_server", "a_reload_changes_what_runs"));
    }

    @Test
    @Tag("exclusive")
    void gateways_outlast_a_killed_and_a_stalled_node() throws IOException {
        run(WITH_S3, NEW_SITE, List.of("start_writers"), trials("loses_node moves 30 60", "stalls moves 30 60"));
    }

    /// One client is upgraded before the cluster, and the other one after it.
    @Test
    @Tag("exclusive")
    void a_site_of_version_0_8_is_upgraded_under_its_clients_and_its_gateway() throws IOException {
        run(WITHOUT_S3, List.of("use_release %s %s".formatted(Release.V0_8.commit, Release.V0_8.launcher().getParent()),
                "make_cluster", "start_old_gateway", "start_clients", "start_writers", "upgrade c /client", "upgrade a /archive -o gateway",
                "upgrade b /archive", "upgrade c /archive", "upgrade b /client", "upgrade_is_complete"));
    }

    @Test
    @Tag("exclusive")
    void the_gateways_of_version_0_9_are_upgraded_under_their_clients() throws IOException {
        run(WITH_S3, List.of("use_release %s %s".formatted(Release.V0_9.commit, Release.V0_9.launcher().getParent())), NEW_SITE,
                List.of("start_writers", "upgrade_gateway c", "both_versions_change_secrets", "upgrade_gateway b", "upgrade_gateway a",
                        "gateways_have_kept_everything"),
                inLongForm(trials("all_restart stays 60 60", "loses_power moves 30 60", "loses_cable moves 30 60")));
    }

    static List<String> trials(String... trials) {
        return Stream.of(trials).flatMap(trial -> Collections.nCopies(REPEATS, "upload_spans trial " + trial).stream()).toList();
    }

    static List<String> inLongForm(List<String> steps) {
        return GatewaysTest.LONG ? steps : List.of();
    }

    @SafeVarargs
    static void run(Protocols protocols, List<String>... parts) throws IOException {
        BootTest.needsNamespaces();
        DebianTool.assumeThere("ctdb", "ctdb libnss-systemd");
        DebianTool.assumeThere("ethtool", "ethtool");
        DebianTool.assumeThere("iptables", "iptables");
        DebianTool.assumeThere("linux.uml", "user-mode-linux");
        assumeTrue(Files.exists(Path.of("/dev/net/tun")), "the guest's network needs /dev/net/tun");
        var steps = new ArrayList<String>();
        for (var part : parts) {
            steps.addAll(part);
        }
        GatewaysTest.run("shared-address.sh", protocols, steps.stream());
    }
}
