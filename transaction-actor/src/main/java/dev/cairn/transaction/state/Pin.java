package dev.cairn.transaction.state;

import dev.cairn.block.BlockDevice;
import dev.cairn.transaction.DataPin;
import dev.cairn.transaction.LockHold;
import java.util.List;

/// What the plan of a read or write keeps until it is finished: blocks ([PinCount]), locks, and room for the items of its finish.
public final class Pin implements DataPin {
    private final Transactions mount;
    private final PinCount blocks;
    private final Lock[] locks;
    private final int items;
    private final Object view;

    Pin(Transactions mount, List<Lock> locks, int items) {
        this.mount = mount;
        this.blocks = mount.open.pins;
        this.locks = locks.toArray(Lock[]::new);
        this.items = items;
        view = mount.runs();
        blocks.pin();
        for (var lock : this.locks) lock.use();
        if (items > 0) mount.setAside.addAndGet(items);
    }

    public boolean isOf(Transactions transactions) {
        return mount == transactions;
    }

    boolean uses(Lock lock) {
        for (var used : locks) if (used == lock) return true;
        return false;
    }

    @Override
    public BlockDevice device() {
        return mount.data;
    }

    @Override
    public Object view() {
        return view;
    }

    @Override
    public LockHold holdLocks() {
        return new HeldLocks(mount, locks);
    }

    @Override
    public void release() {
        blocks.release();
        if (items > 0) mount.setAside.addAndGet(-items);
        for (var lock : locks) if (lock.release() && lock.revoked) mount.whenFree.accept(lock);
    }
}
