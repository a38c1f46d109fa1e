package dev.cairn.it.stress;

import dev.cairn.transaction.SnapshotPeriod;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;

/// Lets time pass on a [ProductionSite], and disks die.
final class SiteSteps {
    private SiteSteps() {}

    static ProductionSite site(Run run) {
        return (ProductionSite) run.nodes;
    }

    /// The schedule's snapshot has the tree as it is.
    static void nextHour(Run run) throws IOException {
        site(run).advance(Duration.ofHours(1));
        var name = SnapshotPeriod.HOURLY.nameAt(site(run).now().getEpochSecond());
        ReadSteps.compareTree(run, run.snapshot(run.anyNode(), name).resolve("tree"), run.model);
    }

    /// The checklist's drill: the store and the key alone give back the tree of the day's restore point.
    static void nextDay(Run run) throws IOException {
        var site = site(run);
        site.nextDay();
        var drill = site.folder("drill-" + run.newName());
        site.run("tier", "extract", "--point", "--key", site.key, "--to", drill, site.store, "tree").orFail();
        var tree = drill.resolve("tree");
        for (var directory : Model.DIRECTORIES) {
            ReadSteps.compareNames(tree, run.model, directory);
        }
        for (var file : run.model.files.entrySet()) {
            Answers.same(file.getKey() + " of the restore point", Files.readAllBytes(tree.resolve(file.getKey())), file.getValue().bytes);
        }
    }

    /// A disk dies, and is rebuilt on the others without the operator. A new one then takes its place.
    static void deadDisk(Run run) throws IOException {
        CopySteps.makeWhole(run);
        var site = site(run);
        var machine = run.anyOf(site.machines);
        var disk = run.anyOf(site.devices(machine));
        run.note(machine.name, disk.getNr());
        site.failDisk(disk);
        site.advance(Duration.ofSeconds(site.copies().getRebuildAfterSeconds()));
        ReadSteps.compareTree(run, run.anyNode());
        site.awaitProtected();
        CopySteps.replace(run, machine, disk);
    }

    /// The site's own files are whole. They go, so that the last step can count the blocks.
    static void empty(Run run) throws IOException {
        site(run).assertFilesIn(run.nodes.mount(run.anyNode()));
        site(run).empty();
    }
}
