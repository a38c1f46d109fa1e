package dev.cairn.node;

import com.typesafe.config.ConfigFactory;
import dev.cairn.block.Caller;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.Formats;
import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotTable;
import dev.cairn.filesystem.Preallocation;
import dev.cairn.node.scrub.Scrubber;
import dev.cairn.proto.AgentReport;
import dev.cairn.proto.CheckReport;
import dev.cairn.proto.FormatRaised;
import dev.cairn.proto.Introduce;
import dev.cairn.proto.MountsSeen;
import dev.cairn.proto.NodeReport;
import dev.cairn.proto.Resize;
import dev.cairn.proto.Resized;
import dev.cairn.proto.SlotsChanged;
import dev.cairn.proto.SpaceReport;
import dev.cairn.quorum.ArchiveStatus;
import dev.cairn.quorum.Fencing;
import dev.cairn.quorum.FencingCommand;
import dev.cairn.quorum.Neighbours;
import dev.cairn.quorum.NodeFencing;
import dev.cairn.quorum.NodeIdentity;
import dev.cairn.quorum.NodeService;
import dev.cairn.quorum.Presence;
import dev.cairn.quorum.QuorumException;
import dev.cairn.quorum.QuorumNode;
import dev.cairn.quorum.QuorumStatus;
import dev.cairn.quorum.RemoteQuorum;
import dev.cairn.quorum.ServerAccess;
import dev.cairn.quorum.ServerQuestion;
import dev.cairn.quorum.ServerSettings;
import dev.cairn.quorum.ServerStatus;
import dev.cairn.quorum.SlotChange;
import dev.cairn.quorum.SlotDoor;
import dev.cairn.quorum.journal.JournalException;
import dev.cairn.transaction.CommittedItems;
import dev.cairn.transaction.MountStatus;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.FunctionCounter;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;
import java.util.function.ToDoubleFunction;
import java.util.function.ToLongFunction;
import org.apache.pekko.actor.typed.ActorSystem;

/// A volume on this node, put together from its parts: the devices, the way to the server, the door for other nodes where this
/// one has a quorum slot, and at most one mount. Each of them has all it needs from those before it.
final class LocalVolume implements Volume {
    private static final int DEFAULT_PART_OF_HEAP = 4;
    private static final int CHECKS_MAX = 5;
    /// Machines start in any order. Shorter than `cairn mount` waits for a node.
    private static final Duration MET_WITHIN = Duration.ofSeconds(60);
    /// Longer than what a sound volume lets anybody wait for.
    private static final Duration LONG_WAIT = Duration.ofSeconds(10);
    private static final Duration DESCRIBED_WITHIN = Duration.ofSeconds(1);
    private static final Duration ANSWERED_WITHIN = Duration.ofSeconds(20), SLOTS_CHANGED_WITHIN = Duration.ofSeconds(30);
    /// As whom the node itself reads a device; no mount has this rid.
    private static final Caller NODE = new Caller(0, 0);

    private final NodeConfig config;
    private final NodeDevices devices;
    private final NodeIdentity identity;
    private volatile ServerAccess server;    // another one when this node has lost its slot
    private final ServerQuestion question;
    private final Optional<QuorumSlot> slot;    // that this node has started with
    private final Optional<SlotDoor> door;
    private final Presence presence;
    private final MeterRegistry meters;
    private final Consumer<Path> unmounted;
    private volatile boolean mountingCancelled;
    private LocalMount mount;    // null: not mounted; guarded by this

