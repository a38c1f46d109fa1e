package dev.cairn.it.stress;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.it.LinkProbe;
import dev.cairn.it.Readers;
import dev.cairn.proto.ClusterSlot;
import dev.cairn.proto.NodeReport;
import dev.cairn.text.Json;
import java.io.IOException;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;

/// Machines that have only a client key.
final class ReaderSteps {
    private ReaderSteps() {}

    /// A reader compares the tree before and after the server's machine dies. Another key is revoked during that failover.
    static void throughFailover(Run run) throws IOException {
        CopySteps.makeWhole(run);
        var site = SiteSteps.site(run);
        var reader = site.newMachine();
        var keyFile = reader.home.resolve("key");
        Readers.addKey(site.machines.getFirst(), "reader", keyFile);
        var doomed = Readers.addKey(site.machines.getFirst(), "doomed", reader.home.resolve("doomed"));
        Readers.mount(reader, "ro", keyFile, site.machines).orFail();
        try (var probe = new LinkProbe(site.machines.getFirst(), doomed)) {
            var link = probe.link();
            ReadSteps.compareTree(run, reader.mount.resolve("tree"), run.model);
            CopySteps.kill(run, victim(site));
            // The order may find no server in time, and may take effect nevertheless.
            Run.awaiting("the revocation").untilAsserted(() -> {
                var ran = site.cairn(0, "client", "revoke", "doomed", site.mount(0));
                assertThat(site.cairn(0, "client", "list", site.mount(0)).orFail().out()).as(ran.err()).doesNotContain("doomed");
            });
            assertThat(link.ended()).succeedsWithin(10, TimeUnit.SECONDS);
            site.machines.forEach(machine -> Readers.assertRefused(machine, doomed, "it was revoked"));
            ReadSteps.compareTree(run, reader.mount.resolve("tree"), run.model);
            reader.cairn("umount", reader.mount).orFail();
        } finally {
            reader.destroy();
        }
        site.cairn(0, "client", "revoke", "reader", site.mount(0)).orFail();
    }

    /// The machine that has the server, unless that one must live.
    private static int victim(ProductionSite site) throws IOException {
        var report = Json.read(site.cairn(0, "status", "--json", "--state", site.state(0).dir()).out(), NodeReport.newBuilder());
        var server = report.getCluster().getSlotsList().stream().filter(ClusterSlot::getHasServer).map(ClusterSlot::getAddress).toList();
        return IntStream.range(site.firstMortal(), site.count()).filter(node -> server.contains(site.machines.get(node).listen))
                .findFirst().orElse(site.firstMortal());
    }
}
