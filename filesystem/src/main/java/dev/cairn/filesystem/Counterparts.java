package dev.cairn.filesystem;

import dev.cairn.transaction.items.Key;
import java.util.Arrays;
import java.util.SplittableRandom;

/// Tells which items may lack the item that goes with them elsewhere in the key space, without looking there. On a volume that is
/// larger than the cache, each such look would read a block.
///
/// Both items of a pair compute the same hash. One adds it to a bucket and the other subtracts it, so a bucket of whole pairs ends at
/// zero. Any other does so with a chance of about 2^-64.
final class Counterparts {
    private static final int BUCKETS = 1 << 16;

    private final long[] sums = new long[BUCKETS];

    /// Names a pair by the key and the value of one of its items.
    static long pair(Key key, byte[] value) {
        long hash = mix((value.length == 0 ? 0 : NameHash.of(value)) + key.zone() * 256L + key.type());
        return mix(mix(mix(hash + key.first()) + key.second()) + key.third());
    }

    void expect(long pair) {
        sums[bucket(pair)] += pair;
    }

    void meet(long pair) {
        sums[bucket(pair)] -= pair;
    }

    boolean isSuspect(long pair) {
        return sums[bucket(pair)] != 0;
    }

    boolean hasSuspects() {
        return Arrays.stream(sums).anyMatch(sum -> sum != 0);
    }

    private static int bucket(long pair) {
        return Math.floorMod(mix(pair), BUCKETS);
    }

    /// The generator's first number is a well-mixed permutation of its seed.
    private static long mix(long number) {
        return new SplittableRandom(number).nextLong();
    }
}
