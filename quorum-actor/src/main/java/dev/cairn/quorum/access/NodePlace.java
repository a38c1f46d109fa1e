package dev.cairn.quorum.access;

import dev.cairn.util.Container;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.TreeSet;
import java.util.UUID;

/// Where a node runs. A reboot keeps the place; a copy of the state directory or of the machine's disk has another one.
final class NodePlace {
    private NodePlace() {}

    /// @param root where `sys` and `proc` are
    /// @param lock the locked file in the state directory
    static long hash(Path root, Path lock, String nodeId, Optional<Container> container) throws IOException {
        // Each container has a new host name, and all have the same paths. The directory on the host tells a copy from the original.
        var host = container.isPresent() ? container.get().sourceOf(lock) : read(root.resolve("proc/sys/kernel/hostname"));
        var place = String.join("\n", nodeId, hardware(root), host,
                lock.toRealPath().toString(), Files.getAttribute(lock, "unix:ino").toString());
        return UUID.nameUUIDFromBytes(place.getBytes(StandardCharsets.UTF_8)).getLeastSignificantBits();
    }

    // Not /etc/machine-id: a disk image carries it along.
    private static String hardware(Path root) throws IOException {
        var marks = new TreeSet<String>();
        marks.add(read(root.resolve("sys/class/dmi/id/product_uuid")));
        var network = root.resolve("sys/class/net");
        if (Files.isDirectory(network)) {
            try (var cards = Files.newDirectoryStream(network)) {
                for (var card : cards) {
                    // Type 0 is the card's permanent address.
                    if (Files.exists(card.resolve("device")) && read(card.resolve("addr_assign_type")).equals("0")) {
                        marks.add(read(card.resolve("address")));
                    }
                }
            }
        }
        marks.remove("");
        // Without a mark, a reboot cannot be told from a clone and has to count as one.
        return marks.isEmpty() ? read(root.resolve("proc/sys/kernel/random/boot_id")) : marks.toString();
    }

    /// Empty when the machine lacks the file, or only root may read it.
    private static String read(Path file) {
        try {
            return Files.readString(file).strip();
        } catch (IOException _) {
            return "";
        }
    }
}
