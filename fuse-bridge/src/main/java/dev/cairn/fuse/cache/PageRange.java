package dev.cairn.fuse.cache;

import dev.cairn.linux.Libc;
import java.util.Comparator;
import java.util.List;

/// Whole pages of a file, in bytes. The end is not included.
public record PageRange(long start, long end) {
    public static final PageRange ALL = new PageRange(0, Long.MAX_VALUE);

    public static PageRange of(long offset, long bytes) {
        long page = Libc.pageBytes();
        return new PageRange(offset / page * page, Math.ceilDiv(offset + bytes, page) * page);
    }

    /// Drops this range but for the locked pages, for which the kernel would wait.
    void dropExcept(List<PageRange> locked, long ino, MappedFiles.Pages pages) {
        long at = start;
        for (PageRange skipped : locked.stream().sorted(Comparator.comparingLong(PageRange::start)).toList()) {
            if (at < Math.min(skipped.start, end)) {
                pages.drop(ino, at, Math.min(skipped.start, end) - at);
            }
            at = Math.max(at, skipped.end);
        }
        if (at < end) {
            pages.drop(ino, at, end == Long.MAX_VALUE ? 0 : end - at);
        }
    }
}