    private LocalVolume(NodeConfig config, NodeDevices devices, NodeIdentity identity, ServerAccess server, Optional<SlotDoor> door,
                        Presence presence, MeterRegistry meters, Consumer<Path> unmounted) {
        this.config = config;
        this.devices = devices;
        this.identity = identity;
        this.server = server;
        question = new ServerQuestion(server.system(), devices.label().fsid());
        slot = config.slot().stream().boxed().findFirst().flatMap(devices.label().slots()::slot);
        this.door = door;
        this.presence = presence;
        this.meters = meters;
        this.unmounted = unmounted;
        gauge("cairn.merge.debt", "Metadata blocks of commit logs that wait for a merge", ServerStatus::mergeDebt);
        gauge("cairn.merge.jobs", "Merge jobs that mounts are working on", ServerStatus::mergeJobs);
        gauge("cairn.server.requests", "Requests that this server has taken in its term", ServerStatus::requests);
        gauge("cairn.server.batches", "Batches of requests that this server has journalled in its term", ServerStatus::batches);
        gauge("cairn.server.mounts", "Mounts that the server knows", ServerStatus::mounts);
        Gauge.builder("cairn.slots.behind", server, node -> node.slots().stream().flatMap(quorum -> quorum.slots().stream())
                        .mapToLong(QuorumStatus.Slot::behind).max().orElse(0))
                .description("Journal entries that the slowest quorum slot lacks").register(meters);
        gauge("cairn.limits.exceeded", "Soft limits that are exceeded", status -> status.exceeded().size());
        gauge("cairn.contents.waits", "Calls that wait for contents from an archive, on all mounts of the volume", status -> status.archive().waits());
        gauge("cairn.contents.waits.longest.seconds", "Age of the oldest call that waits for contents from an archive", status -> status.archive().longestWait().toMillis() / 1e3);
        gauge("cairn.tier.agents", "Agents of tiers that work for the volume", status -> status.archive().agents().size());
        gauge("cairn.tier.agents.trouble", "Tier agents that report a problem", status -> status.archive().agentsInTrouble());
        files("online", ArchiveStatus::onlineBlocks);
        files("offline", ArchiveStatus::offlineBlocks);
        agents("copied", AgentReport::getCopiedBytes);
        agents("released", AgentReport::getReleasedBytes);
        agents("staged", AgentReport::getStagedBytes);
        gauge("cairn.runs", "Live runs of the volume", status -> status.runsByLevel().stream().mapToInt(Integer::intValue).sum());
    }

    private void gauge(String name, String description, ToDoubleFunction<ServerStatus> value) {
        Gauge.builder(name, server, node -> value.applyAsDouble(node.status())).description(description).register(meters);
    }

    private void files(String where, ToLongFunction<ArchiveStatus> blocks) {
        Gauge.builder("cairn.files.blocks", server, node -> blocks.applyAsLong(node.status().archive()))
                .description("Blocks of 4 KiB of all files: online ones are on the data device, offline ones in an archive").tag("where", where).register(meters);
    }

    private void agents(String what, ToLongFunction<AgentReport> bytes) {
        FunctionCounter.builder("cairn.tier.bytes", server, node -> bytes.applyAsLong(node.status().archive().done()))
                .description("Copied to a tier, released on the volume, and brought back, by all agents").tag("what", what).register(meters);
    }

    /// Errors name the device, the port or the file that is in the way.
    static LocalVolume open(NodeConfig config, StateDirectory state, MeterRegistry meters, Consumer<Path> unmounted) throws IOException {
        var opened = new ArrayDeque<AutoCloseable>();
        var mounts = CompletableFuture.supplyAsync(() -> QuorumNode.startMounts(ConfigFactory.empty()), task -> Thread.ofPlatform().daemon().name("cairn-actors").start(task));
        opened.push(() -> mounts.thenAccept(ActorSystem::terminate));
        try {
            var identity = NodeIdentity.take(state.dir());
            opened.push(identity);
            var neighbours = new Neighbours();
            NodeDevices devices;
            ServerAccess server;
            if (config.volume() instanceof NodeConfig.Devices files) {
                var fence = config.fence().map(FencingCommand::new);
                var local = LocalDevices.open(files, fence);
                opened.push(local);
                local.convert(state.journal());
                devices = local;
                if (config.slot().isPresent()) {
                    int slot = config.slot().getAsInt();
                    // It fences for a server of its own, so the node is there by then.
                    var node = new CompletableFuture<QuorumNode>();
                    var fencing = new NodeFencing(local.label().slots().isShared(), () -> node.join().voters(), slot, identity, neighbours, local::fence, fence);
                    node.complete(QuorumNode.start(quorumSettings(slot, state, local, fencing), mounts.join()));
                    node.join().believe(neighbours);
                    server = node.join();
                } else server = guest(local.label(), List.of(), mounts.join());
                opened.push(server::stop);
            } else {
                var served = (NodeConfig.Served) config.volume();
                var label = label(served);
                var remote = guest(label, served.links(), mounts.join());
                opened.push(remote::stop);
                server = remote;
                devices = new ServedDevices(label, remote.client());
            }
            devices.start(server.system(), meters);
            var label = devices.label();
            state.keepSecret(VolumeSecret.of(label));
            var service = new NodeService(() -> new NodeService.Description(devices.label(), server.waitsFor()), neighbours, devices::fence);
            var door = Optional.<SlotDoor>empty();
            if (config.slot().isPresent()) {
                door = Optional.of(SlotDoor.open(label, config.slot().getAsInt(), server, devices.metadata(), devices.data(), service, neighbours, identity));
                opened.push(door.get());
            }
            var volume = new LocalVolume(config, devices, identity, server, door, presence(config, identity, label, service), meters, unmounted);
            volume.followSlots();
            if (server instanceof QuorumNode node) node.removed().thenRun(volume::goOnWithoutSlot);
            return volume;
        } catch (IOException | RuntimeException e) {
            for (var part : opened) close(part, e);
            // A damaged or full journal is nothing unexpected: its message names the file and says what to do.
            if (e instanceof JournalException) throw new IOException(e.getMessage(), e);
            throw e;
        }
    }

