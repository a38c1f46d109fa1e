package dev.cairn.it.stress;

import static dev.cairn.it.posix.Linux.EIO;
import static dev.cairn.it.posix.Linux.O_DIRECT;
import static dev.cairn.it.posix.Linux.O_RDWR;
import static dev.cairn.it.posix.Posix.SELF;
import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.it.stress.Accident.Mishap;
import dev.cairn.proto.ScrubReport;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.stream.IntStream;

/// Restores a file whose first block has rotted. Whether the file has that block is told by its extents, because a read would find the
/// damage anew, and so hide that the volume has forgotten it.
final class RotSteps {
    private enum Finder { NOBODY, READER, SCRUB, STOPPED_SCRUB }

    private enum Spare { NONE, TIER, REPLICA }

    private static final String DAMAGED = "data-damaged";
    private static final int BALLAST_BYTES = 8 << 20;

    private RotSteps() {}

    static void restore(Run run) throws IOException {
        SpaceSteps.makeRoom(run);
        CopySteps.makeWhole(run);
        // A scrub would find the damage, or move the block.
        for (int node = 0; node < run.nodes.count(); node++) {
            run.nodes.orders(node).scrub("stop");
        }
        var accident = new Accident(run, 1);
        var file = accident.files.getFirst();
        var path = accident.directory(0).resolve(file.name);
        var ballast = run.side(0).resolve(run.newName());
        var finder = run.anyOf(List.of(Finder.values()));
        var mishap = run.anyOf(List.of(Mishap.DELETED, Mishap.DELETED, Mishap.PATCHED, Mishap.REWRITTEN, Mishap.PATCHED_AND_RENAMED));
        run.commit();
        var places = run.nodes.places(path);
        var spare = run.anyOf(List.of(Spare.NONE, Spare.NONE, Spare.TIER, places.size() > 1 ? Spare.REPLICA : Spare.TIER));
        int scrubber = run.anyNode();
        run.note(mishap, "found by " + finder, "on m" + scrubber, "spare " + spare);
        if (spare == Spare.TIER) {
            run.agent.copy();
        }
        // Only the snapshot has the ballast, so a scrub can be stopped between the live files and its end.
        Descriptor.create(ballast, new byte[finder == Finder.STOPPED_SCRUB ? BALLAST_BYTES : 0]);
        accident.makeSource();
        Run.unlink(ballast);
        long block = ScrubSteps.extents(path).getFirst().getPhysical();
        accident.happen(file, mishap);
        run.commit();
        (spare == Spare.REPLICA ? List.of(run.anyOf(places)) : places).forEach(RotSteps::spoil);
        boolean isKnown = find(run, finder, scrubber, accident.inSnapshot(scrubber, accident.source).resolve(file.name), spare);
        boolean wasShown = awaitAgreement(run);

        var ran = accident.restore(run.anyNode());
        if (ran.code() != 0) {
            assertThat(spare).as("what could replace the block: %s", ran).isEqualTo(Spare.NONE);
            assertThat(ran.code()).as("exit code of %s", ran).isOne();
            assertThat(ran.err()).contains(file.name);
            assertThat(accident.hasTemporaryFile(0)).as("a temporary file is left by %s", ran).isFalse();
            if (file.later != null) {
                assertLaterVersionIsLeft(path.resolveSibling(file.laterName), file.later);
            }
        } else if (isKnown && spare != Spare.REPLICA) {
            assertThat(hasBlock(path, block)).as("the restore has taken a block that was known to be bad: %s", ran).isFalse();
        }
        if (finder == Finder.STOPPED_SCRUB) {
            run.nodes.orders(scrubber).scrub("start&rate=0");
        }
        accident.deleteSnapshots();
        var heir = ran.code() == 0 ? path : path.resolveSibling(file.laterName);
        if (spare != Spare.REPLICA && hasBlock(heir, block)) {
            assertDamageIsReported(run, heir, block, wasShown);
        }
        if (finder == Finder.STOPPED_SCRUB) {
            var listed = ScrubSteps.damage(ScrubSteps.awaitEnd(run, scrubber));
            assertThat(spare == Spare.REPLICA || !hasBlock(heir, block) || listed.contains(accident.name + "/" + heir.getFileName()))
                    .as("the resumed scrub lists %s in '%s'", heir, listed).isTrue();
        }
        if (ran.code() == 0 && (spare == Spare.REPLICA || !hasBlock(path, block))) {
            ReadSteps.compareContents(accident.directory(run.anyNode()).resolve(file.name), file.earlier);
        }
        accident.remove();
        awaitNoDamage(run);
    }

