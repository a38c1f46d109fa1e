package dev.cairn.fuse.calls;

import dev.cairn.linux.Libc;
import dev.cairn.linux.MountTable;
import dev.cairn.linux.ProcFiles;
import dev.cairn.linux.ProcessCalls;
import dev.cairn.proto.SavedMount;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Knows which SMB, NFS and S3 servers use a mount, and kills them before they can answer a client after a loss: see
/// docs/design/gateways.md. Safe for all threads.
///
/// A request reads only `comm` and `status` in /proc. Other files there wait for an execve(2), which may be waiting for this mount.
@NullMarked
public final class GatewayProcesses {
    /// The servers' names in /proc, also for grep -E. Newer versions of Samba add the client's address.
    public static final Pattern NAMES = Pattern.compile("(smbd|ganesha[.]nfsd|versitygw)(\\[.*)?");

    private static final Logger LOG = LoggerFactory.getLogger(GatewayProcesses.class);
    private static final Path PROC = Path.of("/proc");
    private static final Pattern NODE_UNIT = Pattern.compile("/cairn[-@]([^/]+[.]service)");
    /// The kernel needs much longer to reuse a thread's number.
    private static final Duration THREADS_KEPT = Duration.ofSeconds(1);
    /// Without the mount option, only a warning depends on the callers, so a sample of them is enough.
    private static final Duration SAMPLE_INTERVAL = Duration.ofMillis(20);

    /// The process that has made a request.
    ///
    /// @param program empty unless the process is a gateway
    record Caller(int pid, String program) {
        static final Caller OTHER = new Caller(0, "");

        static Caller of(int pid) {
            var name = NAMES.matcher(ProcFiles.value(PROC.resolve(pid + "/comm")));
            return name.matches() ? new Caller(pid, name.group(1)) : OTHER;
        }

        boolean isGateway() {
            return !program.isEmpty();
        }

        boolean isSamba() {
            return program.equals("smbd");
        }

        boolean isGanesha() {
            return program.equals("ganesha.nfsd");
        }

        boolean hasEnded() {
            return !of(pid).equals(this);
        }
    }

    private final String mount;
    private final boolean fences;
    private final Map<Integer, Caller> threads = new ConcurrentHashMap<>();
    private final Set<Caller> fenced = ConcurrentHashMap.newKeySet();
    private final Map<Caller, GaneshaProcess> ganeshas = new ConcurrentHashMap<>();
    private volatile long threadsClearedNanos = System.nanoTime();
    private volatile long nextSampleNanos = System.nanoTime();
    // The following fields are guarded by this.
    private final Map<Integer, Caller> servers = new TreeMap<>();
    /// Samba's main process only accepts connections, so it may outlive an eviction.
    private final Map<Integer, Caller> listeners = new TreeMap<>();
    private Consumer<List<Integer>> watchdog = _ -> {};
    private boolean mountEnded;

    /// @param fences whether the mount has the option `gateway`
    GatewayProcesses(String mount, boolean fences) {
        this.mount = mount;
        this.fences = fences;
    }

    /// @param watchdog hears of each new process before that process gets its first reply
    public synchronized void publishTo(Consumer<List<Integer>> watchdog) {
        this.watchdog = watchdog;
        publish();
    }

    /// Notes the caller of a request.
    Caller identify(int thread, long nowNanos) {
        if (thread <= 0 || (!fences && nowNanos - nextSampleNanos < 0)) {
            return Caller.OTHER;
        }
        if (nowNanos - threadsClearedNanos > THREADS_KEPT.toNanos()) {
            threadsClearedNanos = nowNanos;
            threads.clear();
        }
        var caller = threads.get(thread);
        if (caller == null) {
            nextSampleNanos = nowNanos + SAMPLE_INTERVAL.toNanos();
            caller = Caller.of(Program.process(thread));
            if (caller.isGateway()) {
                add(caller);
            }
            threads.put(thread, caller);
        }
        return fences ? caller : Caller.OTHER;
    }

