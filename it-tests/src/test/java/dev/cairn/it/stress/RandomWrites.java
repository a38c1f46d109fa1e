package dev.cairn.it.stress;

import static dev.cairn.it.posix.Linux.EOPNOTSUPP;
import static dev.cairn.it.posix.Linux.KEEP_SIZE;
import static dev.cairn.it.posix.Linux.O_APPEND;
import static dev.cairn.it.posix.Linux.O_DIRECT;
import static dev.cairn.it.posix.Linux.O_RDONLY;
import static dev.cairn.it.posix.Linux.O_RDWR;
import static dev.cairn.it.posix.Linux.O_WRONLY;
import static dev.cairn.it.posix.Linux.PUNCH_HOLE;
import static dev.cairn.it.posix.Linux.ZERO_RANGE;
import static dev.cairn.it.posix.Posix.SELF;
import static dev.cairn.it.stress.Answers.ok;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;

/// Changes the contents of a few files as programs do. A call continues an earlier one, or aims at the edge of a block, of a hole or of
/// the file. The calls depend only on the seed and on a plain directory, which gets each of them too and is the judge.
public final class RandomWrites {
    private static final int BLOCK = Run.BLOCK;
    private static final int SECTOR = 512;
    /// Beyond two items of checksums, and so beyond several chunks of a mirror.
    private static final int OFFSET_MAX = 1_100_000;
    private static final int SEGMENTS = 2;
    private static final int EDGES_MAX = 12;
    private static final List<Integer> ALLOCATE_MODES =
            List.of(0, KEEP_SIZE, PUNCH_HOLE | KEEP_SIZE, PUNCH_HOLE | KEEP_SIZE, ZERO_RANGE, ZERO_RANGE | KEEP_SIZE);

    private final SplittableRandom random;
    private final Path plain;
    private final List<Integer> landmarks;
    /// By file, where the latest calls began and ended.
    private final Map<String, List<Integer>> edges = new HashMap<>();
    private final Map<String, List<Integer>> segmentEnds = new HashMap<>();

    public sealed interface Call {
        void makeIn(Path dir);
    }

    /// @param flags 0, O_APPEND or O_DIRECT
    record Write(String name, int flags, int offset, int length, long seed) implements Call {
        @Override
        public void makeIn(Path dir) {
            try (var file = Descriptor.open(dir.resolve(name), O_WRONLY | flags)) {
                file.writeAll(offset, bytes(length, seed));
            }
        }
    }

    record StoreMapped(String name, int offset, int length, long seed) implements Call {
        @Override
        public void makeIn(Path dir) {
            // A page fault that waits for a tier can hold up the memory allocation of this JVM, which has the agent.
            read(dir.resolve(name));
            try (var file = Descriptor.open(dir.resolve(name), O_RDWR); var mapping = Mapping.writable(file, offset + length)) {
                mapping.store(offset, bytes(length, seed));
            }
        }
    }

    record Allocate(String name, int mode, int offset, int length) implements Call {
        @Override
        public void makeIn(Path dir) {
            try (var file = Descriptor.open(dir.resolve(name), O_WRONLY)) {
                long answer = SELF.fallocate(file.fd(), mode, offset, length);
                // tmpfs has no ZERO_RANGE.
                if (answer == -EOPNOTSUPP && (mode & ZERO_RANGE) != 0) {
                    ok("punch", SELF.fallocate(file.fd(), PUNCH_HOLE | KEEP_SIZE, offset, length));
                    answer = SELF.fallocate(file.fd(), mode & KEEP_SIZE, offset, length);
                }
                ok("fallocate", answer);
            }
        }
    }

    /// @param regrown the size after a second truncation, which is to bring zeros and not the former bytes
    record Truncate(String name, int size, int regrown) implements Call {
        @Override
        public void makeIn(Path dir) {
            ok("truncate", SELF.truncate(dir.resolve(name).toString(), size));
            ok("truncate", SELF.truncate(dir.resolve(name).toString(), regrown));
        }
    }

    record Copy(String source, int sourceOffset, String name, int offset, int length) implements Call {
        @Override
        public void makeIn(Path dir) {
            try (var in = Descriptor.open(dir.resolve(source), O_RDONLY); var out = Descriptor.open(dir.resolve(name), O_WRONLY)) {
                for (long done = 0; done < length; ) {
                    long count = ok("copy_file_range", SELF.copyFileRange(in.fd(), sourceOffset + done, out.fd(), offset + done,
                            length - done));
                    Answers.is("progress of copy_file_range", Long.signum(count), 1);
                    done += count;
                }
            }
        }
    }

    /// @param landmarks one or more offsets that are edges in every file
    public RandomWrites(SplittableRandom random, Path plain, Integer... landmarks) {
        this.random = random;
        this.plain = plain;
        this.landmarks = List.of(landmarks);
    }

    public static Call punch(String name, int offset, int length) {
        return new Allocate(name, PUNCH_HOLE | KEEP_SIZE, offset, length);
    }

    /// Reads past the kernel's cache.
    public static byte[] read(Path file) {
        return Descriptor.readAll(file, O_DIRECT);
    }

