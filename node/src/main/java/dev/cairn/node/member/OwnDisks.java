package dev.cairn.node.member;

import com.google.protobuf.ByteString;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceGate;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.Disk;
import dev.cairn.block.DiskSearch;
import dev.cairn.block.LocalDevice;
import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotMark;
import dev.cairn.linux.ProcFiles;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.DevicesHeard;
import dev.cairn.proto.GatesWanted;
import dev.cairn.proto.JournalPoint;
import dev.cairn.proto.ManageCopies;
import dev.cairn.proto.Member;
import dev.cairn.proto.Resized;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.QuorumException;
import dev.cairn.quorum.access.NodeIdentity;
import dev.cairn.quorum.access.ServerQuestion;
import dev.cairn.quorum.history.HistoryRule;
import dev.cairn.quorum.journal.JournalArea;
import dev.cairn.replication.map.Availability;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Removal;
import dev.cairn.util.Poll;
import dev.cairn.util.Worker;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.apache.pekko.actor.typed.ActorSystem;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// The disks that this node owns. It reports them to the server and raises their gates, has new ones added to the chunk map, and
/// forgets those that have left it.
public final class OwnDisks implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(OwnDisks.class);
    private static final Duration REPORT_EVERY = Duration.ofMillis(500);
    private static final Duration COMPARE_EVERY = Duration.ofSeconds(1);
    private static final Duration REOPENED_WITHIN = Duration.ofSeconds(15);
    /// An answer may wait for two batches of a slow journal.
    private static final Duration ANSWER_WITHIN = Duration.ofSeconds(15);
    /// A disk that takes longer does not hold up the node's start or end.
    private static final Duration DISK_WITHIN = Duration.ofSeconds(3);
    private static final Duration SERVING_WITHIN = Duration.ofSeconds(70);

    private final MemberFile file;
    private final DeviceLabel label;
    private final ActorSystem<?> system;
    private final ServerQuestion server;
    private final VolumeDevice self;
    private final DiskKeeper.Surroundings surroundings;
    private final Consumer<DeviceGate> onGate;
    private final Map<ByteString, DiskKeeper> keepers = new ConcurrentHashMap<>();
    /// The second one waits for the server, which the first one must never do.
    private final Worker reporter = new Worker("disk-reports", REPORT_EVERY, this::report);
    private final Worker comparer = new Worker("disk-list", COMPARE_EVERY, this::compareIfDue);
    /// Written under this lock.
    private volatile Member member;
    private volatile Optional<SlotMark> mark = Optional.empty();
    /// The disks that the server has named in its last answer.
    private volatile Set<ByteString> listed = Set.of();
    private volatile String trouble;
    /// The first comparison of admitted disks finishes a growth that was interrupted.
    private boolean compared;

    private OwnDisks(MemberFile file, DeviceLabel label, NodeIdentity identity, ActorSystem<?> system, Consumer<DeviceGate> onGate)
            throws IOException {
        this.file = file;
        this.label = label;
        this.system = system;
        this.onGate = onGate;
        member = file.read();
        server = new ServerQuestion(system, label.fsid());
        self = VolumeDevice.newBuilder().setNodeId(identity.nodeId()).setNodeIncarnation(identity.incarnation())
                .setHost(ProcFiles.hostName())
                .setLinkAddress(member.getAddress()).setLinkPort(QuorumSlot.linkPort(member.getPort())).build();
        surroundings = new DiskKeeper.Surroundings(label.fsid(), MemberFile.slot(member, label.slots()),
                () -> member.getDisksList().stream().map(file::path).toList(), () -> mark, reporter::wake);
    }

    /// Nobody can call a disk before the server has heard of it: see [#startReporting].
    ///
    /// @param onGate hears of the actor of each disk
    public static OwnDisks open(MemberFile file, DeviceLabel label, NodeIdentity identity, ActorSystem<?> system,
            Consumer<DeviceGate> onGate)
            throws IOException {
        var disks = new OwnDisks(file, label, identity, system, onGate);
        awaitTried(disks.member.getDisksList().stream().map(disks::keep).toList());
        return disks;
    }

    private static void awaitTried(List<DiskKeeper> keepers) {
        CompletableFuture.allOf(keepers.stream().map(keeper -> keeper.tried).toArray(CompletableFuture<?>[]::new))
                .completeOnTimeout(null, DISK_WITHIN.toMillis(), TimeUnit.MILLISECONDS).join();
    }

    private DiskKeeper keep(Member.Disk disk) {
        var uuid = MemberFile.uuid(disk);
        var path = DiskSearch.locate(file.path(disk), uuid, disk.getSerial());
        var keeper = new DiskKeeper(disk, path, surroundings, system);
        keepers.put(key(disk), keeper);
        onGate.accept(keeper.gate);
        keeper.start();
        return keeper;
    }

    private static ByteString key(Member.Disk disk) {
        return MemberFile.bytes(MemberFile.uuid(disk));
    }

    /// The points that keep the node from starting. The server judges each disk again.
    List<JournalPoint> judge(HistoryRule rule) {
        return rule.refusedAtStart(points(false)).isEmpty() ? List.of() : rule.refusedAtStart(points(true));
    }

    private List<JournalPoint> points(boolean withReplicas) {
        return member.getDisksList().stream().flatMap(disk -> keepers.get(key(disk)).points(withReplicas).stream()).toList();
    }

    /// The points of the disks that the server has refused.
    List<JournalPoint> refused() {
        return keepers.values().stream().flatMap(keeper -> keeper.refused().stream()).toList();
    }

    /// To be called when other nodes can reach the disks.
    public void startReporting() {
        reporter.start();
        comparer.start();
    }

    /// A report that gets no answer needs no handling: the next one follows.
    private void report() {
        var heard = DevicesHeard.newBuilder();
        keepers.values().forEach(keeper -> keeper.report(self).ifPresent(heard::addDevices));
        var sent = heard.build();
        if (sent.getDevicesCount() == 0) {
            listed = Set.of();
        } else {
            server.report(sent, ANSWER_WITHIN).thenAccept(wanted -> follow(sent, wanted));
        }
    }

    private void follow(DevicesHeard sent, GatesWanted wanted) {
        var gates = wanted.getGatesList().stream().collect(Collectors.toMap(GatesWanted.Gate::getUuid, Function.identity()));
        for (var heard : sent.getDevicesList()) {
            var uuid = heard.getDevice().getUuid();
            var keeper = keepers.get(uuid);
            if (keeper != null && gates.containsKey(uuid)) {
                keeper.follow(heard.getDevice(), gates.get(uuid));
            }
        }
        listed = gates.keySet();
    }

    private void compareIfDue() throws IOException {
        boolean due = !compared || member.getReplacedDevicesCount() > 0 || member.getDisksList().stream()
                .anyMatch(disk -> !disk.getAdded() || !listed.contains(key(disk)) || !asItIsNow(disk).equals(disk));
        try {
            if (due) {
                boolean admitted = keepers.values().stream().map(DiskKeeper::opening).allMatch(open -> open == null || open.isAdmitted());
                compare();
                compared = admitted;
            }
            trouble = null;
        } catch (QuorumException e) {
            // Other conditions say that there is no server.
            if (!String.valueOf(e.getMessage()).equals(trouble)) {
                LOG.info("this node's disks cannot be compared with the volume's yet: {}", e.getMessage());
            }
            trouble = String.valueOf(e.getMessage());
        }
    }

    private Member.Disk asItIsNow(Member.Disk disk) {
        var keeper = keepers.get(key(disk));
        return keeper == null ? disk : Optional.ofNullable(keeper.opening())
                .map(open -> file.entry(MemberFile.uuid(disk), open.path).setSerial(open.serial).setAdded(disk.getAdded()))
                .orElse(disk.toBuilder()).setBootAreaChecksum(keeper.admittedBootArea()).build();
    }

    /// Brings the member's file and the chunk map into agreement. Each step can be repeated.
    private synchronized void compare() throws IOException {
        var order = ManageCopies.newBuilder();
        for (var disk : member.getDisksList()) {
            keepers.get(key(disk)).report(self).filter(_ -> !disk.getAdded())
                    .ifPresent(heard -> order.addAdd(heard.getDevice().toBuilder().clearOpening().clearGeneration()));
        }
        var devices = devices(server.manage(order.build(), ANSWER_WITHIN));
        growLabels(devices);
        var next = member.toBuilder().clearDisks().clearReplacedDevices();
        for (var disk : member.getDisksList()) {
            if (!hasLeft(disk, devices.get(key(disk)))) {
                next.addDisks(asItIsNow(disk).toBuilder().setAdded(devices.containsKey(key(disk))));
            }
        }
        devices.values().stream().filter(device -> member.getReplacedDevicesList().contains(device.getNr()) && Availability.isOut(device)
                && Removal.of(device) == Removal.NONE).forEach(device -> next.addReplacedDevices(device.getNr()));
        var before = member;
        if (!next.build().equals(before)) {
            file.write(next);
            member = next.build();
        }
        var kept = member.getDisksList().stream().map(OwnDisks::key).toList();
        before.getDisksList().stream().filter(disk -> !kept.contains(key(disk))).forEach(disk -> {
            LOG.warn("{} has {}, and this node forgets it", file.path(disk),
                    devices.containsKey(key(disk)) ? "moved to another machine" : "been removed from the volume");
            keepers.remove(key(disk)).close();
        });
        // The server counts on this node's disks only when they are in.
        if (member.getReplacedDevicesCount() > 0 && keepers.keySet().stream().allMatch(own -> isIn(devices.get(own)))) {
            server.manage(ManageCopies.newBuilder().addAllReplaced(member.getReplacedDevicesList()).build(), ANSWER_WITHIN);
            LOG.warn("devices {} of the machine that this one replaces count as lost until they return", member.getReplacedDevicesList());
        }
    }

    /// @param device null if the map lacks the disk
    private boolean hasLeft(Member.Disk disk, VolumeDevice device) {
        return device == null ? disk.getAdded()
                : isIn(device) && !device.getNodeId().equals(self.getNodeId()) && keepers.get(key(disk)).failure().isPresent();
    }

    /// An order that only tries out further blank disks of a node.
    public static ManageCopies.Builder dryRunWith(String node, List<Long> disksBytes) {
        var order = ManageCopies.newBuilder().setDryRun(true);
        disksBytes.forEach(bytes -> order.addAdd(JournalArea.ofDisk(bytes).reserve(VolumeDevice.newBuilder()
                .setUuid(ByteString.copyFromUtf8("dry run " + order.getAddCount())).setNodeId(node).setFirstByte(Disk.FIRST_BYTE))));
        return order;
    }

    /// Has the volume use what this node's disks have gained. The server moves the journal's replicas first, and the labels follow.
    public synchronized Resized grow(boolean dryRun) throws IOException {
        var before = devices();
        var order = ManageCopies.newBuilder();
        var resized = Resized.newBuilder();
        for (var disk : member.getDisksList()) {
            var device = before.get(key(disk));
            var open = keepers.get(key(disk)).opening();
            if (open == null || !isIn(device)) {
                continue;
            }
            var grown = JournalArea.ofDisk(dryRun ? open.disk.capacityBytes() : open.disk.extend()).reserve(device.toBuilder()).build();
            // The new area must not overlap the present one.
            boolean grows = grown.getEndByte() >= JournalArea.endByte(device);
            if (grows) {
                order.addAdd(grown);
            }
            resized.addDisksBuilder().setPath(open.path.toString()).setBytesBefore(JournalArea.endByte(device))
                    .setBytes(JournalArea.endByte(grows ? grown : device));
        }
        if (resized.getDisksCount() == 0) {
            throw new IOException("this machine has no disk that is in; run the command on the machine whose disk has grown");
        }
        var tried = server.manage(order.clone().setDryRun(true).build(), ANSWER_WITHIN);
        if (tried.getOutlook().hasUsedBytes()) {
            var outlook = tried.getOutlook();
            resized.getOutlookBuilder().setDataBytes(outlook.getDataBytes()).setDataBytesBefore(outlook.getDataBytesBefore())
                    .setUsedBytes(outlook.getUsedBytes()).setDataLimitBytes(outlook.getDataLimitBytes());
        }
        if (dryRun) {
            return resized.build();
        }
        var after = devices(server.manage(order.setSyncJournal(true).build(), ANSWER_WITHIN));
        if (order.getAddList().stream().anyMatch(grown -> after.getOrDefault(grown.getUuid(), grown).getEndByte() < grown.getEndByte())) {
            throw new IOException("the server's version cannot grow a disk; upgrade all machines, and repeat this command");
        }
        growLabels(after);
        return resized.build();
    }

    private void growLabels(Map<ByteString, VolumeDevice> devices) throws DeviceException {
        for (var device : devices.values()) {
            var open = Optional.ofNullable(keepers.get(device.getUuid())).map(DiskKeeper::opening).orElse(null);
            if (open != null && open.isAdmitted() && open.endByte < JournalArea.endByte(device)) {
                open.disk.growLabel(JournalArea.endByte(device));
            }
        }
    }

    private static boolean isIn(VolumeDevice device) {
        return device != null && Availability.isIn(device);
    }

    private static Map<ByteString, VolumeDevice> devices(CopiesReport report) {
        return report.getDevicesList().stream().map(CopiesReport.Device::getDevice)
                .collect(Collectors.toMap(VolumeDevice::getUuid, Function.identity()));
    }

    private Map<ByteString, VolumeDevice> devices() {
        return devices(server.manage(ManageCopies.getDefaultInstance(), ANSWER_WITHIN));
    }

    /// Checks, labels and opens one more disk, and returns when the volume uses it. Nothing is written to a disk that is refused.
    public VolumeDevice add(Path path) throws IOException {
        for (var keeper : keepers.values()) {
            if (keeper.isOpenAt(path) && DiskSearch.uuid(path).isEmpty()) {
                keeper.reopen(REOPENED_WITHIN);
            }
        }
        if (isEmptiedAndDispensable(path)) {
            try (var disk = Disk.open(path, label.fsid())) {
                disk.eraseFarLabel();
            }
        }
        var returned = missing(path);
        if (returned.isPresent()) {
            return takeBack(returned.get(), path);
        }
        ByteString uuid;
        synchronized (this) {
            var devices = devices();
            if (keepers.values().stream().anyMatch(keeper -> keeper.isOpenAt(path))) {
                throw new IOException(path + ": is a disk of this node already");
            }
            Member.Disk disk;
            try (var given = GivenDisks.open(List.of(path), label.fsid())) {
                requireNoClone(given, path, devices);
                var rule = rule();
                given.adopt(rule, given.admit(rule, HistoryRule.Consent.NONE).stamps());
                disk = given.label(label, file).getFirst();
            }
            var next = member.toBuilder().addDisks(disk);
            file.write(next);
            awaitTried(List.of(keep(disk)));
            member = next.build();
            uuid = key(disk);
            compare();
        }
        awaitIn(Set.of(uuid));
        return devices().get(uuid);
    }

    /// Refuses a disk of this volume that [#add] would refuse. Writes nothing.
    public void tryAdd(Path path) throws IOException {
        if (missing(path).isEmpty()) {
            try (var given = GivenDisks.open(List.of(path), label.fsid(), LocalDevice.Mode.READ_ONLY)) {
                requireNoClone(given, path, devices());
                given.admit(rule(), HistoryRule.Consent.NONE);
            }
        }
    }

    private Optional<DiskKeeper> missing(Path path) {
        return DiskSearch.uuid(path).map(MemberFile::bytes).or(() -> labelledAs(path)).map(keepers::get)
                .filter(keeper -> keeper.trouble().isPresent());
    }

    private Optional<ByteString> labelledAs(Path path) {
        return Disk.labelAt(path).filter(found -> found.fsid() == label.fsid()).map(found -> MemberFile.bytes(found.data().uuid()));
    }

    /// An operator who empties a disk's start and adds the disk means a blank one. But a disk with the last copy of a block stays itself.
    private boolean isEmptiedAndDispensable(Path path) {
        var uuid = DiskSearch.uuid(path).isPresent() ? Optional.<ByteString>empty() : labelledAs(path);
        if (uuid.isEmpty()) {
            return false;
        }
        var map = ChunkMap.of(server.manage(ManageCopies.newBuilder().setWantsMap(true).build(), ANSWER_WITHIN).getMap());
        return map.devices().stream().noneMatch(device -> device.getUuid().equals(uuid.get()) && map.isNeeded(device.getNr()));
    }

    private void requireNoClone(GivenDisks given, Path path, Map<ByteString, VolumeDevice> devices) throws IOException {
        if (given.known().stream().anyMatch(known -> keepers.containsKey(known) || isIn(devices.get(known)))) {
            throw new IOException(path + ": has the label of a disk that the volume has already, so it is a copy; give another device");
        }
    }

    private HistoryRule rule() {
        var journal = HistoryRule.of(server.manage(ManageCopies.newBuilder().setWantsEpochs(true).build(), ANSWER_WITHIN)).journal();
        return new HistoryRule(journal.toBuilder().setFsid(label.fsid()).build());
    }

    /// The operator names the new path of a missing disk.
    private VolumeDevice takeBack(DiskKeeper keeper, Path path) throws IOException {
        keeper.lookAt(path);
        new Poll(REOPENED_WITHIN, REPORT_EVERY).until(() -> keeper.trouble().isEmpty());
        var uuid = MemberFile.bytes(keeper.uuid);
        awaitIn(Set.of(uuid));
        compare();
        return devices().get(uuid);
    }

    /// Returns when the volume uses all disks of this node.
    public void awaitIn() throws IOException {
        awaitIn(keepers.keySet());
    }

    private void awaitIn(Set<ByteString> uuids) throws IOException {
        long deadline = System.nanoTime() + SERVING_WITHIN.toNanos();
        while (true) {
            String why;
            try {
                var devices = devices();
                var out = uuids.stream().filter(uuid -> !isIn(devices.get(uuid))).findFirst().map(keepers::get);
                if (out.isEmpty()) {
                    return;
                }
                if (!out.get().refused().isEmpty()) {
                    throw new IOException(out.get().gate.name() + ": has changes that the volume lacks, and is not written; "
                            + "'cairn status --state STATE' shows both histories");
                }
                if (out.get().failure().isPresent()) {
                    throw new IOException(out.get().failure().get());
                }
                why = out.get().trouble().map(stall -> stall + ": stop what else keeps the disk busy, or look at the kernel's log for it")
                        .orElse("%s: the volume does not use it yet%s"
                                .formatted(out.get().gate.name(), comparer.status().failure().or(() -> Optional.ofNullable(trouble))
                                        .map(" (%s)"::formatted).orElse("")));
            } catch (QuorumException e) {
                why = e.getMessage();
            }
            if (System.nanoTime() - deadline > 0) {
                throw new IOException(why + "; the node keeps trying, and 'cairn status --state STATE' shows how far it is");
            }
            LockSupport.parkNanos(REPORT_EVERY.toNanos() / 4);
        }
    }

    /// Null for a disk of another node.
    public DeviceGate gate(ByteString uuid) {
        var keeper = keepers.get(uuid);
        return keeper == null ? null : keeper.gate;
    }

    /// Null also when the map means another opening of the disk than the present one.
    public DeviceGate gate(VolumeDevice device) {
        var keeper = keepers.get(device.getUuid());
        var opening = keeper == null ? null : keeper.opening();
        return opening != null && opening.id == device.getOpening() ? keeper.gate : null;
    }

    public List<DeviceGate> gates() {
        return keepers.values().stream().map(keeper -> keeper.gate).toList();
    }

    /// Of the disks that are open.
    public List<Path> paths() {
        return keepers.values().stream().map(DiskKeeper::opening).filter(Objects::nonNull).map(open -> open.path).sorted().toList();
    }

    /// Says which disk does not answer now, or could not be opened again.
    public Optional<String> probe(Duration within) {
        return keepers.values().stream().flatMap(keeper -> keeper.probe(within).stream()).findFirst();
    }

    /// For each disk that cannot be used, by the name of its gate, why.
    public List<Map.Entry<String, String>> troubles() {
        return keepers.values().stream().flatMap(keeper -> keeper.trouble().map(why -> Map.entry(keeper.gate.name(), why)).stream())
                .sorted(Map.Entry.comparingByValue()).toList();
    }

    /// The marks of this node's slot on the disks that are open.
    public List<SlotMark> marks() {
        return keepers.values().stream().flatMap(keeper -> keeper.mark().stream()).toList();
    }

    /// The disks follow within a second.
    public void mark(SlotMark next) {
        mark = Optional.of(next);
    }

    @Override
    public void close() {
        reporter.close();
        comparer.close();
        keepers.values().forEach(DiskKeeper::close);
        keepers.values().forEach(keeper -> keeper.awaitClosed(DISK_WITHIN));
    }
}
