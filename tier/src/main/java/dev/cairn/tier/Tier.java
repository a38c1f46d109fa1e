package dev.cairn.tier;

import com.google.protobuf.ByteString;
import dev.cairn.proto.CatalogueInode;
import dev.cairn.proto.Note;
import dev.cairn.proto.WriteNotes;
import dev.cairn.tier.store.ObjectStore;
import dev.cairn.tier.store.StoreException;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Consumer;

/// A tier, and the notes that it keeps in a file as hidden attributes. The methods that return [WriteNotes] only describe a change.
///
///     cairn.hide.copy.TIER                             where the copy is: see [TierCopy]
///     cairn.hide.srch.totl.OBJECT.INDEX.0.0 = SIZE     finds the files that need an object, and sums up what the tier has
///     cairn.hide.indx.here.TIER.INDEX.SECONDS          lists the files that can be released, by their last use
///     cairn.hide.srch.lost.TIER = VERSION              the file had no copy when its volume was lost
///     cairn.hide.srch.damaged.TIER = PART WHY          the copy is missing or damaged: see [Damage]
///     cairn.hide.srch.kept.TIER = VERSION              the inode has no contents, and can be undeleted without a copy
///     cairn.hide.checked.TIER = OBJECT FOUND TRIED SOUND    from format 4 on: see [Checks]
///     cairn.hide.locked.TIER = OBJECT UNTIL            from format 4 on: the store has locked the copy until this second
///     cairn.hide.srch.relock.TIER                      from format 4 on: that lock ends soon, and before the retention
///
/// @param index a number from 1 to 255 that no other tier of the volume has
public record Tier(String name, int index) {
    public static final String KEPT = "cairn.hide.srch.kept.";
    static final String NOTES = "cairn.hide.";
    static final String DAMAGED = "cairn.hide.srch.damaged.";
    private static final String CHECKED = "cairn.hide.checked.";
    private static final String LOCKED = "cairn.hide.locked.";

    /// @param part the first part that was found bad, or [#WHOLE] if an object is missing
    public record Damage(int part, String why) {
        public static final int WHOLE = -1;

        public static Damage of(StoreException failedRead, int part) {
            return new Damage(failedRead.kind() == StoreException.Kind.GONE ? WHOLE : part, failedRead.getMessage());
        }
    }

    /// When a copy was last looked for and found, when it last had its turn to be read, and when it last matched its sums; 0: never.
    public record Checks(long foundSeconds, long triedSeconds, long soundSeconds) {}

    /// The result of a check that found nothing wrong. COLD: it was the copy's turn to be read, which needs a thaw.
    public enum Check { FOUND, COLD, SOUND }

    public Tier {
        if (!isName(name)) {
            throw new IllegalArgumentException(
                    "'" + name + "' is not a valid tier name: want up to 32 lowercase letters, digits and dashes");
        }
        if (index < 1 || index > 255) {
            throw new IllegalArgumentException("the tier's index is " + index + ": want 1 to 255");
        }
    }

    public static boolean isName(String text) {
        return text.matches("[a-z0-9][a-z0-9-]{0,31}");
    }

    public String reference(String object) {
        return "cairn.hide.srch.totl." + object + "." + index + ".0.0";
    }

    public String lost() {
        return "cairn.hide.srch.lost." + name;
    }

    public String damaged() {
        return DAMAGED + name;
    }

    public String relock() {
        return "cairn.hide.srch.relock." + name;
    }

    private String position() {
        return "cairn.hide.indx.here." + name + "." + index + ".";
    }

    public TierCopy copy(TierFile file) {
        return file.copy(name);
    }

    /// Whether the tier has the file's present contents, in a copy that is not known to be damaged.
    public boolean hasCurrentCopy(TierFile file) {
        var copy = copy(file);
        return copy != null && copy.version() == file.version() && damage(file) == null;
    }

    /// Whether the file only caches offline contents for the readers of a snapshot. Its object may go when that snapshot is deleted.
    public boolean isStandIn(TierFile file) {
        var copy = copy(file);
        return file.regular() && file.links() == 0 && copy != null && !file.notes().containsKey(reference(copy.object()));
    }

    /// Whether a live file has contents that have never been copied to this tier, and that could be.
    public boolean lacksCopy(TierFile file) {
        var copy = copy(file);
        return file.regular() && file.links() > 0 && file.size() > 0 && (copy == null || copy.version() != file.version())
                && !hasLost(file, file.version());
    }

    /// Null when none is known. Older agents leave the value empty.
    public Damage damage(TierFile file) {
        var value = file.notes().get(damaged());
        if (value == null) {
            return null;
        }
        var words = value.split(" ", 2);
        return words.length == 2 && words[0].matches("-?[0-9]{1,9}") ? new Damage(Integer.parseInt(words[0]), words[1])
                : new Damage(Damage.WHOLE, "the copy of inode " + file.ino() + " could not be read");
    }

    public Checks checks(TierFile file) {
        long[] seconds = aboutCopy(file, CHECKED, 3);
        return new Checks(seconds[0], seconds[1], seconds[2]);
    }

    public long lockedUntil(TierFile file) {
        long seconds = aboutCopy(file, LOCKED, 1)[0];
        // Version 0.4 noted later dates without reading them back.
        return seconds > ObjectStore.LOCK_DATE_MAX.getEpochSecond() ? 0 : seconds;
    }

    /// The numbers of a note that begins with the copy's object. An older agent replaces a copy and leaves such a note: all are 0 then.
    private long[] aboutCopy(TierFile file, String prefix, int count) {
        var words = file.notes().getOrDefault(prefix + name, "").split(" ");
        try {
            if (words.length == count + 1 && copy(file) != null && words[0].equals(copy(file).object())) {
                return Arrays.stream(words).skip(1).mapToLong(Long::parseLong).toArray();
            }
            return new long[count];
        } catch (NumberFormatException e) {
            return new long[count];
        }
    }

