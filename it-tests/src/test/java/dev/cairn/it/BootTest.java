package dev.cairn.it;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Machines shut down and boot under a real systemd. `hosts.sh` makes them; each drops its copies of other tests' mounts at once.
@Tag("slow")
@Tag("cluster")
@Tag("split")
class BootTest {
    @BeforeAll
    static void needsNamespaces() {
        assumeTrue(Networks.arePossible() && TestVolume.shell("test -w \"$(findmnt -nt cgroup2 -o TARGET | head -n 1)\"").code() == 0,
                "needs root, network namespaces and a writable cgroup2");
        DebianTool.assumeInstalled("systemd-run", "systemd");
        DebianTool.assumeInstalled("pgrep", "procps");
    }

    private static void run(String script, String... more) throws IOException {
        var root = TestVolume.repositoryRoot();
        try (var scratch = new Scratch()) {
            var command = Stream.of("bash", root + "/it-tests/src/test/resources/dev/cairn/it/" + script, root.toString(),
                    scratch.dir.toString());
            System.out.println(TestVolume.run(Duration.ofMinutes(12), Map.of(),
                    Stream.concat(command, Stream.of(more)).toArray(String[]::new)).orFail().out());
        }
    }

    @Test
    void a_cluster_shuts_down_and_comes_back_by_itself_with_every_closed_file() throws IOException {
        run("boot.sh");
    }

    @Test
    void machines_are_upgraded_and_rebooted_in_turn_under_writers() throws IOException {
        run("upgrade-and-reboot.sh", Release.V0_4.launcher().getParent().toString());
    }

    @Test
    void sandboxed_services_gain_no_rights_by_a_crash() throws IOException {
        run("sandboxed-units.sh");
    }

    @Test
    void the_mail_about_a_failed_start_is_delivered() throws IOException {
        run("failed-start.sh");
    }

    @Test
    void the_timer_of_a_mirror_pulls_and_goes_on_after_a_reboot() throws IOException {
        run("mirror-timer.sh");
    }

    @Test
    void a_reader_that_boots_long_before_its_cluster_mounts_by_itself() throws IOException {
        run("reader-boot.sh");
    }

    @Test
    void disks_are_found_under_other_names() throws IOException {
        run("renamed-disks.sh");
    }
}
