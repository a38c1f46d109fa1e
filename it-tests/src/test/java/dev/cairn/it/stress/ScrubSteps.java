package dev.cairn.it.stress;

import static dev.cairn.it.posix.Linux.EIO;
import static dev.cairn.it.posix.Linux.O_DIRECT;
import static dev.cairn.it.posix.Linux.O_WRONLY;
import static dev.cairn.it.posix.Posix.SELF;
import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.fuse.admin.AdminIoctl;
import dev.cairn.maintenance.scrub.Scrubber;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.MapExtents;
import dev.cairn.proto.MapExtentsReply;
import dev.cairn.proto.ScrubReport;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;

/// Scrubs the volume, which also defragments files and records their sums.
final class ScrubSteps {
    private static final String START = "start&restart=true&rate=0";

    private ScrubSteps() {}

    /// The scrub goes on beside the next steps. Neither it nor any read has reported damage so far.
    static void start(Run run) throws IOException {
        var orders = run.nodes.orders(run.anyNode());
        var last = orders.scrub("status");
        assertThat(last.getFailure()).as("failure of the last scrub").isEmpty();
        assertThat(damage(last)).as("damage").isEmpty();
        orders.scrub(START);
    }

    static void findsNoDamage(Run run) throws IOException {
        assertThat(damage(scrub(run, run.anyNode()))).as("damage").isEmpty();
        check(run);
    }

    static void check(Run run) {
        run.commit();
        run.nodes.cairn(0, "check", "--state", run.nodes.state(0).dir()).orFail();
    }

    /// A block that is damaged in all copies gives EIO, and the scrub names it for as long as a file or a snapshot has it.
    static void damage(Run run) throws IOException {
        SpaceSteps.makeRoom(run);
        CopySteps.makeWhole(run);
        // Another node would keep its own list of the damage.
        for (int other = 0; other < run.nodes.count(); other++) run.nodes.orders(other).scrub("stop");
        int node = run.anyNode();
        var path = run.side(node).resolve(run.newName());
        Descriptor.create(path, run.anyBytes(Run.BLOCK));
        var snapshot = SnapshotSteps.create(run);
        for (var place : run.nodes.places(path)) {
            try (var device = Descriptor.open(place.device(), O_WRONLY)) {
                device.writeAll(place.byteOffset(), new byte[1]);
                Answers.ok("fsync of the device", device.fsync());
            }
        }
        try (var file = Descriptor.open(path, O_DIRECT)) {
            Answers.is("read of a damaged block", SELF.readAnswer(file.fd(), Run.BLOCK), -EIO);
        }
        assertThat(damage(scrub(run, node))).as("damage").contains("side/" + path.getFileName(), snapshot);
        Run.unlink(path);
        assertThat(damage(scrub(run, node))).as("damage after the file is deleted").contains(snapshot);
        SnapshotSteps.delete(run, snapshot);
        assertThat(damage(scrub(run, node))).as("damage after the snapshot is deleted").isEmpty();
    }

    static ScrubReport scrub(Run run, int node) throws IOException {
        var orders = run.nodes.orders(node);
        orders.scrub("stop");
        orders.scrub(START);
        return awaitEnd(run, node);
    }

    static ScrubReport awaitEnd(Run run, int node) throws IOException {
        var orders = run.nodes.orders(node);
        Run.await("the end of the scrub", () -> orders.scrub("status").getState() != ScrubReport.State.RUNNING);
        var report = orders.scrub("status");
        assertThat(report.getState()).as("state of the scrub: %s", report.getFailure()).isEqualTo(ScrubReport.State.FINISHED);
        return report;
    }

    static String damage(ScrubReport report) {
        return String.join("\n", report.getDamageList().stream().map(Scrubber::describe).toList());
    }

    /// As many as fit into one answer.
    static List<MapExtentsReply.Row> extents(Path path) throws IOException {
        var request = AdminRequest.newBuilder().setMapExtents(MapExtents.getDefaultInstance()).build();
        return AdminIoctl.call(path, request).getMapExtents().getRowsList();
    }
}
