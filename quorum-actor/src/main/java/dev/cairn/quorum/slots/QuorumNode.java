package dev.cairn.quorum.slots;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigFactory;
import dev.cairn.block.HostPort;
import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotTable;
import dev.cairn.link.Secret;
import dev.cairn.proto.SlotsChanged;
import dev.cairn.quorum.QuorumException;
import dev.cairn.quorum.QuorumStatus;
import dev.cairn.quorum.SlotReach;
import dev.cairn.quorum.Termination;
import dev.cairn.quorum.access.Neighbours;
import dev.cairn.quorum.access.NodeIdentity;
import dev.cairn.quorum.access.ServerAccess;
import dev.cairn.quorum.journal.Journal;
import dev.cairn.quorum.journal.SlotLabels;
import dev.cairn.quorum.server.ServerEntity;
import dev.cairn.quorum.server.ServerStatus;
import dev.cairn.quorum.server.ServerStatus.Phase;
import dev.cairn.quorum.server.persistence.AnswerLease;
import dev.cairn.util.Threads;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Stream;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.Behaviors;

/// A quorum slot at work: its part of the journal, and the server when it is this slot's turn to host it.
public abstract sealed class QuorumNode implements ServerAccess permits OnlySlot, GroupSlot {
    private static final Duration JOURNAL_TIMEOUT = Duration.ofSeconds(10);

    /// @param slots            of the volume, as its labels say at the start
    /// @param labels           follow the journal when the slots are changed
    /// @param journalDirectory for this slot's share of the journal; fsync must be honest there
    /// @param overrides        of any setting of the actor system; usually empty
    public record Settings(ServerEntity.Settings server, SlotTable slots, SlotLabels labels, Path journalDirectory, Config overrides) {
        public Settings {
            Objects.requireNonNull(journalDirectory);
            int self = server.slot();
            if (slots.slot(self).isEmpty()) throw new QuorumException(("slot %d is none of the volume's slots %s: it has been removed, or never was one. "
                    + "Mount without quorum_slot_nr, or add it first on a node with a slot, where 'cairn quorum --help' says how")
                    .formatted(self, slots.all().stream().map(QuorumSlot::nr).toList()));
        }

        long fsid() {
            return server.fsid();
        }

        int self() {
            return server.slot();
        }

        QuorumSlot slot() {
            return slots.slot(self()).orElseThrow();
        }
    }

    final Settings settings;
    final CompletableFuture<Journal> journal;
    final ActorSystem<?> mounts;
    volatile ServerStatus latest;
    volatile QuorumStatus quorum;
    private final List<Consumer<SlotTable>> followers = new CopyOnWriteArrayList<>();

    /// @param leader the slot that is known to lead and to have the server from the start
    QuorumNode(Settings settings, ActorSystem<?> mounts, Function<Journal.Settings, Journal> open, OptionalInt leader) {
        this.settings = settings;
        this.mounts = mounts;
        latest = ServerStatus.of(Phase.STARTING, Optional.empty(), settings.self());
        quorum = new QuorumStatus(settings.slots.all().stream().map(slot -> new QuorumStatus.Slot(slot, slot.nr() == settings.self(), true, 0)).toList(), leader, leader, 0, List.of());
        // The journal and the server both take their time in loading classes, on different cores: side by side.
        var ofJournal = new Journal.Settings(settings.journalDirectory, settings.fsid(), settings.self(), settings.slots, JOURNAL_TIMEOUT, settings.labels);
        journal = CompletableFuture.supplyAsync(() -> open.apply(ofJournal), Threads.each("journal-open"));
    }

    /// Starts the actor system for what a node has whether it takes a slot or not. Needs nothing of the volume, and as long as
    /// opening its devices: the two go side by side.
    ///
    /// @param overrides of any of its settings; usually empty
    public static ActorSystem<?> startMounts(Config overrides) {
        return ActorSystem.create(Behaviors.empty(), "cairn-mounts", overrides.withFallback(ConfigFactory.parseString("pekko.actor.provider = local"))
                .withFallback(ClusterMember.defaults()).resolve());
    }

    /// Opens the journal and joins the cluster, or founds it when it is time. The server follows by itself.
    ///
    /// @param mounts see [#startMounts]; ends with this node
    /// @throws QuorumException or JournalException saying what is in the way; nothing else is left running then
    public static QuorumNode start(Settings settings, ActorSystem<?> mounts) {
        checkAddress(settings.slot(), settings.slots);
        var node = settings.slots.isShared() ? GroupSlot.open(settings, mounts) : new OnlySlot(settings, mounts);
        try {
            node.begin();
            return node;
        } catch (Exception | LinkageError e) {
            node.leaveCluster(false);
            Termination.finish(mounts);
            node.journal.thenAccept(Journal::close);
            if (e instanceof CompletionException && e.getCause() instanceof RuntimeException why) throw why;
            throw new QuorumException("the cluster of slot %d cannot start: %s".formatted(settings.self(), e.getMessage()), e);
        }
    }

