package dev.cairn.it.stress;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.stream.Stream;

/// Every kind of step. A new feature joins the test with one line here and one method.
final class Steps {
    interface Action {
        /// Makes its calls, checks their answers, and leaves the model equal to the volume.
        void play(Run run) throws Exception;
    }

    /// @param perRound how often each round has it
    record Kind(String name, int perRound, Action action) {}

    private static final List<Kind> ALL = List.of(
            new Kind("write", 60, ContentSteps::write),
            new Kind("direct-write", 40, ContentSteps::directWrite),
            new Kind("mapped-write", 30, ContentSteps::mappedWrite),
            new Kind("append", 25, ContentSteps::append),
            new Kind("append-race", 2, ContentSteps::appendRace),
            new Kind("fallocate", 35, ContentSteps::fallocate),
            new Kind("truncate", 20, ContentSteps::truncate),
            new Kind("truncate-race", 1, ContentSteps::truncateRace),
            new Kind("copy", 15, ContentSteps::copy),
            new Kind("fsync", 15, ContentSteps::fsync),
            new Kind("read", 40, ReadSteps::read),
            new Kind("read-in-order", 2, ReadSteps::inOrderBesideWriters),
            new Kind("hold-open", 10, ReadSteps::holdOpen),
            new Kind("read-held", 25, ReadSteps::readHeld),
            new Kind("compare-tree", 3, ReadSteps::compareTree),
            new Kind("create", 20, NameSteps::create),
            new Kind("unlink", 10, NameSteps::unlink),
            new Kind("link", 6, NameSteps::link),
            new Kind("rename", 15, NameSteps::rename),
            new Kind("exchange-directories", 4, NameSteps::exchangeDirectories),
            new Kind("attributes", 10, NameSteps::attributes),
            new Kind("listing", 2, NameSteps::listing),
            new Kind("kept-paths", 3, PathSteps::besideChanges),
            new Kind("range-locks", 5, LockSteps::rangeLocks),
            new Kind("counter", 2, LockSteps::counter),
            new Kind("snapshot-restore", 3, SnapshotSteps::restore),
            new Kind("restore-expiry", 1, RestoreSteps::besideSchedule),
            new Kind("restore-full", 1, RestoreSteps::withoutRoom),
            new Kind("restore-rot", 1, RotSteps::restore),
            new Kind("retain", 6, RetentionSteps::retain),
            new Kind("end-retention", 6, RetentionSteps::end),
            new Kind("snapshot", 8, SnapshotSteps::create),
            new Kind("compare-snapshot", 5, SnapshotSteps::compare),
            new Kind("delete-snapshot", 4, SnapshotSteps::delete),
            new Kind("change-snapshot", 3, SnapshotSteps::change),
            new Kind("close-snapshots", 1, SnapshotSteps::close),
            new Kind("snapshot-handle", 2, SnapshotSteps::handle),
            new Kind("snapshot-mapping", 2, SnapshotSteps::withDirtyMapping),
            new Kind("snapshot-race", 2, SnapshotSteps::race),
            new Kind("version", 10, ArchiveSteps::version),
            new Kind("release", 10, ArchiveSteps::release),
            new Kind("agent-release", 3, ArchiveSteps::agentRelease),
            new Kind("verify-tier", 1, ArchiveSteps::verifyTier),
            new Kind("release-under-snapshot", 1, ArchiveSteps::releaseUnderSnapshot),
            new Kind("stage", 3, ArchiveSteps::stage),
            new Kind("punch-offline", 2, ArchiveSteps::punchOffline),
            new Kind("waiting-readers", 1, ArchiveSteps::waitingReaders),
            new Kind("scrub", 3, ScrubSteps::start),
            new Kind("damage", 1, ScrubSteps::damage),
            new Kind("fill", 5, SpaceSteps::fill),
            new Kind("make-room", 2, SpaceSteps::makeRoom),
            new Kind("overwrite-full", 2, SpaceSteps::overwriteFull),
            new Kind("preallocate", 1, SpaceSteps::preallocate),
            new Kind("large-file", 1, SpaceSteps::largeFile),
            new Kind("status", 3, StatusSteps::cluster),
            new Kind("new-secret", 1, FaultSteps::newSecret),
            new Kind("kill", 2, FaultSteps::kill),
            new Kind("pause", 1, FaultSteps::pause));

    /// Only a cluster with disks of its own has these.
    private static final List<Kind> OF_CLUSTER = List.of(
            new Kind("leave", 2, CopySteps::leave),
            new Kind("come-back", 1, CopySteps::comeBack),
            new Kind("replace-machine", 1, CopySteps::replaceMachine),
            new Kind("replace-device", 1, CopySteps::replaceDevice),
            new Kind("add-or-remove-device", 2, CopySteps::addOrRemoveDevice),
            new Kind("copies", 1, CopySteps::changeCopies),
            new Kind("flip-bit", 1, CopySteps::flipBit),
            new Kind("compact", 1, CopySteps::compact),
            new Kind("recover", 1, CopySteps::recover));