    GaneshaProcess ganesha(Caller caller) {
        return ganeshas.computeIfAbsent(caller, _ -> new GaneshaProcess(PROC.resolve(Integer.toString(caller.pid)), System::nanoTime));
    }

    synchronized void save(SavedMount.Builder saved) {
        all().forEach(gateway -> saved.addGatewayPids(gateway.pid));
    }

    void restore(SavedMount saved) {
        saved.getGatewayPidsList().stream().map(Caller::of).filter(Caller::isGateway).forEach(this::add);
    }

    /// Finds idle gateways that a predecessor has not saved: they have files open on the mount, or their units follow the node's unit.
    public void discover() {
        var unit = NODE_UNIT.matcher(ProcFiles.text(PROC.resolve("self/cgroup"))).results().map(found -> "@" + found.group(1)).findFirst();
        var device = deviceAtMount(PROC.resolve("self"));
        ProcFiles.entries(PROC).map(entry -> entry.getFileName().toString()).filter(name -> name.matches("[0-9]+"))
                .map(pid -> Caller.of(Integer.parseInt(pid))).filter(Caller::isGateway).filter(gateway -> {
                    Path process = PROC.resolve(Integer.toString(gateway.pid));
                    // In a container, the same path may be another directory, and the same unit another service.
                    return device.isPresent() && device.equals(deviceAtMount(process)) && (ProcFiles.uses(process, Path.of(mount))
                            || unit.filter(ProcFiles.text(process.resolve("cgroup"))::contains).isPresent());
                }).forEach(this::add);
    }

    private Optional<String> deviceAtMount(Path process) {
        return MountTable.parse(ProcFiles.text(process.resolve("mountinfo"))).at(Path.of(mount)).map(MountTable.Entry::device);
    }

    private synchronized void add(Caller gateway) {
        if (servers.containsValue(gateway) || listeners.containsValue(gateway)) {
            return;
        }
        forgetEnded();
        var parent = Caller.of(Program.parent(gateway.pid));
        if (gateway.isSamba() && parent.isSamba()) {
            listeners.put(parent.pid, parent);
        }
        servers.put(gateway.pid, gateway);
        if (fences && gateway.isGanesha()) {
            // Its files are most likely still those that it has loaded.
            var _ = ganesha(gateway).latestAnswer();
        }
        publish();
        if (mountEnded) {
            fence("the mount has ended");
        }
    }

    private void forgetEnded() {
        Stream.of(servers.values(), listeners.values(), fenced, ganeshas.keySet()).forEach(known -> known.removeIf(Caller::hasEnded));
    }

    private Stream<Caller> all() {
        return Stream.concat(listeners.values().stream(), servers.values().stream()).distinct();
    }

    private void publish() {
        watchdog.accept(all().map(Caller::pid).toList());
    }

    /// Kills the gateways that may have acknowledged what is lost. None of their system calls returns after this.
    public synchronized void fence(String why) {
        if (!fences) {
            return;
        }
        forgetEnded();
        all().filter(gateway -> mountEnded || !listeners.containsKey(gateway.pid)).filter(fenced::add).forEach(gateway -> {
            int result = ProcessCalls.kill(gateway.pid, ProcessCalls.SIGKILL);
            if (result == 0) {
                LOG.warn("{}: killed {} ({}), so that its clients send their calls again: {}", mount, gateway.program, gateway.pid, why);
            } else {
                LOG.error("{}: cannot kill {} ({}): {}; its calls fail until you restart it", mount, gateway.program, gateway.pid,
                        Libc.reason(-result));
            }
        });
    }

    /// Every call is about to fail, so this also kills the gateways that come later.
    public synchronized void fenceForGood(String why) {
        mountEnded = true;
        fence(why);
    }

    /// Whether the gateway was running at a loss. Its calls must change nothing, because its clients have sent them elsewhere.
    boolean isFenced(Caller caller) {
        return caller.isGateway() && fenced.contains(caller);
    }

    /// The names of the running gateways whose acknowledgements a crash could undo.
    public synchronized List<String> unprotected() {
        if (fences) {
            return List.of();
        }
        forgetEnded();
        return all().map(Caller::program).distinct().sorted().toList();
    }
}
