package dev.cairn.fuse.mount;

import static dev.cairn.fuse.wire.FuseProtocol.*;

import dev.cairn.fuse.activity.KernelLocks;
import dev.cairn.fuse.admin.AdminCall;
import dev.cairn.fuse.admin.LongReplies;
import dev.cairn.fuse.calls.Calls;
import dev.cairn.fuse.calls.Durability;
import dev.cairn.fuse.calls.FailedWriteBacks;
import dev.cairn.fuse.calls.Losses;
import dev.cairn.fuse.calls.RequestPause;
import dev.cairn.fuse.calls.Weakenings;
import dev.cairn.fuse.transport.CpuLatency;
import dev.cairn.fuse.transport.DeviceReaders;
import dev.cairn.fuse.transport.KernelCache;
import dev.cairn.fuse.transport.Rings;
import dev.cairn.fuse.transport.Transport;
import dev.cairn.fuse.wire.CachePolicy;
import dev.cairn.fuse.wire.InitNegotiation;
import dev.cairn.fuse.wire.OlderKernel;
import dev.cairn.linux.Libc;
import dev.cairn.linux.MountTable;
import dev.cairn.proto.CommandRecord;
import dev.cairn.proto.SavedMount;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.mount.Submitter;
import io.micrometer.core.instrument.MeterRegistry;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// One mount, from mounting to unmounting: the connection to the kernel, the transports that it has, and who serves them.
///
///     start -> serving -+-> stop():   unmount -> drain -> ended
///                       +-> umount DIR, abort --> drain -> ended
///
/// `drain` waits for requests that are still away from their readers, then deletes what was unlinked but in use. Work may
/// be submitted to the coordinator until [#ended] completes, and not after.
public final class FuseSession {
    private static final Logger log = LoggerFactory.getLogger(FuseSession.class);
    /// How long the end of a session waits for requests and deletions under way before it gives up on them.
    private static final Duration DRAIN_MAX = Duration.ofSeconds(30);
    /// An unmount ends the connection at once, unless something keeps it. The longer time is for a reader on a very busy machine.
    private static final Duration DISCONNECTED_WITHIN = Duration.ofSeconds(15), DETACHED_WITHIN = Duration.ofSeconds(3);

    /// @param transport  how requests travel
    /// @param cpuLatency what is asked of the kernel while they come in a stream
    /// @param fsid       of the volume, and `rid` of the mount: for StatVolume
    /// @param locks      null: there is nobody else, and never a lease that ends
    public record Settings(Path directory, MountOptions mount, Transport transport, CpuLatency cpuLatency, long fsid, LongSupplier rid,
            Locks locks) {
        Settings transport(Transport to) {
            return new Settings(directory, mount, to, cpuLatency, fsid, rid, locks);
        }

        boolean exclusive() {
            return locks == null || locks.exclusive;
        }

        CachePolicy cache() {
            var cache = locks == null ? CachePolicy.exclusive()
                    : locks.exclusive ? CachePolicy.exclusive(locks.leaseEndNanos) : CachePolicy.shared(locks.leaseEndNanos);
            return mount.changesMayFailLate() ? cache.asking() : cache;
        }
    }

    /// The cluster locks that let the kernel remember things.
    ///
    /// @param listener      the mount's
    /// @param leaseEndNanos until when they count, as [System#nanoTime]
    /// @param exclusive     no other machine can mount the volume (`mkfs --exclusive`)
    public record Locks(KernelListener listener, LongSupplier leaseEndNanos, boolean exclusive) {}

    /// How a session ended.
    public enum End {
        /// The mount is gone, by [#stop] or `umount`.
        UNMOUNTED,
        /// Somebody aborted the connection (`umount -f`, or the kernel).
        ABORTED,
        /// The connection failed: the log says how.
        FAILED
    }

    private final FuseMount mount;
    /// Null on /dev/fuse.
    private final Rings rings;
    private final DeviceReaders readers;
    private final AtomicInteger readersLeft;
    final Calls calls;
    public final LongReplies longReplies = new LongReplies();
    /// Null when nothing is asked.
    private final CpuLatency.Asking cpuLatency;
    private CompletableFuture<Void> orphansReaped;
    private volatile End end = End.UNMOUNTED;
    private final CompletableFuture<Void> disconnected = new CompletableFuture<>();
    private final CompletableFuture<End> ended = new CompletableFuture<>();

    /// @throws IOException with a message for the user, when this user could mount nothing on this machine
    public static void requireMountable() throws IOException {
        Libc.close(FuseMount.openDevice());
        if (Libc.effectiveUid() != 0) FuseMount.findFusermount(System.getenv("PATH"));
    }

