package dev.cairn.trees.mirror;

import com.google.protobuf.ByteString;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.fuse.admin.ExtentMap;
import dev.cairn.linux.HeldFile;
import dev.cairn.linux.Libc;
import dev.cairn.proto.MirrorEntry;
import dev.cairn.proto.MirrorFrame;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.trees.compare.ContentDigest;
import dev.cairn.trees.tree.ConfinedTree;
import dev.cairn.trees.tree.FileHandle;
import dev.cairn.trees.tree.Pipeline;
import dev.cairn.trees.tree.TreePaths;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Asks the source for each chunk of a plan that is not staged yet. With a chunk that the target may have, it sends the SHA-256.
@NullMarked
final class ChunkRequester {
    /// Far fewer than the pipeline holds, so the receiver never waits for the answer to an unsent request.
    private static final int FLUSH_EVERY = 64;

    /// @param file where the chunks go; when all have come, it is renamed to `finished`
    record Transfer(String path, long ino, int mode, long size, boolean isNew, Path file, Path finished) {}

    /// What the receiver does next.
    sealed interface Expected {
        Transfer transfer();
    }

    /// @param versions not null if an equal chunk belongs into the [EqualRanges]
    record Answer(Transfer transfer, long offset, int length, boolean mayBeSame, @Nullable String versions) implements Expected {}

    record EndOfFile(Transfer transfer, long skippedBytes) implements Expected {}

    private final MirrorTarget target;
    private final @Nullable SnapshotInfo former;
    private final @Nullable EqualRanges equal;
    private final FrameWriter out;
    private final Pipeline<Expected> receiver;
    private final MemorySegment buffer = Arena.ofAuto().allocate(FrameRules.CHUNK_BYTES, Sizes.BLOCK_BYTES);
    private final boolean isUncached;
    private long announced;

    ChunkRequester(MirrorTarget target, @Nullable SnapshotInfo former, @Nullable EqualRanges equal, FrameWriter out,
            Pipeline<Expected> receiver, boolean isUncached) {
        this.isUncached = isUncached;
        this.equal = equal;
        this.target = target;
        this.former = former;
        this.out = out;
        this.receiver = receiver;
    }

    /// @param isLast no other plan follows on this connection. A source of version 0.7 reports a failure only once it knows that
    void run(boolean isLast) throws IOException {
        boolean resumes = target.staging.prune();
        try (var plan = target.staging.readPlan(); var tree = new ConfinedTree(target.top)) {
            for (MirrorEntry entry; (entry = plan.nextEntry()) != null; ) {
                var wanted = entry.getMetadata();
                if (entry.getVersion().isEmpty() || wanted.getSize() == 0) {
                    continue;
                }
                var finished = target.staging.staged(entry);
                var file = resumes && Files.exists(target.staging.stale(entry)) ? target.staging.stale(entry) : finished;
                var transfer = new Transfer(TreePaths.text(entry.getPath()), entry.getIno(), wanted.getMode(), wanted.getSize(),
                        entry.getOrigin() == MirrorEntry.Origin.NEW, file, finished);
                try (var basis = transfer.isNew ? null : openBasis(tree, TreePaths.text(entry.getBasis()));
                     var staged = resumes && Files.exists(file) ? new FileHandle(file, Libc.O_RDWR) : null) {
                    var versions = equal == null || basis == null ? null : EqualRanges.versions(entry, basis.stat(0));
                    announce(new EndOfFile(transfer, request(transfer, plan, staged, basis, versions)));
                }
            }
            if (isLast) {
                out.sendEnd();
            }
        } finally {
            // The receiver hears of a failure only after the answers that it was told to expect.
            out.flush();
        }
    }

    /// Only a snapshot's reader can leave a file offline, and the offline files may be many times larger than the volume.
    private FileHandle openBasis(ConfinedTree live, String path) throws IOException {
        try (var file = live.open(path, HeldFile.REGULAR)) {
            if (former == null || target.volume.live.stat(file.status().ino()).getOfflineBlocks() == 0) {
                return new FileHandle(file.path(), isUncached ? FileHandle.UNCACHED : Libc.O_NOATIME);
            }
        }
        try (var saved = target.in(former, ""); var tree = new ConfinedTree(saved.top); var file = tree.open(path, HeldFile.REGULAR)) {
            return new FileHandle(file.path(), FileHandle.UNCACHED);
        }
    }

    /// Returns the bytes that were staged or compared already.
    private long request(Transfer transfer, FrameReader plan, @Nullable FileHandle staged, @Nullable FileHandle basis,
            @Nullable String versions) throws IOException {
        long stagedSize = staged == null ? 0 : Files.size(transfer.file);
        var extents = staged == null ? null : new ExtentMap(staged, 0, stagedSize);
        var stale = transfer.file.equals(transfer.finished) ? null : staged;
        long skippedBytes = 0;
        long equalTo = 0;
        long at = 0;
        for (MirrorFrame.Range range; (range = plan.nextRange()) != null; ) {
            if (range.getHole()) {
                continue;
            }
            if (stale != null) {
                stale.punch(at, range.getFrom());
            }
            at = range.getFrom();
            while (at < range.getTo()) {
                int length = (int) Math.min(FrameRules.CHUNK_BYTES, range.getTo() - at);
                long present = extents == null ? 0 : extents.dataBytes(at, at + length);
                equalTo = equal == null || versions == null ? 0 : Math.max(equalTo, equal.endOf(versions, at));
                if ((present == length && stale == null) || (present == 0 && at + length <= equalTo)) {
                    skippedBytes += length;
                } else {
                    ask(transfer, at, length, present == length ? stale : present == 0 ? basis : null, present == 0 ? versions : null);
                }
                at += length;
            }
        }
        if (stale != null) {
            stale.punch(ExtentMap.wholeBlocks(at), stagedSize);
        }
        return skippedBytes;
    }

    private void ask(Transfer transfer, long offset, int length, @Nullable FileHandle candidate, @Nullable String versions)
            throws IOException {
        var sha256 = candidate == null ? ByteString.EMPTY : hash(candidate, offset, length);
        out.write(MirrorFrame.newBuilder().setRead(MirrorFrame.Read.newBuilder().setPath(TreePaths.bytes(transfer.path))
                .setOffset(offset).setLength(length).setUnlessSha256(sha256)));
        announce(new Answer(transfer, offset, length, !sha256.isEmpty(), versions));
    }

    private ByteString hash(FileHandle candidate, long offset, int length) {
        try {
            return ContentDigest.sha256(candidate.read(buffer, offset, length).asByteBuffer());
        } catch (IOException _) {
            return ByteString.EMPTY;    // the file is shorter, or damaged: the source's bytes will mend it
        }
    }

    private void announce(Expected expected) throws IOException {
        if (++announced % FLUSH_EVERY == 0) {
            out.flush();
        }
        receiver.add(expected);
    }
}
