package dev.cairn.node.notify;

import dev.cairn.filesystem.feed.Listing;
import dev.cairn.fuse.calls.Weakenings;
import dev.cairn.link.Link;
import dev.cairn.linux.FileNames;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.volume.LocalVolume;
import dev.cairn.proto.CommandRecord;
import dev.cairn.proto.SharedEvent;
import dev.cairn.quorum.access.NodeService;
import dev.cairn.quorum.server.decision.Eviction;
import dev.cairn.text.Reason;
import dev.cairn.util.Threads;
import dev.cairn.util.Worker;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Makes events of this node's commands, weakened protections and evictions, and exchanges them with the slots.
///
/// A node without a slot sends nothing unless it has news or somebody looks. A read-only client takes no part.
@NullMarked
public final class EventRelay implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(EventRelay.class);
    private static final Duration ANSWER_WITHIN = Duration.ofMillis(500);
    private static final Duration REPEATED_AFTER = Duration.ofMinutes(1);

    private final LocalVolume volume;
    private final SharedEventFile file;
    private final Worker worker = new Worker("shared-events", Duration.ofSeconds(1), this::step);
    /// Of the last mount, which may have ended since.
    private volatile Queue<CommandRecord> commands = new ArrayDeque<>();
    private volatile Weakenings weakenings = new Weakenings();
    /// What a slot is known to have.
    private volatile List<SharedEvent> confirmed = List.of();
    // Only the worker uses these.
    private List<SharedEvent> stored;
    private List<SharedEvent> offered = List.of();
    private List<Link> offeredTo = List.of();
    private long offeredNanos = System.nanoTime();
    private List<Eviction> evictions = List.of();

    public EventRelay(LocalVolume volume, StateDirectory state) {
        this.volume = volume;
        file = new SharedEventFile(state);
        stored = file.read();
        volume.events.addAll(stored);
        KnownSettings.ofNode(state, volume.config, volume.summaries.nodeId()).forEach(this::add);
    }

    public void start() {
        worker.endingWith(this::step).start();
    }

    public void record(CommandRecord command) {
        add(SharedEventFile.event(command, volume.summaries.nodeId(), Instant.now()));
        worker.wake();
    }

    private void add(SharedEvent event) {
        if (volume.events.all().stream().noneMatch(known -> known.getId() == event.getId())) {
            LOG.info("{}", event.getEvent().getWhat());
            volume.events.addAll(List.of(event));
        }
    }

    /// Records the commands that have reported to the mount, and what the mount itself has seen.
    public void takeCommands() {
        volume.mounted().ifPresent(mount -> {
            commands = mount.session.commands();
            weakenings = mount.session.weakenings();
        });
        for (var one : weakenings.take()) {
            add(SharedEventFile.event(one, one.ino() == 0 ? "" : pathOf(one.ino()), volume.summaries.nodeId(), Instant.now()));
        }
        for (var command = commands.poll(); command != null; command = commands.poll()) {
            record(command);
        }
    }

    /// The events of the whole cluster.
    public List<SharedEvent> look() {
        takeCommands();
        if (volume.server().slots().isEmpty()) {
            exchange(links());
        }
        return volume.events.all();
    }

    private void step() {
        takeCommands();
        var latest = volume.server().status().evictions();
        latest.stream().filter(one -> !evictions.contains(one))
                .forEach(one -> add(SharedEventFile.event(one, one.ino() == 0 ? "" : pathOf(one.ino()), Instant.now())));
        evictions = latest;
        store();
        var events = volume.events.all();
        var links = links();
        if ((volume.server().slots().isPresent() || !events.equals(confirmed))
                && (!events.equals(offered) || !links.equals(offeredTo) || System.nanoTime() - offeredNanos > REPEATED_AFTER.toNanos())) {
            offered = events;
            offeredTo = links;
            offeredNanos = System.nanoTime();
            exchange(links);
        }
    }

    /// A witness has no mount that could find the path.
    private String pathOf(long ino) {
        var byNumber = "inode " + ino;
        return volume.mounted().map(mount -> mount.committed()
                .thenApplyAsync(items -> Listing.path(items, ino).map(FileNames::text).orElse(byNumber),
                        task -> Threads.start("cairn-event-path", task))
                .exceptionally(_ -> byNumber).completeOnTimeout(byNumber, 2, TimeUnit.SECONDS).join()).orElse(byNumber);
    }

    private void store() {
        var events = volume.events.all();
        if (!events.equals(stored)) {
            stored = events;
            try {
                file.write(events);
            } catch (IOException e) {
                LOG.warn("cannot store the events ({}); the next start may lack the latest ones", Reason.of(e));
            }
        }
    }

    private List<Link> links() {
        return volume.devices().isReader() ? List.of()
                : volume.server().heartbeatLinks().stream().flatMap(client -> client.linkNow().stream()).toList();
    }

    /// An exchange that fails is repeated by a later step.
    private void exchange(List<Link> links) {
        var events = volume.events.all();
        Threads.await(CompletableFuture.allOf(links.stream()
                .map(link -> NodeService.exchangeEvents(link, volume.events).thenRun(() -> confirmed = events).toCompletableFuture())
                .toArray(CompletableFuture<?>[]::new)), ANSWER_WITHIN);
    }

    /// The last command may be the one that retires this machine, so a last step follows.
    @Override
    public void close() {
        worker.close(ANSWER_WITHIN.multipliedBy(4));
    }
}
