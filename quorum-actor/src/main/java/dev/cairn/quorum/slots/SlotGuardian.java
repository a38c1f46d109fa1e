package dev.cairn.quorum.slots;

import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotTable;
import dev.cairn.proto.GetSpaceReport;
import dev.cairn.proto.ServerRequest;
import dev.cairn.quorum.QuorumStatus;
import dev.cairn.quorum.SlotReach;
import dev.cairn.quorum.journal.Journal;
import dev.cairn.quorum.server.core.ServerCore;
import dev.cairn.quorum.server.persistence.RecordedState;
import dev.cairn.transaction.ServerProtocol;
import dev.cairn.transaction.ServerProtocol.FromMount;
import dev.cairn.transaction.ServerProtocol.ToMount;
import java.security.SecureRandom;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import java.util.stream.StreamSupport;
import org.apache.pekko.actor.Address;
import org.apache.pekko.actor.ExtendedActorSystem;
import org.apache.pekko.actor.NoSerializationVerificationNeeded;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.PostStop;
import org.apache.pekko.actor.typed.eventstream.EventStream;
import org.apache.pekko.actor.typed.javadsl.AbstractBehavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Adapter;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.Receive;
import org.apache.pekko.actor.typed.receptionist.Receptionist;
import org.apache.pekko.cluster.InternalClusterAction;
import org.apache.pekko.cluster.Member;
import org.apache.pekko.cluster.MemberStatus;
import org.apache.pekko.cluster.UniqueAddress;
import org.apache.pekko.cluster.ddata.Replicator$Internal$DeltaPropagationTick$;
import org.apache.pekko.cluster.ddata.Replicator$Internal$GossipTick$;
import org.apache.pekko.cluster.sharding.ShardRegion.ClusterShardingStats;
import org.apache.pekko.cluster.sharding.ShardRegion.CurrentShardRegionState;
import org.apache.pekko.cluster.sharding.typed.GetClusterShardingStats;
import org.apache.pekko.cluster.sharding.typed.GetShardRegionState;
import org.apache.pekko.cluster.sharding.typed.javadsl.ClusterSharding;
import org.apache.pekko.cluster.typed.Cluster;
import org.apache.pekko.cluster.typed.Down;
import org.apache.pekko.cluster.typed.Join;
import org.apache.pekko.remote.RemoteActorRefProvider;
import org.apache.pekko.remote.artery.ThisActorSystemQuarantinedEvent;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import scala.Option;

/// The first actor of a slot's actor system: joins the cluster of the volume's slots ([Joining]), says who is dead, and knows
/// who is there and where the server is.
///
/// Dead is who is silent to the cluster *and* to the journal's leader, which has a majority behind it and hears every slot
/// several times a second; or whose process has ended, as its kernel says. Such a slot is downed at once, by the leader alone, and so is
/// a node whose slot has been removed. A side without the leader gives up its cluster ([Joining]).
///
/// Slots come and go: the journal says who they are at present, and who of them votes. A new one joins when it does.
final class SlotGuardian extends AbstractBehavior<SlotGuardian.Command> {
    private static final Logger LOG = LoggerFactory.getLogger(SlotGuardian.class);
    private static final int GOSSIP_TICKS = 10;
    /// The receptionist's replicator, which tells the other members where the server is.
    private static final String LISTINGS = "/system/clusterReceptionist/replicator";

    sealed interface Command extends NoSerializationVerificationNeeded {}

    private enum Timer implements Command { TICK }

    private record Listed(Set<ActorRef<FromMount>> servers, Set<ActorRef<FromMount>> alsoUnreachable) implements Command {}

    private record Placed(boolean found) implements Command {}

    private record Heard(long term) implements Command {}

    private record Asked(boolean answered) implements Command {}

    record ProcessEnded(int slot) implements Command {}

    private record ShutOut(Address by) implements Command {}

    private final QuorumNode.Settings settings;
    private final CompletableFuture<Journal> journal;
    private final ServerRoute route;
    private final Supplier<SlotReach> reach;
    private final Consumer<QuorumStatus> listener;
    private final Consumer<Boolean> backing;
    private final Cluster cluster;
    private final Joining joining;
    private Listed listing = new Listed(Set.of(), Set.of());
    private Optional<ActorRef<FromMount>> server = Optional.empty();
    private long term;
    /// Where this slot looks for a cluster.
    private Optional<Address> contact = Optional.empty();
    private boolean asking;
    private Object lastMembers;
    private int gossipTicks;
    /// Members of the cluster whose processes have ended. Their slots may soon have others.
    private final Set<UniqueAddress> ended = new HashSet<>();

