package dev.cairn.quorum.server.replication;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.block.Formats;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.CopyPolicy;
import dev.cairn.proto.ManageCopies;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.history.JournalPoints;
import dev.cairn.quorum.journal.JournalArea;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.map.Availability;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Code;
import dev.cairn.replication.map.Copy;
import dev.cairn.replication.map.DeviceTransitions;
import dev.cairn.replication.map.MapPages;
import dev.cairn.replication.map.Removal;
import dev.cairn.replication.planner.Conversion;
import dev.cairn.replication.planner.Placement;
import dev.cairn.replication.planner.RebuildRoom;
import dev.cairn.replication.planner.Spread;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.OptionalLong;
import java.util.TreeMap;
import java.util.function.LongSupplier;

/// Carries out what operators ask about devices and copies. It changes the records of devices and the policy, and moves
/// nothing: [PlacementDesk] does that. All checks come before the first change.
public final class OperatorDesk {
    private static final long DEVICE_BYTES_MIN = 1 << 20;
    private static final long DEVICE_BYTES_MAX = 1L << 56;
    private static final int RESERVED_DISKS_MAX = 8;

    /// The order is not carried out.
    private static final class Refusal extends Exception {
        private static final long serialVersionUID = 1;

        Refusal(String why) {
            super(why, null, false, false);
        }
    }

    private final ServerState state;
    private final MapDesk maps;
    private final MirrorDesk mirror;
    private final CopyDesk copies;
    private final ProtectionDesk protection;
    private final LongSupplier unixSeconds;

    OperatorDesk(ServerState state, MapDesk maps, MirrorDesk mirror, CopyDesk copies, ProtectionDesk protection,
            LongSupplier unixSeconds) {
        this.state = state;
        this.maps = maps;
        this.mirror = mirror;
        this.copies = copies;
        this.protection = protection;
        this.unixSeconds = unixSeconds;
    }

    /// The caller makes sure that all mounts know format 5 before it passes on an order for parity, which raises the format.
    public void manage(DecisionDraft draft, ServerRequest request, ManageCopies order) {
        if (order.hasPoll()) {
            draft.reply(request, ServerReply.newBuilder().setCopiesReport(protection.poll(order.getPoll(), order.getWantsUsage())));
            return;
        }
        try {
            boolean changes = order.getAddCount() > 0 || order.getRemoveCount() > 0 || order.hasPolicy() || order.getReplacedCount() > 0
                    || order.getScrubbedCount() > 0 || order.getCancelCount() > 0 || order.getDryRun();
            var outcome = changes ? change(draft, order) : CopiesReport.getDefaultInstance();
            var report = protection.report(order.getWantsUsage()).setJournal(JournalPoints.summary(state).clearDevices())
                    .mergeFrom(outcome);
            if (!order.getWantsEpochs()) {
                report.getJournalBuilder().clearEpochs();
            }
            if (order.getWantsMap()) {
                report.setMap(order.getWithoutDataChunks() ? MapPages.withoutData(maps.map()) : maps.map().toMessage());
            }
            draft.reply(request, ServerReply.newBuilder().setCopiesReport(report));
        } catch (Refusal e) {
            draft.invalid(request, e.getMessage());
        }
    }

