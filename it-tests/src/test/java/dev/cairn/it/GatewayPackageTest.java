package dev.cairn.it;

import static dev.cairn.it.GatewaysTest.Protocols.WITHOUT_S3;
import static dev.cairn.it.SharedAddressTest.RIGHTS;
import static dev.cairn.it.SharedAddressTest.inLongForm;
import static dev.cairn.it.SharedAddressTest.run;
import static dev.cairn.it.SharedAddressTest.trials;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// The hosts of [SharedAddressTest] run Debian 13 here, and install Cairn's package. Each site begins with a single gateway.
@Tag("slow")
@Tag("split")
@Tag("exclusive")
class GatewayPackageTest {
    private static List<String> takeOver;

    @BeforeAll
    static void fetch_debian_13() {
        BootTest.needsNamespaces();
        DebianTool.assumeInstalled("mmdebstrap", "mmdebstrap");
        DebianTool.assumeInstalled("asciidoctor", "asciidoctor");
        var guide = TestVolume.repositoryRoot().resolve("docs/guides/shared-address.md");
        var root = TestVolume.program(Duration.ofMinutes(14), "bash", "debian-13-root.sh", guide).orFail().out().strip();
        takeOver = List.of("use_debian_13 " + root, "make_cluster a b c", "start_single_gateway", "single_gateway_is_taken_over",
                "share_snapshots");
    }

    @Test
    void gateways_keep_rights_and_fail_over_on_a_full_volume() throws IOException {
        run(WITHOUT_S3, takeOver, List.of(RIGHTS, "fill_volume", "start_writers empty", "trial loses_cable_briefly moves 30 60"),
                inLongForm(List.of("trial loses_power moves 30 60", "stop_writers", "begin_rebuild", "start_writers",
                        "trial loses_cable_briefly moves 30 60", "rebuild_runs")));
    }

    @Test
    void gateways_outlast_maintenance_and_power_cuts() throws IOException {
        run(WITHOUT_S3, takeOver, List.of("start_writers"),
                trials("is_moved moves 10 40", "other_loses_power stays 30 30", "blackout returns 180 180"),
                inLongForm(trials("loses_power moves 30 60")));
    }
}
