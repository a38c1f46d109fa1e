package dev.cairn.replication.io;

import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceOperation;
import dev.cairn.block.FencedException;
import dev.cairn.block.ShutOutException;
import dev.cairn.block.UnreachableException;
import dev.cairn.block.WritesLostException;
import dev.cairn.replication.io.ChunkIo.Outcome;
import dev.cairn.replication.io.ChunkIo.Transfer;
import dev.cairn.replication.map.ChunkMap;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/// The transfers of one call, each repeated until it has an outcome. One caller takes the steps.
///
/// Abandonable transfers run side by side, and end without an answer when their device goes out or the mount ends. The others run one
/// after the other, and each attempt is awaited to its end.
final class Transfers implements ChunkIo.Steps {
    /// A shorter wait for an answer needs no name.
    static final long ANSWER_NANOS = 50_000_000;
    /// A scrub or a copy job waits for a bad sector for so long before it blames the device. No program waits for their reads.
    private static final long BACKGROUND_PATIENCE_NANOS = Duration.ofSeconds(20).toNanos();

    private final ChunkIo io;
    private final ChunkIo.Caller caller;
    private final long version;
    private final List<Transfer> transfers;
    private final boolean abandonable;
    private final List<CompletableFuture<Void>> replies;
    private final List<Outcome> outcomes;
    private long beganNanos;
    /// The first transfer without an outcome may not have reached its device.
    private boolean repeats;
    private long repeatAtNanos;

    Transfers(ChunkIo io, ChunkIo.Caller caller, long version, List<Transfer> transfers, boolean abandonable) {
        this.io = io;
        this.caller = caller;
        this.version = version;
        this.transfers = transfers;
        this.abandonable = abandonable;
        replies = new ArrayList<>(transfers.size());
        outcomes = new ArrayList<>(transfers.size());
    }

    /// In the order of the transfers.
    List<Outcome> outcomes() {
        return outcomes;
    }

    CompletableFuture<Void> firstReply() {
        return replies.getFirst();
    }

    @Override
    public long step() throws DeviceException {
        while (outcomes.size() < transfers.size()) {
            int nr = outcomes.size();
            long nanos = replies.size() < (abandonable ? transfers.size() : nr + 1) ? begin() : repeats ? repeat(nr) : collect(nr);
            if (nanos != DONE) {
                return nanos;
            }
        }
        io.endWait(caller, beganNanos);
        return DONE;
    }

    /// Begins the next transfer.
    long begin() throws DeviceException {
        var transfer = transfers.get(replies.size());
        if (!io.admits(transfer)) {
            return waitForLease();
        }
        // Only now: a wait for the mount's lease is not the device's fault.
        restartClock();
        replies.add(io.ask(caller, version, transfer, abandonable));
        return DONE;
    }

    /// The devices are not blamed for the time before now.
    void restartClock() {
        beganNanos = io.nowNanos();
    }

    private long waitForLease() throws DeviceException {
        return io.noteWait(caller, "the mount's lease", List.of(), io.nowNanos());
    }

    private long repeat(int nr) throws DeviceException {
        var transfer = transfers.get(nr);
        long earlyNanos = repeatAtNanos - io.nowNanos();
        if (io.chunks().hasGoneOut(transfer.device())) {
            outcomes.add(Outcome.Plain.ABANDONED);
        } else if (earlyNanos > 0) {
            return earlyNanos;
        } else if (io.admits(transfer)) {
            replies.set(nr, io.ask(caller, version, transfer, abandonable));
        } else {
            return waitForLease();
        }
        repeats = false;
        return DONE;
    }

    private long collect(int nr) throws DeviceException {
        var device = transfers.get(nr).device();
        var reply = replies.get(nr);
        if (!reply.isDone()) {
            return abandonable ? watch(transfers.get(nr)) : ChunkIo.BACKOFF_NANOS_MAX;
        }
        if (!reply.isCompletedExceptionally()) {
            outcomes.add(Outcome.Plain.DONE);
        } else if (!(reply.exceptionNow() instanceof DeviceException failure)) {
            throw new IllegalStateException(ChunkIo.describe(device) + ": a call has failed", reply.exceptionNow());
        } else if (!isAboutTheMount(failure)) {
            outcomes.add(new Outcome.Failed(failure));
        } else if (!ChunkMap.isOwned(device)) {
            throw failure;
        } else if (failure instanceof FencedException) {
            outcomes.add(Outcome.Plain.STALE);
        } else {
            repeats = true;
            repeatAtNanos = io.nowNanos() + io.noteWait(caller, ChunkIo.describe(device), List.of(device), beganNanos);
        }
        return DONE;
    }

    private long watch(Transfer transfer) throws DeviceException {
        long waitedNanos = io.nowNanos() - beganNanos;
        if (waitedNanos < ANSWER_NANOS) {
            return ANSWER_NANOS;
        }
        if (io.chunks().hasGoneOut(transfer.device())) {
            outcomes.add(Outcome.Plain.LATE);
            return DONE;
        }
        boolean patient = transfer.operation() instanceof DeviceOperation.Read read && read.uncached()
                && waitedNanos < BACKGROUND_PATIENCE_NANOS;
        return io.noteWait(caller, ChunkIo.describe(transfer.device()), patient ? List.of() : List.of(transfer.device()), beganNanos);
    }

    private static boolean isAboutTheMount(DeviceException failure) {
        return failure instanceof FencedException || failure instanceof UnreachableException
                || failure instanceof ShutOutException || failure instanceof WritesLostException;
    }
}
