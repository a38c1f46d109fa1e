package dev.cairn.quorum.server.persistence;

import dev.cairn.replication.io.DeviceDirectory;
import dev.cairn.replication.io.Waiting;
import dev.cairn.util.Threads;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.function.IntSupplier;

/// The disks of a cluster as the server's terms on one node use them for the replicas of the journal.
public final class JournalDisks implements JournalStore {
    final DeviceDirectory directory;
    final IntSupplier slotCount;
    final Executor threads;
    final Waiting time;
    /// The devices to which any term is writing. A disk gets no new replica while a write hangs there.
    final Set<Integer> writing = ConcurrentHashMap.newKeySet();
    private volatile Optional<DiskJournal> latest = Optional.empty();

    /// @param slotCount of the volume, as the label has it now
    public JournalDisks(DeviceDirectory directory, IntSupplier slotCount) {
        this(directory, slotCount, Threads.pool("cairn-journal-replica"), Waiting.SYSTEM);
    }

    public JournalDisks(DeviceDirectory directory, IntSupplier slotCount, Executor threads, Waiting time) {
        this.directory = directory;
        this.slotCount = slotCount;
        this.threads = threads;
        this.time = time;
    }

    @Override
    public TermJournal beginTerm(long fsid, AnswerLease lease) {
        latest.ifPresent(DiskJournal::close);
        var journal = new DiskJournal(this, fsid, lease);
        latest = Optional.of(journal);
        return journal;
    }

    /// Why too few disks have the journal. Empty unless the server is on this node.
    public Optional<String> trouble() {
        return latest.flatMap(DiskJournal::trouble);
    }
}
