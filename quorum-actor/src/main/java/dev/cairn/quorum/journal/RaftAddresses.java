package dev.cairn.quorum.journal;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.util.List;
import java.util.stream.Stream;
import java.util.zip.CRC32C;
import java.util.zip.CheckedOutputStream;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.protocol.RaftPeer;

/// Makes a slot's Raft files follow the labels after `cairn quorum move` or `cairn up --move`. Ratis takes its peers' addresses from
/// the configuration entries of its log, and can change them only with a majority, which it cannot reach at the old addresses. So each
/// slot rewrites the addresses before Ratis starts. Terms, indexes and voters stay as they are, and with them all that Raft's safety
/// rests on.
final class RaftAddresses {
    private RaftAddresses() {}

    /// Each file is replaced atomically; the next start finishes what a crash interrupted.
    static void follow(RaftFiles files, List<RaftPeer> peers) throws IOException {
        files.eachSegment((file, entries) -> {
            var moved = entries.stream().map(entry -> moved(entry, peers)).toList();
            if (!moved.equals(entries)) FileTree.replace(file, "moving", segment(moved));
        });
        var latest = files.group().resolve("current/raft-meta.conf");
        if (!Files.exists(latest)) return;
        var entry = LogEntryProto.parseFrom(Files.readAllBytes(latest));
        var moved = moved(entry, peers);
        if (!moved.equals(entry)) FileTree.replace(latest, "moving", moved.toByteArray());
    }

    private static LogEntryProto moved(LogEntryProto entry, List<RaftPeer> peers) {
        if (!entry.hasConfigurationEntry()) return entry;
        var moved = entry.toBuilder();
        var configuration = moved.getConfigurationEntryBuilder();
        for (var peer : peers) {
            Stream.concat(configuration.getPeersBuilderList().stream(), configuration.getOldPeersBuilderList().stream())
                    .filter(stored -> stored.getId().equals(peer.getId().toByteString()))
                    .forEach(stored -> stored.setAddress(peer.getAddress()));
        }
        return moved.build();
    }

    /// The frames that [RaftFiles] reads.
    private static byte[] segment(List<LogEntryProto> entries) throws IOException {
        var bytes = new ByteArrayOutputStream();
        bytes.write(RaftFiles.HEADER);
        for (var entry : entries) {
            var crc = new CRC32C();
            entry.writeDelimitedTo(new CheckedOutputStream(bytes, crc));
            bytes.write(ByteBuffer.allocate(Integer.BYTES).putInt((int) crc.getValue()).array());
        }
        return bytes.toByteArray();
    }
}