    private static Presence presence(NodeConfig config, NodeIdentity identity, DeviceLabel label, NodeService service) throws IOException {
        var self = Introduce.newBuilder().setNodeId(identity.nodeId()).setNodeIncarnation(identity.incarnation())
                .setHost(Files.readString(Path.of("/proc/sys/kernel/hostname")).strip());
        config.slot().ifPresent(slot -> self.setSlot(slot).setSlotSince(label.slots().slot(slot).orElseThrow().since()));
        return new Presence(label.fsid(), VolumeSecret.of(label).key(), self.build(), service);
    }

    private void followSlots() {
        server.eachTable(this::meet);
        meet(devices.label().slots());
    }

    private void meet(SlotTable slots) {
        presence.keep(slots.all().stream().filter(other -> !slot.equals(Optional.of(other))).map(QuorumSlot::link).toList());
    }

    /// What is mounted here reaches the server through the others' slots from now on.
    private void goOnWithoutSlot() {
        var label = devices.label();
        server = RemoteQuorum.start(label.fsid(), VolumeSecret.of(label).key(), List.of(), label.slots(), server.system());
        followSlots();
        // Who is fenced is kept from writing at the slots' nodes, and this is none.
        door.ifPresent(SlotDoor::close);
    }

    private static void close(AutoCloseable part, Exception why) {
        try {
            part.close();
        } catch (Exception second) {
            why.addSuppressed(second);
        }
    }

    /// @param hosts see [RemoteQuorum#start]
    private static RemoteQuorum guest(DeviceLabel label, List<InetSocketAddress> hosts, ActorSystem<?> mounts) throws IOException {
        var slots = label.slots();
        if (hosts.isEmpty() && !slots.isShared())
            throw new IOException(("volume %s has one quorum slot, whose node has the devices for itself. Take that slot (quorum_slot_nr=%d), or mount "
                    + "over the network: cairn mount -o secret=FILE %s:/ DIR").formatted(label.fsidText(), slots.all().getFirst().nr(),
                    slots.all().getFirst().hostAndPort()));
        return RemoteQuorum.start(label.fsid(), VolumeSecret.of(label).key(), hosts, slots, mounts);
    }

    private static DeviceLabel label(NodeConfig.Served served) throws IOException {
        var secret = VolumeSecret.read(served.secret());
        return RemoteQuorum.describe(secret.fsid(), secret.key(), served.links(), MET_WITHIN).label();
    }

    private static QuorumNode.Settings quorumSettings(int slot, StateDirectory state, LocalDevices devices, Fencing fencing) {
        var label = devices.label();
        return new QuorumNode.Settings(label.fsid(), devices.geometry(), devices, label.slots(), devices, slot, state.journal(), ServerSettings.DEFAULT,
                label.journalBorn(), devices::markJournalBorn, fencing, _ -> {}, ConfigFactory.empty());
    }

    // ---- what it says about itself

