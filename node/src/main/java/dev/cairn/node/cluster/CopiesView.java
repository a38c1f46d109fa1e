package dev.cairn.node.cluster;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.node.status.Condition;
import dev.cairn.node.status.Condition.Name;
import dev.cairn.node.status.Subject;
import dev.cairn.node.status.Subject.Cause;
import dev.cairn.proto.ClusterCopies;
import dev.cairn.proto.ClusterDevice;
import dev.cairn.proto.ConditionSubject;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.SlotReport;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.QuorumStatus;
import dev.cairn.replication.map.Availability;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Code;
import dev.cairn.replication.map.Removal;
import dev.cairn.replication.planner.Spread;
import dev.cairn.text.Ages;
import dev.cairn.text.Bytes;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.function.Function;

/// Turns the server's report about devices and copies into what operators read: what the volume survives, what would improve that, and
/// the conditions.
public sealed class CopiesView permits PairView {
    private static final Duration STALLED_AFTER = Duration.ofMinutes(1);
    private static final Duration BAD_BLOCKS_FOR = Duration.ofDays(1);
    /// A device begins out, and comes in within a second or two.
    private static final Duration ADDED_WITHIN = Duration.ofSeconds(30);
    /// The server may notice a machine's death before its last summary is stale.
    private static final Duration SILENCE_KNOWN_AFTER = Duration.ofSeconds(10);
    private static final List<String> NUMBERS = List.of("one", "two", "three", "four", "five", "six", "seven");

    private final CopiesReport report;
    private final List<SlotReport> slots;
    private final long nowSeconds;
    private final boolean damaged;

    CopiesView(CopiesReport report, List<SlotReport> slots, long nowSeconds, boolean damaged) {
        this.report = report;
        this.slots = slots;
        this.nowSeconds = nowSeconds;
        this.damaged = damaged;
    }

    /// @param slots     as this node sees them; empty when they are unknown
    /// @param pairPaths of the metadata and the data device, if this node has a pair
    /// @param damaged   some node has found blocks that are bad in every copy that it can read. The server does not know of those
    public static CopiesView of(CopiesReport report, List<SlotReport> slots, List<String> pairPaths, long nowSeconds, boolean damaged) {
        return isCluster(report) ? new CopiesView(report, slots, nowSeconds, damaged)
                : new PairView(report, slots, pairPaths, nowSeconds, damaged);
    }

    public CopiesReport report() {
        return report;
    }

    public static boolean isCluster(CopiesReport report) {
        return report.getDevicesCount() > 0 && ChunkMap.isOwned(report.getDevices(0).getDevice());
    }

