package dev.cairn.replication.map;

import java.util.Arrays;
import java.util.List;
import java.util.function.ToIntFunction;
import org.jspecify.annotations.NullMarked;

/// Counts the failures that destroy a block.
@NullMarked
public final class Losses {
    private Losses() {}

    /// The fewest failure domains without which the copies cannot be decoded. Of two codes the stronger one counts.
    public static int fatal(List<Copy> copies, ToIntFunction<Copy> domain) {
        int fatal = 0;
        // Plans and reports ask this several times for each chunk, so it uses arrays.
        var domains = new int[copies.size()];
        var indexes = new int[copies.size()];
        for (int k = 1, left = copies.size(); k <= Code.K_MAX && left > 0; k *= 2) {
            int count = 0;
            for (int i = 0; i < copies.size(); i++) {
                var copy = copies.get(i);
                if (copy.k() == k) {
                    left--;
                    domains[count] = domain.applyAsInt(copy);
                    indexes[count] = 0;
                    int at = 0;
                    while (domains[at] != domains[count]) {
                        at++;
                    }
                    indexes[at] |= 1 << copy.index();
                    count = Math.max(count, at + 1);
                }
            }
            fatal = Math.max(fatal, count - (k == 1 || count == 0 ? 0 : mostUndecodable(Arrays.copyOf(indexes, count), k)));
        }
        return fatal;
    }

    private static int mostUndecodable(int[] domains, int k) {
        int all = 0;
        int fragments = 0;
        for (int indexes : domains) {
            all |= indexes;
            fragments += Integer.bitCount(indexes);
        }
        // The usual chunk has another fragment on each drive, and needs no search.
        return fragments == domains.length && Integer.bitCount(all) == fragments ? Math.min(fragments, k - 1)
                : mostUndecodable(domains, 0, 0, k);
    }

    /// The most domains from `first` on that have fewer than k indexes together with `had`. Each domain is a bit set of its indexes.
    private static int mostUndecodable(int[] domains, int first, int had, int k) {
        int most = 0;
        for (int i = first; i < domains.length - most; i++) {
            int joined = had | domains[i];
            if (Integer.bitCount(joined) < k) {
                most = Math.max(most, 1 + mostUndecodable(domains, i + 1, joined, k));
            }
        }
        return most;
    }
}
