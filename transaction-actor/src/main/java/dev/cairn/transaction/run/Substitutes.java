package dev.cairn.transaction.run;

import dev.cairn.block.BadBlock;
import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceException;
import dev.cairn.transaction.items.Key;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Keeps what [Salvage] has made of damaged blocks, and a list of those blocks for whoever has them rewritten. Any thread may use it.
public final class Substitutes {
    /// A damaged block.
    ///
    /// @param losesItems false when the rest of its run is known to make up for all of it
    public record Damage(long runId, int ordinal, String description, boolean losesItems) {}

    /// A substitute covers only the live window of its run, and a snapshot may have a wider one.
    private record Place(long runId, int ordinal, Key windowStart) {}

    private static final Logger LOG = LoggerFactory.getLogger(Substitutes.class);
    /// Bounds the memory that a ruined device costs.
    private static final int KEPT_MAX = 128;

    private final BlockDevice meta;
    private final long fsid;
    private final Map<Place, Decoded> kept = new ConcurrentHashMap<>();
    /// Guarded by this.
    private final List<Damage> untold = new ArrayList<>();

    Substitutes(BlockDevice meta, long fsid) {
        this.meta = meta;
        this.fsid = fsid;
    }

    Decoded get(Run run, int ordinal) {
        return kept.isEmpty() ? null : kept.get(new Place(run.id, ordinal, run.firstKey));
    }

    /// Waits for the device.
    ///
    /// @return [Decoded.Damaged] when the whole device fails
    Decoded make(Run run, int ordinal, RunIndex index) {
        try {
            Decoded substitute = new Salvage(meta, fsid, run, index).substitute(ordinal);
            if (kept.size() >= KEPT_MAX) {
                kept.clear();
            }
            if (kept.put(new Place(run.id, ordinal, run.firstKey), substitute) == null) {
                boolean losesItems = (substitute instanceof ItemBlock items && items.hasLosses())
                        || (substitute instanceof RunIndex rebuilt && !rebuilt.substitutes.isEmpty());
                LOG.warn("{} is damaged; {}", run.describe(meta, ordinal), losesItems ? "what it held gets EIO" : "nothing is lost");
                found(new Damage(run.id, ordinal, run.describe(meta, ordinal), losesItems));
                // A merge records the loss only for the live volume. The scrubber names the snapshots that have the block.
                if (losesItems) {
                    var lost = substitute instanceof RunIndex rebuilt ? rebuilt.substitutes.keySet() : Set.of(ordinal);
                    lost.forEach(one -> meta.report(new BadBlock.OfRun(run.id, one)));
                }
            }
            return substitute;
        } catch (DeviceException e) {
            return new Decoded.Damaged(e.getMessage());
        } catch (RuntimeException e) {
            LOG.error("{} cannot be salvaged", run.describe(meta, ordinal), e);
            return new Decoded.Damaged("not salvaged: " + e);
        }
    }

    public synchronized void found(Damage damage) {
        if (untold.size() < KEPT_MAX) {
            untold.add(damage);
        }
    }

    /// What has been found since the last call.
    public synchronized List<Damage> takeDamage() {
        List<Damage> taken = List.copyOf(untold);
        untold.clear();
        return taken;
    }
}
