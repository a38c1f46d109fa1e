package dev.cairn.quorum.access;

import com.google.protobuf.InvalidProtocolBufferException;
import dev.cairn.block.CallingThread;
import dev.cairn.link.Keyring;
import dev.cairn.link.Link;
import dev.cairn.link.LinkClient;
import dev.cairn.link.LinkRequest;
import dev.cairn.link.LinkService;
import dev.cairn.link.LinkSettings;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerRequest;
import dev.cairn.transaction.ServerProtocol;
import dev.cairn.transaction.ServerProtocol.FromMount;
import dev.cairn.transaction.ServerProtocol.ToMount;
import dev.cairn.util.Threads;
import java.net.InetSocketAddress;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.DispatcherSelector;
import org.apache.pekko.actor.typed.Props;
import org.apache.pekko.actor.typed.Terminated;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.receptionist.Receptionist;

/// The volume's server as mounts see it on a node that does not host it: reached over a link to a slot, which has a
/// [ServerService]. It is listed at the receptionist like one of this node's own, anew whenever there may be another server.
///
/// Its actors run on the sender's thread, so a request wakes only the link's thread, and an answer wakes none.
public final class RemoteServer implements LinkService {
    private sealed interface Command {}
    private record Connected(Link link) implements Command {}
    private record Lost(Link link) implements Command {}
    private record Heard(ServerMessage message) implements Command {}
    private record Asked(FromMount asked) implements Command {}
    private record Stop() implements Command {}

    static final Props CALLING_THREAD = DispatcherSelector.fromConfig("cairn.calling-thread-dispatcher");

    private final long fsid;
    private final boolean served;
    private final ActorRef<Command> actor;

    /// To be given to the link's settings as service [ServerService#NUMBER]; then [#connect].
    ///
    /// @param served this node has no devices, which the server is told with each mount
    public RemoteServer(ActorSystem<?> system, long fsid, boolean served) {
        this.fsid = fsid;
        this.served = served;
        actor = system.systemActorOf(Behaviors.<Command>setup(context -> new Relay(context).behavior()), "server-" + UUID.randomUUID(), CALLING_THREAD);
    }

    /// Lists the server of another slot, over a link of its own. Pekko's remoting would wake ten threads in each direction.
    ///
    /// @return ends the listing and the link, without blocking
    public static Runnable list(ActorSystem<?> system, long fsid, Keyring keyring, InetSocketAddress slot) {
        var server = new RemoteServer(system, fsid, false);
        var client = LinkClient.start(new LinkSettings(fsid, keyring, Map.of(ServerService.NUMBER, server)), List.of(slot));
        server.connect(client);
        return () -> {
            server.actor.tell(new Stop());
            Threads.start("cairn-link-close", client::close);
        };
    }

    public void connect(LinkClient client) {
        client.eachLink(link -> {
            actor.tell(new Connected(link));
            link.ended().thenRun(() -> actor.tell(new Lost(link)));
        });
    }

    @Override
    public void serve(LinkRequest request) throws InvalidProtocolBufferException {
        CallingThread.tell(actor, new Heard(request.message(ServerMessage.parser())));
    }

    private final class Relay {
        private final ActorContext<Command> context;
        private final Map<Long, ActorRef<ToMount>> mounts = new HashMap<>();     // by rid
        private Link link;
        private ActorRef<FromMount> listed;
        private final ReaderDialect dialect = new ReaderDialect();

        Relay(ActorContext<Command> context) {
            this.context = context;
        }

        Behavior<Command> behavior() {
            return Behaviors.receive(Command.class).onMessage(Command.class, command -> {
                switch (command) {
                    case Stop _ -> {
                        return Behaviors.stopped();
                    }
                    case Connected connected -> {
                        link = connected.link;
                        // From nobody in particular: the slot tells this node of servers from now on.
                        link.tell(ServerService.NUMBER, ServerRequest.getDefaultInstance());
                    }
                    case Lost lost -> {
                        if (link == lost.link) link = null;
                    }
                    case Asked(var asked) -> {
                        long rid = asked.request().getRid();
                        // The ignoring actor never ends, so its entry would stay.
                        boolean wantsAnswer = !asked.replyTo().equals(context.getSystem().ignoreRef());
                        if (wantsAnswer && mounts.put(rid, asked.replyTo()) == null) context.watch(asked.replyTo());
                        var request = introduced(asked.request());
                        if (link != null) link.tell(ServerService.NUMBER, link.clientKeyId() == 0 ? request : dialect.toServer(request, link.clientKeyId()));
                    }
                    case Heard(var message) -> {
                        if (message.equals(ServerService.THERE_IS_ONE)) list();
                        else {
                            var own = dialect.fromServer(message);
                            var mount = mounts.get(own.getRid());
                            if (mount != null) mount.tell(new ToMount(own));
                        }
                    }
                }
                return Behaviors.same();
            }).onSignal(Terminated.class, gone -> {
                mounts.values().removeIf(gone.getRef()::equals);
                dialect.retain(mounts.keySet());
                return Behaviors.same();
            }).build();
        }

        private ServerRequest introduced(ServerRequest request) {
            if (!served || !request.hasRegisterMount()) return request;
            return request.toBuilder().setRegisterMount(request.getRegisterMount().toBuilder().setServed(true)).build();
        }

        // Mounts repeat what has not been answered to each server that appears.
        private void list() {
            var receptionist = context.getSystem().receptionist();
            if (listed != null) context.stop(listed);
            listed = context.spawnAnonymous(Behaviors.receiveMessage(asked -> {
                context.getSelf().tell(new Asked(asked));
                return Behaviors.same();
            }), CALLING_THREAD);
            receptionist.tell(Receptionist.register(ServerProtocol.serviceKey(fsid), listed));
        }
    }
}