    /// @return the fields of the report that are about this order
    private CopiesReport change(DecisionDraft draft, ManageCopies order) throws Refusal {
        var map = !maps.map().hasOwnedDevices() && order.getDryRun() && order.getAddCount() > 0
                ? PairConversion.preview(state, order.getAdd(0).getNodeId()) : maps.map();
        if (!map.hasOwnedDevices()) {
            changePair(draft, order);
            return CopiesReport.getDefaultInstance();
        }
        var devices = new TreeMap<Integer, VolumeDevice>();
        map.devices().forEach(device -> devices.put(device.getNr(), device));
        for (var device : order.getAddList()) {
            add(devices, device);
        }
        for (int nr : order.getRemoveList()) {
            remove(devices, nr, order.getForce());
        }
        for (int nr : order.getCancelList()) {
            cancel(devices, nr);
        }
        for (int nr : order.getReplacedList()) {
            devices.computeIfPresent(nr, (_, device) -> DeviceTransitions.replaceMachine(device, maps.nextVersion()));
        }
        for (int nr : order.getScrubbedList()) {
            devices.computeIfPresent(nr, (_, device) -> DeviceTransitions.beginScrub(device));
        }
        if (order.getReplacedCount() > 0) {
            requireOtherCopies(devices);
        }
        var policy = order.hasPolicy() ? withFormerCopies(checked(order.getPolicy()), map) : map.policy();
        for (int nr : policy.getMetadataDevicesList()) {
            if (!devices.containsKey(nr) && !map.policy().getMetadataDevicesList().contains(nr)) {
                throw unknown(nr);
            }
        }
        var spread = new Spread(devices.values(), policy, unixSeconds.getAsLong());
        requireDisksForParity(order, map, Spread.code(policy), spread);
        var limitBytes = RebuildRoom.dataLimitBytes(devices.values(), policy, state.pools());
        if (policy.getReservedDisks() > map.policy().getReservedDisks()) {
            requireRoomForReserve(limitBytes, spread, order.getForce());
        }
        long shortfallBytes = order.getRemoveCount() > 0 || order.hasPolicy()
                ? shortfallBytes(draft, order, map, devices, policy, spread) : 0;
        var change = ChunkMapDelta.newBuilder();
        devices.values().stream().filter(device -> !device.equals(map.device(device.getNr()))).forEach(change::addDevices);
        keepCopies(change, order.getCancelList());
        if (!policy.equals(map.policy())) {
            change.setPolicy(policy);
        }
        var formerCode = Spread.code(map.policy());
        long givenUpBytes = order.getForce() && order.getRemoveCount() > 0 ? bytesOnlyOnDead(devices) : 0;
        if (!order.getDryRun() && Spread.code(policy).hasParity() && state.format() < Formats.V5) {
            draft.emit(ServerEvent.newBuilder().setFormatRaised(ServerEvent.FormatRaised.newBuilder().setFormat(Formats.V5)));
        }
        if (!order.getDryRun() && (change.hasPolicy() || change.getDevicesCount() > 0)) {
            maps.change(draft, change);
        }
        if (!order.getDryRun() && order.getForce()) {
            copies.giveUpUnreadable(draft, order.getRemoveList());
        }
        return CopiesReport.newBuilder().setShortfallBytes(shortfallBytes).setDataCopiesAfter(spread.layout(Role.DATA).fatalDisks())
                .setGivenUpBytes(givenUpBytes).setOutlook(outlook(formerCode, policy, spread, limitBytes)).build();
    }

    private void requireRoomForReserve(OptionalLong limitBytes, Spread spread, boolean force) throws Refusal {
        if (limitBytes.isEmpty()) {
            throw new Refusal("without so many disks the others could not hold all copies apart; "
                    + "reserve fewer, or add disks with 'cairn device add PATH DIR'");
        }
        long excessBytes = state.report().getData().getUsed() * Role.DATA.blockBytes() - limitBytes.getAsLong();
        boolean shrinks = protection.canShrinkTo(spread, limitBytes.getAsLong());
        if (excessBytes >= 0 && !shrinks) {
            var snapshots = state.pools().dataSnapshots().count() == 0 ? ""
                    : ". Deleted files count until their snapshots have gone: see 'cairn snapshot list DIR'";
            throw new Refusal("the data is %d MiB too large for this reserve; add a device or delete files first%s"
                    .formatted(Math.ceilDiv(excessBytes + 1, 1 << 20), snapshots));
        }
        if (!force && state.pools().dataSnapshots().count() > 0 && !shrinks) {
            throw new Refusal("the free space lies between blocks of snapshots, so the volume cannot shrink by this reserve; "
                    + "delete the snapshots first, or set it for later with --force");
        }
    }

