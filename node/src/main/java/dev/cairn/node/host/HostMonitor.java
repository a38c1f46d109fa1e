package dev.cairn.node.host;

import dev.cairn.block.DeviceException;
import dev.cairn.block.DiskIdentity;
import dev.cairn.block.Wipefs;
import dev.cairn.linux.ChildProcess;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.config.ThisUser;
import dev.cairn.node.status.Condition;
import dev.cairn.node.status.Subject;
import dev.cairn.text.Ages;
import dev.cairn.text.Bytes;
import dev.cairn.util.Worker;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Looks after the machine around a node: its log, its system disk, what lies below its mount, and what the system's tools say of its
/// disks. Any of these may hang, so `status` reads only the last results.
@NullMarked
public final class HostMonitor implements AutoCloseable {
    private static final Duration INTERVAL = Duration.ofSeconds(5);
    private static final Duration DISKS_INTERVAL = Duration.ofMinutes(30);
    private static final Duration SYSTEM_OVERDUE = Duration.ofMinutes(2);
    /// A disk is full when it has less than both of these free.
    private static final long FREE_BYTES_MIN = 1L << 30;
    private static final double FREE_SHARE_MIN = 0.05;

    private final StateDirectory state;
    private final Supplier<Optional<Path>> mountPoint;
    private final Supplier<List<Path>> devices;
    private final Worker system = new Worker("system-disk", INTERVAL, this::lookAtSystem);
    private final Worker disks = new Worker("disk-health", DISKS_INTERVAL, this::lookAtDisks);
    private final SmartWatch smart;
    private List<Path> seenDevices = List.of();
    private volatile List<Condition> ofSystem = List.of();
    private volatile List<Condition> ofDisks = List.of();
    private volatile List<String> uncheckedDisks = List.of();
    private volatile Optional<String> uncheckedMountPoint = Optional.empty();

    public HostMonitor(StateDirectory state, Supplier<Optional<Path>> mountPoint, Supplier<List<Path>> devices) {
        this.state = state;
        this.mountPoint = mountPoint;
        this.devices = devices;
        smart = new SmartWatch(state);
    }

    public void start() {
        system.start();
        disks.startAfter(DISKS_INTERVAL);
    }

    public void mounted() {
        system.wake();
    }

    public List<Condition> conditions() {
        return Stream.of(ofSystem, smart.conditions(), ofDisks, overdue(system, SYSTEM_OVERDUE), overdue(disks, DISKS_INTERVAL))
                .flatMap(List::stream).toList();
    }

    static List<Condition> overdue(Worker check, Duration after) {
        var status = check.status();
        var lasts = Duration.ofNanos(System.nanoTime() - status.sinceNanos());
        return status.state() != Worker.State.BUSY || lasts.compareTo(after) < 0 ? List.of() : List.of(
                new Condition(Condition.Name.CHECK_OVERDUE, "the check %s has hung for %s".formatted(status.name(), Ages.text(lasts)))
                        .about(Subject.Kind.TASK.named(status.name())));
    }

    /// A sentence for each check that cannot run on this machine.
    public List<String> unchecked() {
        return Stream.concat(smart.unwatched(), Stream.concat(uncheckedDisks.stream(), uncheckedMountPoint.stream())).toList();
    }

    /// See [SmartWatch#clear].
    public void clearSmart() throws IOException {
        smart.clear();
        disks.wake();
    }

    private void lookAtSystem() throws IOException {
        var hidden = mountPoint.get().filter(this::hidesFiles)
                .map(dir -> new Condition(Condition.Name.FILES_HIDDEN, "the mount at %s hides files of the system disk".formatted(dir)));
        ofSystem = Stream.concat(lackOfRoom().map(what -> new Condition(Condition.Name.STATE_DISK_FULL, what)).stream(), hidden.stream())
                .toList();
        var open = devices.get();
        if (!open.equals(seenDevices)) {
            seenDevices = open;
            disks.wake();
        }
        new NodeLog(state).rotate();
    }

    private Optional<String> lackOfRoom() {
        var dir = state.dir().toFile();
        long free = dir.getUsableSpace();
        if (free < FREE_BYTES_MIN && free < FREE_SHARE_MIN * dir.getTotalSpace()) {
            return Optional.of("the disk of %s has %s free".formatted(dir, Bytes.human(free)));
        }
        return dir.canWrite() ? Optional.empty() : Optional.of(dir + " cannot be written");
    }

    /// A container that has bound the bare mount point or its parent can write there at any time.
    private boolean hidesFiles(Path dir) {
        try {
            boolean hides = ThisUser.isRoot() && new BareMountPoint(dir).hidesFiles();
            uncheckedMountPoint = Optional.empty();
            return hides;
        } catch (IOException e) {
            uncheckedMountPoint = Optional.of("%s is not checked for hidden files: %s".formatted(dir, e.getMessage()));
            return false;
        }
    }

    private void lookAtDisks() throws IOException {
        var open = devices.get();
        // A node that is still opening its devices keeps its warnings.
        if (open.isEmpty()) {
            return;
        }
        var blockDevices = open.stream().filter(device -> !DiskIdentity.drives(device).isEmpty()).toList();
        var unchecked = new ArrayList<String>();
        ofDisks = blockDevices.stream().flatMap(device -> raidSignature(device, unchecked).stream()).toList();
        uncheckedDisks = unchecked;
        smart.update(blockDevices.stream().map(DiskIdentity::drives).flatMap(List::stream).distinct().map(SmartWatch::ask).toList());
    }

    /// Versions up to 0.4 took such disks as blank ones.
    private static Optional<Condition> raidSignature(Path device, List<String> unchecked) {
        if (ChildProcess.find("wipefs").isEmpty()) {
            unchecked.add(device + " is not checked for RAID signatures: wipefs is not installed");
        }
        try {
            return Wipefs.list(device.toString()).stream().filter(type -> type.endsWith("_raid_member")).findFirst()
                    .map(type -> new Condition(Condition.Name.RAID_SIGNATURE, "%s has a signature of type %s".formatted(device, type))
                            .about(Subject.Kind.DISK.named(device)));
        } catch (DeviceException e) {
            unchecked.add(device + " is not checked for RAID signatures: " + e.getMessage());
            return Optional.empty();
        }
    }

    @Override
    public void close() {
        system.close();
        disks.close();
    }
}
