package dev.cairn.quorum.access;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import dev.cairn.proto.ActivitySurvey;
import dev.cairn.proto.ClientKeys;
import dev.cairn.proto.ClientsReport;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.DevicesHeard;
import dev.cairn.proto.FenceMount;
import dev.cairn.proto.FindMount;
import dev.cairn.proto.FormatRaised;
import dev.cairn.proto.GatesWanted;
import dev.cairn.proto.GetActivity;
import dev.cairn.proto.GetMounts;
import dev.cairn.proto.GetTotals;
import dev.cairn.proto.GiveUpNodes;
import dev.cairn.proto.ManageClients;
import dev.cairn.proto.ManageCopies;
import dev.cairn.proto.MendTotals;
import dev.cairn.proto.MountFound;
import dev.cairn.proto.MountsSeen;
import dev.cairn.proto.RaiseFormat;
import dev.cairn.proto.ReadState;
import dev.cairn.proto.Refused;
import dev.cairn.proto.Resize;
import dev.cairn.proto.Resized;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.ServerSnapshot;
import dev.cairn.proto.SlotsHeard;
import dev.cairn.proto.TotalCounts;
import dev.cairn.quorum.QuorumException;
import dev.cairn.quorum.journal.Ropes;
import dev.cairn.quorum.server.core.ServerCore;
import dev.cairn.transaction.ServerProtocol;
import dev.cairn.transaction.Total;
import dev.cairn.util.Poll;
import dev.cairn.util.Threads;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletionStage;
import java.util.function.LongConsumer;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.javadsl.AskPattern;
import org.apache.pekko.actor.typed.receptionist.Receptionist;

/// What nodes and operators ask the server, who are no mounts. A question takes the way that mounts have, so it can be asked on any
/// node, wherever the server is. A name of its own brings the answer back to each question; asked twice it changes nothing more.
///
/// Those that wait for the answer throw a [QuorumException] with the server's words when it refuses, or when no server answers.
public final class ServerQuestion {
    private static final Duration STATE_WITHIN = Duration.ofSeconds(30), LISTED_WITHIN = Duration.ofSeconds(1);
    private static final SecureRandom RANDOM = new SecureRandom();
    /// For so long a machine that has just been switched off may still count as heard: a lease, and the slots' delay in noticing.
    private static final Duration SILENT_WITHIN = Duration.ofSeconds(12), FENCE_AGAIN = Duration.ofMillis(500);
    private static final Duration PROBE_WITHIN = Duration.ofSeconds(2), PROBE_AGAIN = Duration.ofMillis(200);

    private final ActorSystem<?> system;
    private final long fsid;

    /// @param system see [ServerAccess#system]
    public ServerQuestion(ActorSystem<?> system, long fsid) {
        this.system = system;
        this.fsid = fsid;
    }

    /// Fails when there is no server at the moment, or no answer in time.
    private CompletionStage<ServerReply> ask(ServerRequest.Builder body, Duration within) {
        var request = request(body);
        return server(within).thenCompose(server -> AskPattern.<ServerProtocol.FromMount, ServerProtocol.ToMount>ask(server,
                replyTo -> new ServerProtocol.FromMount(request, replyTo), within, system.scheduler()))
                .thenApply(answer -> answer.message().getReply());
    }

    private ServerRequest request(ServerRequest.Builder body) {
        return body.setProtocol(ServerCore.PROTOCOL).setFsid(fsid).setRid(RANDOM.nextLong()).setRequestNr(1).build();
    }

    private CompletionStage<ActorRef<ServerProtocol.FromMount>> server(Duration within) {
        var key = ServerProtocol.serviceKey(fsid);
        return AskPattern.<Receptionist.Command, Receptionist.Listing>ask(system.receptionist(),
                replyTo -> Receptionist.find(key, replyTo), within, system.scheduler())
                .thenApply(listing -> listing.getServiceInstances(key).stream().findFirst()
                        .orElseThrow(() -> new QuorumException("no server serves the volume at the moment; 'cairn status' says why")));
    }

    /// Tells the server, if there is one. The next report makes up for one that is lost.
    public void tell(SlotsHeard heard) {
        var request = request(ServerRequest.newBuilder().setSlotsHeard(heard));
        server(LISTED_WITHIN).thenAccept(server -> server.tell(new ServerProtocol.FromMount(request, system.ignoreRef())));
    }

    private ServerReply answer(ServerRequest.Builder body, Duration within) {
        return unlessRefused(reply(body, within));
    }

    private static ServerReply unlessRefused(ServerReply reply) {
        if (reply.hasRefused()) throw new QuorumException(reply.getRefused().getWhy());
        return reply;
    }

    private ServerReply reply(ServerRequest.Builder body, Duration within) {
        var reply = ask(body, within).toCompletableFuture();
        if (Threads.await(reply, within.multipliedBy(2)) && !reply.isCompletedExceptionally()) return reply.join();
        var failure = reply.isCompletedExceptionally() ? reply.exceptionNow() : null;
        if (failure instanceof QuorumException why) throw why;
        throw new QuorumException("the server has not answered, so the outcome is unknown; repeating the command is safe", failure);
    }

    /// Whether the server knows the mount and has not given it up.
    CompletionStage<MountFound> find(FindMount mount, Duration within) {
        return ask(ServerRequest.newBuilder().setFindMount(mount), within).thenApply(ServerReply::getMountFound);
    }

    /// All mounts of the volume and its agents, as the server knows them. Fails when none answers in time.
    public CompletionStage<MountsSeen> mounts(Duration within) {
        return ask(ServerRequest.newBuilder().setGetMounts(GetMounts.getDefaultInstance()), within)
                .thenApply(ServerReply::getMountsSeen);
    }

