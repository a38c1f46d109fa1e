package dev.cairn.tier;

import com.google.protobuf.ByteString;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.linux.FileNames;
import dev.cairn.proto.CatalogueInode;
import dev.cairn.proto.FailWaits;
import dev.cairn.proto.ListChanges;
import dev.cairn.proto.ListChangesReply;
import dev.cairn.proto.ListDeletedReply;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SnapshotList;
import dev.cairn.proto.SpaceReport;
import dev.cairn.proto.TakeWaits;
import dev.cairn.proto.TotalCounts;
import dev.cairn.proto.WaitsTaken;
import dev.cairn.proto.WalkInodesReply;
import dev.cairn.proto.WriteNotes;
import dev.cairn.proto.XattrPosition;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.util.List;
import java.util.function.Predicate;

/// A volume as agents use it. Files are called by their inode numbers, whatever their names are meanwhile. Every call may block.
/// Lists and searches first have all mounts commit, so they show everything that was done before.
public interface Volume extends AutoCloseable {
    long ROOT = 1;

    /// Bytes of a file that have contents.
    ///
    /// @param version    the data_version at which they were released, if they are offline
    /// @param inSnapshot false unless it was asked for
    record Extent(long from, long to, boolean offline, long version, boolean inSnapshot) {}

    /// @param bytes of the path from the volume's root
    record Name(long dir, ByteString bytes) {
        public Name(long dir, String path) {
            this(dir, ByteString.copyFromUtf8(path));
        }

        /// As a policy's patterns see it: with U+FFFD for bytes that are not UTF-8.
        public String path() {
            return bytes.toStringUtf8();
        }
    }

    /// Of the data device. While metadata is full no bytes are usable, however many are free.
    ///
    /// @param returningBytes that draining, a conversion and other mounts hold, and will give back by themselves
    /// @param drainingBytes the part of those that is among the `snapshotBytes`, which only snapshots have
    record Space(long totalBytes, long freeBytes, long usableBytes, long returningBytes, long drainingBytes, long snapshotBytes) {
        public Space(long totalBytes, long freeBytes, long usableBytes) {
            this(totalBytes, freeBytes, usableBytes, 0, 0, 0);
        }

        public static Space of(SpaceReport report) {
            var data = report.getData();
            long block = data.getBlockBytes();
            long drainingBytes = report.getReturning().getDrainingBytes();
            long freeBytes = data.getFree() * block;
            return new Space(data.getTotal() * block, freeBytes, report.getMetadata().getFree() == 0 ? 0 : freeBytes,
                    data.getHeld() * block + drainingBytes + report.getReturning().getConversionBytes(),
                    drainingBytes, data.getSnapshots() * block);
        }

        /// What counts towards `release.keep-free`.
        public long expectedFreeBytes() {
            return freeBytes + returningBytes;
        }
    }

    interface Visitor<T> {
        /// Returns false to end the walk.
        boolean visit(T row) throws IOException;
    }

    /// The online blocks of an open file.
    interface Reader extends AutoCloseable {
        void read(long offset, MemorySegment into) throws IOException;

        /// A write that was read and then lost leaves the file with its old version. Only an open file hears of that.
        ///
        /// @return the data_version that the file has now
        long requireNothingLost() throws IOException;

        /// Reads the whole file, and has the volume keep its SHA-256 for `cairn sum`.
        void recordDigest(Runnable progress) throws IOException;

        @Override
        void close();
    }

    /// Fills offline blocks of a data_version. Blocks that are no longer offline, and files that are gone, are passed over.
    interface Staging extends AutoCloseable {
        void stage(long ino, long version, long offset, MemorySegment contents) throws IOException;

        void stageHole(long ino, long version, long offset, long bytes) throws IOException;

        /// Writes the contents of several files at once, and returns their place for [#handOver].
        long write(MemorySegment contents) throws IOException;

        void handOver(long from, long bytes, long ino, long version) throws IOException;

        @Override
        void close();
    }

    static long wholeBlocks(long bytes) {
        return Math.ceilDiv(bytes, Sizes.BLOCK_BYTES) * Sizes.BLOCK_BYTES;
    }

