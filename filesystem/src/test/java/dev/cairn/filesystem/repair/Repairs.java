package dev.cairn.filesystem.repair;

import dev.cairn.filesystem.MemoryVolume;
import dev.cairn.filesystem.VolumeCheck;
import dev.cairn.filesystem.values.Time;
import dev.cairn.transaction.CommittedItems;
import java.util.List;
import java.util.function.LongFunction;

/// Plans repairs on the heap.
public final class Repairs {
    public static final int UID = 4242;

    private Repairs() {}

    public static Repair plan(CommittedItems items, MemoryVolume volume, VolumeCheck.Account account,
            LongFunction<List<Catalogued>> catalogue) {
        return Repair.plan(items, account, new Repair.Sources(volume.device, List.of(), catalogue), MemoryStore::new,
                new Repair.Settings(1L << 40, 1000, new Time(2_000_000, 0), UID, UID, false), _ -> {});
    }
}
