package dev.cairn.block;

import dev.cairn.linux.ChildProcess;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Runs wipefs(8). It knows every signature that blkid and udev know, also those of RAID members at a disk's end.
@NullMarked
public final class Wipefs {
    /// For messages. Without --force, wipefs erases a partition table only on a whole disk.
    static final String ADVICE = "wipefs -a (add --force for a partition table inside a partition or a file)";

    private static final String PROGRAM = "wipefs";
    private static final Duration ENDS_WITHIN = Duration.ofSeconds(60);

    private Wipefs() {}

    /// The types of the device's signatures, such as `linux_raid_member`. Empty where util-linux is not installed.
    public static List<String> list(String device) throws DeviceException {
        return run(device, "--no-act", "--noheadings", "--output=TYPE").lines().map(String::strip).distinct().toList();
    }

    /// For a device that this process has open.
    static void erase(String device) throws DeviceException {
        run(device, "--all", "--force");
    }

    private static String run(String device, String... options) throws DeviceException {
        var command = Stream.of(List.of(PROGRAM), List.of(options), List.of("--", device)).flatMap(List::stream).toList();
        try {
            return ChildProcess.find(PROGRAM).isEmpty() ? "" : ChildProcess.run(command, Map.of(), ENDS_WITHIN).orThrow(PROGRAM);
        } catch (IOException e) {
            throw new DeviceException("%s: %s; look at the kernel's log for the disk".formatted(device, e.getMessage()), e);
        }
    }
}
