package dev.cairn.trees.mirror;

import dev.cairn.proto.MirrorFrame;
import dev.cairn.proto.TreesCompared;
import dev.cairn.trees.compare.Comparison;
import dev.cairn.trees.compare.TreeScan;
import dev.cairn.trees.tree.TreePaths;
import java.io.IOException;
import org.jspecify.annotations.NullMarked;

/// Compares the two snapshots of the last pull. It uses neither the diff nor a recorded checksum, and only digests travel.
/// That takes days on an archive, so pulls go on meanwhile.
@NullMarked
public final class MirrorVerification {
    public interface Dialer {
        SourceLink connect(SourceAddress source) throws IOException;
    }

    private MirrorVerification() {}

    /// @param path of the mirror, from the volume's root
    /// @param below a directory of the mirror, or empty for all of it
    public static TreesCompared run(MirrorVolume volume, String path, String below, boolean recalls, Dialer dialer, Comparison comparison)
            throws IOException {
        try (var target = MirrorTarget.inspect(volume, path)) {
            while (true) {
                // A pull records its moment before it looks for a pin. So either it sees this pin, or the record has changed by now.
                var moment = target.record().getHeld();
                try (var _ = target.staging.pin(moment)) {
                    target.load();
                    if (moment.equals(target.record().getHeld())) {
                        return compare(target, below, recalls, dialer, comparison);
                    }
                }
            }
        }
    }

    private static TreesCompared compare(MirrorTarget target, String below, boolean recalls, Dialer dialer, Comparison comparison)
            throws IOException {
        var record = target.record();
        var snapshot = target.heldSnapshot();
        if (snapshot == null) {
            throw new IOException("the mirror has no snapshot of a finished pull: pull, and verify again");
        }
        new ForeignChanges(target).requireNoneWhileIdle("a pull with --resync takes them back");
        var source = SourceAddress.parse(record.getSource());
        try (var link = new WatchedLink(dialer.connect(source)); var tree = target.in(snapshot, below);
             var scan = new TreeScan(tree.top, recalls, TreeScan.JOBS_DEFAULT)) {
            var in = new FrameReader(link.input());
            if (!source.greet(in, target, false).getSendsKeepalives()) {
                link.limitSilence(MirrorRules.AGE_LIMIT_MAX);    // version 0.7 is silent while it reads a file
            }
            new FrameWriter(link.output()).send(MirrorFrame.newBuilder().setBegin(MirrorFrame.Begin.newBuilder().setName(record.getName())
                    .setToken(target.staging.token()).setBase(record.getHeld().getSnapshot()).setWarnAfterSec(record.getWarnAfterSec())
                    .setAcceptsKeepalives(true)
                    .setVerify(MirrorFrame.Verify.newBuilder().setBelow(TreePaths.bytes(below)).setRecall(recalls))));
            return comparison.run(
                    () -> in.poll(MirrorFrame.BodyCase.END) != null ? null : in.expect(MirrorFrame.BodyCase.SCANNED).getScanned(),
                    below.isEmpty() ? new ClosedTop(record.getHeld().getTop()).opened(scan) : scan);
        }
    }
}
