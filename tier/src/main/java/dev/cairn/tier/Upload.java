package dev.cairn.tier;

import dev.cairn.filesystem.values.Sizes;
import dev.cairn.proto.StatMoreReply;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;

/// Files whose contents become one object: a large one alone, small ones one after the other.
record Upload(List<StatMoreReply> files) {
    /// Larger files have an object of their own.
    static final long SMALL_BYTES = 1 << 20;
    /// Of small files together. They are held in memory while they are stored, and come back by one read.
    static final long PACK_BYTES = PartSums.PART_BYTES;

    private static final long PACKED_HOLE_BYTES_MAX = 64 << 10;
    private static final String PACKS = "packs/", FILES = "files/";
    private static final Pattern KEY = Pattern.compile("(?:packs|files/[0-9]{1,20})/([0-9]{1,18})\\.[0-9]{1,16}");
    static final List<String> KINDS = List.of(PACKS, FILES);

    /// @param id that no other object has: [Batches.Batch#newId]
    String key(String id) {
        return isPack() ? packKey(id) : FILES + files.getFirst().getIno() + "/" + id;
    }

    static String packKey(String id) {
        return PACKS + id;
    }

    static boolean isKey(String text) {
        return KEY.matcher(text).matches();
    }

    /// The batch in which an object was stored.
    static long batch(String key) {
        var match = KEY.matcher(key);
        if (!match.matches()) throw new IllegalArgumentException("'" + key + "' is not the key of an object with file contents");
        return Long.parseLong(match.group(1));
    }

    static boolean isPack(String key) {
        return key.startsWith(PACKS);
    }

    boolean isPack() {
        return files.size() > 1 || isPacked(files.getFirst());
    }

    /// Packs store holes as zeros, so a file with many gets an object of its own.
    private static boolean isPacked(StatMoreReply file) {
        long holeBytes = file.getSize() - (file.getOnlineBlocks() + file.getOfflineBlocks()) * Sizes.BLOCK_BYTES;
        return file.getSize() <= SMALL_BYTES && holeBytes < PACKED_HOLE_BYTES_MAX;
    }

    long bytes() {
        return files.stream().mapToLong(StatMoreReply::getSize).sum();
    }

    /// In their order: what was made together is read together.
    static List<Upload> plan(List<StatMoreReply> files) {
        var uploads = new ArrayList<Upload>();
        var pack = new ArrayList<StatMoreReply>();
        long bytes = 0;
        for (var file : files) {
            if (!isPacked(file)) {
                uploads.add(new Upload(List.of(file)));
                continue;
            }
            if (bytes + file.getSize() > PACK_BYTES) {
                uploads.add(new Upload(List.copyOf(pack)));
                pack.clear();
                bytes = 0;
            }
            pack.add(file);
            bytes += file.getSize();
        }
        if (!pack.isEmpty()) uploads.add(new Upload(List.copyOf(pack)));
        return uploads;
    }
}
