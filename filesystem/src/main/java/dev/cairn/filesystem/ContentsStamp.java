package dev.cairn.filesystem;

import dev.cairn.proto.StatMoreReply;
import org.jspecify.annotations.NullMarked;

/// Tells whether one inode has the same contents at two times. Equal stamps prove that, whichever version of Cairn wrote the inode.
///
/// @param dataBlocks online and offline ones
@NullMarked
public record ContentsStamp(long dataVersion, long size, long dataBlocks, long dataSeq) {
    public static ContentsStamp of(Inode file) {
        return new ContentsStamp(file.dataVersion, file.size, file.onlineBlocks + file.offlineBlocks, file.dataSeq);
    }

    public static ContentsStamp of(StatMoreReply file) {
        return new ContentsStamp(file.getDataVersion(), file.getSize(), file.getOnlineBlocks() + file.getOfflineBlocks(),
                file.getDataSeq());
    }

    /// `punch-offline` can make holes without a new version. It moves data_seq, unlike the staging of a copy that has holes.
    public boolean hasChangedSince(ContentsStamp earlier) {
        return dataVersion != earlier.dataVersion || size != earlier.size
                || (dataBlocks != earlier.dataBlocks && dataSeq != earlier.dataSeq);
    }
}
