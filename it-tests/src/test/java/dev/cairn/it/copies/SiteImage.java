package dev.cairn.it.copies;

import java.util.Arrays;
import java.util.List;

/// The state directories and disks of one quorum's machines at one moment, as a backup or snapshots of virtual machines have them.
final class SiteImage {
    private record OfDisk(OwnedDisk disk, int[] cells, OwnedDisk.Mark mark) {}

    private record OfMachine(Machine machine, Machine.Directory directory) {}

    final Quorum.Log log;
    private final Quorum quorum;
    private final List<OfMachine> directories;
    private final List<OfDisk> disks;

    SiteImage(Quorum quorum, List<Machine> machines) {
        this.quorum = quorum;
        log = quorum.log;
        directories = machines.stream().map(machine -> new OfMachine(machine, machine.directory.backup())).toList();
        disks = machines.stream().flatMap(machine -> machine.pluggedIn().stream())
                .map(disk -> new OfDisk(disk, disk.durable.clone(), disk.mark)).toList();
    }

    void restoreDirectories() {
        quorum.log = log;
        directories.forEach(saved -> saved.machine.directory = saved.directory.backup());
    }

    void restoreDisks() {
        for (var saved : disks) {
            System.arraycopy(saved.cells, 0, saved.disk.durable, 0, saved.cells.length);
            System.arraycopy(saved.cells, 0, saved.disk.cached, 0, saved.cells.length);
            saved.disk.mark = saved.mark;
        }
    }

    List<OwnedDisk> changedDisks() {
        return disks.stream().filter(saved -> !Arrays.equals(saved.cells, saved.disk.cached)).map(OfDisk::disk).toList();
    }
}