    /// Returns when a server answers, or the time is over. A listing proves nothing: a dead server stays listed for some seconds.
    public void awaitServer(Duration within) {
        new Poll(within, PROBE_AGAIN).until(() -> mounts(PROBE_WITHIN).handle((_, failure) -> failure == null).toCompletableFuture().join());
    }

    /// What the mounts have answered to a survey so far.
    public ActivitySurvey activity(GetActivity question, Duration within) {
        var reply = reply(ServerRequest.newBuilder().setGetActivity(question), within);
        if (reply.getRefused().getKind() == Refused.Kind.UNKNOWN_MOUNT) throw new QuorumException(
                "the volume's server runs a Cairn before 0.9, which cannot ask the mounts; upgrade the machines that have a slot");
        return unlessRefused(reply).getActivitySurvey();
    }

    /// As [#mounts], but it waits.
    public MountsSeen awaitMounts(Duration within) {
        return answer(ServerRequest.newBuilder().setGetMounts(GetMounts.getDefaultInstance()), within).getMountsSeen();
    }

    /// The committed totals in a range that count anything. Fails when no server answers in time.
    public CompletionStage<List<TotalCounts>> totals(Total first, Total last, int most, Duration within) {
        var asked = GetTotals.newBuilder().setFirst(first.message()).setLast(last.message()).setMost(most);
        return ask(ServerRequest.newBuilder().setGetTotals(asked), within)
                .thenApply(reply -> reply.getTotalsRead().getTotalsList());
    }

    /// Gives up the mounts of these nodes, and returns all mounts that are still there.
    public MountsSeen giveUp(List<String> nodeIds, Duration within) {
        return answer(ServerRequest.newBuilder().setGiveUpNodes(GiveUpNodes.newBuilder().addAllNodeIds(nodeIds)), within).getMountsSeen();
    }

    /// All that the server knows, as it is journalled.
    ///
    /// @param received hears how many bytes have come so far, and may throw
    public ServerSnapshot snapshot(LongConsumer received) {
        var whole = ByteString.EMPTY;
        long eventNr = 0;
        while (true) {
            var part = answer(ServerRequest.newBuilder().setReadState(ReadState.newBuilder().setEventNr(eventNr).setOffset(whole.size())), STATE_WITHIN).getStatePart();
            whole = whole.concat(part.getBytes());
            eventNr = part.getEventNr();
            received.accept(whole.size());
            if (part.getMore()) continue;
            try {
                return Ropes.parse(ServerSnapshot.newBuilder(), whole).build();
            } catch (InvalidProtocolBufferException e) {
                throw new QuorumException("the server's state cannot be read: " + e.getMessage(), e);
            }
        }
    }

    /// Lets the volume use more of its devices. The open devices and their labels have followed when the answer comes.
    public Resized resize(Resize sizes, Duration within) {
        return answer(ServerRequest.newBuilder().setResize(sizes), within).getResized();
    }

    /// Reports the devices that this node owns. Fails when no server answers in time.
    public CompletionStage<GatesWanted> report(DevicesHeard heard, Duration within) {
        return ask(ServerRequest.newBuilder().setDevicesHeard(heard), within).thenApply(reply -> unlessRefused(reply).getGatesWanted());
    }

    /// Adds or removes devices, or sets the policy of copies, and returns how things stand then.
    public CopiesReport manage(ManageCopies order, Duration within) {
        return answer(ServerRequest.newBuilder().setManageCopies(order), within).getCopiesReport();
    }

    /// The devices, and how well the volume is protected. Fails when no server answers in time.
    public CompletionStage<CopiesReport> copies(ManageCopies question, Duration within) {
        return ask(ServerRequest.newBuilder().setManageCopies(question), within)
                .thenApply(reply -> unlessRefused(reply).getCopiesReport());
    }

    /// The table of client keys, for a question that names a known version. An older server has no keys. Fails when none answers in time.
    public CompletionStage<ClientKeys> clientKeys(ManageClients question, Duration within) {
        return ask(ServerRequest.newBuilder().setManageClients(question), within).thenApply(reply -> reply.getClientsReport().getTable());
    }

    /// Adds or revokes a client key, and returns the keys that there are then.
    public ClientsReport manage(ManageClients order, Duration within) {
        var reply = reply(ServerRequest.newBuilder().setManageClients(order), within);
        if (reply.getRefused().getKind() == Refused.Kind.UNKNOWN_MOUNT) throw new QuorumException(
                "the volume's server runs a Cairn before 0.8, which admits no client keys; upgrade all machines, then repeat this command");
        return unlessRefused(reply).getClientsReport();
    }

    /// Raises the volume's format. The labels have followed when the answer comes.
    public FormatRaised raiseFormat(int format, Duration within) {
        return answer(ServerRequest.newBuilder().setRaiseFormat(RaiseFormat.newBuilder().setFormat(format)), within).getFormatRaised();
    }

    /// Adds what was found missing from totals that were counted again, in the volume as of an event.
    public void mendTotals(long eventNr, List<TotalCounts> missing, Duration within) {
        answer(ServerRequest.newBuilder().setMendTotals(MendTotals.newBuilder().setEventNr(eventNr).addAllMissing(missing)), within);
    }

    /// Passes on an operator's confirmation that a machine is off. It waits until the server has stopped hearing the machine.
    public void fence(FenceMount machine, Duration within) {
        var request = ServerRequest.newBuilder().setFenceMount(machine);
        unlessRefused(new Poll(SILENT_WITHIN, FENCE_AGAIN)
                .until(() -> reply(request, within), reply -> reply.getRefused().getKind() != Refused.Kind.IN_USE));
    }
}
