package dev.cairn.linux;

import static dev.cairn.linux.Binding.call;
import static dev.cairn.linux.Binding.run;
import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_BYTE;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.invoke.MethodHandle;
import java.util.function.IntSupplier;
import org.jspecify.annotations.NullMarked;

/// Calls on a range of a file's page cache. Linux 5.4 has them only for mappings, so each maps its range, but touches no page.
@NullMarked
public final class PageCache {
    private static final int PROT_READ = 1;
    private static final int MAP_SHARED = 1;
    private static final int MS_SYNC = 4;
    private static final MethodHandle MINCORE = call("mincore", JAVA_INT, ADDRESS, JAVA_LONG, ADDRESS);
    private static final MethodHandle MSYNC = call("msync", JAVA_INT, ADDRESS, JAVA_LONG, JAVA_INT);

    private interface MappingCall {
        int on(MemorySegment errno, Arena arena, MemorySegment mapping) throws Throwable;
    }

    private PageCache() {}

    /// Whether a page of the range is known to be missing. Unlike a read with RWF_NOWAIT, this starts no I/O.
    public static boolean lacksAny(int fd, long byteOffset, long bytes) {
        return onMapping("mincore", fd, byteOffset, bytes, PageCache::countMissing, () -> 0) > 0;
    }

    private static int countMissing(MemorySegment errno, Arena arena, MemorySegment mapping) throws Throwable {
        var residency = arena.allocate(Math.ceilDiv(mapping.byteSize(), Libc.pageBytes()));
        int missing = (int) MINCORE.invokeExact(errno, mapping, mapping.byteSize(), residency);
        for (long page = 0; missing >= 0 && page < residency.byteSize(); page++) {
            missing += ~residency.get(JAVA_BYTE, page) & 1;
        }
        return missing;
    }

    /// Is fdatasync(2) for a range: unlike sync_file_range(2), it also empties the disk's cache. Answers 0 or minus errno.
    ///
    /// @param fd has to be open for writing, or Linux does nothing
    public static int flush(int fd, long byteOffset, long bytes) {
        return onMapping("msync", fd, byteOffset, bytes,
                (errno, _, mapping) -> (int) MSYNC.invokeExact(errno, mapping, mapping.byteSize(), MS_SYNC), () -> Libc.fdatasync(fd));
    }

    private static int onMapping(String name, int fd, long byteOffset, long bytes, MappingCall action, IntSupplier withoutMapping) {
        long leadBytes = byteOffset % Libc.pageBytes();
        MemorySegment mapping;
        try {
            mapping = (MemorySegment) Libc.Mapping.MMAP.invokeExact(Binding.errnoMemory(), MemorySegment.NULL, leadBytes + bytes,
                    PROT_READ, MAP_SHARED, fd, byteOffset - leadBytes);
        } catch (Throwable t) {
            throw Binding.broken("mmap", t);
        }
        return mapping.address() == -1 ? withoutMapping.getAsInt()
                : run(name, (errno, arena) -> action.on(errno, arena, mapping.reinterpret(leadBytes + bytes, arena, Libc::unmap)));
    }
}
