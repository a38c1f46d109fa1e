package dev.cairn.node.host;

import dev.cairn.block.DeviceException;
import dev.cairn.block.DiskIdentity;
import dev.cairn.block.Wipefs;
import dev.cairn.block.Worker;
import dev.cairn.linux.ChildProcess;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.status.Condition;
import dev.cairn.text.Bytes;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Looks after the machine around a node: its log, its system disk, what lies below its mount, and what the system's tools say of its
/// disks. Any of these may hang, so `status` reads only the last results.
@NullMarked
public final class HostMonitor implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(HostMonitor.class);
    private static final Duration INTERVAL = Duration.ofSeconds(5);
    private static final Duration DISKS_INTERVAL = Duration.ofMinutes(30);
    private static final Duration SMART_WITHIN = Duration.ofMinutes(1);
    /// A disk is full when it has less than both of these free.
    private static final long FREE_BYTES_MIN = 1L << 30;
    private static final double FREE_SHARE_MIN = 0.05;

    private final StateDirectory state;
    private final Supplier<Optional<Path>> mountPoint;
    private final Supplier<List<Path>> devices;
    private final Worker system = new Worker("system-disk", INTERVAL, this::lookAtSystem);
    private final Worker disks = new Worker("disk-health", DISKS_INTERVAL, this::lookAtDisks);
    private final Map<String, SmartReport> firstReports = new HashMap<>();
    private List<Path> seenDevices = List.of();
    /// Nothing new can get below a mount, so one that hides nothing is looked at once.
    private volatile boolean mayHideFiles = true;
    private volatile List<Condition> ofSystem = List.of();
    private volatile List<Condition> ofDisks = List.of();

    public HostMonitor(StateDirectory state, Supplier<Optional<Path>> mountPoint, Supplier<List<Path>> devices) {
        this.state = state;
        this.mountPoint = mountPoint;
        this.devices = devices;
    }

    public void start() {
        system.start();
        disks.startAfter(DISKS_INTERVAL);
    }

    public void mounted() {
        mayHideFiles = true;
        system.wake();
    }

    public List<Condition> conditions() {
        return Stream.concat(ofSystem.stream(), ofDisks.stream()).toList();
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

    private boolean hidesFiles(Path dir) {
        try {
            mayHideFiles = mayHideFiles && new BareMountPoint(dir).hidesFiles();
        } catch (IOException e) {
            LOG.debug("cannot look below {}: {}", dir, e.getMessage());
            mayHideFiles = false;
        }
        return mayHideFiles;
    }

    private void lookAtDisks() throws IOException {
        var blockDevices = devices.get().stream().filter(device -> !DiskIdentity.drives(device).isEmpty()).toList();
        var found = new ArrayList<Condition>();
        for (var drive : blockDevices.stream().flatMap(device -> DiskIdentity.drives(device).stream()).distinct().toList()) {
            smartReport(drive).ifPresent(report -> {
                var name = "%s (serial %s)".formatted(drive, report.serial());
                var signs = report.decaySince(firstReports.computeIfAbsent(name, _ -> report));
                if (!signs.isEmpty()) {
                    found.add(new Condition(Condition.Name.DISK_DECAYING, name + " reports " + String.join(", ", signs)));
                }
            });
        }
        blockDevices.forEach(device -> raidSignature(device).ifPresent(found::add));
        ofDisks = found;
    }

    /// The exit code of smartctl is a set of findings, so only its output counts.
    private static Optional<SmartReport> smartReport(Path drive) throws IOException {
        var command = List.of("smartctl", "--json", "--info", "--health", "--attributes", "--log=error", drive.toString());
        return ChildProcess.find("smartctl").isEmpty() ? Optional.empty() : Optional.of(ChildProcess.run(command, SMART_WITHIN))
                .filter(result -> !result.late()).flatMap(result -> SmartReport.parse(result.output()));
    }

    /// Versions up to 0.4 took such disks as blank ones.
    private static Optional<Condition> raidSignature(Path device) {
        try {
            return Wipefs.list(device.toString()).stream().filter(type -> type.endsWith("_raid_member")).findFirst()
                    .map(type -> new Condition(Condition.Name.RAID_SIGNATURE, "%s has a signature of type %s".formatted(device, type)));
        } catch (DeviceException e) {
            // A disk that fails has conditions of its own.
            LOG.info("cannot look for signatures: {}", e.getMessage());
            return Optional.empty();
        }
    }

    @Override
    public void close() {
        system.close();
        disks.close();
    }
}
