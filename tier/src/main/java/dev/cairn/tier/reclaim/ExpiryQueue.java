package dev.cairn.tier.reclaim;

import dev.cairn.tier.TierContext;
import dev.cairn.tier.store.CatalogueTree;
import dev.cairn.tier.store.ObjectKeys;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.stream.Gatherers;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Lets replaced contents expire without a reading of the catalogue:
///
///     a batch replaces an object -> `expiring/0-ID` -> a Deletion finds no need -> `expiring/SECONDS-ID` -> the horizon passes SECONDS
///
/// A tier without a history would delete the object at SECONDS, so no later state has it. Each of these state files has one line of
/// keys. A file that is lost only leaves its objects to the next full pass of the [HistorySweep], whose lock all but [#add] need.
@NullMarked
public record ExpiryQueue(TierContext context) {
    private static final String DIR = "expiring";
    private static final String OPEN = DIR + "/open";
    private static final long UNDATED = 0;
    /// They must fit into one extended attribute.
    private static final int KEYS_PER_FILE = 1000;
    private static final long SKEW_SECONDS = CatalogueTree.CLOCK_SKEW_MILLIS / 1000;

    /// Takes objects that have lost a reference, once the catalogue knows of that.
    public void add(Collection<String> objects) throws IOException {
        if (isOpen()) {
            write(UNDATED, objects);
        }
    }

    boolean isOpen() {
        return context.state().exists(OPEN);
    }

    /// A full pass begins with this. The pass finds all that was replaced before, and batches add the rest.
    void reset(boolean open) throws IOException {
        if (isOpen()) {
            remove(files());
            context.state().delete(OPEN);
        }
        if (open) {
            context.state().create(OPEN);
        }
    }

    /// Dates the objects that only the history still needs. A date in the future comes from a wrong clock, and is given anew.
    void dateUnused() throws IOException {
        long futureSeconds = new ExpiryClock(context).latestSeconds() + 2 * SKEW_SECONDS;
        var sources = new ArrayList<String>();
        var objects = new ArrayList<String>();
        for (var file : files()) {
            // An empty file is still being written.
            if ((seconds(file) == UNDATED || seconds(file) > futureSeconds) && objects.addAll(read(file))) {
                sources.add(file);
            }
            if (objects.size() >= KEYS_PER_FILE) {
                date(objects, sources);
                objects.clear();
                sources.clear();
            }
        }
        date(objects, sources);
    }

    private void date(List<String> objects, List<String> sources) throws IOException {
        var deletion = new Collector(context).askVolume(objects);
        write(new ExpiryClock(context).latestSeconds() + SKEW_SECONDS, deletion.candidates());
        write(UNDATED, deletion.heldWithoutFile());
        remove(sources);
    }

    /// The files with objects that no state from the horizon on has.
    List<String> expired(long horizonMillis) throws IOException {
        return files().stream().filter(file -> seconds(file) != UNDATED && seconds(file) * 1000 <= horizonMillis).toList();
    }

    /// @param firstBatch from [BucketSweep#firstOwnBatch], after the horizon was stored
    void delete(List<String> expired, long firstBatch) throws IOException {
        var collector = new Collector(context);
        for (var file : expired) {
            // Asking again costs little, and a wrong state file then cannot take the copy of a file.
            var deletion = collector.askVolume(read(file).stream().filter(key -> ObjectKeys.batch(key) >= firstBatch).toList());
            collector.deleteOrFail(deletion.candidates());
            write(UNDATED, deletion.heldWithoutFile());
            remove(List.of(file));
        }
    }

    List<String> files() throws IOException {
        return context.state().list(DIR).stream().filter(name -> name.matches("[0-9]{1,15}-.*")).toList();
    }

    private static long seconds(String file) {
        return Long.parseLong(file, 0, file.indexOf('-'), 10);
    }

    private List<String> read(String file) throws IOException {
        return Stream.of(context.state().line(DIR + "/" + file).split(" ")).filter(ObjectKeys::isKey).toList();
    }

    private void write(long seconds, Collection<String> objects) throws IOException {
        for (var keys : objects.stream().gather(Gatherers.windowFixed(KEYS_PER_FILE)).toList()) {
            context.state().replace(DIR + "/" + seconds + "-" + context.batches().newId(), String.join(" ", keys));
        }
    }

    private void remove(List<String> files) throws IOException {
        for (var file : files) {
            context.state().delete(DIR + "/" + file);
        }
    }
}
