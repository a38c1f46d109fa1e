package dev.cairn.it.stress;

import static dev.cairn.it.posix.Linux.ENOSPC;
import static dev.cairn.it.posix.Linux.KEEP_SIZE;
import static dev.cairn.it.posix.Linux.O_APPEND;
import static dev.cairn.it.posix.Linux.O_DIRECT;
import static dev.cairn.it.posix.Linux.O_RDONLY;
import static dev.cairn.it.posix.Linux.O_RDWR;
import static dev.cairn.it.posix.Linux.O_TRUNC;
import static dev.cairn.it.posix.Linux.O_WRONLY;
import static dev.cairn.it.posix.Linux.PUNCH_HOLE;
import static dev.cairn.it.posix.Linux.ZERO_RANGE;
import static dev.cairn.it.posix.Posix.SELF;
import static dev.cairn.it.stress.Answers.ok;
import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.it.stress.Run.Target;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.IntStream;

/// Changes the contents of files in every way that a program can.
final class ContentSteps {
    /// Above the largest request of the kernel, and above the largest file that a tier packs.
    static final int LENGTH_MAX = 1_300_000;
    private static final int APPENDERS = 2, RECORDS = 40, RECORD_BYTES = 3000, TRUNCATIONS = 30;

    private ContentSteps() {}

    /// Within the file, at its end, or beyond it.
    private static int anyOffset(Run run, Model.File file) {
        int size = Math.min(file.bytes.length, LENGTH_MAX);
        int offset = run.oneIn(5) ? run.anyLength(LENGTH_MAX) : run.oneIn(5) ? size : run.random.nextInt(size + 1);
        return run.oneIn(3) ? offset / Run.BLOCK * Run.BLOCK : offset;
    }

    static void write(Run run) {
        var target = run.anyChangeableFile();
        write(run, target, 0, anyOffset(run, target.file()), run.anyLength(LENGTH_MAX));
    }

    static void directWrite(Run run) {
        var target = run.anyChangeableFile();
        write(run, target, O_DIRECT, anyOffset(run, target.file()), run.anyLength(LENGTH_MAX));
    }

    static void append(Run run) {
        var target = run.anyChangeableFile();
        write(run, target, O_APPEND | (run.oneIn(4) ? O_DIRECT : 0), target.file().bytes.length, run.anyLength(100_000));
    }

    /// The file must have exactly the bytes that the call has counted.
    static void write(Run run, Target target, int flags, int offset, int length) {
        run.note(offset, length);
        var data = run.anyBytes(length);
        long answer;
        try (var file = Descriptor.open(target.path(), O_WRONLY | flags)) {
            answer = (flags & O_APPEND) != 0 ? SELF.write(file.fd(), data) : file.write(offset, data);
        }
        int written = run.lacksSpace("write", answer) ? 0 : (int) answer;
        if (!run.full) Answers.is("write", written, length);
        target.file().bytes = target.file().with(offset, Arrays.copyOf(data, written));
        if (written == length) {
            ReadSteps.compareSometimes(run, target);
        } else {
            run.note("wrote", written);
            ReadSteps.compare(run, target);
        }
    }

    static void mappedWrite(Run run) {
        var target = run.anyChangeableFile();
        int size = target.file().bytes.length;
        if (size == 0) return;
        int offset = run.random.nextInt(size);
        mappedWrite(run, target, offset, run.anyLength(size - offset));
    }

    static void mappedWrite(Run run, Target target, int offset, int length) {
        run.note(offset, length);
        // A page fault that waits for the archive can hold up the memory allocation of this JVM, which has the agent.
        if (target.file().released) ReadSteps.compare(run, target);
        var data = run.anyBytes(length);
        boolean refused;
        var file = Descriptor.open(target.path(), O_RDWR);
        try (var mapping = Mapping.writable(file, offset + length)) {
            mapping.store(offset, data);
            // Without msync, unmapping writes the pages back.
            refused = (run.full || run.oneIn(2)) && run.lacksSpace("msync", mapping.msync());
        }
        if (refused) file.closeAfter(ENOSPC);
        else file.close();
        ended(run, target, target.file().with(offset, data), refused);
        if (refused) Run.awaiting("a node that is not restarting").untilAsserted(() ->
                        assertThat(run.nodes.status(target.node())).as("status").contains("write-back-failed"));
    }

    static void fallocate(Run run) {
        var target = run.anyChangeableFile();
        int mode = run.anyOf(List.of(0, KEEP_SIZE, PUNCH_HOLE | KEEP_SIZE, PUNCH_HOLE | KEEP_SIZE, ZERO_RANGE, ZERO_RANGE | KEEP_SIZE));
        int offset = anyOffset(run, target.file()), end = offset + run.anyLength(LENGTH_MAX), size = target.file().bytes.length;
        run.note("mode", mode, offset, end - offset);
        var intended = Arrays.copyOf(target.file().bytes, (mode & KEEP_SIZE) != 0 ? size : Math.max(size, end));
        if ((mode & ~KEEP_SIZE) != 0) Arrays.fill(intended, Math.min(offset, size), Math.min(end, size), (byte) 0);
        try (var file = Descriptor.open(target.path(), O_WRONLY)) {
            boolean refused = run.lacksSpace("fallocate", SELF.fallocate(file.fd(), mode, offset, end - offset));
            if (!refused && (mode & PUNCH_HOLE) == 0) {
                assertThat(SELF.fstat(file.fd()).blocks() * 512).as("bytes in st_blocks").isGreaterThanOrEqualTo(end - offset);
            }
            ended(run, target, intended, refused);
        }
    }

