package dev.cairn.tier;

import com.google.protobuf.ByteString;
import dev.cairn.proto.Note;
import dev.cairn.proto.StatMoreReply;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/// What a file has noted of its copy in one tier, as hidden attributes that are written together:
///
///     cairn.hide.copy.TIER                             where the copy is: see [TierCopy]
///     cairn.hide.srch.totl.OBJECT.INDEX.0.0 = SIZE     who has something in an object is found, and what the tier has is summed up
///     cairn.hide.indx.here.TIER.INDEX.SECONDS          while its blocks are here: in the order of when it was last used
///     cairn.hide.srch.lost.TIER = VERSION              it had no copy yet when its volume was lost: its offline blocks come from nowhere
///     cairn.hide.srch.damaged.TIER                     its object was missing or damaged when it was last needed
///
/// @param index a number from 1 to 255 that no other tier of the volume has
public record Tier(String name, int index) {
    static final String NOTES = "cairn.hide.";
    private static final String NAME = "[a-z0-9][a-z0-9-]{0,31}";

    public Tier {
        if (!name.matches(NAME)) throw new IllegalArgumentException("'" + name + "' is not a valid tier name: want up to 32 lowercase letters, digits and dashes");
        if (index < 1 || index > 255) throw new IllegalArgumentException("the tier's index is " + index + ": want 1 to 255");
    }

    /// Null when it has none, or one that nobody understands: then it is copied again.
    TierCopy copy(StatMoreReply file) {
        var text = notes(file).get(TierCopy.attribute(name));
        try {
            return text == null ? null : TierCopy.parse(text);
        } catch (IllegalArgumentException e) {
            return null;
        }
    }

    /// By this attribute is found who has something in an object.
    String reference(String object) {
        return "cairn.hide.srch.totl." + object + "." + index + ".0.0";
    }

    private String position(long usedSeconds) {
        return "cairn.hide.indx.here." + name + "." + index + "." + Math.max(0, usedSeconds);
    }

    /// By this attribute are found files whose contents are lost.
    String lost() {
        return "cairn.hide.srch.lost." + name;
    }

    /// @param version of the contents that somebody needs
    boolean hasLost(StatMoreReply file, long version) {
        return Long.toString(version).equals(notes(file).get(lost()));
    }

    /// This attribute finds the files whose copies could not be read.
    String damaged() {
        return "cairn.hide.srch.damaged." + name;
    }

    List<Note> unreadable(StatMoreReply file) {
        return file.getOfflineBlocks() == 0 ? List.of()
                : List.of(Note.newBuilder().setName(ByteString.copyFromUtf8(damaged())).setValue(ByteString.EMPTY).build());
    }

    /// A part has come from the bucket.
    ///
    /// @param mended no other part is known to be damaged
    List<Note> staged(StatMoreReply file, long usedSeconds, boolean mended) {
        var wanted = keep(file);
        wanted.put(position(usedSeconds), "");
        if (mended) wanted.remove(damaged());
        return changes(file, wanted);
    }

    /// Whether the [Releaser] finds the file.
    boolean hasPosition(StatMoreReply file) {
        return notes(file).keySet().stream().anyMatch(this::isPosition);
    }

    /// Whether the file refers to its copy under this tier's index.
    boolean isReferredToBy(StatMoreReply file) {
        var copy = copy(file);
        return copy != null && notes(file).containsKey(reference(copy.object()));
    }

    /// The names of all tiers that have a copy of the file.
    static List<String> holders(StatMoreReply file) {
        var prefix = TierCopy.attribute("");
        return notes(file).keySet().stream().filter(note -> note.startsWith(prefix)).map(note -> note.substring(prefix.length())).toList();
    }

    /// By name, those of all tiers.
    static Map<String, String> notes(StatMoreReply file) {
        var notes = new LinkedHashMap<String, String>();
        for (var note : file.getNotesList()) notes.put(note.getName().toStringUtf8(), note.getValue().toStringUtf8());
        return notes;
    }

    private boolean isOurs(String note) {
        return note.equals(TierCopy.attribute(name)) || note.equals(lost()) || note.equals(damaged()) || note.equals(KeptInodes.NOTE + name)
                || isPosition(note) || note.startsWith("cairn.hide.srch.totl.") && note.endsWith("." + index + ".0.0");
    }

    private boolean isPosition(String note) {
        return note.startsWith("cairn.hide.indx.here." + name + "." + index + ".");
    }

    /// Its contents are in the store, and here.
    List<Note> copied(StatMoreReply file, TierCopy copy, long usedSeconds) {
        return changes(file, Map.of(TierCopy.attribute(name), copy.toString(), reference(copy.object()), Long.toString(copy.size()), position(usedSeconds), ""));
    }

    /// Its contents are in the store alone, as another volume had them there.
    List<Note> restored(StatMoreReply file, TierCopy copy) {
        return changes(file, Map.of(TierCopy.attribute(name), copy.toString(), reference(copy.object()), Long.toString(copy.size())));
    }

    /// The copy of these contents is in another object now.
    List<Note> moved(StatMoreReply file, TierCopy copy) {
        var wanted = notes(file);
        wanted.keySet().removeIf(note -> !isPosition(note));
        wanted.putAll(Map.of(TierCopy.attribute(name), copy.toString(), reference(copy.object()), Long.toString(copy.size())));
        return changes(file, wanted);
    }

    /// Another volume had it, and nobody has its contents.
    List<Note> restoredWithoutCopy(StatMoreReply file) {
        return changes(file, Map.of(lost(), Long.toString(file.getDataVersion())));
    }

    /// There is no copy any more. Never for a file with offline blocks: the note is the only way to them.
    List<Note> forgotten(StatMoreReply file) {
        if (file.getOfflineBlocks() > 0) throw new IllegalStateException("inode " + file.getIno() + " has offline blocks and needs its copy");
        return changes(file, Map.of());
    }

    /// Nothing of it is here any more.
    List<Note> released(StatMoreReply file) {
        return changes(file, keep(file));
    }

    /// Some of it is here.
    List<Note> online(StatMoreReply file, long usedSeconds) {
        return staged(file, usedSeconds, false);
    }

    private Map<String, String> keep(StatMoreReply file) {
        var kept = notes(file);
        kept.keySet().removeIf(this::isPosition);
        return kept;
    }

    /// What has to be written so that the file has these notes of the tier, and no others.
    private List<Note> changes(StatMoreReply file, Map<String, String> wanted) {
        var missing = new LinkedHashMap<>(wanted);
        var changes = new ArrayList<Note>();
        for (var note : file.getNotesList()) {
            var noted = note.getName().toStringUtf8();
            if (!isOurs(noted)) missing.remove(noted);
            else if (!wanted.containsKey(noted)) changes.add(Note.newBuilder().setName(note.getName()).build());
            else if (wanted.get(noted).equals(note.getValue().toStringUtf8())) missing.remove(noted);
        }
        missing.forEach((key, value) -> changes.add(Note.newBuilder().setName(ByteString.copyFromUtf8(key)).setValue(ByteString.copyFromUtf8(value)).build()));
        return changes;
    }
}
