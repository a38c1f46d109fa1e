package dev.cairn.tier;

import dev.cairn.filesystem.Digests;
import dev.cairn.fuse.admin.AdminIoctl;
import dev.cairn.fuse.admin.FileDigest;
import dev.cairn.fuse.admin.StagingFile;
import dev.cairn.linux.Libc;
import dev.cairn.proto.AdminReply;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.BringContents;
import dev.cairn.proto.StatMore;
import dev.cairn.transaction.Errno;
import dev.cairn.util.Threads;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.time.Duration;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;

/// The file contents of a [MountedVolume]: reading them for a copy, staging them, and waiting for them.
final class MountedFiles {
    private static final Duration RECALL_PATIENCE = Duration.ofSeconds(20);
    /// A recall goes on after the copier has given up. Its end shows as a change of the file.
    private static final Semaphore RECALLS = new Semaphore(8);

    private MountedFiles() {}

    record Reader(MountedVolume volume, TierFile file, int fd) implements Volume.Reader {
        @Override
        public void read(long offset, MemorySegment into) throws IOException {
            for (long done = 0; done < into.byteSize(); ) {
                long count = Libc.pread(fd, into.asSlice(done), into.byteSize() - done, offset + done);
                if (count < 0) {
                    throw new IOException("cannot read inode " + file.ino() + ": " + Libc.reason((int) -count));
                }
                done += count > 0 ? count : readBehindKernel(offset + done, into.asSlice(done));
            }
        }

        /// The kernel raises a file's size only when write(2) returns, and reads nothing behind that size. A write that has filled the
        /// device does not return until these very blocks have been copied and freed, so they come from the mount itself.
        private long readBehindKernel(long offset, MemorySegment into) throws IOException {
            var reply = volume.ask(file.ino(), AdminRequest.newBuilder().setReadBlock(offset));
            if (reply.getBlock().isEmpty()) {
                throw new IOException("cannot read inode %d at %d: %s".formatted(file.ino(), offset, reply.getWhy()));
            }
            long bytes = Math.min(reply.getBlock().size(), into.byteSize());
            MemorySegment.copy(MemorySegment.ofArray(reply.getBlock().toByteArray()), 0, into, 0, bytes);
            return bytes;
        }

        @Override
        public long requireNothingLost() throws IOException {
            var reply = AdminIoctl.call(fd, volume.root, AdminRequest.newBuilder().setStatMore(StatMore.getDefaultInstance()).build());
            if (reply.getErrno() == Errno.EIO.number()) {
                throw new IOException("changes of inode " + file.ino() + " were lost, or could not be committed, while it was read");
            }
            MountedVolume.succeeded(reply, "cannot look at", file.ino());
            return reply.getStatMore().getDataVersion();
        }

        @Override
        public void recordDigest(Runnable progress) throws IOException {
            if (!volume.isSnapshot() && Digests.isWorthReading(file.size(), file.onlineBlocks(), file.offlineBlocks())) {
                // A write that has filled the device waits for this copy, so the copy must not wait for that write.
                var digest = FileDigest.compute(fd, file.size(), false, progress);
                requireNothingLost();
                if (digest.isPresent()) {
                    FileDigest.record(fd, volume.root, file.version(), digest.get());
                }
            }
        }

        @Override
        public void close() {
            Libc.close(fd);
        }
    }

    record Staging(StagingFile file) implements Volume.Staging {
        @Override
        public void stage(long ino, long version, long offset, MemorySegment contents) throws IOException {
            check(ino, file.stage(ino, version, offset, contents));
        }

        @Override
        public void stageHole(long ino, long version, long offset, long bytes) throws IOException {
            check(ino, file.stageHole(ino, version, offset, bytes));
        }

        @Override
        public long write(MemorySegment contents) throws IOException {
            return file.write(contents);
        }

        @Override
        public void handOver(long from, long bytes, long ino, long version) throws IOException {
            check(ino, file.handOver(from, bytes, ino, version, 0));
        }

        private static void check(long ino, AdminReply reply) throws IOException {
            if (reply.getErrno() == Errno.ENOSPC.number()) {
                throw new IOException("cannot stage inode " + ino + ": there is no space; it waits until something is released");
            }
            MountedVolume.succeeded(reply, "cannot stage", ino);
        }

        @Override
        public void close() {
            file.close();
        }
    }

    /// The other tier may have lost its agent or its store, so this waits only while blocks keep coming.
    static boolean recall(MountedVolume volume, TierFile file) throws IOException {
        if (!RECALLS.tryAcquire()) {
            return false;
        }
        var request = AdminRequest.newBuilder().setBringContents(BringContents.newBuilder().setLength(file.size()));
        var recall = new FutureTask<>(() -> volume.ask(file.ino(), request));
        var thread = Threads.start("tier-recall", () -> {
            recall.run();
            RECALLS.release();
        });
        try {
            for (long offline = file.offlineBlocks(); ; ) {
                boolean ended = thread.join(RECALL_PATIENCE);
                var now = volume.file(file.ino());
                if (now == null || !now.hasOffline() || ended || now.offlineBlocks() >= offline) {
                    return now == null || !now.hasOffline();
                }
                offline = now.offlineBlocks();
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IOException("the recall of inode " + file.ino() + " was interrupted", e);
        }
    }
}