    /// A refused call that has no count may have done a part: each byte is then the old one or the intended one, for all readers.
    private static void ended(Run run, Target target, byte[] intended, boolean refused) {
        var file = target.file();
        if (!refused) {
            file.bytes = intended;
            ReadSteps.compareSometimes(run, target);
            return;
        }
        var cached = Descriptor.readAll(target.path(), O_RDONLY);
        assertThat(cached.length).as("size after a refusal").isBetween(file.bytes.length, intended.length);
        for (int i = 0; i < cached.length; i++) {
            boolean old = i < file.bytes.length && cached[i] == file.bytes[i];
            if (!old && cached[i] != intended[i]) throw new AssertionError("after a refusal byte " + i + " is neither old nor new");
        }
        file.bytes = cached;
        ReadSteps.compare(run, target);
    }

    /// This never needs space.
    static void truncate(Run run) {
        var target = run.anyChangeableFile();
        int size = anyOffset(run, target.file());
        run.note(size);
        ok("truncate", SELF.truncate(target.path().toString(), size));
        target.file().bytes = Arrays.copyOf(target.file().bytes, size);
        ReadSteps.compareSometimes(run, target);
    }

    /// A reader sees the start of the file while another mount cuts it again and again, and never zeros in place of the rest.
    static void truncateRace(Run run) {
        // On one machine the kernel itself clears the end of a cached page beside a reader, as it does for ext4.
        if (run.nodes.count() == 1) return;
        SpaceSteps.makeRoom(run);
        var target = run.anyChangeableFile();
        var bytes = run.anyBytes(TRUNCATIONS * 3 * Run.BLOCK);
        var stop = new AtomicBoolean();
        try (var file = Descriptor.open(target.path(), O_WRONLY | O_TRUNC)) {
            file.writeAll(0, bytes);
            var reader = Task.start(() -> {
                try (var elsewhere = Descriptor.open(run.tree(run.nodes.after(target.node())).resolve(target.name()), O_RDONLY)) {
                    while (!stop.get()) {
                        var found = elsewhere.read(0, bytes.length);
                        Answers.same("a read beside a truncation", found, Arrays.copyOf(bytes, found.length));
                    }
                }
            });
            int size = bytes.length;
            for (int i = 0; i < TRUNCATIONS; i++) {
                size -= 1 + run.random.nextInt(2 * Run.BLOCK);
                ok("ftruncate", SELF.ftruncate(file.fd(), size));
            }
            stop.set(true);
            reader.join();
            target.file().bytes = Arrays.copyOf(bytes, size);
        }
        ReadSteps.compare(run, target);
    }

    static void copy(Run run) {
        var source = run.anyFile();
        var target = run.anyChangeableFile();
        var bytes = source.file().bytes;
        if (source.file().equals(target.file()) || bytes.length == 0) return;
        int from = run.random.nextInt(bytes.length), to = anyOffset(run, target.file());
        int length = run.anyLength(Math.min(LENGTH_MAX, bytes.length - from));
        run.note(from, to, length);
        try (var in = Descriptor.open(run.tree(target.node()).resolve(source.name()), O_RDONLY);
                var out = Descriptor.open(target.path(), O_WRONLY)) {
            long answer = SELF.copyFileRange(in.fd(), from, out.fd(), to, length);
            int copied = run.lacksSpace("copy_file_range", answer) ? 0 : (int) answer;
            assertThat(answer).as("bytes copied").isNotZero();
            target.file().bytes = target.file().with(to, Arrays.copyOfRange(bytes, from, from + copied));
        }
        ReadSteps.compare(run, target);
    }

    static void fsync(Run run) {
        try (var file = Descriptor.open(run.anyFile().path(), O_RDONLY)) {
            ok("fsync", file.fsync());
        }
    }

    /// Programs on all mounts append as `echo >>` does. Each record stays whole, and each program's records stay in order.
    static void appendRace(Run run) {
        SpaceSteps.makeRoom(run);
        var target = run.anyChangeableFile();
        int programs = APPENDERS * run.nodes.count();
        var records = IntStream.range(0, programs * RECORDS).mapToObj(_ -> run.anyBytes(RECORD_BYTES)).toList();
        Task.start(programs, program -> {
            for (var record : records.subList(program * RECORDS, (program + 1) * RECORDS)) {
                try (var file = Descriptor.open(run.tree(program % run.nodes.count()).resolve(target.name()), O_WRONLY | O_APPEND)) {
                    Answers.is("append", SELF.write(file.fd(), record), RECORD_BYTES);
                }
            }
        }).forEach(Task::join);
        var found = Descriptor.readAll(target.path(), O_DIRECT);
        var file = target.file();
        var taken = new int[programs];
        for (int i = 0; i < records.size(); i++) {
            int at = file.bytes.length;
            var record = Arrays.copyOfRange(found, at, at + RECORD_BYTES);
            int program = IntStream.range(0, programs)
                    .filter(nr -> taken[nr] < RECORDS && Arrays.equals(record, records.get(nr * RECORDS + taken[nr]))).findFirst()
                    .orElseThrow(() -> new AssertionError("the record at byte " + at + " is torn, missing or out of order"));
            taken[program]++;
            file.bytes = file.with(at, record);
        }
        ReadSteps.compare(run, target);
    }
}