    public ClusterCopies copies() {
        var policy = Spread.effective(report.getPolicy());
        var copies = ClusterCopies.newBuilder().setOwnDisks(true).setSurvives(survives()).setImprovement(improvements())
                .setSurvivesMachines(damaged ? 0 : machines()).setSurvivesDevices(damaged ? 0 : devices())
                .setDataCopies(report.getDataCopies()).setMetadataCopies(report.getMetadataCopies())
                .setDataCopiesWanted(policy.getDataCopies())
                .setMetadataCopiesWanted(Math.max(policy.getMetadataCopies(), Spread.replicasMin(policy)))
                .setRepairBytesPerSecondMax(Spread.repairBytesPerSecond(policy, report.getDevicesCount()))
                .setUnreadableBytes(unreadableBytes()).setRebuildAfterSeconds(policy.getRebuildAfterSeconds())
                .setUnderprotectedBytes(report.getUnderprotectedBytes()).setUnreachableBytes(report.getUnreachableBytes())
                .setLacksRoom(report.getLacksRoom()).setShortfallBytes(report.getShortfallBytes())
                .setRebuildShortfallBytes(report.getRebuildShortfallBytes()).setGivenUpBytes(report.getGivenUpBytes());
        unverified().forEach(found -> copies.addUnverifiedDevices(found.getDevice().getNr()));
        if (report.hasDataCopiesAfter()) {
            copies.setDataCopiesAfter(report.getDataCopiesAfter());
        }
        addForm(copies);
        copies.setWarnFullPercent(SpaceTrend.warnPercent(report.getPolicy()));
        copies.setPriority(policy.getRepairFirst() ? "repair" : "programs");
        // Damaged blocks wait for an operator, and may keep a verification from ending.
        if (report.hasEstimate() && !damaged) {
            var left = report.getEstimate();
            copies.getProtectionBuilder().setCompactionSeconds(left.getCompactionSeconds()).setCopySeconds(left.getCopySeconds())
                    .setVerificationSeconds(left.getVerificationSeconds())
                    .setSecondsLeft(left.getCompactionSeconds() + left.getCopySeconds() + left.getVerificationSeconds());
        }
        copies.setRebuildForecast(report.getForecast().getVerdict().name().toLowerCase(Locale.ROOT))
                .setRebuildExcessBytes(report.getForecast().getExcessBytes()).setReservedDisks(policy.getReservedDisks())
                .setReserveDeclined(policy.getReserveDeclined()).setAwaitedSnapshot(report.getAwaitedSnapshot())
                .addAllBlockingSnapshots(report.getBlockingSnapshotsList())
                .setCompactionBytesLeft(report.getCompactionBytesLeft());
        if (report.getRepairBytesLeft() > 0) {
            var repair = copies.getRepairBuilder().setBytesLeft(report.getRepairBytesLeft()).setBytesDone(report.getRepairBytesDone())
                    .setBytesPerSecond(report.getRepairBytesPerSecond()).setStalledSeconds(report.getRepairStalledSeconds());
            if (report.getRepairBytesPerSecond() > 0) {
                repair.setSecondsLeft(Math.ceilDiv(report.getRepairBytesLeft(), report.getRepairBytesPerSecond()));
            }
        }
        // The emptied disks of a replaced machine are in the map only in case they return.
        report.getDevicesList().stream().filter(found -> Removal.of(found.getDevice()) != Removal.REPLACED || found.getPlacedBytes() > 0)
                .forEach(found -> copies.addDevices(row(found)));
        return copies.build();
    }

    private Code code() {
        return Spread.code(report.getPolicy());
    }

    private void addForm(ClusterCopies.Builder copies) {
        copies.setDataForm((code().hasParity() ? code() : Code.replicas(report.getDataCopies())).toString());
        if (code().hasParity()) {
            copies.getParityBuilder().setDataFragments(code().k()).setParityFragments(code().m());
        }
        if (report.hasUnconvertedBytes()) {
            copies.getConversionBuilder().setBytesLeft(report.getUnconvertedBytes()).setBytesDone(report.getConvertedBytes())
                    .setWaitsFor(switch (report.getConversionWait()) {
                        case FOR_DEVICES -> "devices";
                        case FOR_ROOM -> "room";
                        case FOR_NOTHING, UNRECOGNIZED -> "";
                    });
        }
        if (report.hasOutlook()) {
            var outlook = report.getOutlook();
            var after = new CopiesView(CopiesReport.newBuilder().setPolicy(outlook.getPolicy()).setDataCopies(report.getDataCopiesAfter())
                    .setFewestMachines(outlook.getFewestMachines()).setFewestDisks(outlook.getFewestDisks()).build(), slots, nowSeconds,
                    false).copies();
            copies.setOutlook(sizes(outlook).setDataForm(after.getDataForm()).setSurvives(after.getSurvives())
                    .setConversionRounds(outlook.getConversionRounds())
                    .setSurvivesMachines(after.getSurvivesMachines()).setSurvivesDevices(after.getSurvivesDevices()));
        }
    }

    public static ClusterCopies.Outlook.Builder sizes(CopiesReport.Outlook outlook) {
        var sizes = ClusterCopies.Outlook.newBuilder().setDataBytes(outlook.getDataBytes()).setDataBytesBefore(outlook.getDataBytesBefore())
                .setDataLimitBytes(outlook.getDataLimitBytes());
        return outlook.hasUsedBytes() ? sizes.setUsedBytes(outlook.getUsedBytes()) : sizes;
    }

