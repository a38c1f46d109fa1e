package dev.cairn.it.copies;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceException;
import dev.cairn.it.copies.Violation.Kind;
import dev.cairn.node.cluster.CopiesView;
import dev.cairn.node.status.Condition;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.SlotReport;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.replication.io.ChunkIo;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.function.Function;
import java.util.function.Predicate;

/// Holds what `status` says against the disks: takes away what `survives` says may go, and reads everything from what is durable on the
/// rest. Damage excuses a failure only if no reader or probe has met it, or if all copies are bad, which the reader is told by EIO.
final class Claims {
    private static final List<SlotReport> SLOTS = Collections.nCopies(5, SlotReport.newBuilder().setUp(true).setVotes(true).build());

    private final History history;
    private final Oracle oracle;

    Claims(History history) {
        this.history = history;
        oracle = history.oracle;
    }

    void check(CopiesReport report) {
        var view = CopiesView.of(report, SLOTS, List.of(), 0, false);
        boolean failed = view.conditions().stream().anyMatch(found -> found.name().severity == Condition.Severity.CRITICAL);
        var said = view.copies();
        if (failed != said.getSurvives().startsWith("nothing")) {
            throw new Violation(Kind.FALSE_CLAIM, "it survives %s, and has %s".formatted(said.getSurvives(), view.conditions()));
        }
        if (failed) {
            history.count("claims of failed health");
            if (said.hasRepair() && oracle.chunks().stream().noneMatch(this::canBeRepaired)) {
                throw new Violation(Kind.FALSE_CLAIM, "repair waits for blocks that have no source: " + said);
            }
            return;
        }
        boolean machines = history.random.nextBoolean();
        Function<VolumeDevice, Object> unit = machines ? device -> history.disk(device.getUuid()).node.id : VolumeDevice::getNr;
        var units = new ArrayList<>(oracle.map.devices().stream().filter(device -> !device.getOut()).map(unit).distinct().toList());
        Collections.shuffle(units, history.random);
        var gone = units.subList(0, machines ? said.getSurvivesMachines() : said.getSurvivesDevices());
        history.count(gone.isEmpty() ? "claims of no loss" : "claims of survival");
        var io = without(device -> device.getOut() || gone.contains(unit.apply(device)));
        for (var block : oracle.blocks()) {
            var left = io.chunks().route(block.space(), block.extent()).targets().stream().map(target -> target.copy()).toList();
            if (!Oracle.suffice(left) || !(reads(io, block) || isExcused(block, left))) {
                throw new Violation(Kind.FALSE_CLAIM, "it survives %s, but without %s nobody can read %s"
                        .formatted(said.getSurvives(), gone, block));
            }
        }
    }

    private ChunkIo without(Predicate<VolumeDevice> isGone) {
        var map = oracle.map.toMessage().toBuilder();
        var media = new HashMap<Integer, BlockDevice>();
        for (var device : map.getDevicesBuilderList()) {
            device.setOut(isGone.test(device.build()));
            var disk = history.disk(device.getUuid());
            media.put(device.getNr(), disk.direct(disk.durable));
        }
        return ChunkIo.of(ChunkMap.of(map.build()), media);
    }

    private boolean canBeRepaired(Chunk chunk) {
        var in = chunk.copies().stream().filter(oracle.map::isIn).toList();
        return oracle.map.heldByAny(in, chunk.blocks()).toList().stream()
                .anyMatch(blocks -> in.stream().anyMatch(copy -> oracle.map.missesAny(copy, blocks)));
    }

    private boolean isExcused(Block block, List<Copy> left) {
        history.count("failed reads under a claim");
        var sound = oracle.soundCopies(block);
        if (Oracle.suffice(left.stream().filter(sound::contains).toList())) {
            throw new Violation(Kind.UNREADABLE, "%s is sound in %s, and nobody can read it from %s".formatted(block, sound, left));
        }
        return !Oracle.suffice(sound) || left.stream().filter(copy -> !sound.contains(copy))
                .anyMatch(copy -> oracle.disk(copy).erased != null || !oracle.disk(copy).hasMet(Oracle.cell(copy, block.nr()), block));
    }

    /// From all disks, whether they are in or out.
    boolean reads(Block block) {
        return reads(without(_ -> false), block);
    }

    private boolean reads(ChunkIo io, Block block) {
        try {
            return io.device(block.space()).readChecked(block.read(history.cells, false, block::matches)).accepted();
        } catch (DeviceException _) {
            return false;
        }
    }
}
