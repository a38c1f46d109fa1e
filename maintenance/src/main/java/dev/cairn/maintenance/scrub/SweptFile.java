package dev.cairn.maintenance.scrub;

import com.google.protobuf.ByteString;
import dev.cairn.block.Extent;
import dev.cairn.filesystem.Digests;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.proto.ScrubSuspect;
import dev.cairn.proto.SoundBlocks;
import java.lang.foreign.MemorySegment;
import java.security.MessageDigest;
import java.util.ArrayList;
import java.util.List;

/// What the sweep of one device has learnt about a file: the blocks that are sound, and its SHA-256 if this sweep computes that.
final class SweptFile {
    private static final int BLOCK = Sizes.BLOCK_BYTES;
    private static final byte[] ZEROS = new byte[BLOCK];

    final long ino;
    final long dataVersion;
    private final long size;
    private final long zeroFrom;
    private final long onlineBlocks;
    private final List<Extent> sound = new ArrayList<>(0);
    private boolean hashes;
    private MessageDigest digest;
    private byte[] sha256;
    private long hashedBytes;
    private long hashedBlocks;
    private long lastOrder;
    private long stretch;
    private int extentsInStretch;

    SweptFile(Inode inode, boolean fromBeginning) {
        ino = inode.ino;
        dataVersion = inode.dataVersion;
        size = inode.size;
        zeroFrom = inode.zeroFrom;
        onlineBlocks = inode.onlineBlocks;
        hashes = fromBeginning && Digests.isWorthReading(size, onlineBlocks, inode.offlineBlocks);
    }

    boolean hashes() {
        return hashes;
    }

    void forgoDigest() {
        hashes = false;
        digest = null;
    }

    /// When the next piece is read: a digest needs it after the one before.
    long order(long deviceOffset) {
        lastOrder = hashes ? Math.max(lastOrder, deviceOffset) : deviceOffset;
        return lastOrder;
    }

    /// Returns how many extents that stretch of the file has so far.
    int countExtentIn(long nr) {
        extentsInStretch = nr == stretch ? extentsInStretch + 1 : 1;
        stretch = nr;
        return extentsInStretch;
    }

    ScrubSuspect.Builder suspect(long firstBlock, long blocks) {
        return ScrubSuspect.newBuilder().setIno(ino).setOffset(firstBlock * BLOCK).setBytes(blocks * BLOCK);
    }

    /// These blocks have matched their checksums.
    void addSound(long first, long count) {
        long start = !sound.isEmpty() && sound.getLast().end() == first ? sound.removeLast().start() : first;
        sound.add(new Extent(start, first + count - start));
    }

    /// Takes the next blocks, while it [#hashes].
    void hash(long first, MemorySegment blocks) {
        digest = digest == null ? Digests.sha256() : digest;
        hashZerosUpTo(first * BLOCK);
        long cut = zeroFrom - hashedBytes;
        if (cut > 0 && cut < blocks.byteSize()) {
            blocks.asSlice(cut, Math.floorMod(-cut, BLOCK)).fill((byte) 0);
        }
        digest.update(blocks.asSlice(0, Math.min(blocks.byteSize(), size - hashedBytes)).asByteBuffer());
        hashedBytes += blocks.byteSize();
        hashedBlocks += blocks.byteSize() / BLOCK;
        if (hashedBlocks == onlineBlocks) {
            hashZerosUpTo(size);
            sha256 = digest.digest();
            forgoDigest();
        }
    }

    private void hashZerosUpTo(long offset) {
        for (; hashedBytes < offset; hashedBytes += BLOCK) {
            digest.update(ZEROS, 0, (int) Math.min(BLOCK, offset - hashedBytes));
        }
    }

    /// What is new since the last call.
    SoundBlocks take() {
        var found = SoundBlocks.newBuilder().setIno(ino).setDataVersion(dataVersion).setOnlineBlocks(onlineBlocks)
                .addAllBlocks(Extent.messages(sound)).setSha256(sha256 == null ? ByteString.EMPTY : ByteString.copyFrom(sha256)).build();
        sound.clear();
        return found;
    }
}
