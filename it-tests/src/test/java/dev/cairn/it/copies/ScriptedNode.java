package dev.cairn.it.copies;

/// A machine of a [History], perhaps with a scripted mount.
final class ScriptedNode extends Node {
    /// Null on a machine that only has disks.
    Mount mount;
    private final History history;
    private final boolean mounts;

    ScriptedNode(History history, int nr, boolean mounts) {
        super(history, nr);
        this.history = history;
        this.mounts = mounts;
    }

    @Override
    void started() {
        if (mounts) {
            mount = new Mount(history, this, 0);
        }
    }

    @Override
    void stopped() {
        if (mounts) {
            mount.dead = true;
        }
    }
}
