package dev.cairn.it.copies;

import static dev.cairn.it.copies.Scheduler.SECOND;

import dev.cairn.block.DeviceException;
import dev.cairn.it.copies.Violation.Kind;
import dev.cairn.transaction.Errno;
import java.util.ArrayList;
import java.util.List;

/// Fills a volume, deletes every other one of some files of one block, and expects room for exactly as many. Each method blocks its fiber.
final class Filler {
    private static final String BALLAST = "full/ballast";
    private static final int SMALL_FILES = 16;

    private final ClusterHistory world;
    private final FileProgram program;
    private final List<String> small = new ArrayList<>();
    private long ballastBytes;

    /// @param program has stopped its own work
    Filler(ClusterHistory world, FileProgram program) {
        this.world = world;
        this.program = program;
    }

    void fill() {
        for (int i = 0; i < SMALL_FILES; i++) {
            writeSmallFile();
        }
        program.create(BALLAST);
        // Blocks come back from the quarantine and from other mounts.
        for (long before = -1; ballastBytes > before; world.time.sleep(3 * SECOND)) {
            before = ballastBytes;
            while (fits(() -> ballastBytes += program.fallocate(BALLAST, ballastBytes, 1L << 30))) {
                program.fsync();
            }
        }
    }

    void reuseEveryOtherBlock() {
        for (int i = 0; i < SMALL_FILES; i += 2) {
            program.delete(small.get(i));
        }
        program.fsync();
        int written = 0;
        while (written < SMALL_FILES && fits(this::writeSmallFile)) {
            written++;
        }
        program.fsync();
        if (written != SMALL_FILES / 2) {
            throw new Violation(Kind.SPACE, "%d blocks were freed, and %d could be written".formatted(SMALL_FILES / 2, written));
        }
    }

    void empty() {
        program.delete(BALLAST);
        program.fsync();
    }

    private void writeSmallFile() {
        small.add("full/small" + small.size());
        program.create(small.getLast());
        try {
            program.write(small.getLast(), 0, Block.DATA_CELLS);
        } catch (DeviceException e) {
            throw new Violation(Kind.LOST_WRITE, e.getMessage());
        }
    }

    private static boolean fits(Runnable allocation) {
        try {
            allocation.run();
            return true;
        } catch (Errno.Failure e) {
            if (e.errno() != Errno.ENOSPC) {
                throw e;
            }
            return false;
        }
    }
}
