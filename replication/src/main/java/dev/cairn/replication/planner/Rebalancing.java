package dev.cairn.replication.planner;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.Copy;
import dev.cairn.replication.planner.Room.Domain;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.function.Predicate;
import org.jspecify.annotations.NullMarked;

/// Moves copies to domains whose room could otherwise not be used, because the others have none for the further copies.
@NullMarked
final class Rebalancing {
    private final StepDraft draft;
    private final Room room;
    private final Layout layout;
    /// The moves make room for all copies of new chunks that are so long together.
    private final long shareUnits;

    Rebalancing(StepDraft draft, long shareUnits) {
        this.draft = draft;
        this.shareUnits = shareUnits;
        room = draft.room;
        layout = draft.spread.layout(Role.DATA);
    }

    /// Aims at the largest volume that the devices allow.
    static Rebalancing forGrowth(StepDraft draft) {
        var layout = draft.spread.layout(Role.DATA);
        long reachable = layout.longestCopy(draft.room.measure(domain -> domain.projectedUnits() + domain.dataBytes / Room.UNIT_BYTES));
        return new Rebalancing(draft, Math.max(0, reachable - placedUnits(draft)));
    }

    /// Parity may need every disk for every chunk. The disk with the most metadata then limits all others, so the metadata is evened out.
    ///
    /// @param metadataBytes the size of that space
    static void evenOutMetadata(StepDraft draft, List<Piece> pieces, long metadataBytes, Predicate<Chunk> isRegular) {
        var layout = draft.spread.layout(Role.DATA);
        long shareUnits = Math.min(draft.spread.dataCapacityBytes(metadataBytes) / layout.k() / Room.UNIT_BYTES - placedUnits(draft),
                Layout.total(draft.room.measure(Domain::projectedUnits)) / layout.copies());
        if (layout.code().hasParity() && draft.changed.isEmpty() && shareUnits > draft.chunkUnits / 4) {
            new Rebalancing(draft, shareUnits).moveParts(pieces, isRegular.and(chunk -> chunk.space() == Role.METADATA));
        }
    }

    /// A copy may be allowed only on a disk that is full, while the room lies on disks that have other copies of its chunk.
    /// Copies of other chunks then make way, all at once, because each round of moves waits for a verification. Free ones go first.
    /// Where spare chunks have that room, they give it up, and the next step moves the copies.
    static void vacate(StepDraft draft, Spares spares, Domain from, long wantedUnits, List<Piece> pieces, Predicate<Chunk> isRegular) {
        var room = draft.room;
        long reclaimedUnits = 0;
        for (var piece : pieces.stream().sorted(Comparator.comparing(one -> !one.free)).toList()) {
            long lackingUnits = wantedUnits - from.projectedUnits() - reclaimedUnits;
            if (lackingUnits <= 0 || draft.isFull()) {
                return;
            }
            var chunk = piece.chunk;
            var source = chunk.copies().stream().filter(copy -> room.domain(copy) == from && !isPreferred(draft, copy)).findFirst();
            if (source.isEmpty() || piece.changed || !isRegular.test(chunk)) {
                continue;
            }
            Predicate<Domain> suitable = to -> to != from && draft.mayMove(chunk, source.get(), to.nr());
            long wholeUnits = Room.units(chunk, source.get().k());
            // The last room of a volume may be less than a chunk.
            long units = room.domains().stream().anyMatch(to -> to != from && to.fits(wholeUnits)) ? wholeUnits
                    : Math.min(wholeUnits, lackingUnits);
            var open = room.domains().stream().filter(to -> to.fits(units) && suitable.test(to))
                    .max(Comparator.comparingLong(to -> to.freeUnits));
            if (open.isPresent()) {
                var _ = draft.shorten(piece, source.get().k(), units);
                draft.moveCopy(piece, source.get(), room.deviceIn(open.get(), units, List.of()));
            } else if (!piece.spare && spares.reclaim(draft, suitable, units, spare -> !spare.reserved).isPresent()) {
                reclaimedUnits += units;
            } else if (!draft.waitsForRoom) {
                moveWhatFits(draft, piece, source.get(), suitable);
            }
        }
    }