    /// @param journal  may still be on its way: joining needs none at first, and its steps wait for timers
    /// @param listener hears what there is to see, often; must not block
    /// @param backing  hears the answer of [Joining#hasBacking] at each tick
    static Behavior<Command> create(QuorumNode.Settings settings, CompletableFuture<Journal> journal, ServerRoute route,
            Supplier<SlotReach> reach, Consumer<QuorumStatus> listener, Consumer<Boolean> backing) {
        return Behaviors.setup(context -> Behaviors.withTimers(timers -> {
            timers.startTimerWithFixedDelay(Timer.TICK, Joining.TICK);
            return new SlotGuardian(context, settings, journal, route, reach, listener, backing);
        }));
    }

    private SlotGuardian(ActorContext<Command> context, QuorumNode.Settings settings, CompletableFuture<Journal> journal,
            ServerRoute route, Supplier<SlotReach> reach, Consumer<QuorumStatus> listener, Consumer<Boolean> backing) {
        super(context);
        this.backing = backing;
        this.settings = settings;
        this.journal = journal;
        this.route = route;
        this.reach = reach;
        this.listener = listener;
        cluster = Cluster.get(context.getSystem());
        joining = new Joining(settings.self(), System.nanoTime());
        var key = ServerProtocol.serviceKey(settings.fsid());
        context.getSystem().receptionist().tell(Receptionist.subscribe(key,
                context.messageAdapter(Receptionist.Listing.class,
                        listing -> new Listed(listing.getServiceInstances(key), listing.getAllServiceInstances(key)))));
        context.getSystem().eventStream().tell(new EventStream.Subscribe<>(ThisActorSystemQuarantinedEvent.class,
                context.messageAdapter(ThisActorSystemQuarantinedEvent.class, event -> new ShutOut(event.remoteAddress().address()))));
        tick();
    }

    private SlotTable slots() {
        return opened() ? journal.join().slots() : settings.slots();
    }

    private List<QuorumSlot> voters() {
        return opened() ? journal.join().voters() : List.of();
    }

    private boolean opened() {
        return journal.isDone() && !journal.isCompletedExceptionally();
    }

    private Optional<QuorumSlot> at(Address address) {
        return slots().all().stream().filter(slot -> address(slot).equals(address)).findFirst();
    }

    private Address address(QuorumSlot slot) {
        return new Address("pekko", getContext().getSystem().name(), slot.uriHost(), slot.port());
    }

    @Override
    public Receive<Command> createReceive() {
        return newReceiveBuilder()
                .onMessageEquals(Timer.TICK, this::tick)
                .onMessage(Asked.class, this::asked)
                .onMessage(Listed.class, this::listed)
                .onMessage(ProcessEnded.class, this::processEnded)
                .onMessage(ShutOut.class, this::shutOut)
                .onMessage(Placed.class, placed -> {
                    if (placed.found) joining.serverPlaced();
                    return this;
                })
                .onMessage(Heard.class, heard -> {
                    term = Math.max(term, heard.term);
                    return this;
                })
                .onSignal(PostStop.class, _ -> {
                    route.follow(Optional.empty(), relay());
                    return this;
                })
                .build();
    }

    private Behavior<Command> tick() {
        var reachable = reachable();
        var voters = voters();
        var leader = leadership().leader();
        boolean leads = leader.equals(OptionalInt.of(settings.self())), votes = voters.contains(settings.slot());
        var view = new Joining.View(reachable.isEmpty() ? Set.of() : joined(), voters.size() / 2 + 1, votes ? leader : OptionalInt.empty(),
                route.servingSlot(), opened() ? journal.join().retaken() : 0);
        if (reachable.isEmpty() && votes) look(view, voters);
        if (!reachable.isEmpty()) lookForServer();
        if (!reachable.isEmpty()) gossipWhileUnsettled();
        backing.accept(joining.hasBacking(view));
        var action = joining.tick(view, System.nanoTime());
        switch (action) {
            case WAIT -> {}
            case FOUND -> cluster.manager().tell(Join.create(cluster.selfMember().address()));
            case GIVE_UP, GIVE_UP_APART, GIVE_UP_UNPLACED, GIVE_UP_DEPOSED -> {
                LOG.warn("slot {} {} for some time; it looks for a cluster anew", settings.self(), action.reason);
                getContext().getSystem().terminate();
                return Behaviors.stopped();
            }
        }
        // Another leader may have seen to it.
        ended.retainAll(members().map(Member::uniqueAddress).toList());
        if (leads) {
            ended.forEach(this::remove);
            ended.clear();
        }
        if (lost().isEmpty()) joining.confirmed(Set.of());
        else if (!asking) {
            asking = true;
            getContext().pipeToSelf(journal.join().confirm(RecordedState.persistenceId(settings.fsid())),
                    (_, failure) -> new Asked(failure == null));
        }
        return publish();
    }