    private CopiesReport.Outlook.Builder outlook(Code before, CopyPolicy policy, Spread spread, OptionalLong limitBytes) {
        var data = spread.layout(Role.DATA);
        var metadata = spread.layout(Role.METADATA);
        int lacking = data.wanted().copies() - data.now().copies();
        int disks = Math.min(data.fatalDisks() - lacking, metadata.fatalDisks());
        var space = state.report().getData();
        long usedBytes = space.getUsed() * Role.DATA.blockBytes();
        long capacityBytes = Placement.dataCapacityBytes(state.pools(), spread);
        long allowedBytes = Role.DATA.blockBytes() * state.pools().dataBlocksMax(limitBytes.orElse(capacityBytes) / Role.DATA.blockBytes());
        int rounds = before.k() == data.code().k() ? 0 : Conversion.rounds(before, data.code(), usedBytes,
                (space.getTotal() - space.getUsed()) * Role.DATA.blockBytes());
        return CopiesReport.Outlook.newBuilder().setPolicy(policy).setConversionRounds(rounds)
                .setDataBytes(Math.max(usedBytes, Math.min(allowedBytes, capacityBytes)))
                .setUsedBytes(usedBytes).setDataLimitBytes(Math.min(limitBytes.orElse(Long.MAX_VALUE), capacityBytes))
                .setDataBytesBefore(space.getTotal() * Role.DATA.blockBytes()).setFewestDisks(disks)
                .setFewestMachines(Math.min(Math.ceilDiv(disks, data.now().perMachine()), metadata.fatalMachines()));
    }

    /// Chunks keep their protection until they are converted, also those that an earlier conversion has not reached.
    private static CopyPolicy withFormerCopies(CopyPolicy policy, ChunkMap map) {
        var changed = policy.toBuilder().clearFormerDataCopies();
        formerCodes(map, Spread.code(policy)).forEach(former -> changed.putFormerDataCopies(former.k(), former.m() + 1));
        return changed.build();
    }

    /// The forms of the chunks that have yet to be converted to `code`.
    private static List<Code> formerCodes(ChunkMap map, Code code) {
        return map.chunks(Role.DATA).stream().flatMap(chunk -> chunk.copies().stream()).map(Copy::k).filter(k -> k != code.k()).distinct()
                .sorted().map(k -> Spread.code(map.policy(), k)).toList();
    }

    private static void requireDisksForParity(ManageCopies order, ChunkMap map, Code code, Spread after) throws Refusal {
        var why = code.whyNotOn(after.usableDrives());
        if (why.isPresent() && !code.equals(Spread.code(map.policy()))) {
            throw new Refusal(why.get() + "; choose one of those, or add disks with 'cairn device add PATH DIR'");
        }
        boolean removesWorking = order.getRemoveList().stream().map(map::device)
                .anyMatch(device -> device != null && Availability.isIn(device) && Removal.of(device) == Removal.NONE);
        if (why.isPresent() && removesWorking && (!order.getForce() || after.usableDrives() < code.k())) {
            throw new Refusal("after this removal, " + why.get()
                    + "; first add a disk with 'cairn device add PATH DIR', or convert the data with 'cairn copies --data FORM DIR'");
        }
        for (var former : removesWorking ? formerCodes(map, code) : List.<Code>of()) {
            if (former.hasParity() && after.usableDrives() < (order.getForce() ? former.k() : former.width())) {
                throw new Refusal(("some data is not converted yet, and its form %s needs %d working disks; "
                        + "wait for the conversion, which 'cairn status' shows").formatted(former, former.width()));
            }
        }
    }

    /// A pair can get a second copy of its metadata, a schedule of scrubs and a limit for `nearly-full`, and nothing else.
    private void changePair(DecisionDraft draft, ManageCopies order) throws Refusal {
        var policy = checked(order.getPolicy());
        var kept = CopyPolicy.newBuilder().setWarnFullPercent(policy.getWarnFullPercent());
        if (policy.hasScrubEveryDays()) {
            kept.setScrubEveryDays(policy.getScrubEveryDays());
        }
        if (!order.hasPolicy() || !policy.toBuilder().clearReserveDeclined().build().equals(kept.build())) {
            if (order.getAddCount() > 0 || order.getRemoveCount() > 0 || policy.getDataCopies() > 1
                    || policy.getMetadataCopies() != Spread.METADATA_COPIES_MIN) {
                throw new Refusal("the volume has only the two devices that it was made with; give it a disk with "
                        + "'cairn device add PATH DIR', or further machines with 'cairn up --listen ADDR DIR'");
            }
            var refusal = mirror.addSecondCopy(draft, order.getDryRun());
            if (refusal.isPresent()) {
                throw new Refusal(refusal.get());
            }
        } else if (state.format() < Formats.V4) {
            throw new Refusal("a volume of an older format has no place for this setting; run 'cairn upgrade DIR' first");
        }
        if (!order.getDryRun() && state.format() >= Formats.V4 && !kept.build().equals(maps.map().policy())) {
            maps.change(draft, ChunkMapDelta.newBuilder().setPolicy(kept));
        }
    }