    /// Spare chunks may have given up less room than a whole copy needs. Data would take that room back, and so on for ever.
    private static void moveWhatFits(StepDraft draft, Piece piece, Copy source, Predicate<Domain> suitable) {
        draft.room.domains().stream().filter(to -> to.fits(Math.ceilDiv(draft.chunkUnits, 16)) && suitable.test(to))
                .flatMap(to -> to.devices.stream()).max(Comparator.comparingLong(device -> device.free().longestRun())).ifPresent(to -> {
                    var _ = draft.shorten(piece, source.k(), to.free().longestRun());
                    draft.moveCopy(piece, source, to);
                });
    }

    private static boolean isPreferred(StepDraft draft, Copy copy) {
        return copy.space() == Role.METADATA
                && Spread.isForMetadata(draft.map.device(copy.device()), draft.map.devices(), draft.map.policy());
    }

    private static long placedUnits(StepDraft draft) {
        return Layout.total(draft.room.measure(domain -> domain.dataBytes)) / Room.UNIT_BYTES / draft.spread.copies(Role.DATA);
    }

    private List<Domain> receivers() {
        return room.domains().stream().filter(domain -> shareUnits > 0 && room.surplusUnits(layout, domain, shareUnits) > 0).toList();
    }

    /// A domain takes chunks in use until it is as full as the others, then free ones, which cost nothing, and then any.
    void moveChunks(List<Piece> pieces, Predicate<Chunk> isRegular) {
        var receivers = receivers().stream().filter(domain -> domain.fits(Math.ceilDiv(draft.chunkUnits, 16))).toList();
        if (receivers.isEmpty() || draft.isFull()) {
            return;
        }
        pieces.stream().filter(piece -> !piece.free).forEach(
                piece -> piece.chunk.staying().forEach(copy -> room.domain(copy).usedUnits += Room.units(piece.chunk, copy.k())));
        var movable = movable(pieces, isRegular.and(chunk -> chunk.space() == Role.DATA));
        double fullness = (double) room.domains().stream().mapToLong(domain -> domain.usedUnits).sum()
                / room.domains().stream().mapToLong(domain -> domain.sizeUnits).sum();
        long unitsMin = movable.stream().mapToLong(piece -> Room.units(piece.chunk, piece.chunk.widestK())).min().orElse(0);
        for (var to : receivers) {
            if (room.surplusUnits(layout, to, shareUnits) < unitsMin) {
                continue;
            }
            movable.stream().filter(piece -> !piece.free && to.usedUnits < fullness * to.sizeUnits)
                    .forEach(piece -> move(piece, to, Long.MAX_VALUE));
            movable.stream().filter(piece -> piece.free).forEach(piece -> move(piece, to, Long.MAX_VALUE));
            movable.forEach(piece -> move(piece, to, Long.MAX_VALUE));
        }
    }

    /// For room that may be smaller than a chunk.
    void moveParts(List<Piece> pieces, Predicate<Chunk> isRegular) {
        var movable = movable(pieces, isRegular);
        for (var to : receivers()) {
            for (var piece : movable) {
                long longest = to.devices.stream().mapToLong(device -> device.free().longestRun()).max().orElse(0);
                move(piece, to, Math.clamp(longest, 1, Math.ceilDiv(shareUnits, 4)));
            }
        }
    }

    private List<Piece> movable(List<Piece> pieces, Predicate<Chunk> isRegular) {
        var movable = new ArrayList<>(pieces);
        movable.removeIf(piece -> !isRegular.test(piece.chunk));
        Collections.shuffle(movable, draft.random);
        return movable;
    }

    /// Moves one copy of the piece's first units, if neither domain passes its share of the room by that.
    private void move(Piece piece, Domain to, long unitsMax) {
        var chunk = piece.chunk;
        long units = Math.min(unitsMax, Room.units(chunk, chunk.widestK()));
        if (piece.changed || draft.isFull() || room.surplusUnits(layout, to, shareUnits) < units || !to.fits(units)) {
            return;
        }
        chunk.copies().stream().sorted(Comparator.comparingLong(copy -> room.domain(copy).projectedUnits()))
                .filter(copy -> !isPreferred(draft, copy))
                .filter(copy -> draft.mayMove(chunk, copy, to.nr()) && room.gainsByMove(layout, room.domain(copy), to, units, shareUnits))
                .findFirst().ifPresent(source -> {
                    var _ = draft.shorten(piece, source.k(), units);
                    draft.moveCopy(piece, source, room.deviceIn(to, units, List.of()));
                    to.usedUnits += piece.free ? 0 : units;
                });
    }
}