    /// The volume's name in a store.
    String id() throws IOException;

    /// Whether agents may write what those of older formats cannot read.
    boolean hasFormat(int format) throws IOException;

    /// Has all mounts commit, and returns the seq up to which they have.
    long commit() throws IOException;

    /// Whether not even root can shorten a retention.
    boolean isCompliance() throws IOException;

    Space space() throws IOException;

    List<Tier> tiers() throws IOException;

    TierState state(String tier);

    /// Null when the file is gone.
    TierFile file(long ino) throws IOException;

    /// Null when the inode has no name. Unless `wholePath` is set, the path is only its last name.
    Name name(long ino, boolean wholePath) throws IOException;

    /// The inode that has this name in a directory; 0 if there is none.
    long lookUp(long dir, ByteString name) throws IOException;

    /// As [FileNames#text], so that a report keeps every byte.
    default String path(long ino) throws IOException {
        var name = name(ino, true);
        return name == null ? null : FileNames.text(name.bytes.toByteArray());
    }

    /// What a tier's catalogue keeps of an inode. The line has no mode if the inode is gone.
    CatalogueInode describe(long ino, long seq, Tier tier) throws IOException;

    /// The extents between two offsets, cut to fit. A file that is gone has none.
    List<Extent> extents(long ino, long from, long to, boolean askSnapshots) throws IOException;

    /// Returns false when the file has other contents or another copy by now, or is gone.
    boolean note(long ino, WriteNotes notes) throws IOException;

    /// Returns false when the file has other contents by now, or is gone.
    boolean release(TierFile file, Ranges.Range range) throws IOException;

    /// Null when the file is gone.
    Reader open(TierFile file) throws IOException;

    Staging staging(Tier tier) throws IOException;

    /// Has agents stage the whole file, and waits while blocks keep coming. Returns whether none is offline any more.
    boolean recall(TierFile file) throws IOException;

    /// Visits the files that have an attribute, also deleted ones. Returns whether the visitor ended the walk.
    boolean having(String attribute, Visitor<Long> visitor) throws IOException;

    boolean isInSnapshot(String attribute) throws IOException;

    /// The owners that have limits, without their counts.
    List<TotalCounts> quotas() throws IOException;

    /// The schedule and the snapshots, the oldest first.
    SnapshotList snapshots() throws IOException;

    SnapshotInfo createSnapshot(String name) throws IOException;

    /// Deletes the snapshots of restore points that pass the test.
    void deleteTemporarySnapshots(Predicate<SnapshotInfo> test) throws IOException;

    /// A snapshot's files and their names, for reading. Null when it has been deleted.
    Volume snapshot(SnapshotInfo snapshot) throws IOException;

    /// Visits the regular files behind a data_seq and inode, oldest contents first. Returns whether the visitor ended the walk.
    boolean files(long afterSeq, long afterIno, Visitor<WalkInodesReply.Row> visitor) throws IOException;

    /// Visits each name of a regular file below a directory. Any other inode has none.
    void filesBelow(long dir, Visitor<ListChangesReply.Row> visitor) throws IOException;

    /// Visits a tier's index of files that can be released, the longest unused first. The minor number is the second of the last use.
    void listed(Tier tier, XattrPosition after, Visitor<XattrPosition> visitor) throws IOException;

    /// Visits the files that can be undeleted, in the order of their deletion. Returns whether the visitor ended the walk.
    boolean deleted(long afterSeq, long afterIno, Visitor<ListDeletedReply.Row> visitor) throws IOException;

    /// Takes notes away from a deleted file. With its last copy the file is gone for good.
    void forgetDeleted(long ino, List<ByteString> notes) throws IOException;

    ListChangesReply changes(ListChanges question) throws IOException;

    /// Waits for a reader if the request asks for more waits.
    WaitsTaken takeWaits(TakeWaits request) throws IOException;

    void failWaits(FailWaits request) throws IOException;

    /// Whether one of these tiers has a running agent.
    boolean hasAgent(List<String> tiers) throws IOException;

    /// Returns when writers find the data device full. `roomComes` says whether they should wait for this agent.
    void awaitFull(boolean roomComes) throws IOException;

    @Override
    void close();
}
