package dev.cairn.it;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collections;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Three hosts with systemd follow docs/guides/shared-address.md, and real clients use their address. The long form adds S3, and repeats
/// each fault. A trial's step has the fault, what the address must do, and the longest pauses in seconds: that of SMB and S3, and of NFS.
@Tag("slow")
@Tag("split")
@Tag("exclusive")
class SharedAddressTest {
    private static final int REPEATS = Boolean.getBoolean("cairn.long") ? 3 : 1;

    @Test
    void the_guide_sets_the_address_up_and_undoes_it() throws IOException {
        run(Stream.of("refusals_change_nothing", "enable_all", "enter_once", "all_hosts_serve", "secrets_stay_hidden",
                "ping_pong", "mistakes_reach_no_server", "upload_spans follow a Maintenance", "a_failing_server_moves_the_address",
                "removals_hold_everywhere", "disable_all"));
    }

    @Test
    void a_single_gateway_becomes_three() throws IOException {
        run(Stream.of("start_single_gateway", "single_gateway_is_taken_over"));
    }

    @Test
    void the_address_leaves_a_dead_holder() throws IOException {
        trials("loses_power moves 30 60", "loses_node moves 30 60");
    }

    @Test
    void a_holder_that_is_cut_off_or_stalled_gives_the_address_up() throws IOException {
        trials("loses_cable_briefly moves 30 60", "stalls moves 30 60");
    }

    @Test
    void the_service_outlasts_maintenance() throws IOException {
        trials("is_moved moves 10 40", "all_restart stays 60 60");
    }

    @Test
    void the_service_outlasts_another_machine_and_a_blackout() throws IOException {
        trials("other_loses_power stays 30 30", "blackout returns 180 180");
    }

    @Test
    void the_address_moves_on_a_full_volume_and_during_a_rebuild() throws IOException {
        run(Stream.of("enable_all", "enter_once", "fill_volume", "start_writers empty", "trial loses_power moves 30 60", "stop_writers",
                "begin_rebuild", "start_writers", "trial loses_cable moves 30 60", "rebuild_runs"));
    }

    @Test
    void the_package_runs_a_cluster_and_its_gateways_on_debian_13() throws IOException {
        DebianTool.assumeInstalled("mmdebstrap", "mmdebstrap");
        DebianTool.assumeInstalled("asciidoctor", "asciidoctor");
        runFromStart(Stream.of("use_debian_13", "make_cluster -o gateway", "start_single_gateway", "single_gateway_is_taken_over",
                "share_snapshots", "start_writers", "upload_spans trial loses_power moves 30 60"));
    }

    /// One client is upgraded before the cluster, and the other one after it.
    @Test
    void a_site_of_version_0_8_is_upgraded_under_its_clients_and_its_gateway() throws IOException {
        runFromStart(Stream.of("use_release %s %s".formatted(Release.V0_8.commit, Release.V0_8.launcher().getParent()), "make_cluster",
                "start_old_gateway", "start_clients", "start_writers", "upgrade c /client", "upgrade a /archive -o gateway",
                "upgrade b /archive", "upgrade c /archive", "upgrade b /client", "upgrade_is_complete"));
    }

    private static void trials(String... trials) throws IOException {
        run(Stream.concat(Stream.of("enable_all", "enter_once", "start_writers"),
                Stream.of(trials).flatMap(trial -> Collections.nCopies(REPEATS, "upload_spans trial " + trial).stream())));
    }

    private static void run(Stream<String> steps) throws IOException {
        runFromStart(Stream.concat(Stream.of("make_cluster -o gateway"), steps));
    }

    private static void runFromStart(Stream<String> steps) throws IOException {
        BootTest.needsNamespaces();
        DebianTool.assumeThere("ctdb", "ctdb libnss-systemd");
        DebianTool.assumeThere("ethtool", "ethtool");
        DebianTool.assumeThere("iptables", "iptables");
        DebianTool.assumeThere("linux.uml", "user-mode-linux");
        assumeTrue(Files.exists(Path.of("/dev/net/tun")), "the guest's network needs /dev/net/tun");
        GatewaysTest.run("shared-address.sh", steps);
    }
}
