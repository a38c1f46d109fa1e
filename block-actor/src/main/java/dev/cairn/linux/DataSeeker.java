package dev.cairn.linux;

import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.lang.invoke.MethodHandle;
import org.jspecify.annotations.NullMarked;

/// Leads a reader past the holes of a file, in steps of [#STEP_BYTES]. It asks the file system only before the first step, and after a step
/// that ends with zeros, so a dense file costs one question at most.
@NullMarked
public final class DataSeeker {
    public static final int STEP_BYTES = 1 << 20;
    private static final int SEEK_DATA = 3;
    private static final MemorySegment ZERO_SECTOR = MemorySegment.ofArray(new byte[512]);
    private static final MethodHandle LSEEK = Binding.call("lseek", JAVA_LONG, JAVA_INT, JAVA_LONG, JAVA_INT);

    private final int fd;
    /// The last step is never skipped, so the reader notices a file that has become shorter.
    private final long lastStep;
    private boolean expectsHole = true;

    public DataSeeker(int fd, long sizeBytes) {
        this.fd = fd;
        lastStep = startOfStep(sizeBytes - 1);
    }

    /// Returns where the reader goes on. The bytes from `offset` up to there are zeros.
    public long skipHole(long offset) throws IOException {
        if (!expectsHole || offset >= lastStep) {
            return offset;
        }
        long[] found = new long[1];
        int answer = Binding.runRepeating("lseek", (errno, _) -> {
            found[0] = (long) LSEEK.invokeExact(errno, fd, offset, SEEK_DATA);
            return Math.min(0, found[0]);
        });
        if (answer < 0 && answer != -Libc.ENXIO) {
            throw new IOException("cannot find the data from offset " + offset + " on: " + Libc.reason(-answer));
        }
        return answer < 0 ? lastStep : Math.clamp(startOfStep(found[0]), offset, lastStep);
    }

    public void noteRead(MemorySegment bytes) {
        long tail = bytes.byteSize() - ZERO_SECTOR.byteSize();
        expectsHole = tail >= 0 && bytes.asSlice(tail).mismatch(ZERO_SECTOR) < 0;
    }

    private static long startOfStep(long offset) {
        return offset - offset % STEP_BYTES;
    }
}