    public boolean hasLost(TierFile file, long version) {
        return Long.toString(version).equals(file.notes().get(lost()));
    }

    /// Whether the file is in the index of those that can be released.
    public boolean isListed(TierFile file) {
        return file.notes().keySet().stream().anyMatch(note -> note.startsWith(position()));
    }

    /// Adds the file's contents to its line of the catalogue.
    public void describe(TierFile file, CatalogueInode.Builder line) {
        line.setSize(file.size()).setDataVersion(file.version());
        var copy = copy(file);
        if (copy != null && copy.version() == file.version()) {
            line.setCopy(copy.toString());
        } else if (copy != null && file.size() > 0) {
            line.setOlderCopy(copy.toString());
        }
    }

    // ---- changes

    /// The file has a new copy. It enters the index if `usedSeconds` is not negative.
    public WriteNotes copied(TierFile file, TierCopy copy, long usedSeconds) {
        return change(file, notes -> {
            notes.clear();
            notes.putAll(Map.of(TierCopy.attribute(name), copy.toString(), reference(copy.object()), Long.toString(copy.size())));
            list(notes, usedSeconds);
        });
    }

    /// The same contents are in another object now. The file keeps its place in the index.
    public WriteNotes moved(TierFile file, TierCopy copy) {
        return change(file, notes -> {
            notes.keySet().removeIf(note -> !note.startsWith(position()));
            notes.putAll(Map.of(TierCopy.attribute(name), copy.toString(), reference(copy.object()), Long.toString(copy.size())));
        });
    }

    public WriteNotes listed(TierFile file, long usedSeconds) {
        return change(file, notes -> list(notes, usedSeconds));
    }

    public WriteNotes unlisted(TierFile file) {
        return listed(file, -1);
    }

    /// A part has come from the store and matched its sum. That refutes what was noted against this part, or against the whole.
    public WriteNotes staged(TierFile file, int part, long usedSeconds) {
        var damage = damage(file);
        return change(file, notes -> {
            list(notes, usedSeconds);
            if (damage != null && (damage.part == part || damage.part == Damage.WHOLE)) {
                notes.remove(damaged());
            }
        });
    }

    /// The copy's own note stays: offline blocks need it when somebody puts the object back.
    public WriteNotes foundDamaged(TierFile file, Damage damage) {
        return change(file, notes -> notes.put(damaged(), damage.part + " " + damage.why));
    }

    public WriteNotes checked(TierFile file, Check result, long nowSeconds) {
        var before = checks(file);
        return change(file, notes -> {
            notes.put(CHECKED + name, "%s %d %d %d".formatted(copy(file).object(), nowSeconds,
                    result == Check.FOUND ? before.triedSeconds : nowSeconds, result == Check.SOUND ? nowSeconds : before.soundSeconds));
            if (result == Check.SOUND) {
                notes.remove(damaged());
            }
        });
    }

    public WriteNotes locked(TierFile file, long untilSeconds, boolean endsSoon) {
        return change(file, notes -> {
            notes.put(LOCKED + name, copy(file).object() + " " + untilSeconds);
            notes.compute(relock(), (_, _) -> endsSoon ? "" : null);
        });
    }

    public WriteNotes restoredWithoutCopy(TierFile file) {
        return change(file, notes -> notes.put(lost(), Long.toString(file.version())));
    }

    public WriteNotes kept(TierFile inode) {
        return change(inode, notes -> notes.put(KEPT + name, Long.toString(inode.version())));
    }

    /// Removes all notes of this tier. Never for a file with offline blocks: the note is the only way to them.
    public WriteNotes forgotten(TierFile file) {
        if (file.hasOffline()) {
            throw new IllegalStateException("inode " + file.ino() + " has offline blocks and needs its copy");
        }
        return change(file, Map::clear);
    }

    private void list(Map<String, String> notes, long usedSeconds) {
        notes.keySet().removeIf(note -> note.startsWith(position()));
        if (usedSeconds >= 0) {
            notes.put(position() + usedSeconds, "");
        }
    }

    private boolean isOurs(String note) {
        return List.of(TierCopy.attribute(name), lost(), damaged(), relock(), KEPT + name, CHECKED + name, LOCKED + name).contains(note)
                || note.startsWith(position()) || (note.startsWith("cairn.hide.srch.totl.") && note.endsWith("." + index + ".0.0"));
    }

    /// The change holds only while the file has the version and the copy that were seen. Otherwise a slow agent could overwrite the
    /// note of a newer copy, or blame the newer copy for the damage of the older one.
    private WriteNotes change(TierFile file, Consumer<Map<String, String>> edit) {
        var before = new TreeMap<>(file.notes());
        before.keySet().removeIf(note -> !isOurs(note));
        var after = new TreeMap<>(before);
        edit.accept(after);
        var write = WriteNotes.newBuilder().setDataVersion(file.version())
                .addExpected(note(TierCopy.attribute(name), before.get(TierCopy.attribute(name))));
        before.keySet().stream().filter(note -> !after.containsKey(note)).forEach(note -> write.addNotes(note(note, null)));
        after.entrySet().removeAll(before.entrySet());
        after.forEach((note, value) -> write.addNotes(note(note, value)));
        return write.build();
    }

    private static Note note(String name, String value) {
        var note = Note.newBuilder().setName(ByteString.copyFromUtf8(name));
        return (value == null ? note : note.setValue(ByteString.copyFromUtf8(value))).build();
    }
}
