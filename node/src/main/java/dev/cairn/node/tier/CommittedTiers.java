package dev.cairn.node.tier;

import static java.nio.charset.StandardCharsets.UTF_8;

import dev.cairn.filesystem.Directories;
import dev.cairn.filesystem.Entry;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Keys;
import dev.cairn.transaction.items.Items;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalInt;

/// Lists the volume's tiers from committed items. Unlike [TierDirectory] it takes no locks, so it neither waits for a silent mount nor
/// makes the server give one up.
public final class CommittedTiers {
    /// More than there can be tiers, and more than a tier has files.
    private static final int ENTRIES_MAX = 1024;

    /// @param index see [Tier]; empty for a tier of format 2 that no newer agent has served yet
    public record Listed(String name, OptionalInt index) {}

    private CommittedTiers() {}

    public static List<Listed> list(Items items) {
        var hidden = find(items, Inode.ROOT_INO, ".cairn");
        var tiers = hidden == null ? null : find(items, hidden.ino(), "tiers");
        if (tiers == null) {
            return List.of();
        }
        return entries(items, tiers.ino()).stream().filter(tier -> find(items, tier.ino(), "policy.conf") != null)
                .map(tier -> new Listed(name(tier), index(items, tier))).toList();
    }

    private static OptionalInt index(Items items, Entry tier) {
        return entries(items, tier.ino()).stream().map(file -> TierDirectory.IDENTITY.matcher(name(file)))
                .filter(match -> match.matches() && match.group(1).equals(name(tier)))
                .mapToInt(match -> Integer.parseInt(match.group(2))).findFirst();
    }

    private static Entry find(Items items, long dir, String name) {
        return Directories.find(items, dir, name.getBytes(UTF_8));
    }

    private static List<Entry> entries(Items items, long dir) {
        var entries = new ArrayList<Entry>();
        var cursor = items.scan(Keys.readdir(dir, Directories.POSITION_FIRST), Keys.readdir(dir, -1));
        while (entries.size() < ENTRIES_MAX && cursor.next()) {
            entries.add(Entry.decode(dir, cursor.value(), -1));
        }
        return entries;
    }

    private static String name(Entry entry) {
        return new String(entry.name(), UTF_8);
    }
}