    /// Pekko has one interval for gossip, which would be either slow in a failover or most of what an idle node costs.
    private void gossipWhileUnsettled() {
        var state = cluster.state();
        boolean settled = server.isPresent() && state.members().equals(lastMembers) && state.unreachable().isEmpty()
                && members().allMatch(member -> member.status().equals(MemberStatus.up()) && state.seenBy().contains(member.address()));
        lastMembers = state.members();
        // The others have yet to hear that all have seen the last change.
        gossipTicks = settled ? Math.max(0, gossipTicks - 1) : GOSSIP_TICKS;
        if (gossipTicks > 0) {
            var core = org.apache.pekko.cluster.Cluster.get(getContext().getSystem()).clusterCore();
            core.tell(InternalClusterAction.LeaderActionsTick$.MODULE$, null);
            core.tell(InternalClusterAction.GossipTick$.MODULE$, null);
            var listings = Adapter.toClassic(getContext().getSystem()).actorSelection(LISTINGS);
            listings.tell(Replicator$Internal$DeltaPropagationTick$.MODULE$, null);
            listings.tell(Replicator$Internal$GossipTick$.MODULE$, null);
        }
    }

    /// A server registers only when it serves. Until then sharding is asked, also about this slot alone, which needs no other's answer.
    private void lookForServer() {
        if (livingServers().findAny().isPresent()) {
            joining.serverPlaced();
            return;
        }
        if (cluster.selfMember().status().equals(MemberStatus.up())) ClusterMember.startServer(getContext().getSystem());
        var sharding = ClusterSharding.get(getContext().getSystem()).shardState();
        sharding.tell(new GetShardRegionState(ClusterMember.SERVER_TYPE,
                getContext().messageAdapter(CurrentShardRegionState.class, here -> new Placed(!here.getShards().isEmpty()))));
        sharding.tell(new GetClusterShardingStats(ClusterMember.SERVER_TYPE, Joining.SILENT, getContext().messageAdapter(ClusterShardingStats.class,
                all -> new Placed(all.getRegions().values().stream().anyMatch(region -> !region.getStats().isEmpty())))));
    }

    // It was away for so long that the others have gone on without it. They never talk to this incarnation again.
    private Behavior<Command> shutOut(ShutOut shutOut) {
        LOG.warn("{} has declared slot {} dead", shutOut.by.hostPort(), settings.self());
        getContext().getSystem().terminate();
        return this;
    }

    private Stream<Member> members() {
        return StreamSupport.stream(cluster.state().getMembers().spliterator(), false);
    }

    private Behavior<Command> processEnded(ProcessEnded process) {
        var slot = slots().slot(process.slot).map(this::address);
        members().filter(member -> slot.equals(Optional.of(member.address()))).forEach(member -> ended.add(member.uniqueAddress()));
        if (opened()) journal.join().processEnded(process.slot);
        return tick();
    }

    // The cluster removes only members that cannot be reached, and finds that out for itself after a second or two.
    private void remove(UniqueAddress member) {
        LOG.warn("the process of {} has ended", member.address());
        var remote = (RemoteActorRefProvider) ((ExtendedActorSystem) Adapter.toClassic(getContext().getSystem())).provider();
        remote.quarantine(member.address(), Option.apply(member.longUid()), "its process has ended");
        cluster.manager().tell(new Down(member.address()));
    }

    /// Pekko repeats the request until this slot is let in. With a list of seed nodes it would join whichever cluster answers first, and
    /// each attempt would have all members compare their whole configuration, faster than a starved one can.
    private void look(Joining.View view, List<QuorumSlot> voters) {
        var others = voters.stream().map(QuorumSlot::nr).filter(nr -> nr != settings.self()).toList();
        if (others.isEmpty()) return;
        var answering = others.stream().filter(reach.get().answering()::contains).toList();
        var next = slots().slot(joining.contact(view, answering.isEmpty() ? others : answering)).map(this::address);
        if (!next.equals(contact)) next.map(Join::create).ifPresent(cluster.manager()::tell);
        contact = next;
    }

    /// Members that are silent to the cluster and to the journal's leader, which is this slot, or have no slot any more. A leader that is
    /// removed leaves in order instead, so that it hands the server over.
    private Set<Address> lost() {
        var journal = leadership();
        if (!journal.leader().equals(OptionalInt.of(settings.self()))) return Set.of();
        var unreachable = cluster.state().getUnreachable();
        return members().filter(member -> at(member.address())
                        .map(slot -> Joining.isLost(unreachable.contains(member), journal.silent().get(slot.nr()))).orElse(!member.address().equals(cluster.selfMember().address())))
                .map(Member::address).collect(Collectors.toSet());
    }

