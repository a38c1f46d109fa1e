package dev.cairn.node.cli.archive;

import dev.cairn.node.cli.CommandFailure;
import dev.cairn.text.Times;
import dev.cairn.tier.BucketUsers;
import dev.cairn.tier.store.Bucket;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.ObjectStore;
import dev.cairn.tier.store.RestoreSource;
import dev.cairn.tier.store.Timeline;
import java.io.IOException;
import java.nio.file.Path;
import java.time.ZoneId;
import java.time.ZonedDateTime;
import java.util.Collections;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import picocli.CommandLine.Option;

/// The options of a command that reads the catalogue of a lost volume.
final class CatalogueOptions {
    @Option(names = "--volume", paramLabel = "FSID", description = "The volume whose files you want, if the bucket holds several.")
    String volume;

    @Option(names = "--scratch", paramLabel = "DIR",
            description = "A directory for the catalogue while this runs; it needs a few hundred bytes per file. "
                    + "Default: CAIRN_SCRATCH, or /var/tmp.")
    Path scratch = Catalogue.SCRATCH;

    @Option(names = "--at", paramLabel = "TIME",
            description = "Give each file as the tier had it then, such as " + Times.EXAMPLES + ". Default: the latest state.")
    String at;

    @Option(names = "--written-times", description = "Have --at go by the agents' clocks, for a store that was copied or has changed "
            + "the times of its objects. An intruder can forge these times.")
    boolean writtenTimes;

    /// Throws IllegalArgumentException.
    long atMillis() {
        return at == null ? Timeline.NEVER : Times.past(at, ZonedDateTime.now(ZoneId.systemDefault())).toEpochMilli();
    }

    /// An operator who meets a locked history may not know of `--at`.
    RestoreSource open(Bucket bucket, long atMillis, Consumer<String> warnings) throws IOException {
        var source = new RestoreSource(bucket, atMillis, writtenTimes, warnings);
        if (at == null && source.isSealed()) {
            warnings.accept("this is the latest state of a locked history: after an attack, add --at with a time before it");
        }
        return source;
    }

    /// The volume that was named, or else the only one. Volumes that were declared gone count only if there is no other.
    ///
    /// @param own the volume that asks; empty if there is none
    String chooseVolume(ObjectStore store, String own) throws IOException {
        var volumes = new TreeMap<>(Catalogue.volumes(store));
        if (volume != null && volumes.containsKey(volume)) {
            return volume;
        }
        volumes.remove(own);
        var living = new TreeMap<>(new BucketUsers(store, own).others()).keySet();
        if (volume == null && !Collections.disjoint(living, volumes.keySet())) {
            volumes.keySet().retainAll(living);
        }
        if (volumes.isEmpty()) {
            throw new CommandFailure(store + " has no catalogue of another volume, so there is nothing to restore"
                    + (at == null || writtenTimes ? "" : "; if the store has changed the times of its objects, add --written-times"));
        }
        if (volume == null && volumes.size() == 1) {
            return volumes.firstKey();
        }
        throw new CommandFailure("choose a volume with --volume: " + volumes.entrySet().stream()
                .map(one -> one.getKey() + " (last change " + one.getValue() + ")").collect(Collectors.joining(", ")));
    }
}
