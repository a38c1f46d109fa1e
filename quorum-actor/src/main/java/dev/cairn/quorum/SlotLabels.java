package dev.cairn.quorum;

import dev.cairn.block.SlotTable;
import dev.cairn.quorum.journal.JournalLabels;

/// The slot table in the labels of the volume's devices. The journal says who the slots are, the labels follow it: first those who
/// have gone lose their votes, then the labels are written. So a slot that the labels do not know has no vote that counts.
///
/// Reading and writing may block on the disk, and throw a RuntimeException that says in words what is wrong with it.
public interface SlotLabels extends JournalLabels {
    /// Does nothing when they say so already, or have a later version.
    void write(SlotTable slots);
}
