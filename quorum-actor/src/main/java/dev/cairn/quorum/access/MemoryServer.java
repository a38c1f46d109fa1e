package dev.cairn.quorum.access;

import dev.cairn.block.SlotTable;
import dev.cairn.proto.GuardReport;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.SlotsChanged;
import dev.cairn.quorum.QuorumException;
import dev.cairn.quorum.QuorumStatus;
import dev.cairn.quorum.SlotChange;
import dev.cairn.quorum.Termination;
import dev.cairn.quorum.server.ServerStatus;
import dev.cairn.quorum.server.core.ArchiveStatus;
import dev.cairn.quorum.server.core.ServerCore;
import dev.cairn.quorum.server.decision.ServerSettings;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.transaction.ServerProtocol;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.Props;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.receptionist.Receptionist;

/// A server for a rescue mount. It has no journal and no slots, and nobody outside this process reaches it. It only answers: no lease ends,
/// no snapshot is made or deleted on schedule, and no merge is offered.
public final class MemoryServer implements ServerAccess {
    private final ActorSystem<?> system;
    private final ServerStatus status;

    /// @param state without mounts; it becomes the server's
    /// @param system for the mounts; it ends with this server
    public MemoryServer(ServerState state, ActorSystem<?> system) {
        this.system = system;
        status = new ServerStatus(ServerStatus.Phase.SERVING, Optional.empty(), Instant.now(), state.term() + 1, 0, 1, state.report(),
                false, false, false, List.of(), 0, 0, 0, 0, List.of(), ArchiveStatus.NONE, "", Duration.ZERO, "", List.of(), List.of(),
                GuardReport.getDefaultInstance());
        system.systemActorOf(behavior(state), "cairn-server", Props.empty());
    }

    private static Behavior<ServerProtocol.FromMount> behavior(ServerState state) {
        return Behaviors.setup(context -> {
            var core = new ServerCore(state, ServerSettings.DEFAULT);
            core.expectNoDiskReports();
            var mounts = new HashMap<Long, ActorRef<ServerProtocol.ToMount>>();
            core.startTerm(state.geometry(), 0, System.nanoTime());
            context.getSystem().receptionist()
                    .tell(Receptionist.register(ServerProtocol.serviceKey(state.geometry().getFsid()), context.getSelf()));
            return Behaviors.receiveMessage(message -> {
                mounts.put(message.request().getRid(), message.replyTo());
                var request = message.request().toBuilder();
                if (request.hasFollowMap()) {
                    // Copies would only fill the overlays, and nobody would bring a device in again.
                    request.getFollowMapBuilder().clearClaimsJob().clearSlowDevices();
                }
                for (ServerMessage send : core.decide(request.build(), System.nanoTime()).sends()) {
                    if (mounts.containsKey(send.getRid()) && !send.hasMergeAvailable()) {
                        mounts.get(send.getRid()).tell(new ServerProtocol.ToMount(send));
                    }
                }
                mounts.keySet().retainAll(state.mounts().keySet());
                return Behaviors.same();
            });
        });
    }

    @Override
    public ActorSystem<?> system() {
        return system;
    }

    @Override
    public ServerStatus status() {
        return status;
    }

    @Override
    public Optional<String> waitsFor() {
        return Optional.empty();
    }

    @Override
    public Optional<QuorumStatus> slots() {
        return Optional.empty();
    }

    @Override
    public String where() {
        return "rescue mount, server in memory";
    }

    @Override
    public void eachTable(Consumer<SlotTable> then) {}

    @Override
    public SlotsChanged change(SlotChange change, Duration within) {
        throw new QuorumException("a rescue mount changes nothing; mount the volume as usual");
    }

    @Override
    public void stop() {
        Termination.finish(system);
    }
}
