package dev.cairn.quorum.access;

import com.google.protobuf.InvalidProtocolBufferException;
import dev.cairn.block.CallingThread;
import dev.cairn.link.Link;
import dev.cairn.link.LinkBudget;
import dev.cairn.link.LinkRequest;
import dev.cairn.link.LinkService;
import dev.cairn.proto.ProcessEnded;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerRequest;
import dev.cairn.quorum.server.core.ServerCore;
import dev.cairn.transaction.ServerProtocol;
import dev.cairn.transaction.ServerProtocol.FromMount;
import dev.cairn.transaction.ServerProtocol.ToMount;
import java.security.SecureRandom;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.receptionist.Receptionist;

/// Lets mounts of other nodes talk to the volume's server through this slot, wherever the server is. Their side is a
/// [RemoteServer].
///
/// It also tells the server, and each that follows, which nodes' processes have ended.
public final class ServerService implements LinkService {
    /// Of the service on a link.
    public static final int NUMBER = 2;

    private sealed interface Command {}
    private record Arrived(Link link, ServerRequest request) implements Command {}
    private record Ended(Link link) implements Command {}
    private record ProcessesEnded(List<ProcessEnded.Node> nodes) implements Command {}
    private record Listed(Receptionist.Listing listing) implements Command {}

    private final long fsid;
    private final Neighbours neighbours;
    /// After a change of servers all mounts want the manifest at once. One that does not get it asks again.
    private final LinkBudget budget = LinkBudget.ofDirectMemory();
    private final ActorRef<Command> router;

    /// @param system where the server is listed
    public ServerService(ActorSystem<?> system, long fsid, Neighbours neighbours) {
        this.fsid = fsid;
        this.neighbours = neighbours;
        router = system.systemActorOf(Behaviors.<Command>setup(context -> new Router(context).behavior()), "links-" + UUID.randomUUID(),
                RemoteServer.CALLING_THREAD);
        neighbours.onEnd(who -> router.tell(new ProcessesEnded(List.of(Neighbours.node(who)))));
    }

    @Override
    public void serve(LinkRequest request) throws InvalidProtocolBufferException {
        forward(request.link(), request.message(ServerRequest.parser()));
    }

    void forward(Link link, ServerRequest request) {
        CallingThread.tell(router, new Arrived(link, request));
    }

    private final class Router {
        private final ActorContext<Command> context;
        private final Map<Link, ActorRef<ToMount>> callers = new HashMap<>();
        private ActorRef<FromMount> server;

        Router(ActorContext<Command> context) {
            this.context = context;
            context.getSystem().receptionist().tell(Receptionist.subscribe(ServerProtocol.serviceKey(fsid),
                    context.messageAdapter(Receptionist.Listing.class, Listed::new)));
        }

        Behavior<Command> behavior() {
            return Behaviors.receiveMessage(command -> {
                switch (command) {
                    case Arrived arrived -> arrived(arrived.link, arrived.request);
                    case Ended ended -> ended(ended.link);
                    case ProcessesEnded(var nodes) -> tell(nodes);
                    case Listed listed -> listed(listed.listing);
                }
                return Behaviors.same();
            });
        }

        private void arrived(Link link, ServerRequest request) {
            var replies = callers.get(link);
            if (replies == null) {
                replies = context.spawnAnonymous(Behaviors.receiveMessage(answer -> {
                    link.offer(NUMBER, answer.message(), budget);
                    return Behaviors.same();
                }), RemoteServer.CALLING_THREAD);
                callers.put(link, replies);
                link.ended().thenRun(() -> context.getSelf().tell(new Ended(link)));
                if (server != null) link.tell(NUMBER, THERE_IS_ONE);
            }
            if (request.getRid() != 0 && server != null) server.tell(new FromMount(request, replies));
        }

        private void ended(Link link) {
            context.stop(callers.remove(link));
        }

        private void tell(List<ProcessEnded.Node> ended) {
            if (server != null && !ended.isEmpty()) server.tell(new FromMount(ServerRequest.newBuilder().setProtocol(ServerCore.PROTOCOL)
                    .setFsid(fsid).setRid(new SecureRandom().nextLong()).setProcessEnded(ProcessEnded.newBuilder().addAllNodes(ended)).build(),
                    context.getSystem().ignoreRef()));
        }

        private void listed(Receptionist.Listing listing) {
            var found = listing.getServiceInstances(ServerProtocol.serviceKey(fsid)).stream().findFirst().orElse(null);
            if (found == null || found.equals(server)) return;
            server = found;
            // It may never have heard: who ended may have been its predecessor's node.
            tell(neighbours.ended());
            callers.keySet().forEach(link -> link.tell(NUMBER, THERE_IS_ONE));
        }
    }

    /// For no mount in particular: whoever gets it says again what has not been answered.
    static final ServerMessage THERE_IS_ONE = ServerMessage.getDefaultInstance();
}
