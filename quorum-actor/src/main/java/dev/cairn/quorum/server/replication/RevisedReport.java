package dev.cairn.quorum.server.replication;

import dev.cairn.proto.CopiesReport;
import java.util.List;
import java.util.stream.IntStream;
import org.jspecify.annotations.NullMarked;

/// The last report on the copies, with the revision in which each device has last changed. A poll gets only the devices that are new
/// to it, so a node's traffic does not grow with the number of disks.
@NullMarked
final class RevisedReport {
    private CopiesReport whole = CopiesReport.getDefaultInstance();
    private CopiesReport unchanged = whole;
    private long[] changedIn = {};
    /// Since this revision the report has listed the same devices.
    private long listedIn;
    private long revision;

    /// @param term the server's, so that a revision of another server matches none
    void update(CopiesReport.Builder next, long term) {
        revision = Math.max(revision, term << Integer.SIZE);
        long nextRevision = revision + 1;
        if (!numbers(next.getDevicesList()).equals(numbers(whole.getDevicesList()))) {
            changedIn = new long[next.getDevicesCount()];
            listedIn = nextRevision;
        }
        for (int i = 0; i < changedIn.length; i++) {
            if (listedIn == nextRevision || !next.getDevices(i).equals(whole.getDevices(i))) {
                changedIn[i] = nextRevision;
                revision = nextRevision;
            }
        }
        whole = next.setRevision(revision).build();
        unchanged = next.clearDevices().setPartial(true).build();
    }

    private static List<Integer> numbers(List<CopiesReport.Device> devices) {
        return devices.stream().map(found -> found.getDevice().getNr()).toList();
    }

    CopiesReport since(long knownRevision) {
        if (knownRevision < listedIn || knownRevision > revision) {
            return whole;
        }
        var changed = IntStream.range(0, changedIn.length).filter(i -> changedIn[i] > knownRevision).mapToObj(whole::getDevices);
        return knownRevision == revision ? unchanged : unchanged.toBuilder().addAllDevices(changed.toList()).build();
    }
}