    /// Mounts and serves. When it returns the mount is usable.
    ///
    /// @param onEnd told once, on a thread of the session's own, when it has ended for whatever reason
    /// @throws IOException with a message for the user, when mounting is not possible
    public static FuseSession start(Settings settings, Submitter submitter,
            MeterRegistry registry, Consumer<End> onEnd) throws IOException {
        return start(settings, submitter, registry, _ -> {}, onEnd);
    }

    /// @param beforeServing gets the new mount while all calls on it still wait; it must not throw
    public static FuseSession start(Settings settings, Submitter submitter, MeterRegistry registry,
            Consumer<MountTable.Entry> beforeServing, Consumer<End> onEnd) throws IOException {
        var rings = rings(settings.transport());
        try {
            var mount = FuseMount.mount(settings.directory(), settings.mount());
            mount.attached().ifPresent(beforeServing);
            return on(mount, rings, settings, submitter, registry, onEnd);
        } catch (RingsRefused e) {
            rings.discard();
            if (settings.transport() == Transport.IO_URING) throw e;
            log.warn("{}; mounting again, with /dev/fuse", e.getMessage());
            return start(settings.transport(Transport.DEV_FUSE), submitter, registry, beforeServing, onEnd);
        } catch (IOException | RuntimeException | Error e) {
            if (rings != null) rings.discard();
            throw e;
        }
    }

    /// There were rings, and they turned out not to serve this mount.
    private static final class RingsRefused extends IOException {
        private static final long serialVersionUID = 1;

        RingsRefused(String message, Throwable cause) {
            super(message, cause);
        }
    }

    private static Rings rings(Transport asked) throws IOException {
        if (asked.chosen() == Transport.DEV_FUSE) return null;
        try {
            return Rings.open();
        } catch (IOException e) {
            if (asked == Transport.IO_URING) throw e;
            log.warn("{}; requests go over /dev/fuse", e.getMessage());
            return null;
        }
    }

    /// @param rings null: /dev/fuse only
    static FuseSession on(FuseMount mount, Rings rings, Settings settings, Submitter submitter, MeterRegistry registry,
            Consumer<End> onEnd) throws IOException {
        FuseSession session;
        try {
            var negotiated = handshake(mount, settings, rings != null);
            if (rings != null && !negotiated.has(OVER_IO_URING))
                throw new RingsRefused("transport io-uring was switched off just now", null);
            mount.raiseReadAhead();
            session = new FuseSession(mount, rings, settings, negotiated, submitter, registry);
        } catch (IOException | RuntimeException | Error e) {
            mount.abort();
            mount.closeAbortFile();
            Libc.close(mount.fd());
            throw e;
        }
        session.listen(settings);
        session.serve();
        session.ended.thenAccept(onEnd);
        return session;
    }

    private FuseSession(FuseMount mount, Rings rings, Settings settings, InitNegotiation negotiated, Submitter submitter,
            MeterRegistry registry) {
        this.mount = mount;
        this.rings = rings;
        cpuLatency = asking(settings.cpuLatency());
        var options = settings.mount();
        calls = new Calls(new Calls.Settings(mount.point().toString(), mount.device(), options.texts(), options.parallelDirectWrites(),
                options.preallocation(),
                settings.cache().with(negotiated), negotiated, transport(), settings.fsid(), settings.rid()),
                submitter, AdminCall.ofOneMount(longReplies), mount::options, new KernelCache(mount.fd(), negotiated.minor()), cpuLatency, registry);
        readers = new DeviceReaders(mount.point().toString(), mount.fd(), calls, rings != null, this::lost);
        // Each reader serves one client at a time. Beside rings, one is enough for what does not go over them.
        readersLeft = new AtomicInteger(rings == null ? DeviceReaders.COUNT : 1);
    }

    private void listen(Settings settings) {
        if (settings.locks() != null) settings.locks().listener.serves(calls);
    }

    public Losses losses() {
        return calls.losses;
    }

    public KernelLocks kernelLocks() {
        return calls.activity.kernelLocks;
    }

    private CpuLatency.Asking asking(CpuLatency latency) {
        var micros = latency.micros(Path.of("/sys"));
        if (micros.isEmpty()) return null;
        log.info("{}: while requests come in a stream, CPUs are asked to wake within {} us (cpu-latency {})", mount.point(),
                micros.getAsInt(), latency.label());
        return new CpuLatency.Asking(micros.getAsInt(), CpuLatency.DEVICE);
    }

    private void serve() throws IOException {
        if (calls.settings.isGateway()) calls.gateways.publishTo(mount.guardGateways());
        mount.startWatchdog();
        readers.start(readersLeft.get());
        if (cpuLatency != null) cpuLatency.start();
        try {
            if (rings != null) rings.serve(mount.point().toString(), mount.fd(), calls, this::ringFailed);
        } catch (IOException e) {
            mount.abort();
            ended.join();
            throw new RingsRefused(e.getMessage(), e);
        }
        orphansReaped = calls.reclaimer.reapLeftOvers();
    }

