package dev.cairn.replication.map;

import java.util.HashMap;
import java.util.List;
import java.util.function.Function;
import org.jspecify.annotations.NullMarked;

/// Counts the failures that destroy a block.
@NullMarked
public final class Losses {
    private Losses() {}

    /// The fewest failure domains without which the copies cannot be decoded. Of two codes the stronger one counts.
    public static int fatal(List<Copy> copies, Function<Copy, Object> domain) {
        int fatal = 0;
        for (int k = 1; k <= Code.K_MAX; k *= 2) {
            var indexes = new HashMap<Object, Integer>();
            for (var copy : copies) {
                if (copy.k() == k) {
                    indexes.merge(domain.apply(copy), 1 << copy.index(), (one, other) -> one | other);
                }
            }
            int left = k == 1 || indexes.isEmpty() ? 0 : mostUndecodable(List.copyOf(indexes.values()), 0, 0, k);
            fatal = Math.max(fatal, indexes.size() - left);
        }
        return fatal;
    }

    /// The most domains from `first` on that have fewer than k indexes together with `had`. Each domain is a bit set of its indexes.
    private static int mostUndecodable(List<Integer> domains, int first, int had, int k) {
        int most = 0;
        for (int i = first; i < domains.size() - most; i++) {
            int joined = had | domains.get(i);
            if (Integer.bitCount(joined) < k) {
                most = Math.max(most, 1 + mostUndecodable(domains, i + 1, joined, k));
            }
        }
        return most;
    }
}
