package dev.cairn.tier.copy;

import dev.cairn.filesystem.values.Sizes;
import dev.cairn.tier.PartSums;
import dev.cairn.tier.TierFile;
import dev.cairn.tier.store.ObjectKeys;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeMap;
import java.util.stream.Collectors;

/// Files whose contents become one object: a large one alone, small ones one after the other.
record Upload(List<TierFile> files) {
    /// Larger files have an object of their own.
    static final long SMALL_BYTES = 1 << 20;
    /// Of small files together. They are held in memory while they are stored, and come back by one read.
    static final long PACK_BYTES = PartSums.PART_BYTES;

    private static final long PACKED_HOLE_BYTES_MAX = 64 << 10;
    /// What is more than this in a batch is shared with other agents.
    private static final long SHARE_BYTES = 4L << 30;

    /// @param id that no other object has: [Batches.Batch#newId]
    String key(String id) {
        return isPack() ? ObjectKeys.PACKS + id : ObjectKeys.FILES + files.getFirst().ino() + "/" + id;
    }

    boolean isPack() {
        return files.size() > 1 || isPacked(files.getFirst());
    }

    /// Packs store holes as zeros, so a file with many gets an object of its own.
    private static boolean isPacked(TierFile file) {
        long holeBytes = file.size() - (file.onlineBlocks() + file.offlineBlocks()) * Sizes.BLOCK_BYTES;
        return file.size() <= SMALL_BYTES && holeBytes < PACKED_HOLE_BYTES_MAX;
    }

    long bytes() {
        return files.stream().mapToLong(TierFile::size).sum();
    }

    /// Cuts uploads into shares for one agent each. The first share may be empty.
    static List<List<Upload>> shares(List<Upload> uploads) {
        var shares = new ArrayList<List<Upload>>(List.of(new ArrayList<>()));
        long bytes = 0;
        for (var upload : uploads) {
            if (bytes > 0 && bytes + upload.bytes() > SHARE_BYTES) {
                shares.add(new ArrayList<>());
                bytes = 0;
            }
            shares.getLast().add(upload);
            bytes += upload.bytes();
        }
        return shares;
    }

    /// In their order: what was made together is read together.
    ///
    /// @param byRetention a pack is locked as a whole, so only files with the same retention share one
    static List<Upload> plan(List<TierFile> files, boolean byRetention) {
        var groups = files.stream().collect(Collectors.groupingBy(file -> byRetention ? file.retainedUntil() : 0, TreeMap::new, Collectors.toList()));
        return groups.values().stream().flatMap(group -> plan(group).stream()).toList();
    }

    private static List<Upload> plan(List<TierFile> files) {
        var uploads = new ArrayList<Upload>();
        var pack = new ArrayList<TierFile>();
        long bytes = 0;
        for (var file : files) {
            if (!isPacked(file)) {
                uploads.add(new Upload(List.of(file)));
                continue;
            }
            if (bytes + file.size() > PACK_BYTES) {
                uploads.add(new Upload(List.copyOf(pack)));
                pack.clear();
                bytes = 0;
            }
            pack.add(file);
            bytes += file.size();
        }
        if (!pack.isEmpty()) uploads.add(new Upload(List.copyOf(pack)));
        return uploads;
    }
}
