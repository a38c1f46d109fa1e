package dev.cairn.quorum.slots;

import dev.cairn.block.QuorumSlot;
import dev.cairn.quorum.access.RemoteServer;
import dev.cairn.transaction.ServerProtocol;
import dev.cairn.transaction.ServerProtocol.FromMount;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.function.Supplier;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.receptionist.Receptionist;

/// Lists a way to the server for this process' mounts. It outlives the slot's clusters, because a slot in a cut may be put out of each.
final class ServerRoute {
    private final QuorumNode.Settings settings;
    private final ActorSystem<?> mounts;
    /// The server's actor, or a slot. Null while nothing is listed.
    private Object target;
    private Runnable withdrawal = () -> {};
    private boolean closed;
    /// The cluster names neither a server nor a relay.
    private boolean unnamed = true;
    /// Another slot that says that it has the server.
    private Optional<QuorumSlot> serving = Optional.empty();

    ServerRoute(QuorumNode.Settings settings, ActorSystem<?> mounts) {
        this.settings = settings;
        this.mounts = mounts;
    }

    /// @param relay passes the messages on, unless the server is here
    synchronized void follow(Optional<ActorRef<FromMount>> server, Optional<QuorumSlot> relay) {
        boolean wasNamed = !unnamed;
        unnamed = server.isEmpty() && relay.isEmpty();
        if (server.isPresent() && server.get().path().address().hasLocalScope()) {
            take(server.get(), () -> listLocal(server.get()));
        } else if (relay.isPresent()) {
            take(relay.get(), () -> listRemote(relay.get()));
        } else if (server.isPresent()) {
            // Not from the table of slots, which may not have that slot yet, or any more.
            var at = server.get().path().address();
            take(server.get(), () -> listRemote(new QuorumSlot(0, at.getHost().orElseThrow(), at.getPort().orElseThrow())));
        } else if (wasNamed) {
            withdraw();
        }
    }

    /// Takes another slot's word for it, so that the mounts and disks of a slot in no cluster need not wait for the join.
    synchronized void heard(QuorumSlot slot, boolean hasServer) {
        if (hasServer || serving.equals(Optional.of(slot))) {
            serving = hasServer ? Optional.of(slot) : Optional.empty();
            if (unnamed) {
                serving.ifPresentOrElse(_ -> take(slot, () -> listRemote(slot)), this::withdraw);
            }
        }
    }

    synchronized OptionalInt servingSlot() {
        return serving.stream().mapToInt(QuorumSlot::nr).findFirst();
    }

    synchronized void close() {
        closed = true;
        withdraw();
    }

    private void take(Object next, Supplier<Runnable> listing) {
        if (!closed && !next.equals(target)) {
            withdraw();
            withdrawal = listing.get();
            target = next;
        }
    }

    private void withdraw() {
        if (target != null) {
            target = null;
            withdrawal.run();
        }
    }

    private Runnable listLocal(ActorRef<FromMount> server) {
        var key = ServerProtocol.serviceKey(settings.fsid());
        mounts.receptionist().tell(Receptionist.register(key, server));
        return () -> mounts.receptionist().tell(Receptionist.deregister(key, server));
    }

    private Runnable listRemote(QuorumSlot slot) {
        return RemoteServer.list(mounts, settings.fsid(), settings.labels().keyring(), slot.link());
    }
}
