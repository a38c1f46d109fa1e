package dev.cairn.filesystem.prefetch;

import java.util.Arrays;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.stream.IntStream;
import org.jspecify.annotations.NullMarked;

/// The regular files of one directory, in each order in which programs read them. A file's *rank* is its place in an order.
@NullMarked
final class FileOrders {
    /// By inode number (`cp -r`, a tier's agent), as listed (`tar`), and by name (`rsync`, restic, mirrors and comparisons).
    static final int COUNT = 3;

    record Name(long ino, byte[] bytes) {}

    /// Ascending.
    private final long[] inos;
    /// For each order: the index in [#inos] by rank, and the rank by that index.
    private final int[][] indexes;
    private final int[][] ranks;

    FileOrders(List<Name> listed) {
        var seen = new HashSet<Long>();
        var files = listed.stream().filter(name -> seen.add(name.ino)).toList();
        var sorted = files.stream().mapToLong(Name::ino).sorted().toArray();
        inos = sorted;
        indexes = new int[][] {IntStream.range(0, sorted.length).toArray(),
            files.stream().mapToInt(name -> Arrays.binarySearch(sorted, name.ino)).toArray(),
            files.stream().sorted(Comparator.comparing(Name::bytes, Arrays::compareUnsigned))
                    .mapToInt(name -> Arrays.binarySearch(sorted, name.ino)).toArray()};
        ranks = new int[COUNT][sorted.length];
        for (int order = 0; order < COUNT; order++) {
            for (int rank = 0; rank < sorted.length; rank++) {
                ranks[order][indexes[order][rank]] = rank;
            }
        }
    }

    int size() {
        return inos.length;
    }

    boolean contains(long ino) {
        return Arrays.binarySearch(inos, ino) >= 0;
    }

    /// Only for a file that it [#contains].
    int rank(int order, long ino) {
        return ranks[order][Arrays.binarySearch(inos, ino)];
    }

    long ino(int order, int rank) {
        return inos[indexes[order][rank]];
    }
}