    ClusterDevice row(CopiesReport.Device found) {
        var device = found.getDevice();
        var state = Removal.of(device).movesCopies() ? "removing"
                : Availability.of(device, found.getSecondsToRebuild()).name().toLowerCase(Locale.ROOT);
        var row = ClusterDevice.newBuilder().setNr(device.getNr()).setNode(device.getNodeId()).setState(state)
                .setPath(device.getPath()).setWhyOut(device.getWhyOut())
                .setSizeBytes(Spread.bytes(device) + device.getJournalBytes()).setPlacedBytes(found.getPlacedBytes())
                .setPreferredForMetadata(Spread.isForMetadata(device,
                        report.getDevicesList().stream().map(CopiesReport.Device::getDevice).toList(), report.getPolicy()))
                .setMissingBytes(found.getMissingBytes()).setBadBlocks(device.getBadBlocks());
        return (found.hasUsedBytes() ? row.setUsedBytes(found.getUsedBytes()) : row).build();
    }

    // ---- what the volume survives

    int spareSlots() {
        return QuorumStatus.spare(slots);
    }

    int machines() {
        return Math.max(0, Math.min(lasting(report.getFewestMachines()) - 1, spareSlots()));
    }

    String anyMachines() {
        return any(machines(), "machine");
    }

    private int devices() {
        return Math.max(0, lasting(report.getFewestDisks()) - 1);
    }

    /// Copies beyond the policy are about to be dropped.
    private int lasting(int copies) {
        int wanted = report.getPolicy().getDataCopies();
        return wanted == 0 ? copies : Math.min(copies, wanted);
    }

    private static String any(int count, String noun) {
        return "any %s %s%s".formatted(count <= NUMBERS.size() ? NUMBERS.get(count - 1) : count, noun, count == 1 ? "" : "s");
    }

    private long unreadableBytes() {
        return report.getDevicesList().stream().mapToLong(CopiesReport.Device::getUnreadableBytes).sum();
    }

    private List<CopiesReport.Device> unreadable() {
        return report.getDevicesList().stream().filter(found -> found.getUnreadableBytes() > 0).toList();
    }

    private List<CopiesReport.Device> unverified() {
        return report.getDevicesList().stream()
                .filter(found -> found.getAwaitsVerification() && Availability.isIn(found.getDevice())).toList();
    }

    /// Whether repair leaves an outdated device alone until its sources are verified.
    private boolean awaitsSources() {
        return !unverified().isEmpty() && report.getDevicesList().stream().map(CopiesReport.Device::getDevice)
                .anyMatch(device -> Availability.isIn(device) && device.getOutdated() != VolumeDevice.Outdated.CURRENT);
    }

    private String survives() {
        if (report.getUnreachableBytes() + unreadableBytes() > 0) {
            return "nothing: %s cannot be read now".formatted(Bytes.human(report.getUnreachableBytes() + unreadableBytes()));
        }
        if (damaged) {
            return "nothing: damaged blocks cannot be read now";
        }
        if (machines() > 0) {
            return anyMachines() + (code().hasParity() && devices() > machines() ? ", or " + any(devices(), "device") : "");
        }
        if (devices() > 0) {
            return any(devices(), "device") + (report.getFewestMachines() < 2 ? ""
                    : slots.isEmpty() ? "; the slots are unknown" : "; without one of its machines it stops, and loses no file");
        }
        return "no loss of a device or a machine";
    }

    private List<CopiesReport.Device> out() {
        return report.getDevicesList().stream().filter(found -> Availability.isOut(found.getDevice()) && isMissed(found)
                && (found.getDevice().getOpening() != 0 || secondsOut(found.getDevice()) > ADDED_WITHIN.toSeconds())).toList();
    }

    /// A device that is being emptied is missed only if repair has ended without replacing its copies.
    private boolean isMissed(CopiesReport.Device found) {
        var removal = Removal.of(found.getDevice());
        return removal == Removal.NONE || (!removal.mayLowerProtection() && found.getPlacedBytes() > 0
                && report.getRepairBytesLeft() == 0 && unverified().isEmpty());
    }

    /// The devices whose last copy job has failed.
    private List<CopiesReport.Device> troubled() {
        return report.getDevicesList().stream()
                .filter(found -> !found.getTrouble().isEmpty() && Availability.isIn(found.getDevice())).toList();
    }

    private long secondsOut(VolumeDevice device) {
        return nowSeconds - device.getOutSinceUnixSeconds();
    }

