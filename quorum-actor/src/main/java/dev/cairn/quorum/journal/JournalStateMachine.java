package dev.cairn.quorum.journal;

import com.google.protobuf.MessageLite;
import dev.cairn.proto.JournalImage;
import dev.cairn.proto.JournalReply;
import dev.cairn.util.AtomicFile;
import dev.cairn.util.Threads;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.ratis.io.MD5Hash;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.proto.RaftProtos.RoleInfoProto;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftGroupMemberId;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.storage.FileInfo;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.SnapshotInfo;
import org.apache.ratis.statemachine.SnapshotRetentionPolicy;
import org.apache.ratis.statemachine.StateMachineStorage;
import org.apache.ratis.statemachine.TransactionContext;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.statemachine.impl.SingleFileSnapshotInfo;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.thirdparty.com.google.protobuf.UnsafeByteOperations;
import org.apache.ratis.util.LifeCycle;
import org.apache.ratis.util.MD5FileUtil;

/// Connects a [JournalState] to Ratis: entries in, images out. One for each start of the Raft peer.
final class JournalStateMachine extends BaseStateMachine {
    /// An image replaces the log when that outweighs both the image and this.
    private static final long LOG_BYTES_MIN = 8 << 20;
    /// Each entry is flushed, which writes at least a sector. A start applies 2000 entries in about a tenth of a second.
    private static final long ENTRY_OVERHEAD_BYTES = 4096;

    /// An image that is durable under a temporary name.
    private record Prepared(Path temporary, SnapshotFile file, MD5Hash digest) {}

    private final JournalState state;
    private final SlotPeer peer;
    private final Storage storage = new Storage();
    /// What the image that it began with includes last. The log may have other entries up to there, which nobody will read.
    private TermIndex loaded;
    private long logBytes;
    private final AtomicReference<Prepared> prepared = new AtomicReference<>();

    JournalStateMachine(JournalState state, SlotPeer peer) {
        this.state = state;
        this.peer = peer;
    }

    @Override
    public void initialize(RaftServer server, RaftGroupId group, RaftStorage raftStorage) throws IOException {
        super.initialize(server, group, raftStorage);
        storage.init(raftStorage);
        getLifeCycle().startAndTransition(this::load, IOException.class);
    }

    private void load() throws IOException {
        storage.replacing(false);
        var latest = storage.latest();
        if (latest == null) return;
        state.replaceBy(latest.read());
        peer.confirmed();
        loaded = TermIndex.valueOf(latest.term(), latest.index());
        setLastAppliedTermIndex(loaded);
    }

    @Override
    public void notifyLeaderChanged(RaftGroupMemberId self, RaftPeerId leader) {
        if (self.getPeerId().equals(leader)) peer.elected();
    }

    /// Ratis has received the leader's image, and is about to put it in place of the old image and the log.
    @Override
    public void pause() {
        storage.replacing(true);
        peer.imageReceived();
        getLifeCycle().transition(LifeCycle.State.PAUSING);
        getLifeCycle().transition(LifeCycle.State.PAUSED);
    }

    /// A follower was too far behind and has been sent the leader's image.
    @Override
    public void reinitialize() throws IOException {
        peer.imageReceived();
        load();
        getLifeCycle().transition(LifeCycle.State.STARTING);
        getLifeCycle().transition(LifeCycle.State.RUNNING);
    }

    @Override
    public CompletableFuture<Message> applyTransaction(TransactionContext transaction) {
        LogEntryProto entry = transaction.getLogEntry();
        checkPrevious();
        var data = entry.getStateMachineLogEntry().getLogData();
        var parsed = RaftFiles.parse(entry.getIndex(), data);
        var reply = state.apply(parsed);
        if (reply.getOutcome() == JournalReply.Outcome.DONE) {
            if (parsed.hasAppend() || parsed.hasRenew()) peer.confirmed();
            if (parsed.hasClaim()) peer.claimed();
        }
        updateLastAppliedTermIndex(entry.getTerm(), entry.getIndex());
        logBytes += data.size() + ENTRY_OVERHEAD_BYTES;
        if (logBytes >= LOG_BYTES_MIN && logBytes >= state.bytes() && peer.beginImage()) {
            if (state.bytes() <= 2 * LOG_BYTES_MIN) peer.image();
            else prepareImage(SnapshotFile.in(storage.directory, entry.getTerm(), entry.getIndex()), state.image());
        }
        return CompletableFuture.completedFuture(message(reply));
    }

    /// Commits wait for the thread that applies, so another one writes a large image. The next start empties `tmp`.
    private void prepareImage(SnapshotFile file, JournalImage image) {
        logBytes = 0;
        Threads.start("journal-image", () -> {
            var temporary = storage.directory.resolveSibling("tmp").resolve("image-" + UUID.randomUUID());
            try {
                if (!Files.isDirectory(temporary.getParent())) Files.createDirectory(temporary.getParent());
                AtomicFile.replace(temporary, Path.of(temporary + ".new"), path -> SnapshotFile.write(path, image));
                var unused = prepared.getAndSet(new Prepared(temporary, file, MD5FileUtil.computeMd5ForFile(temporary.toFile())));
                if (unused != null) Files.deleteIfExists(unused.temporary);
                peer.image();
            } catch (IOException e) {
                peer.imageFailed(e);
                peer.imageLater();
            }
        });
    }

