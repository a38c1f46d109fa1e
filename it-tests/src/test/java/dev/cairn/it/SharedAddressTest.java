package dev.cairn.it;

import static dev.cairn.it.GatewaysTest.Protocols.WITHOUT_S3;
import static dev.cairn.it.GatewaysTest.Protocols.WITH_S3;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.it.GatewaysTest.Protocols;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collections;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Three hosts with systemd follow docs/guides/shared-address.md, and real clients use their address. The long form repeats each fault.
/// A trial's step has the fault, what the address must do, and the longest pauses in seconds: that of SMB and S3, and of NFS. The tests
/// that limit a pause are exclusive.
@Tag("slow")
@Tag("split")
@Tag("cluster")
class SharedAddressTest {
    private static final int REPEATS = GatewaysTest.LONG ? 3 : 1;
    private static final String RIGHTS = "nobody_gets_more_than_on_the_mount " + Long.getLong("cairn.seed", 1);

    @Test
    void the_guide_sets_the_address_up_and_undoes_it() throws IOException {
        run(WITH_S3, Stream.of("refusals_change_nothing", "enable_all", "enter_once", "all_hosts_serve", "secrets_stay_hidden",
                "ping_pong", "mistakes_reach_no_server", "upload_spans follow a Maintenance", "hung_servers_are_replaced", "disable_all"));
    }

    @Test
    void no_protocol_gives_more_than_the_mount_and_revocations_are_final() throws IOException {
        run(WITH_S3, Stream.of("enable_together", "enter_once", RIGHTS, "buckets_stay_private", "a_reload_changes_what_runs",
                "revocations_are_final"));
    }

    /// It has one trial for each row of the guide's table, except for `cairn restart`, which the upgrades have.
    @Test
    @Tag("exclusive")
    void the_service_outlasts_each_kind_of_fault() throws IOException {
        var further = !GatewaysTest.LONG ? Stream.<String>empty()
                : Stream.of("all_restart stays 60 60", "loses_power moves 30 60", "loses_cable moves 30 60");
        var trials = Stream.concat(Stream.of("is_moved moves 10 40", "loses_node moves 30 60", "stalls moves 30 60",
                "other_loses_power stays 30 30", "blackout returns 180 180"), further);
        run(WITHOUT_S3, Stream.of(Stream.of("enable_together", "enter_once", "start_writers"),
                trials.flatMap(trial -> Collections.nCopies(REPEATS, "upload_spans trial " + trial).stream()),
                Stream.of("stop_writers", "fill_volume", "start_writers empty", "trial loses_power moves 30 60", "stop_writers",
                        "begin_rebuild", "start_writers", "trial loses_cable_briefly moves 30 60", "rebuild_runs"))
                                .flatMap(steps -> steps));
    }

    @Test
    @Tag("exclusive")
    void the_package_runs_a_cluster_and_its_gateways_on_debian_13() throws IOException {
        DebianTool.assumeInstalled("mmdebstrap", "mmdebstrap");
        DebianTool.assumeInstalled("asciidoctor", "asciidoctor");
        runFromStart(WITHOUT_S3, Stream.of("use_debian_13", "make_cluster -o gateway", "start_single_gateway",
                "single_gateway_is_taken_over", "share_snapshots", "start_writers", "upload_spans trial loses_power moves 30 60",
                "stop_writers", RIGHTS));
    }

    /// One client is upgraded before the cluster, and the other one after it.
    @Test
    @Tag("exclusive")
    void a_site_of_version_0_8_is_upgraded_under_its_clients_and_its_gateway() throws IOException {
        runFromStart(WITHOUT_S3, Stream.of("use_release %s %s".formatted(Release.V0_8.commit, Release.V0_8.launcher().getParent()),
                "make_cluster", "start_old_gateway", "start_clients", "start_writers", "upgrade c /client", "upgrade a /archive -o gateway",
                "upgrade b /archive", "upgrade c /archive", "upgrade b /client", "upgrade_is_complete"));
    }

    @Test
    @Tag("exclusive")
    void the_gateways_of_version_0_9_are_upgraded_in_turn_under_their_clients() throws IOException {
        runFromStart(WITH_S3, Stream.of("use_release %s %s".formatted(Release.V0_9.commit, Release.V0_9.launcher().getParent()),
                "make_cluster -o gateway", "enable_all", "enter_once", "start_writers", "upgrade_gateway c", "both_versions_change_secrets",
                "upgrade_gateway a", "upgrade_gateway b", "gateways_have_kept_everything"));
    }

    private static void run(Protocols protocols, Stream<String> steps) throws IOException {
        runFromStart(protocols, Stream.concat(Stream.of("make_cluster -o gateway"), steps));
    }

    private static void runFromStart(Protocols protocols, Stream<String> steps) throws IOException {
        BootTest.needsNamespaces();
        DebianTool.assumeThere("ctdb", "ctdb libnss-systemd");
        DebianTool.assumeThere("ethtool", "ethtool");
        DebianTool.assumeThere("iptables", "iptables");
        DebianTool.assumeThere("linux.uml", "user-mode-linux");
        assumeTrue(Files.exists(Path.of("/dev/net/tun")), "the guest's network needs /dev/net/tun");
        GatewaysTest.run("shared-address.sh", protocols, steps);
    }
}