    private static void spoil(Nodes.Place place) {
        try (var device = Descriptor.open(place.device(), O_RDWR)) {
            // Each fragment is wrong in another byte, or they might still agree with each other.
            long offset = place.byteOffset() + place.index();
            device.writeAll(offset, new byte[] {(byte) ~device.read(offset, 1)[0]});
            Answers.ok("fsync of the device", device.fsync());
        }
    }

    /// Returns whether the volume has told anybody of the damage.
    private static boolean find(Run run, Finder finder, int node, Path saved, Spare spare) throws IOException {
        var orders = run.nodes.orders(node);
        return switch (finder) {
            case NOBODY -> false;
            case SCRUB -> ScrubSteps.scrub(run, node).getDamageCount() > 0;
            case READER -> {
                try (var file = Descriptor.open(saved, O_DIRECT)) {
                    long answer = SELF.readAnswer(file.fd(), Run.BLOCK);
                    if (spare == Spare.NONE) {
                        Answers.is("read of a damaged block", answer, -EIO);
                        Run.await("the damage in the status", () -> run.nodes.status(node).contains(DAMAGED));
                    }
                }
                // Another replica heals the block, and no list ever has it.
                Run.await("the damage in the list", () -> spare == Spare.REPLICA || orders.scrub("status").getDamageCount() > 0);
                yield true;
            }
            case STOPPED_SCRUB -> {
                orders.scrub("start&restart=true&rate=" + BALLAST_BYTES);
                // The scrub must be stopped before it ends.
                Run.awaiting("a scrub among the snapshots").pollInterval(Duration.ofMillis(50)).until(() -> {
                    var report = orders.scrub("status");
                    return report.getState() != ScrubReport.State.RUNNING
                            || report.getDisksList().stream().anyMatch(disk -> disk.getReached().getSnapshot() > 0);
                });
                var report = orders.scrub("stop");
                run.note(report.getState(), "with damage " + report.getDamageCount());
                yield report.getDamageCount() > 0;
            }
        };
    }

    /// The news takes a moment to reach all nodes. Returns whether they show damage.
    private static boolean awaitAgreement(Run run) {
        var answers = new HashSet<Boolean>();
        Run.await("the same word on damage from every node", () -> {
            answers.clear();
            IntStream.range(0, run.nodes.count()).forEach(node -> answers.add(run.nodes.status(node).contains(DAMAGED)));
            return answers.size() == 1;
        });
        return answers.contains(true);
    }

    private static boolean hasBlock(Path path, long block) throws IOException {
        return Files.exists(path) && ScrubSteps.extents(path).stream().anyMatch(row -> !row.getOffline() && row.getPhysical() == block);
    }

    /// The later version may share the bad block, so the comparison begins behind it.
    private static void assertLaterVersionIsLeft(Path path, byte[] later) {
        try (var file = Descriptor.open(path, O_DIRECT)) {
            int from = Math.min(Run.BLOCK, later.length);
            Answers.same(path.toString(), file.read(from, later.length + 1), Arrays.copyOfRange(later, from, later.length));
        }
    }

    /// Nobody gives a command or reads the file. Unless a tier mends it, some node lists it, and every status says so.
    ///
    /// @param wasShown the volume has shown the damage before, so no node may say that all is well
    private static void assertDamageIsReported(Run run, Path path, long block, boolean wasShown) {
        run.note("keeps the block");
        var name = run.nodes.mount(0).relativize(path).toString();
        Run.await("the damage of " + name + " in a list and in every status", () -> {
            boolean isListed = false;
            boolean isShown = true;
            for (int node = 0; node < run.nodes.count(); node++) {
                var status = run.nodes.status(node);
                if (wasShown && hasBlock(path, block)) {
                    assertThat(status).as("the status beside the bad block of " + name).doesNotContainPattern("health +ok");
                }
                isShown &= status.contains(DAMAGED);
                isListed |= ScrubSteps.damage(run.nodes.orders(node).scrub("status")).lines().anyMatch(line -> line.startsWith(name));
            }
            return (isListed && isShown) || !hasBlock(path, block);
        });
    }

    /// The report ends with the last file and snapshot that have the block.
    private static void awaitNoDamage(Run run) {
        run.commit();
        Run.awaiting("the end of the damage").untilAsserted(() -> {
            for (int node = 0; node < run.nodes.count(); node++) {
                assertThat(ScrubSteps.damage(run.nodes.orders(node).scrub("status"))).isEmpty();
                assertThat(run.nodes.status(node)).doesNotContain(DAMAGED);
            }
        });
    }
}
