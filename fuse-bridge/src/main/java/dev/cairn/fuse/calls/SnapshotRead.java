package dev.cairn.fuse.calls;

import static dev.cairn.fuse.wire.FuseProtocol.IO_BYTES;
import static dev.cairn.fuse.wire.FuseProtocol.IO_OFFSET;
import static dev.cairn.fuse.wire.FuseProtocol.IO_SIZE;

import dev.cairn.block.DeviceException;
import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.OperationKind;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.data.FileData;
import dev.cairn.filesystem.data.StandIns;
import dev.cairn.filesystem.prefetch.Prefetcher;
import dev.cairn.filesystem.values.ChecksumException;
import dev.cairn.filesystem.values.Offline;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.fuse.wire.FuseProtocol;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import java.lang.foreign.MemorySegment;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// One read of a file in a snapshot. Online parts come from the device. A snapshot cannot take staged blocks, so an offline part is read
/// from a live file with the same contents ([RecallFiles]), and waits there like any other reader. So is a damaged block.
final class SnapshotRead {
    private static final Logger log = LoggerFactory.getLogger(SnapshotRead.class);
    private static final int BLOCK = Sizes.BLOCK_BYTES;
    /// The live file may change or go while the read waits.
    private static final int SOURCES_MAX = 4;

    private final Request request;
    private final Calls calls;
    private final DataPlan plan;
    private final MemorySegment into;
    private final int nr;
    /// It reads through the mount that has made it.
    private ReadTx view;
    private final Inode inode;
    private final long offset;
    private final long end;
    private long position;
    private int sourcesLost;
    /// After a failed transfer the blocks are read one by one.
    private boolean damaged;

    SnapshotRead(Request request, int nr, ReadTx view) {
        var buffer = request.buffer;
        buffer.need(IO_BYTES);
        this.request = request;
        this.nr = nr;
        this.view = view;
        calls = request.calls;
        plan = request.plan;
        into = buffer.payload();
        inode = Attributes.get(view, buffer.node());
        offset = buffer.argU64(IO_OFFSET);
        position = offset;
        end = offset + Math.clamp(inode.size - offset, 0, Math.min(Integer.toUnsignedLong(buffer.argU32(IO_SIZE)), into.byteSize()));
    }

    /// Fills the payload, and returns its bytes.
    long read() {
        while (position < end) {
            long until = damaged ? Math.min(end, (position / BLOCK + 1) * BLOCK) : end;
            try {
                FileData.planRead(view, inode.ino, position, until - position, plan);
            } catch (Offline offline) {
                if (offline.block * BLOCK <= position) {
                    recall(offline.version, Math.min(until, (offline.block + offline.count) * BLOCK));
                    continue;
                }
                FileData.planRead(view, inode.ino, position, offline.block * BLOCK - position, plan);
            }
            try {
                transfer(nr);
            } catch (DeviceException e) {
                if (request.readsAgainAfter(e)) {
                    request.mayWait();
                    view = calls.client.snapshots.open(nr);
                    continue;
                }
                if (damaged) recallDamaged(e, until);
                damaged = true;
            }
        }
        return end - offset;
    }

    private void recallDamaged(DeviceException why, long blockEnd) {
        request.mayWait();
        report(why);
        try {
            recall(inode.dataVersion, blockEnd);
        } catch (Errno.Failure e) {
            throw e.errno() == Errno.EINTR ? e : Errno.EIO.failure();
        }
    }

    private void recall(long version, long wantedEnd) {
        request.mayWait();
        long firstBlock = position / BLOCK;
        long endBlock = Math.ceilDiv(wantedEnd, BLOCK);
        // A reader that wants to leave no trace, such as a mirror, must not bring a whole archive back online.
        int traceless = FuseProtocol.O_DIRECT | FuseProtocol.O_NOATIME;
        boolean staysOffline = (request.buffer.argU32(FuseProtocol.IO_OPEN_FLAGS) & traceless) == traceless;
        var source = calls.recallFiles.open(view, inode, version, firstBlock, endBlock, staysOffline,
                () -> borrow(new Offline(inode.ino, firstBlock, endBlock - firstBlock, version, 0)));
        long offlineEnd = source.window().endBlock() < endBlock ? source.window().endBlock() * BLOCK : wantedEnd;
        try {
            request.runLive(OperationKind.READ, null, live -> {
                var now = Attributes.get(live, source.ino());
                // A stand-in that is half deleted is empty, and would read as zeros.
                boolean same = now.ino == inode.ino ? StandIns.hasContents(live, now, inode, firstBlock, endBlock)
                        : now.dataVersion == source.dataVersion() && !now.truncating();
                if (!same) throw Errno.ESTALE.failure();
                FileData.planRead(live, source.ino(), position, offlineEnd - position, plan);
                return plan;
            }, _ -> {});
        } catch (Errno.Failure e) {
            calls.recallFiles.close(source, e.errno() == Errno.ESTALE);
            if (e.errno() != Errno.ESTALE || ++sourcesLost == SOURCES_MAX) throw e;
            return;
        }
        calls.recallFiles.close(source, false);
        // The file may have grown into the last block of its copy.
        if (plan.bytes() == 0) {
            zero(position, offlineEnd);
            position = offlineEnd;
        } else {
            try {
                transfer(Prefetcher.LIVE);
            } catch (DeviceException e) {
                if (request.readsAgainAfter(e)) {
                    return;
                }
                report(e);
                throw Errno.EIO.failure();
            }
        }
        zero(Math.max(offset, inode.zeroFrom), Math.min(position, Math.ceilDiv(inode.zeroFrom, BLOCK) * BLOCK));
    }

    private RecallFiles.Source borrow(Offline blocks) {
        while (true) {
            var answer = request.awaitContents(blocks, OperationKind.READ, nr);
            if (answer.hasStandIn()) {
                var lent = answer.getStandIn();
                return new RecallFiles.Source(lent.getIno(), lent.getDataVersion(),
                        new StandIns.Window(lent.getFirstBlock(), lent.getEndBlock()));
            }
            // It fails if the mount has ended, or the snapshot.
            calls.client.snapshots.require(nr, false);
        }
    }

    private void zero(long from, long to) {
        if (from < to) into.asSlice(from - offset, to - from).fill((byte) 0);
    }

    private void transfer(int plannedInNr) throws DeviceException {
        try {
            calls.prefetcher.read(plannedInNr, plan, into.asSlice(position - offset), request);
        } finally {
            plan.release();
        }
        // A server of version 0.6 may have broken the lease, and only a checksum would show that.
        if (plan.lacksChecksums()) calls.client.snapshots.require(nr, false);
        position += plan.bytes();
    }

    private void report(DeviceException why) {
        // The blocks of a deleted snapshot are not damaged, they are another file's.
        var name = calls.client.snapshots.require(nr, false).getSnapshots(0).getName();
        log.error("snapshot {}, inode {}: cannot read at {}: {}", name, inode.ino, position, why.getMessage());
        if (why instanceof ChecksumException) calls.checksumErrors.increment();
    }
}
