package dev.cairn.tier.health;

import static java.nio.charset.StandardCharsets.UTF_8;

import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Xattrs;
import dev.cairn.filesystem.feed.Changes;
import dev.cairn.filesystem.feed.Listing;
import dev.cairn.proto.ListChanges;
import dev.cairn.proto.ListChangesReply;
import dev.cairn.tier.Batches;
import dev.cairn.tier.TierFile;
import dev.cairn.tier.TierState;
import dev.cairn.transaction.items.Items;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.TreeMap;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// A tier as the committed items have it. Reading takes no locks and makes no mount commit, so it waits for no other machine.
///
/// @param dir the inode of the tier's directory
@NullMarked
public record CommittedTier(Items items, long dir) implements TierView {
    /// The oldest batches come first in their directory.
    private static final int NAMES_MAX = 1000;
    private static final int PAGE_BYTES = 8192;
    private static final long NO_HORIZON = Long.MAX_VALUE - 1;

    private Optional<Inode> find(String path) {
        var found = Optional.of(dir);
        for (var name : path.split("/", -1)) {
            found = found.flatMap(parent -> Listing.find(items, parent, name.getBytes(UTF_8)));
        }
        return found.flatMap(ino -> Listing.inode(items, ino));
    }

    /// Agents of format 2 have their cursor in the contents of a file, which are not among the items.
    public boolean isReadable() {
        return find(Batches.PLACE).map(place -> place.size == 0 || !lines(Batches.PLACE).isEmpty()).orElse(true);
    }

    @Override
    public List<String> list(String directory) {
        return find(directory).stream().flatMap(found -> Listing.first(items, found.ino, NAMES_MAX).stream())
                .map(name -> new String(name.bytes(), UTF_8)).toList();
    }

    @Override
    public List<String> lines(String name) {
        var lines = new ArrayList<String>();
        var file = find(name).orElse(null);
        for (int nr = 0; ; nr++) {
            byte[] value = file == null ? null : Xattrs.committedValue(items, file, (TierState.LINES_ATTRIBUTE + nr).getBytes(UTF_8));
            if (value == null) {
                return lines;
            }
            new String(value, UTF_8).lines().forEach(lines::add);
        }
    }

    @Override
    public long createdSeconds(String name) {
        return find(name).map(file -> file.crtimeSec).orElse(0L);
    }

    @Override
    public ListChangesReply changes(ListChanges question) {
        return Changes.list(items, question, NO_HORIZON, Inode.ROOT_INO, PAGE_BYTES);
    }

    @Override
    public @Nullable TierFile file(long ino) {
        var inode = Listing.inode(items, ino).orElse(null);
        if (inode == null) {
            return null;
        }
        var notes = new TreeMap<String, String>();
        Xattrs.notes(items, inode).forEach(note -> notes.put(new String(note.name(), UTF_8), new String(note.value(), UTF_8)));
        return new TierFile(ino, inode.isRegular(), inode.nlink, inode.dataVersion, inode.size, inode.onlineBlocks, inode.offlineBlocks,
                inode.project, inode.ctimeSec, inode.atimeSec, inode.retainedUntil, false, notes);
    }
}