    @Override
    public String fsid() {
        return devices.label().fsidText();
    }

    @Override
    public OptionalLong term() {
        var mounted = mounted();
        // What the mount has heard is as good: it comes from the server itself.
        long term = Math.max(server.status().term(), mounted == null ? 0 : mounted.status().term());
        return term > 0 ? OptionalLong.of(term) : OptionalLong.empty();
    }

    @Override
    public String server() {
        return server.where();
    }

    @Override
    public List<NodeStatus.Mount> mounts() {
        var mounted = mounted();
        return mounted == null ? List.of()
                : List.of(new NodeStatus.Mount(mounted.dir(), "%016x".formatted(mounted.status().rid()), mounted.status().serving(),
                        mounted.transport().label()));
    }

    // A mount's own word, when there is one: it is what `df` says there. The server counts what the mount has in hand as
    // held, the mount as free.
    @Override
    public Optional<SpaceReport> space() {
        var mounted = mounted();
        if (mounted != null && mounted.status().serving() && mounted.status().space().hasMetadata()) return Optional.of(mounted.status().space());
        var status = server.status();
        return status.phase() == ServerStatus.Phase.SERVING && status.space().hasMetadata() ? Optional.of(status.space()) : Optional.empty();
    }

    @Override
    public void describe(NodeReport.Builder report) {
        server.slots().ifPresent(quorum -> quorum.slots().forEach(slot -> report.addSlotsBuilder().setNr(slot.slot().nr())
                .setAddress(slot.slot().hostAndPort()).setUp(slot.up())
                .setLeadsJournal(quorum.leader().equals(OptionalInt.of(slot.slot().nr()))).setHasServer(quorum.server().equals(OptionalInt.of(slot.slot().nr())))
                .setVotes(slot.votes() && !quorum.isOut(slot.slot().nr())).setBehind(slot.behind())));
        try {
            var seen = question.mounts(DESCRIBED_WITHIN).toCompletableFuture().get(2 * DESCRIBED_WITHIN.toMillis(), TimeUnit.MILLISECONDS);
            report.addAllAgents(seen.getAgentsList());
            report.setFormat(Formats.ofField(seen.getFormat()));
            long longestWait = seen.getMountsList().stream().mapToLong(MountsSeen.Mount::getContentsWaitsMillis).max().orElse(0);
            for (var condition : archive(seen.getAgentsList(), Duration.ofMillis(longestWait))) {
                // The server's own node has said so already.
                if (report.getConditionsList().stream().anyMatch(one -> one.getWhat().equals(condition.what()))) continue;
                if (report.getHealth().equals("ok")) report.setHealth("warning");
                report.addConditions(condition.report());
            }
            for (var mount : seen.getMountsList()) {
                report.addVolumeMounts(mount);
                // The server's own node has said so already.
                if (!mount.getInTheWay().isEmpty() && report.getConditionsList().stream().noneMatch(one -> one.getWhat().equals(mount.getInTheWay())))
                    report.setHealth("failed").addConditions(new Condition(Condition.Name.SERVER_TROUBLE, mount.getInTheWay()).report());
            }
        } catch (ExecutionException | TimeoutException e) {
            // That there is none is a condition of its own.
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    @Override
    public List<Condition> conditions() {
        var conditions = new ArrayList<Condition>();
        server.waitsFor().ifPresentOrElse(why -> conditions.add(new Condition(Condition.Name.SLOTS_MISSING, why)), () ->
                server.slots().flatMap(QuorumStatus::missing).ifPresent(why -> conditions.add(new Condition(Condition.Name.SLOT_DOWN, why))));
        server.slots().ifPresent(quorum -> quorum.troubles().forEach(trouble -> conditions.add(Condition.of(trouble))));
        server.slots().flatMap(QuorumStatus::behind).ifPresent(why -> conditions.add(new Condition(Condition.Name.SLOT_BEHIND, why)));
        if (server instanceof RemoteQuorum)
            slot.ifPresent(lost -> conditions.add(new Condition(Condition.Name.SLOT_REMOVED, "slot %d has been removed from the volume, or replaced".formatted(lost.nr()))));
        var hosted = server.status();
        hosted.problem().ifPresent(problem -> conditions.add(new Condition(Condition.Name.SERVER_TROUBLE, problem)));
        if (hosted.metadataLow()) conditions.add(new Condition(Condition.Name.METADATA_LOW, "the metadata device has only its reserve left"));
        if (!hosted.scheduleTrouble().isEmpty()) conditions.add(new Condition(Condition.Name.SNAPSHOT_MISSED, hosted.scheduleTrouble()));
        if (hosted.dataLow()) conditions.add(new Condition(Condition.Name.DATA_LOW, "the data device is full"
                + (hosted.dataComes() ? "; a tier agent is freeing blocks, and writers wait for them" : "")));
        if (!hosted.exceeded().isEmpty())
            conditions.add(new Condition(Condition.Name.LIMIT_EXCEEDED, hosted.exceeded().getFirst()
                    + (hosted.exceeded().size() == 1 ? "" : ", and %d more".formatted(hosted.exceeded().size() - 1))));
        conditions.addAll(archive(hosted.archive().agents(), hosted.archive().longestWait()));
        var mounted = mounted();
        if (mounted != null) {
            var status = mounted.status();
            if (status.failure() != null) conditions.add(new Condition(Condition.Name.MOUNT_FAILED, mounted.dir() + ": " + status.failure()));
            else if (!status.serving()) conditions.add(new Condition(Condition.Name.SERVER_UNREACHABLE, mounted.dir() + " waits for the server"));
            if (status.commitFailure() != null) conditions.add(new Condition(Condition.Name.COMMIT_FAILED, mounted.dir() + ": " + status.commitFailure()));
            status.waits().stream().filter(wait -> wait.lasts().compareTo(LONG_WAIT) > 0).max(Comparator.comparing(MountStatus.Wait::lasts))
                    .ifPresent(wait -> conditions.add(new Condition(Condition.Name.WAITING, mounted.dir() + ": " + wait.text())));
            if (status.slowDownPercent() > 0)
                conditions.add(new Condition(Condition.Name.MERGE_BEHIND, status.slowDownPercent() + " % of allocating operations are delayed"));
        }
        scrubber().flatMap(Scrubber::trouble).ifPresent(what -> conditions.add(new Condition(Condition.Name.DATA_DAMAGED, what)));
        var damaged = meters.find("cairn.metadata.damaged").counters().stream().mapToDouble(Counter::count).sum();
        if (damaged > 0)
            conditions.add(new Condition(Condition.Name.DEVICE_ERROR, "%.0f metadata blocks could not be trusted since the node started".formatted(damaged)));
        conditions.addAll(devices.conditions());
        return conditions;
    }

    private static List<Condition> archive(List<AgentReport> agents, Duration longestWait) {
        var conditions = new ArrayList<Condition>();
        for (var agent : agents)
            if (!agent.getTrouble().isEmpty())
                conditions.add(new Condition(Condition.Name.TIER_TROUBLE, "tier %s, %s: %s".formatted(agent.getTier(), agent.getNode(), agent.getTrouble())));
        if (agents.isEmpty() && longestWait.compareTo(LONG_WAIT) > 0)
            conditions.add(new Condition(Condition.Name.NO_AGENT, "calls wait for contents from an archive, and no tier's agent is there"));
        return conditions;
    }

    // ---- mounts

    private synchronized LocalMount mounted() {
        return mount;
    }

    @Override
    public void mount(NodeConfig.Mount wanted) throws IOException {
        synchronized (this) {
            if (mount != null) throw new IOException("the volume is mounted at " + mount.dir() + " already");
        }
        var made = LocalMount.start(wanted, config.volume().source(), this, meters, this::ended);
        synchronized (this) {
            mount = made;
        }
        // It may have ended before it was noted down.
        if (made.hasEnded()) ended(made);
    }

    /// @param who for the log and for errors
    VolumeClient client(String who, Preallocation preallocation) throws IOException {
        long cacheBytes = config.cacheBytes() > 0 ? config.cacheBytes() : Runtime.getRuntime().maxMemory() / DEFAULT_PART_OF_HEAP;
        return VolumeClient.start(who, devices, identity, server, cacheBytes, preallocation, meters, () -> mountingCancelled);
    }

    @Override
    public void cancelMounting() {
        mountingCancelled = true;
    }

    Path scrubState() {
        return config.state().resolve("scrub.json");
    }

    @Override
    public Optional<Scrubber> scrubber() {
        return Optional.ofNullable(mounted()).map(mounted -> mounted.scrubber);
    }

    NodeDevices devices() {
        return devices;
    }

    private void ended(LocalMount which) {
        synchronized (this) {
            if (mount != which) return;
            mount = null;
        }
        if (!which.endsByOrder()) unmounted.accept(which.dir());
    }

    @Override
    public Optional<String> unmount(Path dir, boolean lazy) throws IOException {
        var mounted = mounted();
        if (mounted == null || !mounted.dir().equals(dir)) return Optional.empty();    // by itself, meanwhile
        var lost = mounted.unmount(lazy);
        synchronized (this) {
            if (mount == mounted) mount = null;
        }
        return lost;
    }

    @Override
    public void sync() throws IOException {
        var mounted = mounted();
        if (mounted != null) mounted.sync();
    }

    // While it walks, merges go on. Their freed blocks rest in a pool of their own before they are written again, so the
    // state of the beginning stays readable for long; when it does not, the walk begins again with a newer one. When there is
    // none, nobody has written the block again: a write was lost.
    @Override
    public CheckReport check(boolean recount) throws IOException {
        sync();
        long before = -1;
        for (int attempt = 1; ; attempt++) {
            try {
                var state = question.state();
                long version = state.manifest().getVersion();
                boolean newest = version == before;
                before = version;
                var found = CheckedVolume.of(state, devices.metadata().open(NODE), devices.label().fsid(), newest);
                if (recount) mend(found);
                return found;
            } catch (CommittedItems.Unreadable e) {
                if (attempt == CHECKS_MAX) throw new IOException("the volume changes too fast to be checked: " + e.getMessage(), e);
            } catch (QuorumException e) {
                throw new IOException(e.getMessage(), e);
            }
        }
    }

    private void mend(CheckReport found) throws IOException {
        // What cannot be read is not counted: its totals are the last trace of it.
        if (found.getProblemCount() > found.getMissingCount() + found.getTreesCount()) throw new IOException("the volume has other problems; 'cairn check' names them");
        if (found.getTreesCount() > 0) {
            var mounted = mounted();
            if (mounted == null) throw new IOException("recounting directories needs a mount, and this node has none");
            mounted.recount(found.getTreesList());
        }
        if (found.getMissingCount() == 0) return;
        try {
            question.mendTotals(found.getEventNr(), found.getMissingList(), ANSWERED_WITHIN);
        } catch (QuorumException e) {
            throw new IOException(e.getMessage(), e);
        }
    }

    @Override
    public Resized resize(OptionalLong metadataBytes, OptionalLong dataBytes) throws IOException {
        var sizes = Resize.newBuilder();
        metadataBytes.ifPresent(bytes -> sizes.setMetadataBlocks(bytes / DeviceLabel.METADATA_BLOCK_BYTES));
        dataBytes.ifPresent(bytes -> sizes.setDataBlocks(bytes / DeviceLabel.DATA_BLOCK_BYTES));
        try {
            return question.resize(sizes.build(), ANSWERED_WITHIN);
        } catch (QuorumException e) {
            throw new IOException(config.volume().source() + ": " + e.getMessage(), e);
        }
    }

    @Override
    public void fence(long rid) throws IOException {
        try {
            question.fence(rid, ANSWERED_WITHIN);
        } catch (QuorumException e) {
            throw new IOException(e.getMessage(), e);
        }
    }

    @Override
    public FormatRaised upgrade() throws IOException {
        return RunningUpgrade.run(devices.label(), question);
    }

    @Override
    public SlotsChanged change(SlotChange change) throws IOException {
        try {
            return server.change(change, SLOTS_CHANGED_WITHIN);
        } catch (QuorumException e) {
            throw new IOException(e.getMessage(), e);
        }
    }

    @Override
    public void close() throws IOException {
        try {
            door.ifPresent(SlotDoor::close);
            server.stop();
        } finally {
            // Last of all: it says that this process has ended.
            presence.close();
            identity.close();
            devices.close();
        }
    }
}