    // ---- a restart

    /// As [#start], for the mount that an earlier program of this process has saved. Nothing may touch the mount point before.
    public static FuseSession resume(SavedMount saved, Settings settings, Submitter submitter, MeterRegistry registry, Consumer<End> onEnd,
            CompletableFuture<?> cancelled) throws IOException {
        var session = new FuseSession(FuseMount.inherit(saved.getConnection()), null, settings, negotiated(saved.getConnection()), submitter, registry);
        var pause = session.newPause();
        pause.restore(saved);
        session.longReplies.restore(saved);
        session.listen(settings);
        pause.resume(saved, cancelled);
        session.serve();
        session.calls.gateways.discover();
        MountWatchdog.dismiss(saved.getConnection().getWatchdogPid());
        session.ended.thenAccept(onEnd);
        return session;
    }

    /// For a paused session, which sends no notice. execve(2) ends the main thread, and the watchdog would take that for a death.
    public void leaveToSuccessor() {
        mount.leaveWatchdogToSuccessor();
    }

    /// Takes away a saved mount that nobody will serve.
    public static void abandon(SavedMount.Connection saved) {
        var mount = FuseMount.inherit(saved);
        MountWatchdog.trigger(saved.getWatchdogPid());
        // First: unmounting may send requests.
        Libc.close(saved.getFd());
        mount.abort();
        mount.closeAbortFile();
    }

    public static InitNegotiation negotiated(SavedMount.Connection saved) {
        return new InitNegotiation(saved.getMinor(), saved.getFlags(), saved.getMaxReadahead());
    }

    public SavedMount.Connection connection() {
        return mount.saved().setMinor(negotiated().minor()).setFlags(negotiated().flags()).setMaxReadahead(negotiated().maxReadahead()).build();
    }

    /// Only for a session without rings.
    public RequestPause newPause() {
        return new RequestPause(calls, readers);
    }

    // ---- for others

    public Durability durability() {
        return calls.durability;
    }

    /// The names of the SMB, NFS and S3 servers that can write to the mount although it lacks the option `gateway`.
    public List<String> unprotectedGateways() {
        var programs = calls.gateways.unprotected();
        return programs.isEmpty() || isReadOnly() ? List.of() : programs;
    }

    /// What programs have stored through mappings and lost within the last day.
    public Optional<FailedWriteBacks.Latest> failedWriteBack() {
        return calls.failedWriteBacks.recent(Instant.now());
    }

    /// As it is mounted now, perhaps after a remount.
    public boolean isReadOnly() {
        return calls.readOnlyMounts.areAll();
    }

    /// How requests travel: DEV_FUSE or IO_URING.
    public Transport transport() {
        return rings == null ? Transport.DEV_FUSE : Transport.IO_URING;
    }

    public InitNegotiation negotiated() {
        return calls.settings.negotiated();
    }

    /// How many requests have come since it began.
    public long requests() {
        return calls.requests();
    }

    public CompletableFuture<End> ended() {
        return ended.copy();
    }

    /// Completes when the orphans that dead mounts left have been deleted.
    public CompletableFuture<Void> orphansReaped() {
        return orphansReaped.copy();
    }

    /// Waits until nothing is being freed in the background: deleted files, truncated tails, orphans of dead mounts.
    ///
    /// @return false when there was still something to free after `timeout`
    public boolean awaitReclaimed(Duration timeout) throws InterruptedException {
        return calls.reclaimer.awaitIdle(timeout);
    }

    /// The mount's row in the mount table, while it is on top at its mount point.
    public Optional<MountTable.Entry> attached() {
        return mount.attached();
    }

    public boolean isConnected() {
        return !disconnected.isDone();
    }

    /// Says why the kernel still sends requests although the mount point is gone; empty in every other state.
    public Optional<String> detached() {
        if (disconnected.isDone() || mount.attached().isPresent()) return Optional.empty();
        return Optional.of("%s is unmounted, but its volume is still in use: %s".formatted(mount.point(), mount.keptBy()));
    }

    /// Unmounts if nobody uses the mount any more; [#ended] completes soon after. The session goes on when it throws.
    ///
    /// @throws IOException when the mount is in use
    public void unmount() throws IOException {
        if (ended.isDone()) return;
        var patience = mount.attached().isPresent() ? DISCONNECTED_WITHIN : DETACHED_WITHIN;
        mount.unmount();
        if (isDone(disconnected, patience)) return;
        var why = detached();
        if (why.isPresent()) throw new IOException(why.get() + ". End that first, or use --lazy");
    }

