package dev.cairn.transaction.state;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.Extent;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.Totals;
import dev.cairn.transaction.table.ItemTable;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;

/// One transaction of a mount: its dirty items, the data blocks it referred to and freed, and who waits for it to pass.
///
///     open --freeze--> frozen --written, pins drained, journalled--> passed
public final class Transaction {
    /// 0 while the server is asked for a newer one: then nothing may be changed.
    public long seq;
    public final ItemTable items = new ItemTable();
    /// Filled when the transaction is frozen.
    public List<Extent> dataReferred = List.of();
    public final ExtentSet dataFreed = new ExtentSet();
    /// Blocks of the share that the commit gives back to the server; filled when the transaction is frozen.
    public List<Extent> dataReturned = List.of();
    /// The request numbers of the claims whose blocks items refer to, or [#dataFreed] has.
    public final List<Long> endedClaims = new ArrayList<>();
    public long dataWanted;
    /// See [Tx#cut].
    final Set<Long> cutFiles = new HashSet<>();
    public final PinCount pins = new PinCount();
    /// Told null when the transaction has passed, or what went wrong.
    public final List<Consumer<Errno>> waiters = new ArrayList<>();
    public final Totals totals = new Totals();

    Transaction(long seq) {
        this.seq = seq;
    }

    /// Blocks are referred to by items, so items tell of them, too.
    public boolean dirty() {
        return !items.isEmpty() || !dataFreed.isEmpty();
    }

    public void tellWaiters(Errno outcome) {
        var told = List.copyOf(waiters);
        waiters.clear();
        for (var waiter : told) waiter.accept(outcome);
    }
}
