package dev.cairn.node.cli.files;

import dev.cairn.allocator.SpacePools;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.CommandHistory;
import dev.cairn.node.cli.DryRun;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.CountFreed;
import dev.cairn.proto.GetSnapshots;
import dev.cairn.proto.Loosening;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SnapshotsChanged;
import dev.cairn.proto.SnapshotsDeleted;
import dev.cairn.quorum.state.SnapshotTable;
import dev.cairn.text.Bytes;
import dev.cairn.transaction.GuardText;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.NullMarked;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "delete", description = {"Deletes snapshots and frees the blocks that only they have.", "",
    "Several snapshots can free far more than the sum of what each has alone. --dry-run says how much.",
    "A guarded snapshot stays for one period of 'cairn snapshot guard', and the command exits with 1."})
@NullMarked
final class SnapshotDeleteCommand extends VolumeCommand.AtPath {
    @Parameters(index = "0", paramLabel = "NAME", description = "The snapshot's name, or FIRST%%LAST for these two and all between "
            + "them. A range without FIRST begins with the oldest, and one without LAST ends with the newest.")
    String name = "";

    @Parameters(index = "1..*", paramLabel = "NAME|DIR", description = "Further names or ranges, and last the mount; or see --path.")
    List<Path> further = new ArrayList<>();

    @Option(names = "--force", description = "Delete it although it is retained. A volume made with --compliance refuses.")
    boolean force;

    @Mixin
    DryRun dryRun = new DryRun();
    private final List<Loosening> deferred = new ArrayList<>();

    @Override
    public void run() {
        var words = new ArrayList<>(further.stream().map(Path::toString).toList());
        var mount = mount(null);
        if (!words.isEmpty() && (words.getLast().contains("/") || !Files.notExists(environment().cwd().resolve(further.getLast())))) {
            mount = mount(further.getLast());
            words.removeLast();
        }
        words.addFirst(name);
        var all = snapshots(mount).getSnapshotsList();
        if (words.size() == further.size() && all.stream().anyMatch(one -> one.getName().equals(further.getLast().toString()))) {
            progress().warn("%s is taken for the mount, and not for a snapshot; to delete that snapshot too, add . to the command"
                    .formatted(further.getLast()));
        }
        if (words.size() == 1 && !name.contains("%")) {
            deleteOne(mount, all.stream().filter(one -> one.getName().equals(name)).findFirst());
        } else {
            deleteSeveral(mount, all, select(all.stream().map(SnapshotInfo::getName).toList(), words));
        }
    }

    private void deleteOne(Path mount, Optional<SnapshotInfo> found) {
        var refusal = SnapshotTable.againstDeleting(name, found, force, statVolume(mount).getCompliance(), Instant.now().getEpochSecond());
        // In a real run the server refuses, by its own clock.
        if (refusal.isPresent() && dryRun.wanted) {
            throw new CommandFailure(refusal.get());
        }
        if (refusal.isEmpty() && !json && (dryRun.wanted || !found.orElseThrow().hasGuardedSeconds())) {
            announce(found.orElseThrow());
        }
        var deleted = dryRun.stops(this) ? found.orElseThrow() : delete(mount, name).getSnapshot();
        failIfDeferred();
        if (json) {
            json(deleted);
        } else if (!dryRun.wanted) {
            print("deleted snapshot %s and freed %s", name, sizes(deleted.getUniqueDataBlocks(), deleted.getUniqueMetadataBlocks()));
        }
    }

    /// Returns positions in `names`.
    private static BitSet select(List<String> names, List<String> words) {
        var chosen = new BitSet();
        for (var word : words) {
            var ends = List.of(word.split("%", 2));
            boolean isRange = ends.size() == 2;
            int first = isRange && ends.getFirst().isEmpty() ? 0 : position(names, ends.getFirst());
            int last = isRange && ends.getLast().isEmpty() ? names.size() - 1 : position(names, ends.getLast());
            if (last < first) {
                throw new CommandFailure("the range " + word + " has no snapshot: name the older one first");
            }
            chosen.set(first, last + 1);
        }
        return chosen;
    }

