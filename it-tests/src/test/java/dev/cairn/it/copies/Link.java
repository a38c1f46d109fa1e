package dev.cairn.it.copies;

import static dev.cairn.it.copies.Block.CELL_BYTES;

import com.google.protobuf.ByteString;
import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceAccess;
import dev.cairn.block.DeviceCall;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceOperation;
import dev.cairn.block.DeviceUser;
import dev.cairn.block.ForwardingDevice;
import dev.cairn.block.UnreachableException;
import dev.cairn.block.simulated.SimulatedDevice;
import dev.cairn.replication.io.DeviceDirectory;
import java.util.Arrays;
import java.util.HashMap;
import java.util.concurrent.CompletableFuture;

/// One caller's way to one device. Calls overtake each other, and wait while the network is cut.
final class Link implements DeviceAccess {
    /// A mount, or a term of the server.
    abstract static class Caller extends Scheduler.Life {
        abstract Node node();

        boolean isInJob() {
            return false;
        }

        /// Whether the operation belongs to an asynchronous write that has not ended.
        boolean awaits(DeviceOperation operation) {
            return false;
        }

        void sending(Transfer transfer) {}

        void callIsHeld() {}
    }

    /// A call, and the stamps that travel with it.
    final class Transfer {
        final Link link = Link.this;
        final DeviceCall call;
        final int firstCell;
        final int[] stamps;
        final CompletableFuture<Void> reply = new CompletableFuture<>();
        /// The caller waits for the reply, whatever the map says.
        final boolean blocks;
        final boolean ofJob = caller.isInJob();
        boolean isHeld;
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
            stamps = call.operation() instanceof DeviceOperation.Write write ? history.cells.stamps(write.from())
                    : new int[(int) (bytes / CELL_BYTES)];
        }

        boolean isAwaited() {
            return blocks || caller.awaits(call.operation());
        }

        Disk disk() {
            return disk;
        }

        void answer(DeviceException failure) {
            history.time.at(history.arrival(disk.node.nr, caller.node().nr), history.time.always, () -> complete(failure));
        }

        void complete(DeviceException failure) {
            history.transfers.remove(this);
            if (failure != null) {
                reply.completeExceptionally(failure);
            } else {
                if (!reply.isDone() && !blocks) {
                    deliver();
                }
                reply.complete(null);
            }
            if (blocks) {
                history.time.signal(caller);
            }
        }

        private void deliver() {
            if (call.operation() instanceof DeviceOperation.Read read) {
                history.cells.fill(read.into(), stamps, 0);
            }
        }

        @Override
        public String toString() {
            return "%s of %d cells at %d %s".formatted(call.operation().getClass().getSimpleName(), stamps.length, firstCell,
                    call.operation() instanceof DeviceOperation.Write && stamps.length < 16 ? Arrays.toString(stamps) : "");
        }
    }

    private final World history;
    private final Caller caller;
    private final Disk disk;
    private final BlockDevice view;
    /// Of the disk, which refuses the link in any other one; 0: any.
    private final long opening;
    private long session;
    private long arrivedSession;

    Link(World history, Caller caller, Disk disk, long opening) {
        this.opening = opening;
        this.history = history;
        this.caller = caller;
        this.disk = disk;
        view = new ForwardingDevice(disk.direct(disk.cached)) {
            @Override
            public boolean isRemote() {
                return Link.this.isRemote();
            }
        };
    }

    /// As between real nodes, each link leads to the opening that the map names.
    static DeviceDirectory directory(World world, Caller caller) {
        record Target(ByteString uuid, long opening) {}
        var links = new HashMap<Target, Link>();
        // A mount asks what its devices are like before it has the map.
        var unknown = DeviceAccess.direct(new ForwardingDevice(SimulatedDevice.create("the cluster", 4096, 1)) {
            @Override
            public boolean isRemote() {
                return true;
            }
        });
        return device -> world.disk(device.getUuid()) == null ? unknown
                : links.computeIfAbsent(new Target(device.getUuid(), device.getOpening()),
                        target -> new Link(world, caller, world.disk(target.uuid), target.opening));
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
        var transfer = new Transfer(call, true);
        var reply = send(transfer);
        history.time.await(reply::isDone);
        if (reply.isCompletedExceptionally()) {
            throw (DeviceException) reply.exceptionNow();
        }
        // The memory may be confined to this thread.
        transfer.deliver();
    }

    private CompletableFuture<Void> send(Transfer transfer) {
        var operation = transfer.call.operation();
        if (operation instanceof DeviceOperation.Flush && transfer.ofJob && history.omits(Omission.REPAIR_FLUSHES)) {
            return CompletableFuture.completedFuture(null);
        }
        history.transfers.add(transfer);
        caller.sending(transfer);
        long arrival = history.arrival(caller.node().nr, disk.node.nr);
        if (operation.changes() && disk.callsToHold > 0) {
            disk.callsToHold--;
            transfer.isHeld = true;
            history.hold(transfer);
            caller.callIsHeld();
        } else {
            if (operation.changes() && disk.linksToBreak > 0) {
                disk.linksToBreak--;
                session++;
                arrival += history.upTo(Scheduler.SECOND);
                var broken = new UnreachableException("the link has broken", null);
                history.time.after(history.latency(), caller, () -> transfer.complete(broken));
            }
            history.time.at(arrival, history.time.always, () -> disk.arrive(transfer));
        }
        boolean early = operation instanceof DeviceOperation.Write && history.omits(Omission.WRITE_WAITS_FOR_EACH_COPY);
        return early ? CompletableFuture.completedFuture(null) : transfer.reply;
    }

    boolean isRemote() {
        return !disk.node.equals(caller.node());
    }

    /// False for a call of a link that a later one has replaced.
    boolean admits(long callSession) {
        arrivedSession = Math.max(arrivedSession, callSession);
        return callSession == arrivedSession && (opening == 0 || opening == disk.opening);
    }
}
