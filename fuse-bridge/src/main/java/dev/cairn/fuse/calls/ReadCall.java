package dev.cairn.fuse.calls;

import static dev.cairn.fuse.wire.FuseProtocol.*;

import dev.cairn.block.DeviceException;
import dev.cairn.filesystem.DataIo;
import dev.cairn.filesystem.OperationKind;
import dev.cairn.fuse.calls.Runner.Next;
import dev.cairn.fuse.calls.Runner.On;
import dev.cairn.fuse.wire.InitNegotiation;
import dev.cairn.fuse.wire.RequestBuffer;
import dev.cairn.linux.Libc;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.Tx;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// READ: plan -> bytes from the device -> answer.
final class ReadCall extends Call {
    private static final Logger log = LoggerFactory.getLogger(ReadCall.class);

    private boolean cached, planned, beyondEnd;

    ReadCall(Runner runner) {
        super(runner);
    }

    @Override
    Next begin() {
        if (!buffer.has(IO_BYTES)) return runner.malformed();
        cached = runner.locksPages();
        if (cached) {
            // The kernel has the pages locked, and whoever drops those of a lock has to wait for them.
            calls.known.pagesGiven(buffer.node());
            runner.pageRead.begin(buffer.node(), buffer.argU64(IO_OFFSET));
        }
        planned = false;
        return Next.SUBMIT;
    }

    @Override
    OperationKind kind() {
        return OperationKind.READ;
    }

    @Override
    void attempt(Tx tx) {
        calls.fileSystem.planRead(tx, buffer.node(), buffer.argU64(IO_OFFSET),
                Math.min(Integer.toUnsignedLong(buffer.argU32(IO_SIZE)), InitNegotiation.IO_BYTES_MAX), runner.plan);
        planned = true;
    }

    @Override
    void done() {
        // The operation may have been the one that moves the access time.
        if (!planned) return;
        var plan = runner.plan;
        // Again: the lock may have gone and come back since the request came.
        if (cached) calls.known.pagesRead(buffer.node(), plan.fileBytes(), plan.bytes() > 0 && plan.pin() == null);
        beyondEnd = cached && plan.offset() > plan.fileBytes() && calls.settings.cache().shared();
    }

    @Override
    Next after(On thread) {
        if (runner.error != null) return runner.answer(runner.error);
        var plan = runner.plan;
        if (beyondEnd) {
            beyondEnd = false;
            // Several pages are read-ahead. Its failure reaches no program, and leaves neither zeros nor a wrong size behind.
            if (buffer.argU32(IO_SIZE) > Libc.pageBytes()) return runner.answer(Errno.ESTALE);
            // The kernel takes the file's size from the first short reply only, so these go in order.
            return runner.awaiting(then -> calls.coherence.afterReadsUpTo(buffer.node(), plan.offset() - 1, then));
        }
        long bytes = plan.bytes();
        if (bytes > 0) {
            if (thread == On.COORDINATOR) return Next.ELSEWHERE;
            try {
                if (thread == On.IO) DataIo.read(plan, buffer.payload());
                else if (!DataIo.tryReadNow(plan, buffer.payload())) return Next.ELSEWHERE;
            } catch (DeviceException e) {
                calls.ioFailed(e);
                log.error("inode {}: {} bytes at {} cannot be read: {}", buffer.node(), bytes, plan.offset(), e.getMessage());
                plan.release();
                return runner.answer(Errno.EIO);
            }
        }
        calls.metrics.read(bytes);
        runner.sent(runner.line.sendPayload(finished(bytes), bytes));
        plan.release();
        return Next.ENDED;
    }

    private RequestBuffer finished(long bytes) {
        buffer.finishPayload(bytes);
        return buffer;
    }
}