    /// New copies count before they are verified, so the answer says that this is pending.
    private String improvements() {
        var other = damaged && out().isEmpty() && report.getUnreachableBytes() + unreadableBytes() == 0
                ? "repair, restore or delete what is damaged" : improvement();
        return unverified().isEmpty() || (report.getUnderprotectedBytes() > 0 && !awaitsSources()) ? other
                : "wait until a scrub has verified " + named(unverified(), _ -> "") + (other.isEmpty() ? "" : ", and " + other);
    }

    private long machinesWithDisks() {
        return report.getDevicesList().stream().map(CopiesReport.Device::getDevice).filter(device -> Removal.of(device) == Removal.NONE)
                .map(VolumeDevice::getNodeId).distinct().count();
    }

    String improvement() {
        boolean weak = report.getUnderprotectedBytes() > 0;
        var away = out().stream().filter(found -> found.getPlacedBytes() > 0).toList();
        if (report.getUnreachableBytes() > 0) {
            // Neither a repair nor a new device brings those blocks back.
            return "bring back " + named(report.getDevicesList().stream()
                    .filter(found -> Availability.isOut(found.getDevice()) && found.getPlacedBytes() > 0).toList(), _ -> "");
        }
        if (unreadableBytes() > 0) {
            return "restore or delete the files that cannot be read from " + named(unreadable(), _ -> "");
        }
        if (weak && report.getLacksRoom() && compactionMakesRoom()) {
            return "wait for the compaction and the repair";
        }
        if (weak && report.getRebuildShortfallBytes() > 0 && !away.isEmpty()) {
            return "bring back or replace " + named(away, _ -> "");
        }
        if (weak && report.getLacksRoom()) {
            return "make room for copies: add a device with 'cairn device add PATH DIR'";
        }
        if (weak && report.getRepairBytesLeft() > 0 && away.stream().allMatch(found -> found.getSecondsToRebuild() == 0)) {
            return troubled().isEmpty() ? "wait for the repair" : "remove what makes the repair fail for " + named(troubled(), _ -> "");
        }
        if (!away.isEmpty()) {
            return "bring back or replace " + named(away, _ -> "");
        }
        if (slots.stream().anyMatch(slot -> !slot.getUp() || !slot.getVotes())) {
            return "bring back the slots that are missing or do not vote";
        }
        if (slots.stream().anyMatch(slot -> slot.getCutFromCount() > 0)) {
            return "repair the network between the slots";
        }
        if (!slots.stream().allMatch(QuorumStatus::canConfirm)) {
            return "let the slots that lag catch up, and give their journals a working disk with free space";
        }
        if (report.hasUnconvertedBytes() && report.getConversionWait() == CopiesReport.ConversionWait.FOR_NOTHING
                && report.getFewestDisks() < report.getDataCopies()) {
            return "wait for the conversion";
        }
        if (code().hasParity()) {
            var spread = new Spread(report.getDevicesList().stream().map(CopiesReport.Device::getDevice).toList(), report.getPolicy(), 0);
            if (spread.usableDrives() < code().width()) {
                return "give %s its %d disks: 'cairn device add PATH DIR'".formatted(code(), code().width());
            }
            if (spread.layout(Role.DATA).fatalMachines() < 2) {
                return "spread %s over %d machines with at least %d %s each: 'cairn invite DIR'"
                        .formatted(code(), Math.ceilDiv(code().width(), code().m()), code().m(), code().m() == 1 ? "disk" : "disks");
            }
        }
        if (machinesWithDisks() < 2) {
            return "let a second machine with disks join: 'cairn invite DIR'";
        }
        if (report.getDataCopies() < 2) {
            return "keep two copies: 'cairn copies --data 2 DIR'";
        }
        return slots.size() == 1 || slots.size() == 2 ? "let a third machine join, which needs no disks: 'cairn invite DIR'" : "";
    }

    // ---- conditions

    private static Subject subject(CopiesReport.Device found) {
        return Subject.Kind.DEVICE.named(found.getDevice().getNr()).on(found.getDevice().getNodeId());
    }

    private static List<Subject> subjects(List<CopiesReport.Device> devices) {
        return devices.stream().map(CopiesView::subject).toList();
    }

    private static String named(List<CopiesReport.Device> devices, Function<CopiesReport.Device, String> remark) {
        var remarks = new LinkedHashMap<ConditionSubject, String>();
        devices.forEach(found -> remarks.put(subject(found).message(), remark.apply(found)));
        return Subject.sentence(List.copyOf(remarks.keySet()), remarks::get, remarks::get);
    }

