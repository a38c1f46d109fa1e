package dev.cairn.node.host;

import dev.cairn.linux.HeldMount;
import dev.cairn.linux.MountNamespaces;
import dev.cairn.linux.MountTable;
import dev.cairn.linux.MountTable.Entry;
import dev.cairn.linux.ProcFiles;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.config.ThisUser;
import dev.cairn.node.status.Condition;
import dev.cairn.proto.KnownSuperblocks.Superblock;
import dev.cairn.quorum.QuorumException;
import dev.cairn.quorum.history.HistoryRule;
import dev.cairn.text.Printable;
import dev.cairn.text.Reason;
import dev.cairn.util.Container;
import dev.cairn.util.Threads;
import dev.cairn.util.Worker;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Replaces the bind mounts that died with the node's earlier mounts, in all mount namespaces, and reports those that stay dead.
/// It serves one mount of the node. See docs/design/binds.md.
@NullMarked
public final class Rebinder implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(Rebinder.class);
    private static final Duration INTERVAL = Duration.ofSeconds(5);
    private static final Duration FIRST_PASS_WITHIN = Duration.ofSeconds(10);
    private static final Duration OVERDUE = Duration.ofMinutes(2);
    private static final String UNCOVERED = "the mount above it was removed";

    private final StateDirectory state;
    private final BindWatch watch;
    private final Entry live;
    private final boolean isEnabled;
    private final Supplier<HistoryRule> server;
    private final Worker worker = new Worker("dead-binds", INTERVAL, this::pass);
    private final CompletableFuture<Void> firstPass = new CompletableFuture<>();
    /// Why the mount with this id is not tried again. So the node does not fight an operator who unmounts a cover.
    private final Map<Integer, String> settled = new HashMap<>();
    private @Nullable HistoryRule volume;
    private List<Superblock> earlier = List.of();
    private volatile List<Condition> conditions = List.of();

    /// @param live      the node's working mount
    /// @param isEnabled otherwise dead binds are only reported
    /// @param server    asks for the volume's history, and throws a QuorumException if no server answers
    public Rebinder(StateDirectory state, BindWatch watch, Entry live, boolean isEnabled, Supplier<HistoryRule> server) {
        this.state = state;
        this.watch = watch;
        this.live = live;
        this.isEnabled = isEnabled;
        this.server = server;
    }

    /// Waits a little, so that the binds usually work when the node says that it is ready.
    public void start() {
        worker.start();
        Threads.await(firstPass, FIRST_PASS_WITHIN);
    }

    public List<Condition> conditions() {
        return worker.isClosed() ? List.of() : Stream.concat(conditions.stream(), HostMonitor.overdue(worker, OVERDUE).stream()).toList();
    }

    private void pass() throws IOException {
        try {
            if (volume == null) {
                volume = server.get();
                remember(volume);
            }
            earlier = earlier.stream().filter(Superblocks::exists).toList();
            if (earlier.isEmpty()) {
                worker.close();
            } else {
                replaceAll(volume);
            }
        } catch (QuorumException e) {
            LOG.info("bind mounts wait for the server: {}", e.getMessage());
        } finally {
            firstPass.complete(null);
        }
    }

    private void remember(HistoryRule history) {
        var file = new Superblocks(state);
        earlier = file.read().stream().filter(known -> !known.getDevice().equals(live.device())).toList();
        try {
            state.clearNotice();
            var own = Superblocks.describe(live.device(), history).orElseThrow(() -> new IOException("/sys/class/bdi does not have it"));
            file.write(Stream.concat(earlier.stream(), Stream.of(own)).toList());
        } catch (IOException e) {
            LOG.warn("cannot note the mount at {}, so its bind mounts will stay dead after the node's end: {}", live.dir(), Reason.of(e));
        }
    }

    private void replaceAll(HistoryRule history) throws IOException {
        var devices = earlier.stream().map(Superblock::getDevice).collect(Collectors.toSet());
        var namespaces = MountNamespaces.read();
        var binds = Bind.find(namespaces, devices);
        var working = new LinkedHashMap<Integer, String>();
        var dead = new ArrayList<BindFault>();
        settled.keySet().retainAll(binds.stream().map(bind -> bind.mount().id()).collect(Collectors.toSet()));
        for (var bind : binds) {
            if (worker.isClosed()) {
                return;
            } else if (!bind.isVisible()) {
                settled.putIfAbsent(bind.mount().id(), UNCOVERED);
            } else if (!working.containsKey(bind.mount().id())) {
                var why = obstacle(bind, devices, history);
                if (why.isEmpty()) {
                    var copies = bind.copies(namespaces).filter(all -> all.stream()
                            .allMatch(copy -> !working.containsKey(copy.mount().id()) && obstacle(copy, devices, history).isEmpty()));
                    try {
                        replace(bind, copies).forEach(replaced -> working.put(replaced.mount().id(), replaced.place()));
                    } catch (IOException e) {
                        why = Optional.of(Reason.of(e));
                        settled.put(bind.mount().id(), why.get());
                    }
                }
                why.ifPresent(reason -> dead.add(new BindFault(bind, ": " + reason)));
            }
        }
        var found = new ArrayList<Condition>();
        if (!dead.isEmpty()) {
            var what = dead.size() == 1 ? "1 bind mount stays dead" : dead.size() + " bind mounts stay dead";
            BindFault.condition(Condition.Name.DEAD_BINDS, what, dead).forEach(found::add);
        } else if (isBlind()) {
            found.add(new Condition(Condition.Name.DEAD_BINDS, "an earlier mount is still in use, and the node sees no other containers",
                    "give the node's container --pid host, or restart the containers and programs that use the volume"));
        }
        conditions = found;
        if (!working.isEmpty()) {
            var notice = (working.size() == 1 ? "1 bind mount works again: " : working.size() + " bind mounts work again: ")
                    + Bind.named(List.copyOf(working.values()), ", ");
            LOG.info(notice);
            state.reportNotice(notice);
        }
    }

    private Optional<String> obstacle(Bind bind, Set<String> devices, HistoryRule history) {
        if (!isEnabled) {
            return Optional.of("the mount has the option norebind");
        } else if (!ThisUser.isRoot()) {
            return Optional.of("only a node of root can replace it");
        } else if (!Superblocks.hasSameInodes(superblockOf(bind), history)) {
            return Optional.of("the volume's history has changed, so its inode number may name another file");
        }
        return bind.obstacle(devices, live).or(() -> Optional.ofNullable(settled.get(bind.mount().id())))
                .or(() -> watch.notes().obstacle(bind));
    }

    /// Returns the binds that work again.
    ///
    /// @param copies as [Bind#copies], if all of them may be replaced
    private List<Bind> replace(Bind bind, Optional<List<Bind>> copies) throws IOException {
        try (var held = new HeldMount(bind.namespace().procDir(), bind.mount())) {
            // Only now can the device number not pass to another volume's mount.
            if (!Superblocks.exists(superblockOf(bind))) {
                throw new IOException("another mount has taken its place");
            }
            boolean isForeign = held.isInOtherUserNamespace();
            if (isForeign && !bind.restrictions().isEmpty()) {
                throw new IOException("the root of its user namespace could clear the flags of a new mount");
            }
            var group = Stream.concat(Stream.of(bind), copies.stream().flatMap(List::stream)).toList();
            // Propagation gives every copy the same flags. So all begin with the restrictions of all.
            var strictest = group.stream().flatMap(one -> one.restrictions().stream()).distinct().toList();
            var relaxed = group.stream().filter(one -> !surplus(one, strictest).isEmpty()).toList();
            // The kernel locks the mounts that a user namespace has inherited, and their flags.
            if (copies.isEmpty() || isForeign || !relaxed.stream().allMatch(Rebinder::canRelax)
                    || (isBlind() && bind.parent().orElseThrow().peerGroup() != 0)) {
                held.cover(held.bindSameInode(live, bind.restrictions()));
                settled.put(bind.mount().id(), UNCOVERED);
                return List.of(bind);
            }
            held.replace(held.bindSameInode(live, strictest), bind.parent().orElseThrow());
            relaxed.forEach(one -> relax(one, surplus(one, strictest)));
            return group;
        }
    }

    private List<String> surplus(Bind bind, List<String> restrictions) {
        var now = MountTable.read().withId(live.id()).orElse(live);
        return BindNotes.minus(BindNotes.minus(restrictions, bind.restrictions()), now.options());
    }

    private static boolean canRelax(Bind bind) {
        try (var held = new HeldMount(bind.namespace().procDir(), bind.mount())) {
            return !held.isInOtherUserNamespace();
        } catch (IOException _) {
            return false;    // the bind's own turn reports why
        }
    }

    private void relax(Bind replaced, List<String> surplus) {
        var process = replaced.namespace().procDir();
        for (var mount : MountTable.parse(ProcFiles.text(process.resolve("mountinfo"))).entries()) {
            if (mount.parent() == replaced.mount().parent() && mount.dir().equals(replaced.mount().dir())
                    && mount.device().equals(live.device())) {
                try (var held = new HeldMount(process, mount)) {
                    held.changeRestrictions(List.of(), surplus);
                } catch (IOException e) {
                    LOG.warn("{} has the flags {} until it is bound again: {}", Printable.of(replaced.place()), surplus, Reason.of(e));
                }
            }
        }
    }

    /// A container without `--pid host` sees no other namespace.
    private static boolean isBlind() {
        return Container.current().isPresent() && Container.engine().isEmpty();
    }

    private Superblock superblockOf(Bind bind) {
        return earlier.stream().filter(known -> known.getDevice().equals(bind.mount().device())).findFirst().orElseThrow();
    }

    /// Returns whether the node has no call on its own mount under way. A restart could not answer such a call.
    public boolean isIdle() {
        return worker.isClosed() || worker.status().state() != Worker.State.BUSY;
    }

    @Override
    public void close() {
        worker.close();
    }
}
