package dev.cairn.filesystem;

import dev.cairn.transaction.items.Key;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Collects the problems that the parts of a [VolumeCheck] find.
@NullMarked
final class CheckProblems {
    static final int LISTED_MAX = 100;
    private static final int PROGRESS_ITEMS = 1 << 14;

    final VolumeCheck.Findings findings;
    /// The item that is being judged. Each problem names it to the findings.
    @Nullable Key current;
    private final List<String> listed = new ArrayList<>();
    private long count;
    private long countOfAccount;

    CheckProblems(VolumeCheck.Findings findings) {
        this.findings = findings;
    }

    @SuppressWarnings("AnnotateFormatMethod")    // This module does not depend on Error Prone's annotations.
    void add(String format, Object... args) {
        if (count++ < LISTED_MAX) {
            listed.add(format.formatted(args));
        }
        if (current != null) {
            findings.item(current);
        }
    }

    /// Adds a problem that is only in the server's totals or free space.
    void addOfAccount(String format, Object... args) {
        countOfAccount++;
        add(format, args);
    }

    void progress(long items) {
        if (items % PROGRESS_ITEMS == 0) {
            findings.progress(items);
        }
    }

    boolean isFull() {
        return count >= LISTED_MAX;
    }

    List<String> listed() {
        return List.copyOf(listed);
    }

    long count() {
        return count;
    }

    long countOfAccount() {
        return countOfAccount;
    }
}
