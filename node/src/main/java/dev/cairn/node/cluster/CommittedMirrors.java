package dev.cairn.node.cluster;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.protobuf.InvalidProtocolBufferException;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Xattrs;
import dev.cairn.filesystem.feed.Listing;
import dev.cairn.node.status.Condition;
import dev.cairn.node.status.Condition.Name;
import dev.cairn.node.status.Subject;
import dev.cairn.node.status.Subject.Cause;
import dev.cairn.proto.MirrorRecord;
import dev.cairn.proto.MirrorSummary;
import dev.cairn.transaction.items.Items;
import dev.cairn.trees.mirror.MirrorPhases;
import dev.cairn.trees.mirror.MirrorRules;
import java.io.UncheckedIOException;
import java.time.Instant;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Reads the records of the volume's mirrors from committed items, and judges their age. Like [CommittedTiers] it takes no locks.
@NullMarked
public final class CommittedMirrors {
    private CommittedMirrors() {}

    /// A promoted mirror is left out.
    public static List<MirrorSummary> list(Items items, long nowSeconds) {
        return Listing.inode(items, Inode.ROOT_INO).stream().flatMap(root -> Xattrs.notes(items, root).stream()
                        .filter(note -> MirrorRules.isRecord(new String(note.name(), UTF_8)))
                        .map(note -> parse(Xattrs.committedValue(items, root, note.name()))))
                .filter(record -> !MirrorPhases.isPromoted(record))
                .map(record -> summary(items, record, nowSeconds)).toList();
    }

    private static MirrorSummary summary(Items items, MirrorRecord record, long nowSeconds) {
        var summary = MirrorRules.summary(record, nowSeconds);
        return !MirrorRules.isTarget(record) || Listing.inode(items, record.getDir()).filter(dir -> dir.nlink > 0).isPresent() ? summary
                : summary.toBuilder().setDirectoryDeleted(true).setObstacle("its directory has been deleted").build();
    }

    private static MirrorRecord parse(byte[] value) {
        try {
            return MirrorRecord.parseFrom(value);
        } catch (InvalidProtocolBufferException e) {
            throw new UncheckedIOException("the record of a mirror is malformed", e);
        }
    }

    public static List<Condition> conditions(List<MirrorSummary> mirrors) {
        var behind = mirrors.stream().filter(MirrorRules::isBehind).map(CommittedMirrors::behind);
        var uncompared = mirrors.stream().filter(MirrorSummary::getUncompared).map(mirror ->
                condition(Name.MIRROR_UNCOMPARED, mirror, Cause.UNKNOWN, "may have wrong bytes from the pulls of version 0.7"));
        var broken = mirrors.stream().filter(MirrorSummary::hasObstacle).map(mirror -> condition(Name.MIRROR_BROKEN, mirror,
                mirror.getDirectoryDeleted() ? Cause.DELETED : Cause.REFUSED, "gets no more changes: " + mirror.getObstacle()));
        return Stream.of(broken, behind, uncompared).flatMap(some -> some).toList();
    }

    private static Condition behind(MirrorSummary mirror) {
        if (mirror.getMomentInFuture()) {
            return condition(Name.MIRROR_BEHIND, mirror, Cause.WRONG_CLOCK, "has its last pull in the future, so a clock is or was wrong");
        }
        if (mirror.getSkippedFiles() > 0) {
            return condition(Name.MIRROR_BEHIND, mirror, Cause.UNREADABLE_FILES, "lacks files that the source cannot read");
        }
        return condition(Name.MIRROR_BEHIND, mirror, Cause.LATE, mirror.getMomentSec() == 0 ? "has not finished its first pull"
                : "has no changes since " + Instant.ofEpochSecond(mirror.getMomentSec()));
    }

    private static Condition condition(Name name, MirrorSummary mirror, Cause cause, String predicate) {
        var what = "mirror %s %s this volume %s".formatted(mirror.getName(), mirror.getRole().equals("source") ? "of" : "on", predicate);
        return new Condition(name, what).about(Subject.Kind.MIRROR.named(mirror.getName()).because(cause));
    }
}