    private void add(NavigableMap<Integer, VolumeDevice> devices, VolumeDevice device) throws Refusal {
        var known = devices.values().stream().filter(other -> other.getUuid().equals(device.getUuid())).findFirst().orElse(null);
        if (known != null) {
            // A disk that has grown comes with a journal area behind its former end.
            if (device.getJournalReady() && device.getEndByte() >= JournalArea.endByte(known) && device.getEndByte() <= DEVICE_BYTES_MAX) {
                devices.put(known.getNr(), JournalArea.of(device).reserve(known.toBuilder()).build());
            }
            return;
        }
        if (device.getUuid().isEmpty() || !ChunkMap.isOwned(device) || device.getFirstByte() < 0 || device.getEndByte() < 0
                || device.getEndByte() > DEVICE_BYTES_MAX || Spread.bytes(device) < DEVICE_BYTES_MIN) {
            throw new Refusal("the device %s has no UUID, no node or no room".formatted(device.getPath()));
        }
        // A new device most likely replaces those that are out, so their rebuild does not wait any longer.
        devices.replaceAll((_, other) -> other.getOpening() != 0 ? DeviceTransitions.declareLost(other, maps.nextVersion()) : other);
        int nr = Math.max(maps.map().nextDeviceNr(), devices.lastKey() + 1);
        devices.put(nr, DeviceTransitions.add(device, nr, maps.nextVersion(), unixSeconds.getAsLong()));
    }

    private static Refusal unknown(int nr) {
        return new Refusal("the volume has no device %d; 'cairn device list DIR' shows its devices".formatted(nr));
    }

    private void remove(Map<Integer, VolumeDevice> devices, int nr, boolean force) throws Refusal {
        var device = devices.get(nr);
        if (device == null && (nr < 0 || nr >= maps.map().nextDeviceNr())) {
            throw unknown(nr);
        }
        if (device != null) {
            devices.put(nr, DeviceTransitions.remove(device, force, maps.nextVersion()));
        }
    }

    private static void cancel(Map<Integer, VolumeDevice> devices, int nr) throws Refusal {
        var device = devices.get(nr);
        if (device == null) {
            throw unknown(nr);
        }
        devices.put(nr, DeviceTransitions.cancelRemoval(device));
    }

    /// The planner never takes a move back, so a copy that stayed marked as leaving would move away, and later back.
    private void keepCopies(ChunkMapDelta.Builder change, List<Integer> cancelled) {
        for (var chunk : maps.map().chunksWithLeavingCopies()) {
            var leaving = chunk.leaving().stream().filter(copy -> !cancelled.contains(copy.device())).toList();
            if (leaving.size() < chunk.leaving().size()) {
                change.addChunks(chunk.with(chunk.copies(), leaving).toMessage());
            }
        }
    }

    private static CopyPolicy checked(CopyPolicy policy) throws Refusal {
        var effective = Spread.effective(policy);
        if (effective.getDataCopies() < 1 || effective.getDataCopies() > Spread.COPIES_MAX
                || effective.getMetadataCopies() < Spread.METADATA_COPIES_MIN || effective.getMetadataCopies() > Spread.COPIES_MAX) {
            throw new Refusal("data can have 1 to %d copies, and metadata 2 to %d".formatted(Spread.COPIES_MAX, Spread.COPIES_MAX));
        }
        if (policy.getDataK() != 0 && Code.withParity().noneMatch(Spread.code(policy)::equals)) {
            throw new Refusal("parity can have 2, 4 or 8 fragments of data, and 1 to %d further ones".formatted(Code.M_MAX));
        }
        if (policy.getMetadataCopies() != 0 && policy.getMetadataCopies() < Spread.replicasMin(policy)) {
            throw new Refusal("with %s the metadata needs %d copies to survive as much as the data; give --metadata 0 for the default"
                    .formatted(Spread.code(policy), Spread.replicasMin(policy)));
        }
        if (policy.getReservedDisks() < 0 || policy.getReservedDisks() > RESERVED_DISKS_MAX) {
            throw new Refusal("the reserve can be 0 to %d disks".formatted(RESERVED_DISKS_MAX));
        }
        if (policy.getScrubEveryDays() < 0) {
            throw new Refusal("the number of days between scrubs is negative");
        }
        if (effective.getRepairBytesPerSecond() < 0 || effective.getRebuildAfterSeconds() < 0) {
            throw new Refusal("the rate of repair or the time before a rebuild is too large");
        }
        return policy;
    }

