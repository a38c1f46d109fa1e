package dev.cairn.it;

import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.random.RandomGenerator;

/// Ages a volume: it fills, deletes at random, refills and takes snapshots. The simulations and the benchmarks share it.
///
/// Sizes are log-normal, so that most files are small and most bytes lie in large ones. The mean is 7.4 times the median.
public final class Ageing {
    private static final double SIGMA = 2;
    private static final int LARGEST_IN_MEDIANS = 1000;

    /// The files have numbers.
    public interface Volume {
        /// Returns false, and leaves no file, when the volume is as full as it should get.
        boolean create(long nr, long bytes) throws IOException;

        void delete(long nr) throws IOException;

        /// Takes a snapshot, or deletes the one that it has taken.
        void toggleSnapshot() throws IOException;
    }

    private final Volume volume;
    private final RandomGenerator random;
    private final long medianBytes;
    private final List<Long> files;
    private long nextNr;

    /// @param files those that an earlier run has left
    public Ageing(Volume volume, RandomGenerator random, long medianBytes, List<Long> files) {
        this.volume = volume;
        this.random = random;
        this.medianBytes = medianBytes;
        this.files = new ArrayList<>(files);
        nextNr = files.stream().mapToLong(nr -> nr + 1).max().orElse(0);
    }

    /// Creates files until not even one of the median size fits.
    public void fill() throws IOException {
        for (long bytesMax = LARGEST_IN_MEDIANS * medianBytes; bytesMax >= medianBytes; nextNr++) {
            long bytes = Math.clamp((long) ((double) medianBytes * StrictMath.exp(SIGMA * random.nextGaussian())), 1, bytesMax);
            if (volume.create(nextNr, bytes)) {
                files.add(nextNr);
            } else {
                bytesMax = bytes / 2;
            }
        }
    }

    public void delete(double part) throws IOException {
        Collections.shuffle(files, random);
        var doomed = files.subList(0, (int) (part * files.size()));
        Collections.sort(doomed);
        for (long nr : doomed) {
            volume.delete(nr);
        }
        doomed.clear();
    }

    /// Each round deletes a third of the files, half of those under a snapshot, and refills. The volume ends full, without that snapshot.
    public void age(int rounds) throws IOException {
        fill();
        for (int round = 0; round < rounds; round++) {
            delete(1.0 / 6);
            volume.toggleSnapshot();
            delete(1.0 / 5);
            fill();
            volume.toggleSnapshot();
            fill();
        }
    }
}
