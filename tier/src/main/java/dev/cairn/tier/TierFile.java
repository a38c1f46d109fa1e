package dev.cairn.tier;

import dev.cairn.filesystem.Inode;
import dev.cairn.proto.ListDeletedReply;
import dev.cairn.proto.StatMoreReply;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/// An inode as the tiers see it at one moment.
///
/// @param version       its data_version
/// @param retainedUntil in seconds since 1970; 0 if it has no retention
/// @param retained      whether the retention holds already
/// @param notes         the hidden attributes of all tiers, by name
public record TierFile(long ino, boolean regular, long links, long version, long size, long onlineBlocks, long offlineBlocks,
        long project, long changedSeconds, long readSeconds, long retainedUntil, boolean retained, Map<String, String> notes) {
    public static TierFile of(StatMoreReply stat) {
        var notes = new TreeMap<String, String>();
        stat.getNotesList().forEach(note -> notes.put(note.getName().toStringUtf8(), note.getValue().toStringUtf8()));
        return new TierFile(stat.getIno(), (stat.getMode() & Inode.S_IFMT) == Inode.S_IFREG, stat.getLinks(), stat.getDataVersion(),
                stat.getSize(), stat.getOnlineBlocks(), stat.getOfflineBlocks(), stat.getProject(), stat.getCtimeSec(),
                stat.getAtimeSec(), stat.getRetainedUntil(), stat.getRetained() != 0, notes);
    }

    /// A deleted file has only its notes.
    public static TierFile of(ListDeletedReply.Row deleted) {
        return of(StatMoreReply.newBuilder().setIno(deleted.getIno()).addAllNotes(deleted.getNotesList()).build());
    }

    public boolean hasOffline() {
        return offlineBlocks > 0;
    }

    /// The names of all tiers and other archives that have a copy of any version.
    public List<String> holders() {
        var prefix = TierCopy.attribute("");
        return notes.keySet().stream().filter(note -> note.startsWith(prefix)).map(note -> note.substring(prefix.length())).toList();
    }

    /// Null when the tier has no copy, or its note cannot be understood. The file is copied again then.
    public TierCopy copy(String tier) {
        var note = notes.get(TierCopy.attribute(tier));
        try {
            return note == null ? null : TierCopy.parse(note);
        } catch (IllegalArgumentException e) {
            return null;
        }
    }

    /// The tiers whose copy has the blocks of this data_version, and is not known to be damaged.
    public List<String> suppliers(long releasedVersion) {
        return holders().stream()
                .filter(tier -> copy(tier) != null && copy(tier).covers(releasedVersion) && !notes.containsKey(Tier.DAMAGED + tier))
                .toList();
    }
}
