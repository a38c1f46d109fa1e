package dev.cairn.quorum.slots;

import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotTable;
import dev.cairn.quorum.journal.Journal;
import dev.cairn.quorum.journal.SlotLabels;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;

/// Makes everything follow the slot table that the journal has: who votes, the labels, and this node, which may have no slot any
/// more. May block; on a thread of its own.
final class Membership {

    private final QuorumSlot self;
    private final Journal journal;
    private final SlotLabels labels;
    private final BooleanSupplier hostsServer;
    private final Consumer<SlotTable> listener;
    private SlotTable told;

    /// @param labelled    the table that this node has started with
    /// @param hostsServer one node writes the labels of a pair: the server's, as for everything else in them
    /// @param listener    hears of each new table when the labels have it
    Membership(QuorumSlot self, SlotTable labelled, Journal journal, SlotLabels labels, BooleanSupplier hostsServer, Consumer<SlotTable> listener) {
        this.self = self;
        this.told = labelled;
        this.journal = journal;
        this.labels = labels;
        this.hostsServer = hostsServer;
        this.listener = listener;
    }

    /// To be called again and again.
    ///
    /// @return false when this slot has been removed or replaced: its node has to go on without it
    synchronized boolean follow() {
        journal.follow();
        var table = journal.slots();
        if (journal.settled()) {
            if (hostsServer.getAsBoolean()) labels.write(table);
            else labels.heard(table);
        }
        if (!table.equals(told) && labels.read().version() >= table.version()) {
            told = table;
            listener.accept(table);
        }
        // Who has been cut off, or has no vote any more, hears nothing from the others.
        boolean uncertain = journal.leadership().leader().isEmpty() || !table.all().contains(self);
        return !uncertain || labels.read().all().contains(self);
    }
}