    /// Returns when the journal is open.
    abstract void begin();

    /// @param orderly false: the others have to find out by themselves
    void leaveCluster(boolean orderly) {}

    /// Waits for the journal.
    final Membership membership() {
        return new Membership(settings.slot(), settings.slots, journal.join(), settings.labels, () -> latest.phase() == Phase.SERVING,
                table -> followers.forEach(follower -> follower.accept(table)));
    }

    final Behavior<ServerEntity.Command> server(AnswerLease lease) {
        return ServerEntity.create(settings.server, lease, status -> latest = status);
    }

    /// Begins to find out which other slots run, and to tell the server.
    public void watchSlots(NodeIdentity identity, Neighbours neighbours) {}

    SlotReach reach() {
        return SlotReach.UNKNOWN;
    }

    @Override
    public void eachTable(Consumer<SlotTable> then) {
        followers.add(then);
    }

    /// Whether the ports of cluster and journal have ended all sessions of another secret.
    public boolean admitsOnly(Secret secret) {
        return journal.join().admitsOnly(secret);
    }

    /// Those whose votes count.
    public List<QuorumSlot> voters() {
        return journal.join().voters();
    }

    /// @param meanwhile runs again and again until the labels have the table
    final SlotsChanged.Builder changeTo(SlotTable next, Duration within, Runnable meanwhile) {
        long latestNanos = System.nanoTime() + within.toNanos();
        try {
            if (!journal.join().change(next).toCompletableFuture().get(within.toMillis(), TimeUnit.MILLISECONDS))
                throw new QuorumException("another command changed the slots at the same moment: check 'cairn status' and try again");
            while (settings.labels.read().version() < next.version()) {
                if (System.nanoTime() > latestNanos) throw new TimeoutException();
                meanwhile.run();
            }
            return SlotsChanged.newBuilder().addAllSlots(next.all().stream().map(QuorumSlot::toString).toList());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new QuorumException("interrupted", e);
        } catch (ExecutionException e) {
            throw new QuorumException("the slots cannot be changed: " + e.getCause().getMessage(), e.getCause());
        } catch (UncheckedIOException e) {
            throw new QuorumException("the labels cannot follow the change: %s; mend that, and repeat the command".formatted(e.getMessage()), e);
        } catch (TimeoutException e) {
            throw new QuorumException("the change is not complete after %d s and may still finish: check 'cairn status', and repeat the command if it does not"
                    .formatted(within.toSeconds()), e);
        }
    }

    static void checkAddress(QuorumSlot slot, SlotTable others) {
        if (isHere(slot)) return;
        var here = others.all().stream().filter(QuorumNode::isHere).findFirst();
        throw new QuorumException("the volume's slot %d is at %s, which is no address of this machine. ".formatted(slot.nr(), slot.address())
                + here.map(other -> "Slot %d is at this machine's address %s: mount with quorum_slot_nr=%1$d".formatted(other.nr(), other.address()))
                .orElseGet(() -> ("If the address has changed, stop all nodes and run 'cairn quorum move %d,ADDR,%d META DATA' with the new one; "
                        + "if another machine has taken its place, mount without quorum_slot_nr").formatted(slot.nr(), slot.port())));
    }

    private static boolean isHere(QuorumSlot slot) {
        return HostPort.bindFailure(slot.address(), 0).isEmpty();
    }

    @Override
    public ActorSystem<?> system() {
        return mounts;
    }

    /// Who of the slots is there, who leads, and where the server is.
    public QuorumStatus quorum() {
        var seen = quorum;
        return new QuorumStatus(seen.slots(), seen.leader(), seen.server(), Math.max(seen.term(), latest.term()), seen.troubles(), reach());
    }

    @Override
    public Optional<QuorumStatus> slots() {
        return Optional.of(quorum());
    }

    /// {@inheritDoc} With the journal's trouble if it has any.
    @Override
    public ServerStatus status() {
        var status = latest;
        return status.problem().isPresent() ? status : status.withProblem(journal.join().trouble());
    }

    @Override
    public List<String> slowJournalDisks() {
        return Stream.concat(journal.join().slowDisk().stream(), settings.server.journalDevices().slowDisk().stream()).toList();
    }

    @Override
    public String where() {
        return switch (status().phase()) {
            case STARTING -> "server starting on this node";
            case SERVING -> "server on this node";
            case REFUSED -> "server refuses to start";
            case STOPPED -> "server stopped";
        };
    }

    /// {@inheritDoc} Hands the server over to another slot when there is one, then closes the journal.
    @Override
    public void stop() {
        stop(true);
    }

    /// @param leaving false: the others have to find out by themselves
    void stop(boolean leaving) {
        leaveCluster(leaving);
        Termination.finish(mounts);
        journal.join().close();
    }
}
