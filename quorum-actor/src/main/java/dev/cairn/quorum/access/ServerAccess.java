package dev.cairn.quorum.access;

import dev.cairn.block.SlotTable;
import dev.cairn.link.LinkClient;
import dev.cairn.proto.SlotsChanged;
import dev.cairn.quorum.QuorumStatus;
import dev.cairn.quorum.SlotChange;
import dev.cairn.quorum.server.ServerStatus;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.ActorSystem;

/// How a node reaches the volume's server: a [QuorumNode] may host it, a [RemoteQuorum] has links to the slots.
public interface ServerAccess {
    /// For mounts and whatever else lives in this process; the server is at its receptionist, also for a [ServerQuestion].
    ActorSystem<?> system();

    /// The newest status of the server as far as this node hosts it.
    ServerStatus status();

    /// What keeps the volume from being served, in words: slots that do not run. Empty when enough of them do.
    Optional<String> waitsFor();

    /// The volume's slots; empty when this node has none.
    Optional<QuorumStatus> slots();

    /// The disks of this node on which the journal is slow, each in a sentence.
    default List<String> slowJournalDisks() {
        return List.of();
    }

    /// The links that carry this node's heartbeat: from a slot to each other slot, and from any other node to one slot.
    default List<LinkClient> heartbeatLinks() {
        return List.of();
    }

    /// Where the server is, in words.
    String where();

    /// Tells `then` each time that the volume has other slots, on a thread that may block.
    void eachTable(Consumer<SlotTable> then);

    /// Changes the volume's slots. The labels have followed when it returns, so that a new slot's node can be started.
    ///
    /// @throws QuorumException saying why not, or that nobody knows whether it has been done
    SlotsChanged change(SlotChange change, Duration within);

    /// Whether the slots refuse this node's secret.
    default boolean isRefused() {
        return false;
    }

    /// Done when this node has lost its slot. What is at [#system] lives on, and needs another way to the server.
    default CompletionStage<Void> removed() {
        return new CompletableFuture<>();
    }

    /// Unmount first.
    void stop();

    /// As [#stop], but may leave threads and sockets to the `execve` that follows. No server runs here afterwards.
    default void stopForRestart() {
        stop();
    }
}