    private Behavior<Command> asked(Asked asked) {
        asking = false;
        for (var member : joining.confirmed(asked.answered ? lost() : Set.<Address>of())) {
            if (living().noneMatch(member::equals)) continue;
            LOG.warn(at(member).map(slot -> "slot " + slot.nr() + " is silent and counts as dead")
                    .orElseGet(() -> "the node at %s has no slot any more".formatted(member.hostPort())));
            cluster.manager().tell(new Down(member));
        }
        return this;
    }

    private Journal.Leadership leadership() {
        return opened() ? journal.join().leadership() : Journal.Leadership.UNKNOWN;
    }

    /// Members of the cluster that answer; none while this slot is in no cluster.
    private Set<Address> reachable() {
        var seen = cluster.state();
        var reachable = new HashSet<Address>();
        seen.getMembers().forEach(member -> reachable.add(member.address()));
        seen.getUnreachable().forEach(member -> reachable.remove(member.address()));
        return reachable.contains(cluster.selfMember().address()) && !cluster.isTerminated() ? reachable : Set.of();
    }

    /// See [Joining.View]. This slot's own failure detector decides, because a cut between two others makes both unreachable.
    private Set<Integer> joined() {
        var detector = org.apache.pekko.cluster.Cluster.get(getContext().getSystem()).failureDetector();
        var seenBy = cluster.state().getSeenBy();
        var reachable = reachable();
        var joined = new HashSet<>(numbers(living().filter(seenBy::contains)
                .filter(member -> detector.isMonitoring(member) ? detector.isAvailable(member) : reachable.contains(member))));
        joined.add(settings.self());
        return joined;
    }

    private Behavior<Command> publish() {
        var reachable = numbers(reachable().stream());
        var members = reachable.isEmpty() ? reachable : numbers(members().map(Member::address));
        var found = reach.get();
        followServer(found);
        var voters = voters();
        var behind = opened() ? journal.join().behind() : Map.<Integer, Long>of();
        listener.accept(new QuorumStatus(slots().all().stream().map(slot -> new QuorumStatus.Slot(slot, slot.nr() == settings.self() || found.isUp(slot.nr(), members, reachable),
                voters.isEmpty() || voters.contains(slot), behind.getOrDefault(slot.nr(), 0L))).toList(), leadership().leader(),
                server.map(this::slotOf).orElse(OptionalInt.empty()), term, opened() ? journal.join().slotTroubles() : List.of(), found));
        return this;
    }

    private Set<Integer> numbers(Stream<Address> addresses) {
        return addresses.flatMap(address -> at(address).stream()).map(QuorumSlot::nr).collect(Collectors.toSet());
    }

    private Behavior<Command> listed(Listed listed) {
        listing = listed;
        gossipTicks = GOSSIP_TICKS;
        return publish();
    }

    /// The cluster calls a server unreachable as soon as any one member misses it, so a server also counts while its slot runs.
    private void followServer(SlotReach found) {
        var next = Stream.concat(listing.servers.stream(),
                livingServers().filter(one -> slotOf(one).stream().anyMatch(found.running()::contains))).findFirst();
        // Any answer says the term; of a server that is here, its status does.
        if (!next.equals(server)) next.filter(one -> !one.path().address().hasLocalScope()).ifPresent(one -> one.tell(new FromMount(
                ServerRequest.newBuilder().setProtocol(ServerCore.PROTOCOL).setFsid(settings.fsid()).setRid(new SecureRandom().nextLong())
                        .setGetSpaceReport(GetSpaceReport.getDefaultInstance()).build(),
                getContext().messageAdapter(ToMount.class, answer -> new Heard(answer.message().getTerm())))));
        server = next;
        route.follow(server, relay());
    }

    private Optional<QuorumSlot> relay() {
        return reach.get().relayFor(settings.self()).flatMap(slots()::slot);
    }

    private Stream<ActorRef<FromMount>> livingServers() {
        return listing.alsoUnreachable.stream()
                .filter(one -> one.path().address().hasLocalScope() || living().anyMatch(one.path().address()::equals));
    }

    private Stream<Address> living() {
        return members().filter(member -> !member.status().equals(MemberStatus.down())).map(Member::address);
    }

    private OptionalInt slotOf(ActorRef<FromMount> one) {
        var at = one.path().address();
        if (at.hasLocalScope()) return OptionalInt.of(settings.self());
        return at(at).stream().mapToInt(QuorumSlot::nr).findFirst();
    }
}