    /// Whether devices are out, and all of them are this node's.
    public boolean lacksOnlyDisksOf(String node) {
        return report.getDevicesList().stream().map(CopiesReport.Device::getDevice).filter(Availability::isOut)
                .map(VolumeDevice::getNodeId).distinct().toList().equals(List.of(node));
    }

    /// For a reader who knows nothing of the machines.
    public List<Condition> conditions() {
        return conditions(_ -> Cause.UNKNOWN);
    }

    /// Each name stands at most once.
    ///
    /// @param causeOn why a disk of the given node would be out: see [Outages#causeOn]
    public List<Condition> conditions(Function<String, Cause> causeOn) {
        var found = new ArrayList<Condition>();
        if (report.getUnreachableBytes() > 0) {
            found.add(new Condition(Name.COPIES_UNREACHABLE, "%s of %s are on devices that are out, so reading that waits"
                    .formatted(code().hasParity() ? "too many fragments" : "all copies", Bytes.human(report.getUnreachableBytes()))));
        }
        if (unreadableBytes() > 0) {
            found.add(new Condition(Name.DATA_UNREADABLE, "repair has gone round blocks that cannot be read from their last copy: "
                    + named(unreadable(), one -> "%s of %s".formatted(Bytes.human(one.getUnreadableBytes()), row(one).getPath())))
                    .about(subjects(unreadable())));
        }
        if (!out().isEmpty()) {
            found.add(deviceOut(causeOn));
        }
        if (report.getUnderprotectedBytes() > 0) {
            found.add(tooFewCopies());
        }
        var troubled = troubled();
        var stalled = awaitsSources() ? Duration.ZERO : Duration.ofSeconds(report.getRepairStalledSeconds());
        if (stalled.compareTo(STALLED_AFTER) >= 0 || !troubled.isEmpty()) {
            var what = stalled.compareTo(STALLED_AFTER) >= 0 ? "repair has copied nothing for " + Ages.text(stalled) : "repair fails";
            found.add(new Condition(Name.REPAIR_STALLED, "%s, with %s left".formatted(what, Bytes.human(report.getRepairBytesLeft()))
                    + (troubled.isEmpty() ? "" : ": " + named(troubled, CopiesReport.Device::getTrouble))).about(subjects(troubled)));
        }
        // A device that is out has its own condition.
        if (report.hasUnconvertedBytes() && report.getConversionWait() != CopiesReport.ConversionWait.FOR_NOTHING && out().isEmpty()) {
            found.add(new Condition(Name.CONVERSION_STALLED,
                    "the conversion lacks room or devices, with %s left".formatted(Bytes.human(report.getUnconvertedBytes()))));
        }
        Headroom.condition(report).filter(_ -> out().isEmpty()).ifPresent(found::add);
        var bad = report.getDevicesList().stream().filter(device -> device.getDevice().getBadBlocks() > 0
                && nowSeconds - device.getDevice().getLastBadUnixSeconds() < BAD_BLOCKS_FOR.toSeconds()).toList();
        if (!bad.isEmpty()) {
            found.add(new Condition(Name.BAD_BLOCKS, "bad blocks were found: " + named(bad, device -> "%d so far, %s".formatted(
                    device.getDevice().getBadBlocks(),
                    device.getMissingBytes() == 0 ? "healed" : Bytes.human(device.getMissingBytes()) + " still to be rewritten")))
                    .about(subjects(bad)));
        }
        return found;
    }

    /// A compaction that waits for snapshots may take days, so nobody is told to wait for that one.
    private boolean compactionMakesRoom() {
        return report.getCompactionBytesLeft() > 0 && report.getAwaitedSnapshot().isEmpty();
    }

