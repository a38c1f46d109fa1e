package dev.cairn.node.host;

import dev.cairn.linux.HeldMount;
import dev.cairn.linux.MountNamespaces;
import dev.cairn.linux.MountTable.Entry;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.config.ThisUser;
import dev.cairn.node.status.Condition;
import dev.cairn.proto.KnownBinds;
import dev.cairn.text.Json;
import dev.cairn.text.Printable;
import dev.cairn.text.Reason;
import dev.cairn.util.Threads;
import dev.cairn.util.Worker;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Keeps the [BindNotes] up to date and in the state directory. It names the programs that an outage has left with more rights, or
/// with the bare mount point. It sends the volume no request. See docs/design/binds.md.
@NullMarked
public final class BindWatch implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(BindWatch.class);
    private static final String FILE = "binds.json";
    /// Only root can tell the processes' namespaces apart. Another user has to read the table of every process.
    private static final Duration INTERVAL = Duration.ofSeconds(ThisUser.isRoot() ? 1 : 10);
    private static final Duration STEP_WITHIN = Duration.ofSeconds(10);
    private static final Duration OVERDUE = Duration.ofMinutes(2);

    private record Watched(Entry live, BooleanSupplier isServing) {}

    private record Seen(MountNamespaces namespaces, boolean isServing) {}

    private final StateDirectory state;
    private final Worker worker = new Worker("bind-watch", INTERVAL, this::look);
    private volatile BindNotes notes = new BindNotes(List.of());
    private volatile @Nullable Watched watched;
    private volatile List<Condition> conditions = List.of();
    private @Nullable Seen seen;
    private boolean isStored = true;

    public BindWatch(StateDirectory state) {
        this.state = state;
    }

    public void start() {
        var file = state.dir().resolve(FILE);
        try {
            if (Files.exists(file)) {
                var known = Json.read(Files.readString(file), KnownBinds.newBuilder());
                notes = known.getScope().equals(new Superblocks(state).scope()) ? new BindNotes(known.getNotesList()).restarted() : notes;
            }
        } catch (IOException e) {
            LOG.warn("cannot read {}, so bind mounts of earlier mounts stay dead: {}", file, e.getMessage());
        }
        worker.start();
    }

    /// For a new mount that answers no request yet. The kernel cannot check a permission until then, so no service gets a write in.
    public void restrictCopies(Entry live) {
        watched = null;
        await(() -> {
            synchronized (this) {
                seen = null;
                store(notes.remounted(MountNamespaces.read(), live, BindWatch::restrict));
            }
        });
    }

    /// @param isServing whether the mount is attached, and answers lookups
    public void mounted(Entry live, BooleanSupplier isServing) {
        watched = new Watched(live, isServing);
    }

    public void unmounted() {
        watched = null;
    }

    public void lookNow() {
        await(this::look);
    }

    /// A path into another namespace may lead through a file system that hangs, and so may the system disk.
    private static void await(Runnable step) {
        var done = CompletableFuture.runAsync(step, Threads.each("cairn-bind-step")).exceptionally(failure -> {
            LOG.error("cannot look at the mounts of other programs", failure);
            return null;
        });
        if (!Threads.await(done, STEP_WITHIN)) {
            LOG.warn("the look at the mounts of other programs takes over {} s; the node goes on meanwhile", STEP_WITHIN.toSeconds());
        }
    }

    BindNotes notes() {
        return notes;
    }

    public List<Condition> conditions() {
        return watched == null ? List.of() : Stream.concat(conditions.stream(), HostMonitor.overdue(worker, OVERDUE).stream()).toList();
    }

    private synchronized void look() {
        var mount = watched;
        if (mount == null) {
            return;
        }
        var now = new Seen(MountNamespaces.read(), mount.isServing.getAsBoolean());
        if (now.equals(seen) && isStored) {
            return;
        }
        store(notes.updated(now.namespaces, mount.live, now.isServing));
        var bare = Bind.ofBareMountPoint(now.namespaces, mount.live).stream().map(bind -> new BindFault(bind, "")).toList();
        conditions = Stream.concat(
                BindFault.condition(Condition.Name.RESTRICTIONS_LOST, "the new mount gives programs more rights than they had",
                        notes.losses(now.namespaces, mount.live)),
                BindFault.condition(Condition.Name.BARE_BINDS, "bind mounts show the bare mount point instead of the volume", bare))
                .toList();
        seen = now;
    }

    private static boolean restrict(Bind copy, List<String> flags) {
        try (var held = new HeldMount(copy.namespace().procDir(), copy.mount())) {
            if (held.isInOtherUserNamespace()) {
                throw new IOException("the root of its user namespace could clear them");
            }
            held.changeRestrictions(flags, List.of());
            LOG.info("{} has its flags again: {}", Printable.of(copy.place()), String.join(",", flags));
            return true;
        } catch (IOException e) {
            LOG.warn("cannot give {} its flags again: {}", Printable.of(copy.place()), Reason.of(e));
            return false;
        }
    }

    private void store(BindNotes next) {
        if (next.equals(notes) && isStored) {
            return;
        }
        notes = next;
        try {
            state.store(FILE, Json.sparse(KnownBinds.newBuilder().setScope(new Superblocks(state).scope()).addAllNotes(next.all())));
            isStored = true;
        } catch (IOException e) {
            if (isStored) {
                // Outdated notes could allow a replacement that is no longer safe.
                boolean isDeleted = state.dir().resolve(FILE).toFile().delete();
                LOG.warn("cannot write {}{}: {}", FILE, isDeleted ? ", so bind mounts would stay dead after the node's end" : "",
                        Reason.of(e));
            }
            isStored = false;
        }
    }

    @Override
    public void close() {
        worker.close();
    }
}