    /// Unmounts, by force if somebody still uses the mount, and waits until the session has ended.
    ///
    /// @return false when it has not ended after `timeout`, or cannot be ended: without fusectl, only root can abort a connection, and
    ///         only through its mount point. It then ends with this process
    public boolean stop(Duration timeout) {
        try {
            unmount();
        } catch (IOException e) {
            log.warn("processes that still use {} get errors from now on ({})", mount.point(), e.getMessage());
            calls.gateways.fenceForGood("the mount is taken away");
            mount.abort();
            if (!isDone(disconnected, DETACHED_WITHIN)) return false;
        }
        return isDone(ended, timeout);
    }

    private static boolean isDone(CompletableFuture<?> future, Duration within) {
        return future.thenApply(_ -> true).completeOnTimeout(false, within.toNanos(), TimeUnit.NANOSECONDS).join();
    }

    // ---- the connection

    /// The kernel's first request is INIT, and it sends no other until that is answered.
    private static InitNegotiation handshake(FuseMount mount, Settings settings, boolean rings) throws IOException {
        try (var arena = Arena.ofConfined()) {
            var in = arena.allocate(InitNegotiation.IO_BYTES_MAX + 8192L, 4096);    // smaller ones are refused
            var out = arena.allocate(OUT_HEADER_BYTES + INIT_OUT_BYTES, 8);
            long n;
            do {
                n = Libc.read(mount.fd(), in, in.byteSize());
            } while (n == -Libc.EAGAIN);
            if (n < IN_HEADER_BYTES || in.get(U32, IN_OPCODE) != INIT)
                throw new IOException("the kernel did not begin with INIT: " + (n < 0 ? Libc.reason((int) -n) : n + " bytes"));
            out.set(U64, OUT_UNIQUE, in.get(U64, IN_UNIQUE));
            int body = 0;
            InitNegotiation negotiated = null;
            IOException refused = null;
            try {
                negotiated = InitNegotiation.of(in, IN_HEADER_BYTES, n - IN_HEADER_BYTES, settings.cache(), settings.mount().acl(),
                        !settings.exclusive() && !settings.mount().localLocks(), rings);
                negotiated = OlderKernel.assumed().limit(negotiated);
                body = negotiated.write(out, OUT_HEADER_BYTES);
            } catch (IOException e) {
                refused = e;
                out.set(U32, OUT_ERROR, -Errno.EPROTO.number());
            }
            out.set(U32, OUT_LEN, OUT_HEADER_BYTES + body);
            long written = Libc.write(mount.fd(), out, OUT_HEADER_BYTES + body);
            if (refused != null) throw refused;
            if (written < 0) throw new IOException("the kernel refused the reply to INIT: " + Libc.reason((int) -written));
            log.info("{}: FUSE 7.{} with capabilities 0x{}", mount.point(), negotiated.minor(), Long.toHexString(negotiated.flags()));
            return negotiated;
        }
    }

    /// A ring does not go on, so requests would wait for ever: the mount ends. Not on the ring's thread, which may be needed.
    private void ringFailed() {
        end = End.FAILED;
        Thread.ofPlatform().name("cairn-fuse-abort").start(mount::abort);
    }

    /// A reader has seen the end of the connection.
    private void lost(int errno) {
        disconnected.complete(null);
        switch (errno) {
            case Libc.ENODEV, 0 -> {}
            case Libc.ECONNABORTED -> end = End.ABORTED;
            default -> {
                log.error("{}: reading from the kernel failed: {}", mount.point(), Libc.reason(errno));
                end = End.FAILED;
            }
        }
        if (readersLeft.decrementAndGet() == 0) Thread.ofPlatform().name("cairn-fuse-drain").start(this::drain);
    }

    private void drain() {
        if (cpuLatency != null) cpuLatency.stop();
        try {
            // After `umount -f` or a request timeout the readers see the same errno as after an unmount.
            if (end == End.UNMOUNTED && mount.isLeftDead()) end = End.ABORTED;
            // Unless the mount itself has gone, whoever uses it would wait for ever.
            if (end != End.UNMOUNTED) {
                calls.gateways.fenceForGood("the mount's connection has ended");
                mount.abort();
            }
            calls.interruptAll();
            boolean all = (rings == null || rings.awaitEnded(DRAIN_MAX)) && calls.awaitAnswered(DRAIN_MAX);
            // While somebody may still answer, the descriptor must not become another file's.
            if (calls.end(all, DRAIN_MAX)) {
                Libc.close(mount.fd());
                readers.close();
                if (rings != null) rings.close();
            } else log.error("{}: requests were not answered within {} s after the mount ended", mount.point(),
                    DRAIN_MAX.toSeconds());
        } catch (InterruptedException e) {
            log.warn("{}: interrupted while the session was ending", mount.point());
        } finally {
            calls.closeMetrics();
            mount.closeAbortFile();
            ended.complete(end);
        }
    }

    /// See [Calls#commands].
    public Queue<CommandRecord> commands() {
        return calls.commands;
    }

    public Weakenings weakenings() {
        return calls.weakenings;
    }
}
