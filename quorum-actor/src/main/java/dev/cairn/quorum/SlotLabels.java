package dev.cairn.quorum;

import dev.cairn.block.SlotTable;

/// The slot table in the labels of the volume's devices. The journal says who the slots are, the labels follow it: first those who
/// have gone lose their votes, then the labels are written. So a slot that the labels do not know has no vote that counts.
///
/// Both may block on the disk, and throw a RuntimeException that says in words what is wrong with it.
public interface SlotLabels {
    /// What the labels say now; other nodes write them, too.
    SlotTable read();

    /// The volume's format as the labels have it now. `cairn upgrade` raises it while the slots run.
    int format();

    /// Does nothing when they say so already, or have a later version.
    void write(SlotTable slots);
}
