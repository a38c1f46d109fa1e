package dev.cairn.block;

import dev.cairn.linux.Libc;
import dev.cairn.linux.ProcFiles;
import dev.cairn.util.Threads;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Finds a block device by its label, because the kernel names disks in the order in which they answer. The search only reads and
/// takes no lock, so it gets in the way of no other disk's owner.
public final class DiskSearch {
    private static final Logger LOG = LoggerFactory.getLogger(DiskSearch.class);
    private static final Path DEVICES = Path.of("/dev");
    private static final Path BLOCK_CLASS = Path.of("/sys/class/block");
    private static final Duration READ_WITHIN = Duration.ofSeconds(3);
    /// A device that hangs costs one thread and one wait.
    private static final Map<Path, CompletableFuture<Optional<UUID>>> READS = new ConcurrentHashMap<>();

    private DiskSearch() {}

    /// Whether the path may mean another disk after a boot. A name of LVM or multipath does not, and a search in its place could find
    /// a snapshot or a single path.
    public static boolean isUnstable(Path path) {
        return DEVICES.equals(path.getParent()) || path.startsWith("/dev/disk/by-path");
    }

    /// The one device with this label, or else the last path.
    ///
    /// @param serial see [#serial]; empty for any
    public static Path locate(Path last, UUID uuid, String serial) {
        if (!isUnstable(last) || (hasSerial(last, serial) && uuid(last).equals(Optional.of(uuid)))) {
            return last;
        }
        // An attached image of a disk is not that disk.
        var reads = names(BLOCK_CLASS).stream().map(DEVICES::resolve)
                .filter(device -> isLoop(device) == isLoop(last) && isCandidate(device) && hasSerial(device, serial))
                .collect(Collectors.toMap(device -> device, DiskSearch::startRead));
        var found = reads.keySet().stream().filter(device -> reads.get(device).join().equals(Optional.of(uuid))).sorted().toList();
        if (found.size() > 1) {
            LOG.warn("{} all have the label of the disk that was {}; detach the copies", found, last);
        }
        return found.size() == 1 ? found.getFirst() : last;
    }

    private static boolean isLoop(Path device) {
        return device.getFileName().toString().startsWith("loop");
    }

    /// A member of a RAID or of a multipath device may show the label of its holder.
    private static boolean isCandidate(Path device) {
        var facts = BLOCK_CLASS.resolve(device.getFileName());
        return !ProcFiles.value(facts.resolve("size")).equals("0") && names(facts.resolve("holders")).isEmpty();
    }

    private static List<String> names(Path dir) {
        var names = dir.toFile().list();
        return names == null ? List.of() : List.of(names);
    }

    private static boolean hasSerial(Path device, String serial) {
        return serial.isEmpty() || serial.equals(serial(device));
    }

    /// What tells a device from a copy of its contents. Empty if the kernel knows nothing of the kind.
    public static String serial(Path device) {
        try {
            var facts = BLOCK_CLASS.resolve(device.toRealPath().getFileName()).toRealPath();
            var whole = Files.exists(facts.resolve("partition")) ? facts.getParent() : facts;
            return Stream.of("wwid", "device/wwid", "serial", "dm/uuid", "md/uuid", "loop/backing_file")
                    .map(name -> ProcFiles.value(whole.resolve(name))).filter(text -> !text.isEmpty()).findFirst().orElse("");
        } catch (IOException missing) {
            return "";
        }
    }

    /// What the device's label calls it. Empty if there is no label, or none is read in time.
    public static Optional<UUID> uuid(Path device) {
        return startRead(device).join();
    }

    private static CompletableFuture<Optional<UUID>> startRead(Path device) {
        var result = new CompletableFuture<Optional<UUID>>();
        var running = READS.putIfAbsent(device, result);
        if (running != null) {
            return running;
        }
        Threads.start("cairn-disk-search", () -> {
            try {
                result.complete(read(device).map(label -> label.part(label.role()).uuid()));
            } finally {
                READS.remove(device);
            }
        });
        return result.completeOnTimeout(Optional.empty(), READ_WITHIN.toMillis(), TimeUnit.MILLISECONDS);
    }

    public static Optional<DeviceLabel> read(Path device) {
        // A blocking open would close the tray of an optical drive.
        int fd = Libc.open(device.toString(), Libc.O_RDONLY | Libc.O_NONBLOCK | Libc.O_CLOEXEC);
        if (fd < 0) {
            return Optional.empty();
        }
        try (var arena = Arena.ofConfined()) {
            var bytes = arena.allocate(LabelArea.PLACE_BYTES);
            for (int place = 0; place < LabelArea.PLACES; place++) {
                if (Libc.pread(fd, bytes, bytes.byteSize(), LabelArea.placeAt(place)) == bytes.byteSize()
                        && LabelArea.decode(bytes) instanceof LabelArea.Sound(var label)) {
                    return Optional.of(label);
                }
            }
            return Optional.empty();
        } finally {
            Libc.close(fd);
        }
    }
}
