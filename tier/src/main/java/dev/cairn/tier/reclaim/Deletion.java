package dev.cairn.tier.reclaim;

import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;

/// Decides which objects may be deleted. It asks its questions in a fixed order, and an object stays if any answer is yes. Each answer
/// stays true while the later ones are found out, and that is the reason for the order.
final class Deletion {
    enum Question {
        /// The batch that stored the object may still note it in a file. Once the batch is done, no new note can name the object.
        BATCH_IS_OPEN,
        /// A live or deleted file refers to it.
        FILE_NEEDS,
        /// A snapshot that is made after the previous answer cannot need the object.
        SNAPSHOT_NEEDS,
        /// A restore has copied the reference from a snapshot that was deleted between the previous two answers.
        RESTORED_FILE_NEEDS,
        /// A batch has taken the last reference away, and has not told the catalogue yet. A restore would look for the object.
        CATALOGUE_NEEDS,
        /// Another volume uses the store. A volume that comes after this answer reads a catalogue that does not name the object.
        OTHER_VOLUME_NEEDS
    }

    private final Set<String> candidates;
    private final List<String> later = new ArrayList<>();
    private final List<String> heldWithoutFile = new ArrayList<>();
    private int answered;

    Deletion(Collection<String> objects) {
        candidates = new TreeSet<>(objects);
    }

    /// Null when the [#candidates] that are left may be deleted.
    Question next() {
        return candidates.isEmpty() || answered == Question.values().length ? null : Question.values()[answered];
    }

    List<String> candidates() {
        return List.copyOf(candidates);
    }

    /// Takes the candidates for which the answer is yes. Whatever ends a need makes the object loose again, or the sweep finds it.
    /// Only the end of a batch does neither.
    void answer(Collection<String> needed) {
        if (next() == Question.BATCH_IS_OPEN) {
            later.addAll(needed);
        }
        if (next() != Question.FILE_NEEDS) {
            needed.stream().filter(candidates::contains).forEach(heldWithoutFile::add);
        }
        needed.forEach(candidates::remove);
        answered++;
    }

    /// The objects that stay for another reason than a file. No batch may hear when that reason ends.
    List<String> heldWithoutFile() {
        return heldWithoutFile;
    }

    /// The objects to ask about again later.
    List<String> later() {
        return later;
    }
}
