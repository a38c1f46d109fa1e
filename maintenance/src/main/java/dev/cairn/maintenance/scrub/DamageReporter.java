package dev.cairn.maintenance.scrub;

import dev.cairn.proto.Damage;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.jspecify.annotations.NullMarked;

/// Reports damage in the live volume, and in each snapshot that has it.
@NullMarked
record DamageReporter(ScrubView live, Consumer<Damage> found) {
    void unreadable(ScrubView view, long ino, Errno.Failure why) {
        if (why.errno() != Errno.ESTALE) {
            live.requireWorking();
            report(view, Damage.Kind.METADATA, new FileVersion(ino, 0), "its metadata cannot be read (" + why.errno() + ")");
        }
    }

    void report(ScrubView in, Damage.Kind kind, FileVersion of, String what) {
        var damage = in.damage(kind, of.ino(), what).setDataVersion(of.dataVersion());
        if (!in.isDeleted()) {
            found.accept(damage.build());
        }
    }

    /// A sweep reads shared blocks once, so this names every snapshot that has the damaged ones.
    void reportInSnapshots(Damage.Kind kind, FileVersion of, String what, Predicate<ReadTx> shares) {
        for (int nr : live.snapshotNrs()) {
            var view = live.inOrNull(nr);
            try {
                if (view != null && view.get(shares::test)) {
                    report(view, kind, of, what);
                }
            } catch (Errno.Failure e) {
                unreadable(view, of.ino(), e);
            }
        }
    }
}