    private Condition tooFewCopies() {
        var what = "too few copies of " + Bytes.human(report.getUnderprotectedBytes());
        if (!report.getLacksRoom()) {
            return lackOfDisks().map(remedy -> tooFewCopies(Cause.TOO_FEW_DISKS, what, remedy))
                    .orElseGet(() -> tooFewCopies(Cause.REPAIRING, what, Name.TOO_FEW_COPIES.action));
        }
        if (compactionMakesRoom()) {
            return tooFewCopies(Cause.REPAIRING, what + "; compaction is making room for more", Name.TOO_FEW_COPIES.action);
        }
        var makeRoom = "add a device with 'cairn device add PATH DIR'%s, or delete snapshots and files"
                .formatted(machinesWithDisks() < 2 || code().hasParity() ? "" : " on another machine than the copies have");
        if (report.getRebuildShortfallBytes() == 0) {
            return tooFewCopies(Cause.NO_ROOM, what + ", and no room for more", makeRoom);
        }
        return tooFewCopies(Cause.NO_ROOM, "%s, and no room for more: the rebuild lacks %s, and leaves the free space to writers"
                .formatted(what, Bytes.human(report.getRebuildShortfallBytes())), "bring back the devices that are out, " + makeRoom);
    }

    private static Condition tooFewCopies(Cause cause, String what, String action) {
        return new Condition(Name.TOO_FEW_COPIES, what, action).about(Subject.WHOLE.because(cause));
    }

    /// No repair completes a stripe on fewer disks than it has fragments.
    private Optional<String> lackOfDisks() {
        var working = report.getDevicesList().stream().map(CopiesReport.Device::getDevice).filter(Availability::isIn).toList();
        if (!code().hasParity() || new Spread(working, report.getPolicy(), nowSeconds).usableDrives() >= code().width()) {
            return Optional.empty();
        }
        var away = report.getDevicesList().stream()
                .filter(found -> Availability.isOut(found.getDevice()) && !Removal.of(found.getDevice()).mayLowerProtection()).toList();
        return Optional.of("%s needs %d working disks: %sadd disks with 'cairn device add PATH DIR'"
                .formatted(code(), code().width(), away.isEmpty() ? "" : "bring back " + named(away, _ -> "") + ", or "));
    }

    /// The disk that went out last comes first, because it is the news.
    private Condition deviceOut(Function<String, Cause> causeOn) {
        var subjects = new ArrayList<Subject>();
        var devices = new LinkedHashMap<ConditionSubject, CopiesReport.Device>();
        for (var found : out().stream().sorted(Comparator.comparingLong(one -> secondsOut(one.getDevice()))).toList()) {
            var cause = found.getDevice().hasRecoveredAt() ? Cause.LEFT_BEHIND : causeOn.apply(found.getDevice().getNodeId());
            boolean isTooEarly = cause == Cause.FAILED && Math.abs(secondsOut(found.getDevice())) < SILENCE_KNOWN_AFTER.toSeconds();
            subjects.add(subject(found).because(isTooEarly ? Cause.UNKNOWN : cause));
            devices.put(subjects.getLast().message(), found);
        }
        var what = Subject.sentence(List.copyOf(devices.keySet()),
                one -> List.of(one.getCause(), devices.get(one).getDevice().getWhyOut(), devices.get(one).getPlacedBytes() == 0),
                one -> whyOut(devices.get(one), Cause.of(one)));
        return new Condition(Name.DEVICE_OUT, "out: " + what, remedy(subjects.stream().map(Subject::cause).toList())).about(subjects);
    }

    private static String remedy(List<Cause> causes) {
        if (causes.contains(Cause.LEFT_BEHIND)) {
            return "the volume was recovered without that machine, so do not start its node as it was: let it join with a token of "
                    + "'cairn invite DIR'; if the disk is dead, run 'cairn device remove NR DIR'";
        }
        return !causes.stream().allMatch(Cause.FAILED::equals) ? Name.DEVICE_OUT.action
                : "on its machine, look at the kernel's log, the disk's cable and the network; if the disk is dead, "
                        + "'cairn device replace NR PATH DIR' or 'cairn device remove NR DIR'";
    }

    private String whyOut(CopiesReport.Device found, Cause cause) {
        var rebuild = found.getPlacedBytes() == 0 ? "it has no copies"
                : found.getSecondsToRebuild() == 0 ? "its copies are rebuilt where that is possible"
                : "its rebuild begins in " + Ages.text(Duration.ofSeconds(found.getSecondsToRebuild()));
        return "for %s, %sbecause %s; %s".formatted(Ages.text(Duration.ofSeconds(secondsOut(found.getDevice()))),
                cause == Cause.FAILED ? "although its node runs now; it went out " : "", found.getDevice().getWhyOut(), rebuild);
    }
}
