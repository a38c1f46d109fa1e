package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// The README's three commands on machines with Debian's /etc/hosts, a firewall, and only IPv6.
@Tag("slow")
@Tag("cluster")
class AddressesTest {
    @Test
    void threeMachinesFindEachOtherAndClosedPortsAreNamed() throws IOException {
        assumeTrue(Networks.arePossible(), "needs network namespaces");
        try (var networks = new Networks(); var cluster = new OwnedCluster()) {
            networks.create(3);
            var a = machine(networks, cluster, 0, "a");
            var b = machine(networks, cluster, 1, "b");
            var c = machine(networks, cluster, 2, "c");

            networks.run(0, "ip addr add fd13::1/64 dev eth nodad");
            assertThat(a.up("--listen", "a").err()).contains("/etc/hosts", "fd12::1, fd13::1");
            assertThat(a.state.dir()).doesNotExist();
            networks.run(0, "ip addr del fd13::1/64 dev eth");
            assertThat(b.join(" " + a.found("--data-size", "0.6G") + "\r", "--data-size", "0.6G").orFail().err()).contains("fd12::2");

            // Neither rule is between the new machine and its inviter.
            firewall(networks, 1, "ip6 saddr fd12::3 tcp dport 12345 reject with tcp reset");
            firewall(networks, 2, "ip6 saddr fd12::2 tcp dport 12346 drop");
            var token = a.found();
            var refused = c.join(token, "--data-size", "0.6G");
            assertThat(refused.code()).isEqualTo(1);
            assertThat(refused.err()).contains("fd12::2 cannot reach port 12346 of fd12::3", "fd12::3 cannot reach port 12345 of fd12::2")
                    .doesNotContain("12347");
            assertThat(c.state.diskImage()).doesNotExist();
            assertThat(a.status()).contains("[fd12::2]:12345").doesNotContain("fd12::3");
            networks.run(1, "nft delete table inet wall");
            networks.run(2, "nft delete table inet wall");
            c.join(token, "--data-size", "0.6G").orFail();

            c.awaitSurvivesOneMachine();
            TestVolume.shell("echo kept | dd of=%s/file conv=fsync".formatted(a.mount)).orFail();
            assertThat(Files.readString(a.state.log())).doesNotContain("has no slot any more");
            a.kill();
            assertThat(Files.readString(c.mount.resolve("file"))).isEqualTo("kept\n");
        }
    }

    private static OwnedCluster.Machine machine(Networks networks, OwnedCluster cluster, int nr, String name) throws IOException {
        networks.run(nr, "ip -4 addr flush dev eth; ip addr add fd12::%d/64 dev eth nodad".formatted(nr + 1));
        var hosts = Files.writeString(cluster.scratch.dir.resolve(name + ".hosts"), "127.0.0.1 localhost\n127.0.1.1 %s %s"
                .formatted(name, Files.readString(Path.of("/proc/sys/kernel/hostname"))));
        return cluster.machine(name, name,
                List.of("nsenter", networks.option(nr), "env", "JDK_JAVA_OPTIONS=-Djdk.net.hosts.file=" + hosts));
    }

    private static void firewall(Networks networks, int machine, String rule) {
        networks.run(machine, "nft 'table inet wall { chain incoming { type filter hook input priority 0; %s; }; }'".formatted(rule));
    }
}
