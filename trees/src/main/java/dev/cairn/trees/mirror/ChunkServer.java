package dev.cairn.trees.mirror;

import com.google.protobuf.ByteString;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.fuse.admin.ExtentMap;
import dev.cairn.linux.HeldFile;
import dev.cairn.linux.Libc;
import dev.cairn.proto.MirrorFrame;
import dev.cairn.proto.UnreadableFile;
import dev.cairn.text.Reason;
import dev.cairn.trees.compare.ContentDigest;
import dev.cairn.trees.tree.ConfinedTree;
import dev.cairn.trees.tree.FileHandle;
import dev.cairn.trees.tree.Pipeline;
import dev.cairn.trees.tree.TreePaths;
import dev.cairn.util.Threads;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutorService;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Answers a mirror's reads in their order. Several servers take turns with the files, so that the waits for disks and tiers overlap,
/// while each file is read in sequence.
@NullMarked
final class ChunkServer implements AutoCloseable {
    private static final int SERVERS = 4;
    private static final int CHUNKS_AHEAD = 64;
    private final ExecutorService thread = Threads.pool("cairn-mirror-read", 1);
    private final MemorySegment buffer = Arena.ofAuto().allocate(FrameRules.CHUNK_BYTES, Sizes.BLOCK_BYTES);
    private final SnapshotTree snapshot;
    private final ConfinedTree tree;
    private ByteString openPath = ByteString.EMPTY;
    private @Nullable FileHandle open;

    private ChunkServer(SnapshotTree snapshot) throws IOException {
        this.snapshot = snapshot;
        tree = new ConfinedTree(snapshot.top);
    }

    static void serve(SnapshotTree snapshot, FrameReader in, FrameWriter out) throws IOException {
        try (var chunks = new Pipeline<MirrorFrame.Chunk>("cairn-mirror-requests", CHUNKS_AHEAD, into -> dispatch(snapshot, in, into))) {
            try {
                for (MirrorFrame.Chunk chunk; (chunk = chunks.next()) != null; ) {
                    out.write(MirrorFrame.newBuilder().setChunk(chunk));
                    if (!chunks.isReady()) {
                        out.flush();
                    }
                }
            } catch (IOException e) {
                // The pipeline cannot close while it waits for a request, so the mirror has to hear of the failure first, and hang up.
                out.send(MirrorFrame.newBuilder().setFailure(Reason.of(e)));
                throw e;
            }
        }
    }

    /// Reads again the chunk at which each file has failed, so that a large damaged file does not travel with every pull.
    static void skipUnreadable(SnapshotTree snapshot, List<UnreadableFile> files, MirrorFrame.Offer.Builder offer) throws IOException {
        try (var server = new ChunkServer(snapshot)) {
            for (var file : files) {
                var path = snapshot.findName(file.getIno(), _ -> true);
                long rest = path == null ? 0 : snapshot.view.stat(file.getIno()).getSize() - file.getOffset();
                if (path != null && rest > 0 && server.answer(MirrorFrame.Read.newBuilder().setPath(TreePaths.bytes(path))
                        .setOffset(file.getOffset()).setLength((int) Math.min(rest, FrameRules.CHUNK_BYTES)).build()).hasUnreadable()) {
                    offer.addSkipped(file).addSkippedPaths(FrameRules.printable(TreePaths.shown(path)));
                }
            }
        }
    }

    private static void dispatch(SnapshotTree snapshot, FrameReader in, Pipeline<MirrorFrame.Chunk> into) throws IOException {
        var servers = new ArrayList<ChunkServer>();
        try {
            while (servers.size() < SERVERS) {
                servers.add(new ChunkServer(snapshot));
            }
            while (in.poll(MirrorFrame.BodyCase.END) == null) {
                var read = in.expect(MirrorFrame.BodyCase.READ).getRead();
                var server = servers.get(Math.floorMod(read.getPath().hashCode(), SERVERS));
                into.addLater(server.thread.submit(() -> server.answer(read)));
            }
        } finally {
            servers.forEach(ChunkServer::close);
        }
    }

    private MirrorFrame.Chunk answer(MirrorFrame.Read read) throws IOException {
        var chunk = MirrorFrame.Chunk.newBuilder();
        try {
            if (read.getSeeksData()) {
                return chunk.setDataOffset(seekData(read)).build();
            }
            var bytes = file(read.getPath()).read(buffer, read.getOffset(), read.getLength());
            if (!read.getUnlessSha256().isEmpty() && read.getUnlessSha256().equals(ContentDigest.sha256(bytes.asByteBuffer()))) {
                return chunk.setSame(true).build();
            }
            return chunk.setData(ByteString.copyFrom(bytes.asByteBuffer())).build();
        } catch (IOException e) {
            snapshot.requireExists();
            return chunk.setUnreadable(FileHandle.reason(e)).build();
        }
    }

    private long seekData(MirrorFrame.Read read) throws IOException {
        try (var file = tree.open(TreePaths.text(read.getPath()), HeldFile.REGULAR)) {
            var stat = snapshot.view.stat(file.status().ino());
            var span = new ExtentMap(snapshot.view, stat.getIno(), stat.getSize()).at(read.getOffset());
            return span.isHole() ? span.end() : read.getOffset();
        }
    }

    private FileHandle file(ByteString path) throws IOException {
        if (open == null || !openPath.equals(path)) {
            closeFile();
            try (var file = tree.open(TreePaths.text(path), HeldFile.REGULAR)) {
                // The page cache is of use only for its readahead.
                boolean readsAhead = file.status().bytes() > FrameRules.CHUNK_BYTES
                        && snapshot.view.stat(file.status().ino()).getOfflineBlocks() == 0;
                open = new FileHandle(file.path(), readsAhead ? Libc.O_RDONLY : FileHandle.UNCACHED);
                openPath = path;
            }
        }
        return open;
    }

    private void closeFile() {
        if (open != null) {
            open.close();
            open = null;
        }
    }

    @Override
    public void close() {
        thread.close();
        closeFile();
        tree.close();
    }
}
