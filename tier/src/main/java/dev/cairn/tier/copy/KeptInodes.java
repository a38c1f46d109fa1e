package dev.cairn.tier.copy;

import dev.cairn.block.Formats;
import dev.cairn.tier.Batches;
import dev.cairn.tier.Policy;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.TierFile;
import dev.cairn.tier.Volume;
import dev.cairn.tier.store.RecentMap;
import java.io.IOException;
import java.util.Collections;
import java.util.Set;

/// Marks the inodes that have no contents to copy: directories, symbolic links, special and empty files. The volume keeps
/// a marked inode after its deletion as it keeps a copied file, so `cairn undelete` finds the permissions that it had last.
public final class KeptInodes {
    private static final String CAUGHT_UP = "inodes-marked";

    private final Volume volume;
    private final Tier tier;
    private final Policy.Copying wanted;
    private final Set<Long> seenDirectories = Collections.newSetFromMap(new RecentMap<>(100_000));

    KeptInodes(TierContext context, Policy.Copying wanted) {
        volume = context.volume();
        tier = context.tier();
        this.wanted = wanted;
    }

    /// Marks, once, what agents passed before the volume was upgraded.
    public static void catchUp(TierContext context, Policy.Copying wanted) throws IOException {
        if (context.state().exists(CAUGHT_UP) || !context.volume().hasFormat(Formats.V3)) return;
        var kept = new KeptInodes(context, wanted);
        // No policy has this fingerprint, so every inode counts as unfinished.
        Batches.unfinished(context.volume(), context.state(), "all", change -> {
            var inode = context.volume().file(change.getIno());
            var name = inode == null ? null : Batches.name(context.volume(), change);
            if (name != null) kept.changed(inode, name);
        });
        context.state().create(CAUGHT_UP);
    }

    void changed(TierFile inode, Volume.Name name) throws IOException {
        // Older nodes take every deleted inode for a regular file with a copy.
        if (!volume.hasFormat(Formats.V3) || name.path().isEmpty() || !wanted.covers(name.path(), inode.project())) return;
        if (!inode.regular() || (inode.size() == 0 && tier.copy(inode) == null)) volume.note(inode.ino(), tier.kept(inode));
        // A busy directory is never quiet long enough to get into a batch by itself.
        for (var at = name; at != null && at.dir() > Volume.ROOT && seenDirectories.add(at.dir()); at = volume.name(at.dir(), false)) {
            var parent = volume.file(at.dir());
            if (parent == null) return;
            volume.note(parent.ino(), tier.kept(parent));
        }
    }
}
