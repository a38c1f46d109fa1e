package dev.cairn.node.cluster;

import static java.nio.charset.StandardCharsets.UTF_8;

import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.feed.Listing;
import dev.cairn.tier.TierDirectory;
import dev.cairn.transaction.items.Items;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.TreeMap;
import java.util.regex.Pattern;

/// Lists the volume's tiers from committed items. Unlike [TierDirectory] it takes no locks, so it neither waits for a silent mount nor
/// makes the server give one up.
public final class CommittedTiers {
    /// More than there can be tiers, and more than a tier has files.
    private static final int ENTRIES_MAX = 1024;
    private static final int SAMPLED_NAMES = 2000;

    /// @param index its number; empty for a tier of format 2 that no newer agent has served yet
    /// @param dir   the inode of its directory
    public record Listed(String name, OptionalInt index, long dir) {}

    private CommittedTiers() {}

    public static List<Listed> list(Items items) {
        var tiers = find(items, Inode.ROOT_INO, ".cairn").flatMap(hidden -> find(items, hidden, "tiers"));
        return tiers.stream().flatMap(dir -> Listing.first(items, dir, ENTRIES_MAX).stream())
                .filter(tier -> find(items, tier.ino(), "policy.conf").isPresent())
                .map(tier -> new Listed(text(tier), index(items, tier), tier.ino())).toList();
    }

    /// By the tier's name, a text that changes whenever its policy file is written or replaced.
    public static Map<String, String> policyVersions(Items items, List<Listed> tiers) {
        var versions = new TreeMap<String, String>();
        tiers.forEach(tier -> find(items, tier.dir, TierDirectory.POLICY).flatMap(ino -> Listing.inode(items, ino))
                .ifPresent(file -> versions.put(tier.name, file.ino + "." + file.dataVersion)));
        return versions;
    }

    /// Whether files refer to objects of a tier with this number. Other programs may have totals under the same number.
    public static boolean hasCopies(Items items, long index) {
        var reference = Pattern.compile("cairn\\.hide\\.srch\\.totl\\.(packs|files)/.*\\." + index + "\\.0\\.0");
        var notes = items.scan(Keys.search(0, 0, 0), Keys.search(-1, -1, -1));
        // The index is in the order of hashes, so its first names are a fair sample.
        for (int names = 0; names < SAMPLED_NAMES && notes.next(); ) {
            long hash = notes.key().first();
            if (reference.matcher(new String(notes.value(), UTF_8)).matches()) {
                return true;
            }
            names = hash == -1 ? SAMPLED_NAMES : names + 1;
            notes = items.scan(Keys.search(hash + 1, 0, 0), Keys.search(-1, -1, -1));
        }
        return false;
    }

    private static OptionalInt index(Items items, Listing.Name tier) {
        return Listing.first(items, tier.ino(), ENTRIES_MAX).stream().map(file -> TierDirectory.IDENTITY.matcher(text(file)))
                .filter(match -> match.matches() && match.group(1).equals(text(tier)))
                .mapToInt(match -> Integer.parseInt(match.group(2))).findFirst();
    }

    private static Optional<Long> find(Items items, long dir, String name) {
        return Listing.find(items, dir, name.getBytes(UTF_8));
    }

    private static String text(Listing.Name name) {
        return new String(name.bytes(), UTF_8);
    }
}