    /// A dead device protects nothing, so it may go even if its copies find no room elsewhere. A whole machine may only be off, and
    /// its removal would drop its copies at once and take all free space.
    private long shortfallBytes(DecisionDraft draft, ManageCopies order, ChunkMap map, Map<Integer, VolumeDevice> devices,
            CopyPolicy policy, Spread spread) throws Refusal {
        var removed = order.getRemoveList().stream().filter(devices::containsKey).map(devices::get).toList();
        if (!removed.isEmpty() && spread.usableDrives() == 0) {
            throw new Refusal("no working device would be left; add one first, with 'cairn device add PATH DIR'");
        }
        if (!order.getForce() && removed.stream().anyMatch(Availability::isOut)) {
            requireOtherCopies(devices);
        }
        if (!order.getForce() && removed.stream().anyMatch(Availability::isIn)) {
            requireWorkingDomains(spread);
        }
        long shortfallBytes = protection.shortfallBytes(map, spread);
        var before = Spread.effective(map.policy());
        var after = Spread.effective(policy);
        boolean endsMachine = removed.stream().anyMatch(device -> devices.values().stream()
                .allMatch(other -> Removal.of(other).movesCopies() || !other.getNodeId().equals(device.getNodeId())));
        boolean needsRoom = endsMachine || removed.stream().anyMatch(Availability::isIn) || after.getDataK() != before.getDataK()
                || after.getDataCopies() > before.getDataCopies() || after.getMetadataCopies() > before.getMetadataCopies();
        if (shortfallBytes > 0 && needsRoom && !order.getForce()) {
            // Mounts may hold the blocks of deleted files. The node repeats the order while the figure in this text falls.
            draft.askBack(0, false, true);
            throw new Refusal(("the copies would not fit: the devices lack %d MiB, and small gaps in snapshots do not count; "
                    + "add a device or delete files first, or go on with --force").formatted(Math.ceilDiv(shortfallBytes, 1 << 20)));
        }
        return shortfallBytes;
    }

    /// Such a removal would stand still while the other device is out.
    private void requireWorkingDomains(Spread after) throws Refusal {
        var before = new Spread(maps.map().devices(), maps.map().policy(), unixSeconds.getAsLong());
        if (after.workingDomains() < Math.min(before.workingDomains(), after.domainsWanted(Role.DATA))) {
            throw new Refusal("the copies of a working device have nowhere to go while others are out, which 'cairn device list DIR' "
                    + "shows; bring those back or remove them first, or go on with --force");
        }
    }

    private void requireOtherCopies(Map<Integer, VolumeDevice> devices) throws Refusal {
        long lastBytes = bytesOnlyOnDead(devices);
        if (lastBytes > 0) {
            throw new Refusal(("the last copy of %d MiB is on a device that is out; bring it back, or give that up with --force: "
                    + "'cairn scrub start DIR' then names the files").formatted(Math.ceilDiv(lastBytes, 1 << 20)));
        }
    }

    /// What is in use and held only by devices that are out and being removed.
    private long bytesOnlyOnDead(Map<Integer, VolumeDevice> devices) {
        var map = maps.map();
        long bytes = 0;
        for (var space : Role.values()) {
            for (var chunk : map.chunks(space)) {
                var rest = chunk.copies().stream()
                        .filter(copy -> map.isIn(copy) || Removal.of(devices.get(copy.device())) == Removal.NONE).toList();
                List<Extent> last = rest.size() == chunk.copies().size() ? List.of()
                        : map.heldByAny(rest, chunk.blocks()).outside(chunk.blocks());
                bytes += last.stream().mapToLong(blocks -> blocks.count() - state.pools().freeBlocks(space, blocks)).sum()
                        * space.blockBytes();
            }
        }
        return bytes;
    }
}