    private static int position(List<String> names, String name) {
        if (!names.contains(name)) {
            throw new CommandFailure(SnapshotTable.noSuch(name));
        }
        return names.indexOf(name);
    }

    private void deleteSeveral(Path mount, List<SnapshotInfo> all, BitSet chosen) {
        var result = SnapshotsDeleted.newBuilder().addAllSnapshots(chosen.stream().mapToObj(all::get).toList());
        chosen.stream().forEach(at -> addFreed(mount, all.get(chosen.previousClearBit(at) + 1), all.get(at), result));
        var freed = sizes(result.getFreedDataBlocks(), result.getFreedMetadataBlocks());
        boolean compliance = statVolume(mount).getCompliance();
        for (var one : result.getSnapshotsList()) {
            var refusal = SnapshotTable.againstDeleting(one.getName(), Optional.of(one), force, compliance, Instant.now().getEpochSecond());
            if (refusal.isPresent()) {
                throw new CommandFailure("together they would free %s, but nothing has been deleted, because %s"
                        .formatted(freed, refusal.get()));
            }
        }
        if (!json) {
            result.getSnapshotsList().forEach(this::announce);
            print("together they free %s", freed);
        }
        if (!dryRun.stops(this)) {
            for (var one : result.getSnapshotsList()) {
                if (delete(mount, one.getName()).getDeferredCount() == 0 && !json) {
                    print("deleted snapshot %s", one.getName());
                }
            }
            failIfDeferred();
        }
        if (json) {
            json(result);
        }
    }

    /// @param oldest all snapshots from this one up to `snapshot` are deleted
    private void addFreed(Path mount, SnapshotInfo oldest, SnapshotInfo snapshot, SnapshotsDeleted.Builder sum) {
        var count = CountFreed.newBuilder().setOldestNr(oldest.getNr());
        do {
            var question = GetSnapshots.newBuilder().setNr(snapshot.getNr()).setCountFreed(count);
            var answer = ask(mount, request -> request.setGetSnapshots(question)).getSnapshots();
            if (!answer.hasFreed()) {
                throw new CommandFailure(answer.getSnapshotsCount() == 0 ? SnapshotTable.noSuch(snapshot.getName())
                        : "several snapshots need a server of Cairn 0.9, and a mount without a read-only key: name one snapshot");
            }
            sum.setFreedDataBlocks(sum.getFreedDataBlocks() + answer.getFreed().getDataBlocks())
                    .setFreedMetadataBlocks(sum.getFreedMetadataBlocks() + answer.getFreed().getMetadataBlocks());
            count.setFirstBlock(answer.getFreed().getNextBlock());
        } while (count.getFirstBlock() != 0);
    }

    private void announce(SnapshotInfo snapshot) {
        print("%s%s", snapshot.hasGuardedSeconds() ? "after the guard's wait, " : "", SnapshotCommand.deletion(snapshot));
    }

    /// A script must not take such a snapshot for gone.
    private void failIfDeferred() {
        if (!deferred.isEmpty()) {
            // The events say who has asked.
            CommandHistory.running().ifPresent(this::record);
            throw new CommandFailure((deferred.size() == 1 ? "" : "%d snapshots are still there: ".formatted(deferred.size()))
                    + GuardText.waits(deferred.subList(0, 1)));
        }
    }

    private SnapshotsChanged delete(Path mount, String snapshot) {
        var delete = ChangeSnapshots.Delete.newBuilder().setName(snapshot).setForce(force);
        var changed = changeSnapshots(mount, ChangeSnapshots.newBuilder().setDelete(delete));
        deferred.addAll(changed.getDeferredList());
        return changed;
    }

    private static String sizes(long dataBlocks, long metadataBlocks) {
        return "%s of data and %s of metadata".formatted(Bytes.human(dataBlocks * SpacePools.DATA_BLOCK_BYTES),
                Bytes.human(metadataBlocks * SpacePools.METADATA_BLOCK_BYTES));
    }
}
