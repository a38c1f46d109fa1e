package dev.cairn.node.host;

import dev.cairn.linux.HeldMount;
import dev.cairn.linux.MountNamespaces;
import dev.cairn.linux.MountTable.Entry;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.config.ThisUser;
import dev.cairn.node.status.Condition;
import dev.cairn.proto.KnownSuperblocks.Superblock;
import dev.cairn.quorum.QuorumException;
import dev.cairn.quorum.history.HistoryRule;
import dev.cairn.text.Printable;
import dev.cairn.text.Reason;
import dev.cairn.text.Redaction;
import dev.cairn.util.Container;
import dev.cairn.util.Threads;
import dev.cairn.util.Worker;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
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
    private static final int NAMED_MAX = 20;
    private static final String UNCOVERED = "the mount above it was removed";

    /// The root changes when the kernel drops its name, and that also removes a cover. Such a mount deserves another attempt.
    private record Key(int id, Path root) {}

    private final StateDirectory state;
    private final Entry live;
    private final boolean isEnabled;
    private final Supplier<HistoryRule> server;
    private final Worker worker = new Worker("dead-binds", INTERVAL, this::pass);
    private final CompletableFuture<Void> firstPass = new CompletableFuture<>();
    /// Why a mount is not tried again. So the node does not fight an operator who unmounts a cover.
    private final Map<Key, String> settled = new HashMap<>();
    private @Nullable HistoryRule volume;
    private List<Superblock> earlier = List.of();
    private volatile List<Condition> conditions = List.of();

    /// @param live      the node's working mount
    /// @param isEnabled otherwise dead binds are only reported
    /// @param server    asks for the volume's history, and throws a QuorumException if no server answers
    public Rebinder(StateDirectory state, Entry live, boolean isEnabled, Supplier<HistoryRule> server) {
        this.state = state;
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
        var working = new ArrayList<String>();
        var dead = new ArrayList<String>();
        for (var bind : DeadBind.find(MountNamespaces.read(), devices)) {
            var key = new Key(bind.mount().id(), bind.mount().root());
            if (worker.isClosed()) {
                return;
            } else if (!bind.isVisible()) {
                settled.putIfAbsent(key, UNCOVERED);
                continue;
            }
            var why = obstacle(bind, devices, history).or(() -> Optional.ofNullable(settled.get(key))).or(() -> attempt(bind, key));
            why.ifPresentOrElse(reason -> dead.add(bind.place() + ": " + reason), () -> working.add(bind.place()));
        }
        var found = new ArrayList<Condition>();
        if (!dead.isEmpty()) {
            found.add(new Condition(Condition.Name.DEAD_BINDS, Redaction.withDetails(
                    dead.size() == 1 ? "1 bind mount stays dead" : dead.size() + " bind mounts stay dead", named(dead, "; "))));
        } else if (Container.current().isPresent() && Container.engine().isEmpty()) {
            found.add(new Condition(Condition.Name.DEAD_BINDS, "an earlier mount is still in use, and the node sees no other containers",
                    "give the node's container --pid host, or restart the containers and programs that use the volume"));
        }
        conditions = found;
        if (!working.isEmpty()) {
            var notice = (working.size() == 1 ? "1 bind mount works again: " : working.size() + " bind mounts work again: ")
                    + named(working, ", ");
            LOG.info(notice);
            state.reportNotice(notice);
        }
    }

    private Optional<String> obstacle(DeadBind bind, Set<String> devices, HistoryRule history) {
        if (!isEnabled) {
            return Optional.of("the mount has the option norebind");
        } else if (!ThisUser.isRoot()) {
            return Optional.of("only a node of root can replace it");
        } else if (!Superblocks.hasSameInodes(superblockOf(bind), history)) {
            return Optional.of("the volume's history has changed, so its inode number may name another file");
        }
        return bind.obstacle(devices, live);
    }

    /// Returns why it has failed.
    private Optional<String> attempt(DeadBind bind, Key key) {
        try (var held = new HeldMount(bind.namespace().procDir(), bind.mount())) {
            // Only now can the device number not pass to another volume's mount.
            if (!Superblocks.exists(superblockOf(bind))) {
                throw new IOException("another mount has taken its place");
            }
            boolean isForeign = held.isInOtherUserNamespace();
            if (isForeign && !Collections.disjoint(bind.mount().options(), HeldMount.RESTRICTIONS.keySet())) {
                throw new IOException("the root of its user namespace could clear the flags of a new mount");
            }
            // The kernel locks the mounts that a user namespace has inherited.
            var parent = bind.unsharedParent().filter(_ -> !isForeign);
            int replacement = held.bindSameInode(live);
            if (parent.isPresent()) {
                held.replace(replacement, parent.get());
            } else {
                held.cover(replacement);
                settled.put(key, UNCOVERED);
            }
            return Optional.empty();
        } catch (IOException e) {
            settled.put(key, Reason.of(e));
            return Optional.of(Reason.of(e));
        }
    }

    private Superblock superblockOf(DeadBind bind) {
        return earlier.stream().filter(known -> known.getDevice().equals(bind.mount().device())).findFirst().orElseThrow();
    }

    /// A container chooses the names of its programs and mount points.
    private static String named(List<String> all, String separator) {
        return all.stream().limit(NAMED_MAX).map(Printable::of).collect(Collectors.joining(separator))
                + (all.size() > NAMED_MAX ? "%sand %d more".formatted(separator, all.size() - NAMED_MAX) : "");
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
