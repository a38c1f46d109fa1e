package dev.cairn.node.cli.archive;

import static dev.cairn.node.cli.VolumeCommand.BLOCK;

import dev.cairn.filesystem.Digests;
import dev.cairn.fuse.admin.ExtentMap;
import dev.cairn.fuse.admin.StagingFile;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.proto.MapExtents;
import dev.cairn.proto.MapExtentsReply;
import dev.cairn.proto.StatMore;
import dev.cairn.proto.StatMoreReply;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HexFormat;
import java.util.List;

/// Stages the last offline blocks of a file whose SHA-256 the volume knows. They wait in the staging file until the sum of the whole
/// file has been computed with them, so no reader of the file or of a snapshot sees wrong bytes.
final class VerifiedStage {
    /// Bytes that wait at `stagingOffset` for their place in the file.
    private record Part(long stagingOffset, long offset, long bytes) {}

    private final VolumeCommand command;
    private final Path path;
    private final StatMoreReply file;
    private final long version;
    private final StagingFile staging;
    /// The offline extents that end behind `summedBytes`.
    private final Deque<MapExtentsReply.Row> offline;
    private final List<Part> parts = new ArrayList<>();
    private final MessageDigest sha256 = Digests.sha256();
    private final MemorySegment buffer = Arena.ofAuto().allocate(StageCommand.PART_BYTES, BLOCK);
    private final ExtentMap extents;
    private long summedBytes;

    private VerifiedStage(VolumeCommand command, Path path, StatMoreReply file, Deque<MapExtentsReply.Row> offline, StagingFile staging) {
        this.command = command;
        this.path = path;
        this.file = file;
        this.offline = offline;
        this.staging = staging;
        extents = StageCommand.extents(command, path, file.getSize());
        version = offline.getFirst().getDataVersion();
    }

    /// Null when no sum can be checked: none is known, nothing is offline, or something stays offline after this range.
    static VerifiedStage of(VolumeCommand command, Path path, long version, long from, long bytes, StagingFile staging) {
        var file = command.ask(path, request -> request.setStatMore(StatMore.newBuilder().setSha256(true))).getStatMore();
        if (!file.hasSha256()) return null;
        var offline = new ArrayDeque<MapExtentsReply.Row>();
        command.eachPage(path, request -> request.setMapExtents(MapExtents.getDefaultInstance()),
                page -> page.getMapExtents().getRowsList().stream().filter(MapExtentsReply.Row::getOffline).forEach(offline::add));
        boolean completes = !offline.isEmpty() && offline.stream().allMatch(row ->
                row.getDataVersion() == version && row.getLogical() * BLOCK >= from && end(row) < from + bytes + BLOCK);
        return completes ? new VerifiedStage(command, path, file, offline, staging) : null;
    }

    private static long end(MapExtentsReply.Row row) {
        return (row.getLogical() + row.getCount()) * BLOCK;
    }

    /// Takes the archive's next part. Returns its first byte that is not offline and differs from the file, or -1.
    long add(long offset, MemorySegment part) throws IOException {
        sumFileUpTo(offset);
        long differsAt = -1;
        long partEnd = offset + part.byteSize();
        while (summedBytes < partEnd) {
            long at = summedBytes;
            long nextOffline = offline.isEmpty() ? partEnd : offline.getFirst().getLogical() * BLOCK;
            boolean isOffline = nextOffline <= at;
            var piece = part.asSlice(at - offset, Math.min(partEnd, isOffline ? end(offline.getFirst()) : nextOffline) - at);
            if (isOffline) {
                parts.add(new Part(staging.append(piece), at, piece.byteSize()));
                sum(piece, piece.byteSize());
                if (summedBytes == end(offline.getFirst())) offline.removeFirst();
            } else {
                long mismatch = piece.mismatch(sumFile(piece.byteSize()));
                if (mismatch >= 0 && differsAt < 0) differsAt = at + mismatch;
            }
        }
        return differsAt;
    }

    /// Fills the offline blocks, or fails and leaves them as they are.
    void handOver(Path archive) throws IOException {
        sumFileUpTo(file.getSize());
        var found = HexFormat.of().formatHex(sha256.digest());
        var known = HexFormat.of().formatHex(file.getSha256().toByteArray());
        if (!found.equals(known)) {
            if (command.statMore(path).getDataVersion() != file.getDataVersion()) {
                throw new CommandFailure(path + " changed while its SHA-256 was checked, so nothing was staged: repeat the command");
            }
            throw new CommandFailure(("%s would have the SHA-256 %s instead of %s, so nothing was staged: check that %s has its contents, "
                    + "and that parts which were staged before were right").formatted(path, found, known, archive));
        }
        for (var part : parts) command.checked(path, staging.handOver(part.stagingOffset, part.bytes, file.getIno(), version, part.offset));
    }

    private void sumFileUpTo(long offset) throws IOException {
        while (summedBytes < offset) sumFile(Math.min(buffer.byteSize(), offset - summedBytes));
    }

    private MemorySegment sumFile(long bytes) throws IOException {
        var span = extents.at(summedBytes);
        var read = span.isHole() && span.end() >= summedBytes + bytes ? buffer.asSlice(0, bytes).fill((byte) 0)
                : StageCommand.read(path, summedBytes, buffer.asSlice(0, bytes));
        sum(read, bytes);
        return read;
    }

    /// A file that was cut meanwhile has fewer bytes than were expected.
    private void sum(MemorySegment contents, long expectedBytes) {
        sha256.update(contents.asByteBuffer());
        summedBytes += expectedBytes;
    }
}
