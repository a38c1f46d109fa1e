package dev.cairn.trees.mirror;

import org.jspecify.annotations.NullMarked;

/// Hears how a pull proceeds.
@NullMarked
public interface PullObserver {
    enum Step { LISTING, FETCHING, DETACHING, ATTACHING, PATCHING, SNAPSHOTTING, RECORDING, CONFIRMING }

    /// The numbers are bytes while fetching, and names otherwise. An unknown total is 0.
    void progress(Step step, long done, long total);

    void note(String what);
}
