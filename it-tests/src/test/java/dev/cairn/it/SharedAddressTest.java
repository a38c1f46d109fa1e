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

    @Test
    void the_guide_sets_the_address_up_and_undoes_it() throws IOException {
        run(WITH_S3, Stream.of("refusals_change_nothing", "enable_all", "enter_once", "all_hosts_serve", "secrets_stay_hidden",
                "ping_pong", "mistakes_reach_no_server", "upload_spans follow a Maintenance", "a_failing_server_moves_the_address",
                "removals_hold_everywhere", "disable_all"));
    }

    @Test
    void a_single_gateway_becomes_three() throws IOException {
        run(WITHOUT_S3, Stream.of("start_single_gateway", "single_gateway_is_taken_over"));
    }

    @Test
    @Tag("exclusive")
    void the_service_outlasts_maintenance_and_a_dead_holder() throws IOException {
        trials("is_moved moves 10 40", "all_restart stays 60 60", "loses_power moves 30 60", "loses_node moves 30 60");
    }

    @Test
    @Tag("exclusive")
    void the_service_outlasts_a_silent_holder_another_machine_and_a_blackout() throws IOException {
        trials("loses_cable_briefly moves 30 60", "stalls moves 30 60", "other_loses_power stays 30 30", "blackout returns 180 180");
    }

    @Test
    @Tag("exclusive")
    void the_address_moves_on_a_full_volume_and_during_a_rebuild() throws IOException {
        run(WITHOUT_S3, Stream.of("enable_all", "enter_once", "fill_volume", "start_writers empty", "trial loses_power moves 30 60",
                "stop_writers", "begin_rebuild", "start_writers", "trial loses_cable moves 30 60", "rebuild_runs"));
    }

    @Test
    @Tag("exclusive")
    void the_package_runs_a_cluster_and_its_gateways_on_debian_13() throws IOException {
        DebianTool.assumeInstalled("mmdebstrap", "mmdebstrap");
        DebianTool.assumeInstalled("asciidoctor", "asciidoctor");
        runFromStart(WITHOUT_S3, Stream.of("use_debian_13", "make_cluster -o gateway", "start_single_gateway",
                "single_gateway_is_taken_over", "share_snapshots", "start_writers", "upload_spans trial loses_power moves 30 60"));
    }

    /// One client is upgraded before the cluster, and the other one after it.
    @Test
    @Tag("exclusive")
    void a_site_of_version_0_8_is_upgraded_under_its_clients_and_its_gateway() throws IOException {
        runFromStart(WITHOUT_S3, Stream.of("use_release %s %s".formatted(Release.V0_8.commit, Release.V0_8.launcher().getParent()),
                "make_cluster", "start_old_gateway", "start_clients", "start_writers", "upgrade c /client", "upgrade a /archive -o gateway",
                "upgrade b /archive", "upgrade c /archive", "upgrade b /client", "upgrade_is_complete"));
    }

    private static void trials(String... trials) throws IOException {
        run(WITHOUT_S3, Stream.concat(Stream.of("enable_all", "enter_once", "start_writers"),
                Stream.of(trials).flatMap(trial -> Collections.nCopies(REPEATS, "upload_spans trial " + trial).stream())));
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