    public static void requireContents(String what, Path file, byte[] expected) {
        Answers.same(what + " " + file.getFileName(), read(file), expected);
    }

    /// Makes the call in a directory of the volume, and in the plain one.
    public void make(Call call, Path dir) {
        call.makeIn(dir);
        // Other file systems demand aligned buffers for O_DIRECT.
        (call instanceof Write write ? new Write(write.name, 0, write.offset, write.length, write.seed) : call).makeIn(plain);
    }

    /// @param other a file that the call may copy from
    public Call next(String name, String other) {
        int size = size(name);
        int offset = offset(name);
        int length = length(name, offset);
        int dice = random.nextInt(26);
        if (dice >= 20) {
            return continueSegment(name);
        }
        if (dice < 2) {
            int first = offset / SECTOR * SECTOR;
            return write(name, random.nextBoolean() ? O_DIRECT : 0, first, SECTOR * (random.nextBoolean() ? 1 : random.nextInt(1, 20)));
        }
        if (dice < 4) {
            return random.nextBoolean() ? write(name, O_APPEND, size, length) : write(name, O_DIRECT, offset, length);
        }
        if (dice < 7) {
            remember(name, offset, offset + length);
            return new Allocate(name, anyOf(ALLOCATE_MODES), offset, length);
        }
        if (dice < 9) {
            remember(name, offset, size);
            return new Truncate(name, offset, anyOf(List.of(offset, size, offset + length)));
        }
        if (dice == 9 && offset < size) {
            remember(name, offset, Math.min(size, offset + length));
            return new StoreMapped(name, offset, Math.min(length, size - offset), random.nextLong());
        }
        int sourceOffset = offset(other);
        if (dice < 12 && !other.equals(name) && sourceOffset < size(other)) {
            int copied = Math.min(length, size(other) - sourceOffset);
            remember(name, offset, offset + copied);
            return new Copy(other, sourceOffset, name, offset, copied);
        }
        return write(name, 0, offset, length);
    }

    /// As a download in several segments does it. A new segment begins behind a hole.
    private Call continueSegment(String name) {
        var ends = segmentEnds.computeIfAbsent(name, _ -> new ArrayList<>());
        ends.removeIf(end -> end > size(name));
        int offset = ends.size() < SEGMENTS ? size(name) + random.nextInt(2 * BLOCK, 10 * BLOCK)
                : ends.remove(/* index */ random.nextInt(SEGMENTS));
        int length = random.nextInt(1, 2 * BLOCK);
        if (random.nextInt(8) > 0) {
            ends.add(offset + length);
        }
        return write(name, 0, offset, length);
    }

    private Call write(String name, int flags, int offset, int length) {
        remember(name, offset, offset + length);
        return new Write(name, flags, offset, length, random.nextLong());
    }

    public int size(String name) {
        return (int) SELF.stat(plain.resolve(name).toString()).size();
    }

    public int offset(String name) {
        var known = edges(name);
        int edge = anyOf(known);
        return switch (random.nextInt(16)) {
            case 0, 1, 2 -> known.getLast();
            case 3, 4, 5, 6 -> edge;
            case 7 -> Math.max(0, edge + random.nextInt(-3, 4));
            case 8 -> edge + random.nextInt(BLOCK);
            case 9 -> (edge / BLOCK + random.nextInt(2)) * BLOCK;
            case 10 -> size(name);
            case 11 -> size(name) + random.nextInt(5 * BLOCK);
            case 12, 13 -> random.nextInt(size(name) + 1);
            case 14 -> random.nextInt(OFFSET_MAX);
            default -> Math.max(0, anyOf(landmarks) + random.nextInt(2) * random.nextInt(-5 * BLOCK, BLOCK));
        };
    }

    /// It is positive.
    public int length(String name, int offset) {
        return switch (random.nextInt(12)) {
            case 0, 1, 2 -> random.nextInt(1, 200);
            case 3 -> BLOCK - offset % BLOCK;
            case 4 -> BLOCK * random.nextInt(1, 9);
            case 5, 6 -> edges(name).stream().mapToInt(edge -> edge - offset).filter(gap -> gap > 0 && gap < OFFSET_MAX).min().orElse(1);
            case 7 -> random.nextInt(1, 600_000);
            default -> random.nextInt(1, 20_000);
        };
    }

    private List<Integer> edges(String name) {
        return edges.computeIfAbsent(name, _ -> new ArrayList<>(List.of(0)));
    }

    private void remember(String name, int first, int end) {
        var known = edges(name);
        known.addAll(List.of(first, end));
        known.subList(0, Math.max(0, known.size() - EDGES_MAX)).clear();
    }

    private <T> T anyOf(List<T> choices) {
        return choices.get(random.nextInt(choices.size()));
    }

    /// Some programs write zeros.
    private static byte[] bytes(int length, long seed) {
        var data = new byte[length];
        if (seed % 16 != 0) {
            new SplittableRandom(seed).nextBytes(data);
        }
        return data;
    }
}
