package dev.cairn.node.stopped;

import dev.cairn.filesystem.repair.Verdict;
import dev.cairn.linux.FileNames;
import dev.cairn.maintenance.repair.VolumeRepair;
import dev.cairn.node.config.Advice;
import java.util.EnumMap;
import java.util.Locale;
import java.util.function.Consumer;
import java.util.stream.Collectors;

/// The report of a repair in words, for the terminal and for the file that a rescue mount writes.
public final class RepairText {
    private RepairText() {}

    public static String word(Verdict verdict) {
        return verdict.name().toLowerCase(Locale.ROOT).replace('_', '-');
    }

    /// The problems, a line for each affected file, the notes, and how many files have each verdict.
    public static void print(VolumeRepair repair, Consumer<String> lines) {
        repair.problems().forEach(lines);
        var counts = new EnumMap<Verdict, Long>(Verdict.class);
        repair.forEachAffected(file -> {
            counts.merge(file.verdict(), 1L, Long::sum);
            String name = file.path() == null ? "inode " + file.ino() : "/" + Advice.quote(FileNames.text(file.path()));
            lines.accept("%-15s  %s: %s".formatted(word(file.verdict()), name, String.join("; ", file.details()).replace('\n', '?')));
        });
        repair.notes().forEach(note -> lines.accept("note: " + note));
        if (repair.isNeeded()) {
            lines.accept(counts.isEmpty() ? "no file loses anything" : "files: " + counts.entrySet().stream()
                    .map(count -> count.getValue() + " " + word(count.getKey())).collect(Collectors.joining(", ")));
        }
    }
}
