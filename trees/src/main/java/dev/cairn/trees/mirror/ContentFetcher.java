package dev.cairn.trees.mirror;

import dev.cairn.filesystem.values.Sizes;
import dev.cairn.fuse.admin.ExtentMap;
import dev.cairn.linux.HeldFile;
import dev.cairn.linux.Libc;
import dev.cairn.linux.TreeCalls;
import dev.cairn.proto.MirrorFrame;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.UnreadableFile;
import dev.cairn.trees.tree.FileHandle;
import dev.cairn.trees.tree.Pipeline;
import dev.cairn.trees.tree.Sequence;
import dev.cairn.trees.tree.TreePaths;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Brings the contents of a plan into the staging area. The mirror's directory stays as it is, so this may end at any point.
@NullMarked
final class ContentFetcher {
    /// Enough to fill a long link with small files.
    private static final int REQUESTS_AHEAD = 1024;
    private static final int NAMED_FAILURES_MAX = 20;
    private static final long SPACE_CHECK_BYTES = 4 << 20;
    private final MirrorTarget target;
    private final FrameReader in;
    private final PullObserver observer;
    private final boolean isUncached;
    private final MemorySegment buffer = Arena.ofAuto().allocate(FrameRules.CHUNK_BYTES, Sizes.BLOCK_BYTES);
    private @Nullable FileHandle file;
    private @Nullable Path madeDirectory;
    private long writtenUpTo;
    private boolean isUnreadable;
    private final List<UnreadableFile> unreadable = new ArrayList<>();
    private long unreadableFiles;
    private String firstUnreadable = "";
    private boolean isFull;
    private long contentBytes;
    private long allowedBytes;

    /// @param isUncached the mirror's files are read past the kernel's cache, which may have good pages of a damaged file
    ContentFetcher(MirrorTarget target, FrameReader in, PullObserver observer, boolean isUncached) {
        this.isUncached = isUncached;
        this.target = target;
        this.in = in;
        this.observer = observer;
    }

    /// Returns the bytes of contents that have travelled.
    ///
    /// @param former has the directory's present files; null if there are none
    /// @param equal null if the plan compares too little to be worth a log
    long fetch(SourceLink link, FrameWriter out, @Nullable SnapshotInfo former, long totalBytes, boolean isLast,
            @Nullable EqualRanges equal) throws IOException {
        try (var expected = new Pipeline<ChunkRequester.Expected>("cairn-mirror-ask", REQUESTS_AHEAD,
                into -> new ChunkRequester(target, former, equal, out, into, isUncached).run(isLast))) {
            try {
                receiveAll(expected, totalBytes, equal);
            } catch (IOException | RuntimeException | Error e) {
                link.close();
                closeFile();
                throw e;
            }
        }
        return contentBytes;
    }

    /// Whether the fetch has failed for lack of room.
    boolean isFull() {
        return isFull;
    }

    /// Returns the files that the source could not read, and fails if there are more than `tolerated`.
    List<UnreadableFile> unreadable(int tolerated) throws IOException {
        if (unreadableFiles > tolerated) {
            throw new PullObstacle(
                    "the source cannot read %s%s: mend or delete that there. --skip-unreadable leaves out up to %d such files"
                    .formatted(firstUnreadable, unreadableFiles == 1 ? "" : " and " + (unreadableFiles - 1) + " more",
                            MirrorRules.SKIPPED_MAX));
        }
        return unreadable;
    }

    private void receiveAll(Sequence<ChunkRequester.Expected> expected, long totalBytes, @Nullable EqualRanges equal) throws IOException {
        long doneBytes = 0;
        for (ChunkRequester.Expected next; (next = expected.next()) != null; ) {
            try {
                doneBytes += switch (next) {
                    case ChunkRequester.Answer answer -> receive(answer, equal);
                    case ChunkRequester.EndOfFile end -> finish(end);
                };
            } catch (IOException e) {
                var why = FileHandle.reason(e);
                throw new IOException("while fetching " + TreePaths.shown(next.transfer().path()) + ": " + why
                        + (why.contains("quota") ? "; raise the quota here, or delete the new files at the source" : ""), e);
            }
            observer.progress(PullObserver.Step.FETCHING, doneBytes, totalBytes);
        }
    }

    private long receive(ChunkRequester.Answer answer, @Nullable EqualRanges equal) throws IOException {
        var chunk = in.expect(MirrorFrame.BodyCase.CHUNK).getChunk();
        if (chunk.hasUnreadable()) {
            noteUnreadable(answer, FrameRules.printable(chunk.getUnreadable()));
        } else if (!chunk.getSame() || !answer.mayBeSame()) {
            FrameRules.require(chunk.getData().size() == answer.length(), "a chunk has the wrong length");
            requireRoom(answer.length());
            chunk.getData().copyTo(buffer.asByteBuffer());
            open(answer.transfer()).write(buffer.asSlice(0, answer.length()), answer.offset());
            writtenUpTo = answer.offset() + answer.length();
            contentBytes += answer.length();
        } else if (equal != null && answer.versions() != null) {
            equal.add(answer.versions(), answer.offset(), answer.offset() + answer.length());
        }
        return answer.length();
    }

    /// The other files are still fetched, so that the next pull has little left to do.
    private void noteUnreadable(ChunkRequester.Answer answer, String why) {
        if (!isUnreadable && unreadable.size() < MirrorRules.SKIPPED_MAX) {
            unreadable.add(UnreadableFile.newBuilder().setIno(answer.transfer().ino()).setOffset(answer.offset()).build());
        }
        if (!isUnreadable && ++unreadableFiles <= NAMED_FAILURES_MAX) {
            var what = TreePaths.shown(answer.transfer().path()) + " (" + why + ")";
            firstUnreadable = unreadableFiles == 1 ? what : firstUnreadable;
            observer.note("the source cannot read " + what);
        }
        isUnreadable = true;
    }

    private void requireRoom(int bytes) throws IOException {
        if (allowedBytes < bytes) {
            if (!target.volume.awaitFree(StagingArea.RESERVE_BYTES + SPACE_CHECK_BYTES)) {
                isFull = true;
                throw new IOException("the mirror's volume is full: enlarge it, or delete old snapshots here or files at the source");
            }
            allowedBytes = SPACE_CHECK_BYTES;
        }
        allowedBytes -= ExtentMap.wholeBlocks(bytes);
    }

    private FileHandle open(ChunkRequester.Transfer transfer) throws IOException {
        if (file == null) {
            if (!Objects.equals(transfer.file().getParent(), madeDirectory)) {
                madeDirectory = Files.createDirectories(transfer.file().getParent());
            }
            // Nobody reads these pages soon. The mode saves most files a chmod.
            file = new FileHandle(transfer.file(), Libc.O_WRONLY | Libc.O_DIRECT | HeldFile.O_CREAT, transfer.mode() & 0777);
        }
        return file;
    }

    private long finish(ChunkRequester.EndOfFile end) throws IOException {
        var transfer = end.transfer();
        boolean wasStale = !transfer.file().equals(transfer.finished());
        if (!isUnreadable && (wasStale || (transfer.isNew() && (file == null || writtenUpTo != transfer.size())))) {
            open(transfer).setSize(transfer.size());
        }
        if (!isUnreadable && wasStale) {
            // The new name vouches for all blocks, so no write may have been lost.
            target.volume.sync();
            HeldFile.require(TreeCalls.rename(transfer.file(), transfer.finished(), true));
        }
        closeFile();
        isUnreadable = false;
        return end.skippedBytes();
    }

    private void closeFile() {
        if (file != null) {
            file.close();
            file = null;
        }
    }
}
