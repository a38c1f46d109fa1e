package dev.cairn.node.cli.nodes;

import dev.cairn.block.HostPort;
import dev.cairn.block.QuorumSlot;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.Environment;
import dev.cairn.node.config.MountPoints;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.ThreadLocalRandom;
import org.slf4j.LoggerFactory;

/// Chooses the ports of a volume that was given no address. A port that is free now may belong to a volume that is stopped or still
/// starts, so a user's volumes get their ports in turn.
///
/// @param counter holds the number of the next range in four bytes; any value is valid
record LoopbackPorts(Path counter) {
    /// The ranges lie below the ports that outgoing connections take.
    private static final int FIRST = 20_000;
    private static final int RANGES = 3_333;
    private static final int RANGE_PORTS = 3;

    static LoopbackPorts of(Environment environment) {
        return new LoopbackPorts(MountPoints.of(environment.variables()).dir().resolveSibling("port-counter"));
    }

    /// Returns the first of a slot's ports.
    int next() {
        for (int i = 0; i < RANGES; i++) {
            var slot = new QuorumSlot(0, NewVolume.LOOPBACK, FIRST + nextRange(counter) * RANGE_PORTS);
            if (slot.ports().stream().allMatch(port -> HostPort.bindFailure(slot.address(), port).isEmpty())) {
                return slot.port();
            }
        }
        throw new CommandFailure("found no free port between %d and %d on %s; check that the loopback interface is up"
                .formatted(FIRST, FIRST + RANGES * RANGE_PORTS, NewVolume.LOOPBACK));
    }

    /// A file lock excludes only other processes, and so the method is synchronized too.
    private static synchronized int nextRange(Path counter) {
        // Each user's counter starts at another place.
        int random = ThreadLocalRandom.current().nextInt(RANGES);
        try {
            Files.createDirectories(counter.getParent());
            try (var file = new RandomAccessFile(counter.toFile(), "rw"); var _ = file.getChannel().lock()) {
                int range = file.length() < Integer.BYTES ? random : Math.floorMod(file.readInt(), RANGES);
                file.seek(0);
                file.writeInt(range + 1);
                return range;
            }
        } catch (IOException e) {
            // A user without a home directory may have volumes too.
            LoggerFactory.getLogger(LoopbackPorts.class).debug("cannot use {}, so the port is a random one", counter, e);
            return random;
        }
    }
}