    // Each entry of the log belongs to those before it. So a state of which this has always been true has what the others have, and a claim
    // that it contains comes behind everything that a majority has acknowledged, whoever leads. Else nobody may recover from it.
    private void checkPrevious() {
        var applied = getLastAppliedTermIndex();
        if (applied.equals(loaded)) return;
        TermIndex logged;
        try {
            logged = getServer().join().getDivision(getGroupId()).getRaftLog().getTermIndex(applied.getIndex());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        if (logged == null || logged.equals(applied)) return;
        var differs = new JournalException("the journal in %s has applied entry %s, and its log has %s there; it is read again"
                .formatted(storage.directory, applied, logged));
        peer.fail(differs);
        throw differs;
    }

    /// Called by the thread that applies: nothing changes meanwhile.
    @Override
    public long takeSnapshot() throws IOException {
        var applied = getLastAppliedTermIndex();
        if (applied == null || applied.getIndex() < 0 || peer.hasFailed()) return -1;
        var latest = storage.latest();
        if (latest != null && latest.index() == applied.getIndex()) return applied.getIndex();
        var ready = prepared.getAndSet(null);
        try {
            // The leader may have sent a later one meanwhile.
            if (ready != null && (latest == null || latest.index() < ready.file.index())) {
                storage.install(ready);
                peer.imageWritten();
                return ready.file.index();
            }
            if (ready != null) Files.deleteIfExists(ready.temporary);
            SnapshotFile.write(storage.directory, applied.getTerm(), applied.getIndex(), state.image());
        } catch (IOException e) {
            peer.imageFailed(e);
            throw e;
        } finally {
            storage.changed();
        }
        logBytes = 0;
        peer.imageWritten();
        return applied.getIndex();
    }

    @Override
    public StateMachineStorage getStateMachineStorage() {
        return storage;
    }

    @Override
    public SnapshotInfo getLatestSnapshot() {
        return storage.getLatestSnapshot();
    }

    @Override
    public void notifyLogFailed(Throwable cause, LogEntryProto failed) {
        peer.fail(cause);
    }

    @Override
    public void notifyServerShutdown(RoleInfoProto role, boolean all) {
        peer.shutDown();
    }

    static Message message(MessageLite message) {
        ByteString bytes = UnsafeByteOperations.unsafeWrap(message.toByteArray());
        return Message.valueOf(bytes);
    }

    /// The images beside the log, in Ratis' own directory for them.
    private static final class Storage implements StateMachineStorage {
        private Path directory;
        private SnapshotFile digested;
        private SnapshotInfo info;
        /// Ratis asks for the latest image at each entry, and listing the directory each time took 3 % of a commit's CPU time.
        private boolean listed, replacing;

        @Override
        public void init(RaftStorage raftStorage) throws IOException {
            directory = raftStorage.getStorageDir().getStateMachineDir().toPath();
            Files.createDirectories(directory);
        }

        private SnapshotFile latest() throws IOException {
            List<SnapshotFile> all = SnapshotFile.list(directory);
            return all.isEmpty() ? null : all.getLast();
        }

        /// @param now whether Ratis may put the leader's image in place at any moment
        synchronized void replacing(boolean now) {
            replacing = now;
            changed();
        }

        synchronized void install(Prepared image) throws IOException {
            Files.move(image.temporary, image.file.path(), StandardCopyOption.ATOMIC_MOVE);
            FileTree.sync(directory);
            digested = image.file;
            info = new SingleFileSnapshotInfo(new FileInfo(digested.path(), image.digest), digested.term(), digested.index());
        }

        synchronized void changed() {
            listed = false;
        }

        @Override
        public synchronized SnapshotInfo getLatestSnapshot() {
            if (listed && !replacing) return info;
            try {
                var latest = latest();
                if (!Objects.equals(latest, digested)) {
                    info = latest == null ? null : new SingleFileSnapshotInfo(
                            new FileInfo(latest.path(), MD5FileUtil.computeMd5ForFile(latest.path().toFile())), latest.term(), latest.index());
                    digested = latest;
                }
                listed = true;
                return info;
            } catch (IOException e) {
                throw new JournalException("cannot look for journal images in " + directory, e);
            }
        }

        @Override
        public void format() {}

        /// The newest image is all that recovery reads, and it was fsynced before it got its name.
        @Override
        public void cleanupOldSnapshots(SnapshotRetentionPolicy policy) throws IOException {
            var all = SnapshotFile.list(directory);
            for (int i = 0; i < all.size() - 1; i++) Files.deleteIfExists(all.get(i).path());
        }
    }
}
