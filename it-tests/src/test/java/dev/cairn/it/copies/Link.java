package dev.cairn.it.copies;

import static dev.cairn.it.copies.Block.CELL_BYTES;
import static java.lang.foreign.ValueLayout.JAVA_INT_UNALIGNED;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceAccess;
import dev.cairn.block.DeviceCall;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceOperation;
import dev.cairn.block.DeviceUser;
import dev.cairn.block.ForwardingDevice;
import dev.cairn.block.UnreachableException;
import java.lang.foreign.MemorySegment;
import java.util.Arrays;
import java.util.concurrent.CompletableFuture;

/// One mount's way to one device. Calls overtake each other, and wait while the network is cut.
final class Link implements DeviceAccess {
    /// A call, and the stamps that travel with it.
    final class Transfer {
        final Link link = Link.this;
        final DeviceCall call;
        final int firstCell;
        final int[] stamps;
        final CompletableFuture<Void> reply = new CompletableFuture<>();
        /// The caller waits for the reply, whatever the map says.
        final boolean blocks;
        final boolean ofJob = mount.isInJob();
        boolean isHeld;

        /// Its reader has gone on without it.
        boolean isLate;
        long landedInEvent;
        Transfer(DeviceCall call, boolean blocks) {
            this.call = new DeviceCall(call.user(), call.operation(), call.mapVersion(), session, call.deadline(), call.guard());
            this.blocks = blocks;
            long offset = 0;
            long bytes = call.operation().bytes();
            if (call.operation() instanceof DeviceOperation.Read read) {
                offset = read.byteOffset();
            } else if (call.operation() instanceof DeviceOperation.Write write) {
                offset = write.byteOffset();
            } else if (call.operation() instanceof DeviceOperation.Discard(var extent)) {
                offset = extent.start() * view.blockBytes();
                bytes = extent.count() * view.blockBytes();
            }
            firstCell = (int) (offset / CELL_BYTES);
            stamps = new int[(int) (bytes / CELL_BYTES)];
            if (call.operation() instanceof DeviceOperation.Write write) {
                Arrays.setAll(stamps, i -> write.from().get(JAVA_INT_UNALIGNED, (long) i * CELL_BYTES));
            }
        }

        boolean isAwaited() {
            return blocks || mount.awaits(call.operation());
        }

        Disk disk() {
            return disk;
        }

        void answer(DeviceException failure) {
            history.time.at(history.arrival(disk.node.nr, mount.node.nr), history.time.always, () -> complete(failure));
        }

        void complete(DeviceException failure) {
            history.transfers.remove(this);
            if (failure != null) {
                reply.completeExceptionally(failure);
            } else {
                if (!reply.isDone() && call.operation() instanceof DeviceOperation.Read read) {
                    // Pooled memory has old bytes between the stamps, and a copy job looks for zeros.
                    read.into().fill((byte) 0);
                    for (int i = 0; i < stamps.length; i++) {
                        read.into().set(JAVA_INT_UNALIGNED, (long) i * CELL_BYTES, stamps[i]);
                    }
                }
                reply.complete(null);
            }
            if (blocks) {
                history.time.signal(mount);
            }
        }

        @Override
        public String toString() {
            return "%s of %d cells at %d %s".formatted(call.operation().getClass().getSimpleName(), stamps.length, firstCell,
                    call.operation() instanceof DeviceOperation.Write && stamps.length < 16 ? Arrays.toString(stamps) : "");
        }
    }

    private final History history;
    private final Mount mount;
    private final Disk disk;
    private final BlockDevice view;
    private long session;
    private long arrivedSession;

    Link(History history, Mount mount, Disk disk) {
        this.history = history;
        this.mount = mount;
        this.disk = disk;
        view = new ForwardingDevice(null) {
            @Override
            public int blockBytes() {
                return 4096;
            }

            @Override
            public boolean isRemote() {
                return disk.node != mount.node;
            }

            @Override
            public boolean readWithoutWaiting(long byteOffset, MemorySegment into) {
                return false;
            }
        };
    }

    @Override
    public BlockDevice open(DeviceUser user) {
        return view;
    }

    @Override
    public CompletableFuture<Void> ask(DeviceCall call) {
        return send(new Transfer(call, false));
    }

    @Override
    public void call(DeviceCall call) throws DeviceException {
        var reply = send(new Transfer(call, true));
        history.time.await(reply::isDone);
        if (reply.isCompletedExceptionally()) {
            throw (DeviceException) reply.exceptionNow();
        }
    }

    private CompletableFuture<Void> send(Transfer transfer) {
        var operation = transfer.call.operation();
        if (operation instanceof DeviceOperation.Flush && transfer.ofJob && history.omits(Omission.REPAIR_FLUSHES)) {
            return CompletableFuture.completedFuture(null);
        }
        history.transfers.add(transfer);
        mount.checked.sending(transfer);
        long arrival = history.arrival(mount.node.nr, disk.node.nr);
        if (operation.changes() && disk.callsToHold > 0) {
            disk.callsToHold--;
            transfer.isHeld = true;
            history.hold(transfer);
            history.faults.callIsHeld(mount);
        } else {
            if (operation.changes() && disk.linksToBreak > 0) {
                disk.linksToBreak--;
                session++;
                arrival += history.upTo(Scheduler.SECOND);
                var broken = new UnreachableException("the link has broken", null);
                history.time.after(history.latency(), mount, () -> transfer.complete(broken));
            }
            history.time.at(arrival, history.time.always, () -> disk.arrive(transfer));
        }
        boolean early = operation instanceof DeviceOperation.Write && history.omits(Omission.WRITE_WAITS_FOR_EACH_COPY);
        return early ? CompletableFuture.completedFuture(null) : transfer.reply;
    }

    /// False for a call of a link that a later one has replaced.
    boolean admits(long callSession) {
        arrivedSession = Math.max(arrivedSession, callSession);
        return callSession == arrivedSession;
    }
}
