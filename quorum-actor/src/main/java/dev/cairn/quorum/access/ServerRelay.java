package dev.cairn.quorum.access;

import dev.cairn.quorum.MessageParts;
import dev.cairn.transaction.ServerProtocol.FromMount;
import dev.cairn.transaction.ServerProtocol.ToMount;
import java.util.HashMap;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.Terminated;
import org.apache.pekko.actor.typed.javadsl.Behaviors;

/// Stands for a server, wherever it is, among the mounts of this process. They live in an actor system of their own, which no
/// split of the cluster ends; what leaves the process needs an address in the cluster, and each mount gets one here.
///
/// One for each server: its end tells the mounts that the server has gone.
public final class ServerRelay {
    private ServerRelay() {}

    public static Behavior<FromMount> create(ActorRef<FromMount> server) {
        return Behaviors.setup(context -> {
            var addresses = new HashMap<ActorRef<ToMount>, ActorRef<ToMount>>();
            return Behaviors.receive(FromMount.class).onMessage(FromMount.class, message -> {
                var replyTo = addresses.computeIfAbsent(message.replyTo(), mount -> {
                    context.watch(mount);
                    var parts = new MessageParts();
                    return context.spawnAnonymous(Behaviors.<ToMount>receiveMessage(answer -> {
                        parts.join(answer.message()).ifPresent(whole -> mount.tell(new ToMount(whole)));
                        return Behaviors.same();
                    }));
                });
                server.tell(new FromMount(message.request(), replyTo));
                return Behaviors.same();
            }).onSignal(Terminated.class, ended -> {
                context.stop(addresses.remove(ended.getRef()));
                return Behaviors.same();
            }).build();
        });
    }
}
