package dev.cairn.replication.planner;

import dev.cairn.allocator.SpacePools;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import dev.cairn.replication.planner.Room.Domain;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.function.Predicate;
import org.jspecify.annotations.NullMarked;

/// Grows the space of metadata and moves it to the preferred devices, during one step of [Placement]. Both may cost spare chunks.
@NullMarked
final class MetadataPlacement {
    private final StepDraft draft;
    private final ChunkMap map;
    private final Spread spread;
    private final Room room;
    private final Spares spares;

    MetadataPlacement(StepDraft draft, Spares spares) {
        this.draft = draft;
        this.spares = spares;
        map = draft.map;
        spread = draft.spread;
        room = draft.room;
    }

    /// @return the new end of the space
    long grow(SpacePools pools, long blocksWanted) {
        var addresses = new Addresses(pools, Role.METADATA);
        long lacking = blocksWanted - pools.policy().metadataBlocks();
        // A move may never end, so metadata that is needed now does not wait for its room.
        boolean isTight = Placement.isMetadataTight(pools);
        boolean grows = true;
        while (grows && addresses.givenBlocks < lacking && !draft.isFull()) {
            grows = draft.addChunk(addresses, Domain::projectedUnits, 1)
                    || (isTight && draft.addChunk(addresses, domain -> domain.freeUnits, 1));
        }
        var layout = spread.layout(Role.METADATA);
        if (!isTight && apart(layout, domain -> domain.projectedUnits() > 0).size() >= layout.required()) {
            return addresses.end;
        }
        for (long left = lacking - addresses.givenBlocks; left > 0 && !draft.isFull(); left -= draft.chunkUnits) {
            var taken = apart(layout, domain -> !layout.doubles() && domain.freeUnits > 0);
            // A place that is given up in vain would go to data again, and so on for ever.
            var able = apart(layout, domain -> taken.contains(domain.nr()) || spares.canReclaim(domain, _ -> true));
            if (able.size() < (layout.doubles() ? 1 : layout.required())) {
                break;
            }
            for (int i = taken.size(); i < layout.required(); i++) {
                spares.reclaim(draft, domain -> layout.admits(domain.nr(), taken), draft.chunkUnits, _ -> true)
                        .ifPresent(domain -> taken.add(domain.nr()));
            }
        }
        return addresses.end;
    }

    /// A device of as many of these domains as one chunk could lie in.
    private List<Integer> apart(Layout layout, Predicate<Domain> which) {
        var numbers = new ArrayList<Integer>();
        for (var domain : room.domains()) {
            if (which.test(domain) && layout.admits(domain.nr(), numbers)) {
                numbers.add(domain.nr());
            }
        }
        return numbers;
    }

    /// Moves copies of metadata within their machines, those in use first.
    void gather(List<Piece> pieces, Predicate<Chunk> isRegular) {
        var preferred = spread.usable().stream().filter(device -> Spread.isForMetadata(device, map.devices(), map.policy()))
                .map(VolumeDevice::getNr).filter(nr -> room.device(nr) != null).toList();
        for (int nr : spread.layout(Role.METADATA).doubles() ? List.<Integer>of() : preferred) {
            long lackingUnits = 0;
            for (var piece : pieces.stream().filter(one -> one.chunk.space() == Role.METADATA && !one.changed)
                    .filter(one -> isRegular.test(one.chunk)).sorted(Comparator.comparing(one -> one.free)).toList()) {
                var source = piece.chunk.copies().stream()
                        .filter(copy -> !preferred.contains(copy.device()) && mayMove(piece.chunk, copy, nr)).findFirst();
                if (source.isPresent() && !draft.isFull()) {
                    lackingUnits += moveWhatFits(piece, source.get(), room.device(nr));
                }
            }
            for (var piece : pieces.reversed()) {
                if (lackingUnits > 0 && piece.spare && !piece.changed && piece.chunk.space() == Role.DATA && piece.chunk.isOn(nr)
                        && !draft.isFull()) {
                    lackingUnits -= Room.units(piece.chunk, piece.chunk.widestK());
                    draft.unplace(piece);
                    draft.waitsForRoom = true;
                }
            }
        }
    }

    private boolean mayMove(Chunk chunk, Copy source, int toNr) {
        return spread.machine(source.device()) == spread.machine(toNr) && draft.mayMove(chunk, source, toNr);
    }

    /// @return the units that the device has no room for
    private long moveWhatFits(Piece piece, Copy source, Room.Device to) {
        if (to.free().isEmpty()) {
            return Room.units(piece.chunk, source.k());
        }
        // The next step moves the rest, and data must not take its room.
        draft.waitsForRoom |= draft.shorten(piece, source.k(), to.free().longestRun()).isPresent();
        draft.moveCopy(piece, source, to);
        return 0;
    }
}