    private static final List<Kind> OF_SITE = List.of(
            new Kind("next-hour", 12, SiteSteps::nextHour),
            new Kind("next-day", 2, SiteSteps::nextDay),
            new Kind("reader", 1, ReaderSteps::throughFailover),
            new Kind("dead-disk", 1, SiteSteps::deadDisk));

    private static final Set<String> NOT_ON_SITE = Set.of(
            // The light program would get errors.
            "fill", "overwrite-full", "preallocate", "compact", "kill", "pause", "recover", "restore-full", "restore-mirror",
            // These need the stepped agent, or must know every snapshot and every copy in a tier.
            "release", "agent-release", "verify-tier", "release-under-snapshot", "stage", "punch-offline", "waiting-readers", "status",
            "damage", "restart-during", "restore-expiry", "restore-rot",
            // These need much free space.
            "large-file", "copies", "add-or-remove-device");

    /// A whole round has these only in the long form. A restart or a mirror costs a node's start, and `take-back` ends the default format.
    private static final List<Kind> OPTIONAL = List.of(
            new Kind("take-back", 3, SnapshotSteps::takeBack),
            new Kind("restore-mirror", 1, RestoreSteps::besideMirror),
            new Kind("restart", 1, RestartSteps::between),
            new Kind("restart-during", 4, RestartSteps::during));

    static final List<Kind> BEGIN = List.of(
            new Kind("begin", 1, Run::begin),
            onSite("age-site", run -> SiteSteps.site(run).age()),
            onSite("go-live", run -> SiteSteps.site(run).goLive()));

    static final List<Kind> END = List.of(
            new Kind("make-whole", 1, CopySteps::makeWhole),
            new Kind("compare-all", 1, ReadSteps::compareAll),
            new Kind("scrub-all", 1, ScrubSteps::findsNoDamage),
            onSite("empty-site", SiteSteps::empty),
            new Kind("delete-all", 1, SpaceSteps::deleteAll));

    private Steps() {}

    private static Kind onSite(String name, Action action) {
        return new Kind(name, 1, run -> {
            if (run.nodes instanceof ProductionSite) action.play(run);
        });
    }

    /// @param names separated by commas; a name after `-` is left out of all kinds; null: all kinds
    static List<Kind> named(String names, Nodes nodes) {
        boolean optional = names != null || System.getProperty("cairn.long") != null;
        var possible = all().stream().filter(kind -> isPossible(kind, nodes)).filter(kind -> optional || !OPTIONAL.contains(kind)).toList();
        if (names == null) return possible;
        boolean without = names.startsWith("-");
        var named = Stream.of(names.substring(without ? 1 : 0).split(",")).map(Steps::kind).toList();
        return possible.stream().filter(kind -> named.contains(kind) != without).toList();
    }

    private static boolean isPossible(Kind kind, Nodes nodes) {
        if (nodes instanceof ProductionSite) return !NOT_ON_SITE.contains(kind.name);
        return !OF_SITE.contains(kind) && (nodes.isCluster() || !OF_CLUSTER.contains(kind));
    }

    /// A quarter of a round, with these kinds among a few of the common ones.
    static List<Kind> shortRound(List<String> names, Nodes nodes) {
        var common = Stream.of("write", "direct-write", "mapped-write", "append", "fallocate", "read", "create", "rename", "snapshot",
                "compare-snapshot", "release", "fill", "kept-paths", "read-in-order")
                .map(Steps::kind).filter(kind -> isPossible(kind, nodes));
        return Stream.concat(common, names.stream().map(Steps::kind))
                .map(kind -> new Kind(kind.name, Math.ceilDiv(kind.perRound, 4), kind.action)).toList();
    }

    /// The cluster's own kinds but the two slowest, which have tests of their own.
    static List<String> quickOnCluster() {
        return OF_CLUSTER.stream().map(Kind::name).filter(name -> !List.of("compact", "recover").contains(name)).toList();
    }

    private static List<Kind> all() {
        return Stream.of(ALL, OF_CLUSTER, OF_SITE, OPTIONAL).flatMap(List::stream).toList();
    }

    static List<Kind> common() {
        return ALL;
    }

    private static Kind kind(String name) {
        return all().stream().filter(kind -> kind.name.equals(name)).findFirst().orElseThrow(() -> new IllegalArgumentException(
                "cairn.kinds: " + name + " is not one of " + all().stream().map(Kind::name).toList()));
    }

    /// One round. It has every kind, and takes about the same time with every seed.
    static List<Kind> shuffled(List<Kind> kinds, SplittableRandom random) {
        var round = new ArrayList<Kind>();
        for (var kind : kinds) round.addAll(Collections.nCopies(kind.perRound, kind));
        Collections.shuffle(round, random);
        return round;
    }
}
