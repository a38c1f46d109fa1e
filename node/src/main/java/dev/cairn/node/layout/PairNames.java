package dev.cairn.node.layout;

import dev.cairn.block.DeviceLabel;
import dev.cairn.block.DiskSearch;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.StateDirectory;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import java.util.regex.Pattern;

/// Remembers which two disks a node has had, so that its next start finds them under other names. Nothing would show that a copy of
/// one is out of date, so the serial counts as well as the label.
///
/// The file has a line for the metadata device and one for the data device, each with the uuid, a space and the serial.
public record PairNames(StateDirectory state) {
    private static final String NAME = "devices";
    private static final Pattern LINE = Pattern.compile("(\\p{XDigit}{8}(?:-\\p{XDigit}{4}){3}-\\p{XDigit}{12}) (.*)");

    void remember(NodeConfig.Devices devices, DeviceLabel label) throws IOException {
        if (!DiskSearch.isUnstable(devices.meta()) && !DiskSearch.isUnstable(devices.data())) {
            Files.deleteIfExists(file());
            return;
        }
        var lines = List.of(label.metadata().uuid() + " " + DiskSearch.serial(devices.meta()),
                label.data().uuid() + " " + DiskSearch.serial(devices.data()));
        if (!lines.equals(lines())) {
            state.store(NAME, String.join("\n", lines) + "\n");
        }
    }

    /// The configuration with the present names of its devices.
    public static NodeConfig locate(NodeConfig config) throws IOException {
        var names = new PairNames(new StateDirectory(config.state()));
        var lines = names.lines();
        if (lines.size() != 2 || !(config.volume() instanceof NodeConfig.Devices(var meta, var data))) {
            return config;
        }
        return config.withVolume(new NodeConfig.Devices(names.find(meta, lines.getFirst()), names.find(data, lines.getLast())));
    }

    private Path find(Path last, String line) throws IOException {
        var fields = LINE.matcher(line);
        if (!fields.matches() || !DiskSearch.isUnstable(last)) {
            return last;
        }
        var uuid = UUID.fromString(fields.group(1));
        var serial = fields.group(2);
        var found = DiskSearch.locate(last, uuid, serial);
        // The same disk with another label has been through mkfs.
        if (DiskSearch.uuid(found).filter(other -> !other.equals(uuid)).isPresent() && !DiskSearch.serial(found).equals(serial)) {
            throw new IOException("%s is another disk now, and this node's (%s) is missing; attach it, or delete %s to use the other one"
                    .formatted(last, line.strip(), file()));
        }
        return found;
    }

    private Path file() {
        return state.dir().resolve(NAME);
    }

    private List<String> lines() throws IOException {
        return Files.exists(file()) ? Files.readAllLines(file()) : List.of();
    }
}
