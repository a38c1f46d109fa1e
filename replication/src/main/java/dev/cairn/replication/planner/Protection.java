package dev.cairn.replication.planner;

import dev.cairn.allocator.SpacePools;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.CopiesReport;
import dev.cairn.replication.map.Availability;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import dev.cairn.replication.map.Losses;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/// Works out from the map how well a volume is protected at this moment. A copy counts when its device is in and it misses no block of
/// its chunk that is in use.
public final class Protection {
    private final ChunkMap map;
    private final SpacePools pools;
    private final Spread spread;
    private final MissingSums sums;
    private final boolean withUsage;
    private final Map<Integer, CopiesReport.Device.Builder> devices = new LinkedHashMap<>();
    private final int[] drives;
    private final CopiesReport.Builder report = CopiesReport.newBuilder().setFewestMachines(Integer.MAX_VALUE)
            .setFewestDisks(Integer.MAX_VALUE).setFewestMetadataCopies(Integer.MAX_VALUE);

    private Protection(ChunkMap map, SpacePools pools, Spread spread, MissingSums sums, boolean withUsage) {
        this.map = map;
        this.pools = pools;
        this.spread = spread;
        this.sums = sums;
        this.withUsage = withUsage;
        drives = Spread.numbered(map.devices(), Spread::drive);
    }

    /// @param withUsage also count the used bytes of each device
    public static CopiesReport.Builder report(ChunkMap map, SpacePools pools, Spread spread, MissingSums sums, boolean withUsage) {
        sums.beginCount();
        return new Protection(map, pools, spread, sums, withUsage).report();
    }

    private CopiesReport.Builder report() {
        map.devices().forEach(device -> devices.put(device.getNr(), CopiesReport.Device.newBuilder().setDevice(device)
                .setSecondsToRebuild(Availability.isOut(device) ? spread.secondsToRebuild(device) : 0)));
        if (withUsage) {
            devices.values().forEach(device -> device.setUsedBytes(0));
        }
        for (var space : Role.values()) {
            map.chunks(space, new Extent(0, pools.end(space))).forEach(this::count);
        }
        for (var device : devices.values()) {
            report.addDevices(device);
            report.setRepairBytesLeft(report.getRepairBytesLeft()
                    + (Availability.isOut(device.getDevice()) ? 0 : device.getMissingBytes()));
        }
        if (report.hasUnconvertedBytes()) {
            long usedBytes = (pools.placedDataBlocks() - pools.dataFree().blocks()) * Role.DATA.blockBytes();
            report.setConvertedBytes(usedBytes - report.getUnconvertedBytes());
        }
        return report.setPolicy(map.policy()).setDataCopies(spread.layout(Role.DATA).fatalDisks())
                .setMetadataCopies(Math.max(spread.copies(Role.METADATA), spread.domainsWanted(Role.METADATA)));
    }

    private long usedBytes(Role space, List<Extent> extents) {
        return MissingSums.usedBlocks(pools, space, extents) * space.blockBytes();
    }

    private void count(Chunk chunk) {
        var space = chunk.space();
        var blocks = chunk.blocks();
        var in = new ArrayList<Copy>();
        var whole = new ArrayList<Copy>();
        long behindBytes = 0;
        long usedBytes = withUsage ? usedBytes(space, List.of(blocks)) : 0;
        for (var copy : chunk.copies()) {
            var device = devices.get(copy.device());
            long missingBytes = map.missesAny(copy, blocks)
                    ? sums.usedBlocks(pools, copy, map.missing(copy), blocks) * space.blockBytes() : 0;
            device.setPlacedBytes(device.getPlacedBytes() + copy.bytes(blocks.count()))
                    .setMissingBytes(device.getMissingBytes() + (chunk.leaving().contains(copy) ? 0 : missingBytes / copy.k()));
            if (withUsage) {
                device.setUsedBytes(device.getUsedBytes() + usedBytes / copy.k());
            }
            if (Availability.isIn(device.getDevice())) {
                in.add(copy);
                behindBytes = Math.max(behindBytes, missingBytes);
                if (missingBytes == 0) {
                    whole.add(copy);
                }
            }
        }
        if (!Copy.areDecodable(whole)) {
            var unreachable = map.heldByAny(in, blocks).outside(blocks);
            report.setUnreachableBytes(report.getUnreachableBytes() + usedBytes(space, unreachable));
            // These blocks wait for a device or an operator, and not for repair.
            for (var copy : chunk.staying().stream().filter(one -> map.isIn(one) && map.missesAny(one, blocks)).toList()) {
                var waiting = unreachable.stream()
                        .flatMap(one -> map.missing(copy).within(one.start(), one.end(), Integer.MAX_VALUE).stream());
                report.setRepairBytesLeft(report.getRepairBytesLeft() - usedBytes(space, waiting.toList()) / copy.k());
            }
        }
        if (!areEnough(chunk, whole)) {
            boolean isPlaced = in.size() > whole.size() && areEnough(chunk, in);
            long bytes = isPlaced ? behindBytes : usedBytes(space, List.of(blocks));
            if (!isPlaced && !in.isEmpty()) {
                report.setUnplacedBytes(report.getUnplacedBytes() + bytes / chunk.widestK());
            }
            report.setUnderprotectedBytes(report.getUnderprotectedBytes() + bytes);
        }
        if (chunk.hasOtherCodeThan(spread.layout(space).k())) {
            report.setUnconvertedBytes(report.getUnconvertedBytes() + usedBytes(space, List.of(blocks)));
        }
        report.setFewestMachines(Math.min(report.getFewestMachines(), Losses.fatal(whole, copy -> spread.machine(copy.device()))))
                .setFewestDisks(Math.min(report.getFewestDisks(), Losses.fatal(whole, copy -> drives[copy.device()])));
        if (space == Role.METADATA) {
            report.setFewestMetadataCopies(Math.min(report.getFewestMetadataCopies(), chunk.copies().size()));
        }
    }

    /// A chunk that is being converted needs the protection of either code.
    private boolean areEnough(Chunk chunk, List<Copy> copies) {
        int triedK = 0;
        for (var copy : chunk.copies()) {
            int k = copy.k();
            if (k != triedK && spread.layout(chunk.space(), k).protects(copies, spread.fatalDisksRequired(chunk.space(), k))) {
                return true;
            }
            triedK = k;
        }
        return false;
    }
}
