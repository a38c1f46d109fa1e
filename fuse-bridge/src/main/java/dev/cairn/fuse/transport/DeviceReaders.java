package dev.cairn.fuse.transport;

import com.google.protobuf.ByteString;
import dev.cairn.fuse.wire.FuseProtocol;
import dev.cairn.fuse.wire.RequestBuffer;
import dev.cairn.linux.Libc;
import dev.cairn.linux.ProcessCalls;
import dev.cairn.transaction.Errno;
import dev.cairn.util.Poll;
import dev.cairn.util.Threads;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Function;
import java.util.function.IntConsumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Threads that read requests from /dev/fuse, one at a time, and take each as far as it goes without waiting. The way of
/// everything where there are no rings; of FORGET, INTERRUPT and what comes before the rings are ready where there are.
public final class DeviceReaders implements ReplyLine {
    /// How many readers a mount without rings has.
    public static final int COUNT = Math.max(2, Runtime.getRuntime().availableProcessors());

    private static final Logger log = LoggerFactory.getLogger(DeviceReaders.class);
    /// Idle requests beyond this are given back: they were needed when many waited at once.
    private static final int IDLE_MAX = 128;
    /// The kernel sends a FORGET for each deleted file. Beside rings nothing else keeps this thread awake, so it would be
    /// woken for each; after this pause it reads all that have come meanwhile as one BATCH_FORGET.
    private static final long GATHER_NANOS = 1_000_000;

    private final String mount;
    private final int fd;
    private final RequestHandler handler;
    private final boolean besideRings;
    private final IntConsumer onEnd;
    /// Guarded by itself; touched only when a request leaves its reader.
    private final ArrayDeque<RequestHandler.Exchange> idle = new ArrayDeque<>();
    /// The threads that may read or serve a request.
    private final Set<Integer> reading = ConcurrentHashMap.newKeySet();
    /// Not null: the readers wait for it.
    private volatile CompletableFuture<Void> resumed;

    /// @param mount       for the log
    /// @param fd          the connection; closed by its owner, after [#close]
    /// @param besideRings what has no caller waiting may wait a little
    /// @param onEnd       told the errno that ended the connection, 0 or positive, by each reader when it stops
    public DeviceReaders(String mount, int fd, RequestHandler handler, boolean besideRings, IntConsumer onEnd) {
        this.mount = mount;
        this.fd = fd;
        this.handler = handler;
        this.besideRings = besideRings;
        this.onEnd = onEnd;
    }

    public void start(int readers) {
        for (int i = 0; i < readers; i++) {
            // The readers share one queue, so a backlog wakes them all. Beside rings they get nothing that the kernel counts.
            Runnable endRound = besideRings ? () -> {} : handler.backlog().addReader(() -> {})::endRound;
            Threads.start("cairn-fuse-reader-" + i, () -> read(endRound));
        }
    }

    /// Stops the readers between two requests. [#resume] has to follow, also after `false`.
    ///
    /// @return false when one is still busy after the time
    public boolean pause(Duration within) {
        resumed = new CompletableFuture<>();
        ProcessCalls.setBlocking(fd, false);
        reading.forEach(ProcessCalls::wake);
        return new Poll(within, Duration.ofMillis(1)).until(reading::isEmpty);
    }

    public void resume() {
        var pause = resumed;
        ProcessCalls.setBlocking(fd, true);
        resumed = null;
        if (pause != null) pause.complete(null);
    }

    /// During a pause: gives the kernel's next request to `reader` without serving it. Null when there is none.
    public <T> T poll(Function<RequestBuffer, T> reader) throws IOException {
        var request = take();
        try {
            var into = request.buffer().forRequest();
            long n = Libc.read(fd, into, into.byteSize());
            if (n == -Libc.ENOENT || n == -Libc.EAGAIN) return null;
            if (n <= 0) throw new IOException(mount + " has been unmounted");
            request.buffer().readHeader(n);
            return reader.apply(request.buffer());
        } finally {
            ended(request);
        }
    }

    /// Begins a request that was read earlier, perhaps by another program.
    public void serve(ByteString bytes) {
        var request = take();
        bytes.copyTo(request.buffer().forRequest().asByteBuffer());
        if (request.begin(bytes.size())) ended(request);
    }

    /// When no request is away any more.
    public void close() {
        synchronized (idle) {
            idle.forEach(request -> request.buffer().close());
            idle.clear();
        }
    }

    private void read(Runnable endRound) {
        int errno = Libc.EINVAL;
        try {
            errno = readUntilTheEnd(endRound);
        } finally {
            onEnd.accept(errno);
        }
    }

    private int readUntilTheEnd(Runnable endRound) {
        var request = take();
        int thread = ProcessCalls.threadId();
        reading.add(thread);
        for (;;) {
            for (var pause = resumed; pause != null; pause = resumed) {
                reading.remove(thread);
                pause.join();
                reading.add(thread);
            }
            var into = request.buffer().forRequest();
            long n = Libc.read(fd, into, into.byteSize());
            if (n <= 0) {
                // ENOENT: the request was interrupted before it could be read.
                if (n == -Libc.ENOENT || n == -Libc.EAGAIN) continue;
                ended(request);
                return (int) -n;
            }
            try {
                if (!request.begin(n)) request = take();
                else if (besideRings && FuseProtocol.isOneWay(request.buffer().opcode())) LockSupport.parkNanos(GATHER_NANOS);
            } catch (RuntimeException e) {
                // Whose the request is now cannot be told: it is not used again.
                log.error("{}: a request was lost by a bug; its caller waits until it is interrupted", mount, e);
                request = take();
            }
            endRound.run();
        }
    }

    private RequestHandler.Exchange take() {
        synchronized (idle) {
            var request = idle.pollLast();       // the one whose memory was touched last
            if (request != null) return request;
        }
        return handler.request(this);
    }

    @Override
    public void ended(RequestHandler.Exchange request) {
        synchronized (idle) {
            if (idle.size() < IDLE_MAX) {
                idle.addLast(request);
                return;
            }
        }
        request.buffer().close();
    }

    @Override
    public long send(RequestBuffer buffer, int bytes) {
        return Libc.write(fd, buffer.reply(), bytes);
    }

    @Override
    public void failEarly(long unique, Errno errno) {
        try (var arena = Arena.ofConfined()) {
            var out = arena.allocate(FuseProtocol.OUT_HEADER_BYTES, 8);
            out.set(FuseProtocol.U32, FuseProtocol.OUT_LEN, FuseProtocol.OUT_HEADER_BYTES);
            out.set(FuseProtocol.U32, FuseProtocol.OUT_ERROR, -errno.number());
            out.set(FuseProtocol.U64, FuseProtocol.OUT_UNIQUE, unique);
            long result = Libc.write(fd, out, out.byteSize());
            if (result < 0 && !ReplyLine.isGone(-result)) log.error("{}: the kernel refused a reply: {}", mount, Libc.reason((int) -result));
        }
    }

    @Override
    public long sendPayload(RequestBuffer buffer, long bytes) {
        return Libc.writev(fd, buffer.payloadVectors(bytes), bytes == 0 ? 1 : 2);
    }
}
