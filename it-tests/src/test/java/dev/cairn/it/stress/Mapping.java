package dev.cairn.it.stress;

import static dev.cairn.it.posix.Posix.SELF;
import static dev.cairn.it.stress.Answers.ok;
import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.it.posix.Linux;
import java.lang.foreign.MemorySegment;
import java.nio.file.Path;

/// A shared mapping of a file, from its start.
///
/// Only the kernel touches the pages, by copying from and to a temporary file. A page fault in Java code would stop the
/// collector, and with it the agent and the time limit. SIGBUS shows as EFAULT or as a short copy.
record Mapping(MemorySegment pages) implements AutoCloseable {
    static Mapping of(Descriptor file, int length, int protection) {
        var pages = SELF.mmap(file.fd(), 0, length, protection, Linux.MAP_SHARED);
        assertThat(pages).as("mapping of %s", file.path()).isNotNull();
        return new Mapping(pages);
    }

    static Mapping writable(Descriptor file, int length) {
        return of(file, length, Linux.PROT_READ | Linux.PROT_WRITE);
    }

    private static Descriptor temporaryFile() {
        return Descriptor.open(Path.of(System.getProperty("java.io.tmpdir")), Linux.O_TMPFILE | Linux.O_RDWR);
    }

    void store(int offset, byte[] data) {
        try (var source = temporaryFile()) {
            source.writeAll(0, data);
            Answers.is("store into a mapping", SELF.readTo(source.fd(), pages.address() + offset, data.length), data.length);
        }
    }

    byte[] load(int length) {
        try (var sink = temporaryFile()) {
            Answers.is("load from a mapping", SELF.writeFrom(sink.fd(), pages.address(), length), length);
            return sink.readAll();
        }
    }

    long msync() {
        return SELF.msync(pages);
    }

    @Override
    public void close() {
        ok("munmap", SELF.munmap(pages));
    }
}
