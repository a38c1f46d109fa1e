package dev.cairn.filesystem.client;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.Extent;
import dev.cairn.block.Formats;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Mapping;
import dev.cairn.filesystem.client.HeldSnapshots.Lease;
import dev.cairn.filesystem.data.SharedBlocks;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.proto.BlockStates;
import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.GetSnapshots;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SnapshotList;
import dev.cairn.proto.SnapshotsChanged;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.SnapshotNodes;
import dev.cairn.transaction.SnapshotTx;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.mount.Operation;
import dev.cairn.transaction.run.RunSet;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.BiConsumer;
import java.util.function.Function;
import java.util.stream.Collectors;

/// A mount's access to the volume's snapshots. Every method may wait for the server, and may throw [Errno.Failure].
public final class Snapshots {
    /// In the volume's root.
    public static final String DIRECTORY = ".snapshots";
    private static final int MANIFESTS_CACHED = 64;
    /// How a server of Cairn 0.2 refuses a cut.
    private static final String UNKNOWN_TO_OLD_SERVER = "the server does not know this request";

    public final HeldSnapshots held = new HeldSnapshots();
    private final VolumeClient client;
    /// By snapshot number, the least recently used first. Guarded by itself.
    private final LinkedHashMap<Integer, RunSet> manifests = new LinkedHashMap<>(MANIFESTS_CACHED, 1, true);
    /// As of the last look at all snapshots. A tag that is not here is its own number.
    private volatile Map<Integer, Integer> nrByTag = Map.of();

    Snapshots(VolumeClient client) {
        this.client = client;
    }

    public SnapshotList list(GetSnapshots.Builder asked) {
        return get(asked.clearLease()).getSnapshots();
    }

    private ServerReply get(GetSnapshots.Builder asked) {
        // The server of an older volume may not know the question.
        return operate(tx -> tx.format() < Formats.V3 ? ServerReply.getDefaultInstance()
                : tx.ask(ServerRequest.newBuilder().setGetSnapshots(asked)));
    }

    /// Oldest first.
    public List<SnapshotInfo> all() {
        var all = new ArrayList<SnapshotInfo>();
        var next = GetSnapshots.newBuilder();
        while (all.addAll(list(next).getSnapshotsList())) next.setAfterNr(all.getLast().getNr());
        return all;
    }

    public SnapshotsChanged change(ChangeSnapshots change) {
        if (!change.hasCreate()) return ask(change, false);
        var changed = ask(ChangeSnapshots.newBuilder().setCut(change.getCreate()).build(), false);
        if (changed.getRefused().startsWith(UNKNOWN_TO_OLD_SERVER)) changed = ask(change, true);
        return changed.toBuilder().setHidden(changed.hasSnapshot() && isNameTaken()).build();
    }

    /// Whether a live file has the name of the directory of snapshots.
    public boolean isNameTaken() {
        return operate(tx -> Namespace.find(tx, Inode.ROOT_INO, DIRECTORY.getBytes(StandardCharsets.UTF_8)) != null);
    }

    private SnapshotsChanged ask(ChangeSnapshots change, boolean afterAllCommits) {
        var changed = operate(tx -> {
            if (tx.format() < Formats.V3)
                return SnapshotsChanged.newBuilder().setRefused("snapshots need format 3: run 'cairn upgrade DIR' first").build();
            if (afterAllCommits) tx.horizon();
            return tx.ask(ServerRequest.newBuilder().setChangeSnapshots(change)).getSnapshotsChanged();
        });
        // The leases have an older count of changes.
        held.clear();
        return changed;
    }

    /// Asks the server, whatever leases there are. ESTALE when the snapshot has been deleted.
    public SnapshotList require(int nr, boolean withManifest) {
        var found = list(GetSnapshots.newBuilder().setNr(nr).setManifest(withManifest));
        if (found.getSnapshotsCount() == 0) throw Errno.ESTALE.failure();
        return found;
    }

    /// Empty if there is no such snapshot.
    public Optional<Lease> lease(String name) {
        return held.named(name, System.nanoTime()).or(() -> askForLease(GetSnapshots.newBuilder().setName(name)));
    }

    /// Proves that the snapshot existed when this call began, or fails with ESTALE.
    private Lease lease(int nr) {
        return findLease(nr).orElseThrow(Errno.ESTALE::failure);
    }

    /// Whether [#readTagged] can do without the server.
    public boolean holdsTag(int tag) {
        return held.numbered(nrByTag.getOrDefault(tag, tag), System.nanoTime()).isPresent();
    }

    /// The snapshot that has this tag now, or ESTALE. A tag keeps its snapshot until that is deleted.
    public SnapshotInfo tagged(int tag) {
        int known = nrByTag.getOrDefault(tag, tag);
        return findLease(known).or(() -> {
            // A server before version 0.8 may give a tag out twice. The older snapshot keeps it.
            var found = all().stream().map(SnapshotInfo::getNr).collect(Collectors.toMap(SnapshotNodes::tagOfNr, nr -> nr, Math::min));
            nrByTag = found;
            return Optional.ofNullable(found.get(tag)).flatMap(this::findLease);
        }).orElseThrow(Errno.ESTALE::failure).snapshot();
    }

    private Optional<Lease> findLease(int nr) {
        return held.numbered(nr, System.nanoTime()).or(() -> askForLease(GetSnapshots.newBuilder().setNr(nr)));
    }

    private Optional<Lease> askForLease(GetSnapshots.Builder asked) {
        long askedNanos = System.nanoTime();
        return held.answered(get(asked.setLease(true)), askedNanos);
    }

    /// Lets `reader` look at a snapshot. After ESTALE the caller must discard whatever `reader` has found.
    public void read(int nr, BiConsumer<ReadTx, SnapshotInfo> reader) {
        read(lease(nr).snapshot(), reader);
    }

    /// As [#read], of the snapshot that the kernel's nodes with this tag belong to.
    public void readTagged(int tag, BiConsumer<ReadTx, SnapshotInfo> reader) {
        read(tagged(tag), reader);
    }

    private void read(SnapshotInfo info, BiConsumer<ReadTx, SnapshotInfo> reader) {
        int nr = info.getNr();
        var view = view(info);
        try {
            reader.accept(view, info);
        } finally {
            // This thread may have stood still while the snapshot was deleted and its blocks were reused. An error is void then, too.
            lease(nr);
            // A slot that has just gone back to version 0.6 deletes in spite of a lease.
            if (view.committed().hasMetDamage()) require(nr, false);
        }
    }

    /// The volume as the snapshot has it, for the calling thread. Unlike [#read], it leaves the last check to the caller.
    public ReadTx open(int nr) {
        return view(lease(nr).snapshot());
    }

    private SnapshotTx view(SnapshotInfo info) {
        var runs = manifest(info.getNr());
        return operate(tx -> tx.snapshot(runs, info.getSeq()));
    }

    private RunSet manifest(int nr) {
        synchronized (manifests) {
            var cached = manifests.get(nr);
            if (cached != null) return cached;
        }
        var runs = RunSet.of(require(nr, true).getManifest());
        synchronized (manifests) {
            manifests.put(nr, runs);
            if (manifests.size() > MANIFESTS_CACHED) {
                manifests.pollFirstEntry();
            }
        }
        return runs;
    }

    /// As [#open], of the newest snapshot. Null when there is none.
    public ReadTx openNewest() {
        for (var all = all(); !all.isEmpty(); all = all()) {
            try {
                return open(all.getLast().getNr());
            } catch (Errno.Failure e) {
                if (e.errno() != Errno.ESTALE) throw e;
            }
        }
        return null;
    }

    /// What the server's account says of data blocks. A server before version 0.9 does not answer that, and none answers a reader.
    public Optional<BlockStates> describe(List<Extent> blocks) {
        var asked = GetSnapshots.newBuilder().setAfterNr(Integer.MAX_VALUE).addAllDescribeBlocks(Extent.messages(blocks));
        return blocks.isEmpty() || client.isReader() ? Optional.empty()
                : Optional.of(list(asked)).filter(SnapshotList::hasBlockStates).map(SnapshotList::getBlockStates);
    }

    /// Those blocks of a live file that freeing would leave to a snapshot. The newest snapshot has them in the same file, unless a
    /// restore has taken them back. Only the server knows those.
    public ExtentSet shared(ReadTx newest, long ino, List<Mapping> live) {
        var blocks = live.stream().map(Mapping::blocks).toList();
        var states = newest.format() >= Formats.V6 ? describe(blocks) : Optional.<BlockStates>empty();
        var shared = new ExtentSet();
        if (states.isPresent()) {
            blocks.forEach(shared::include);
            Extent.of(states.get().getRecentList()).forEach(shared::exclude);
        } else {
            live.forEach(extent -> SharedBlocks.of(newest, ino, extent).forEach(part -> shared.include(part.blocks())));
        }
        return shared;
    }

    private <T> T operate(Function<Tx, T> body) {
        return client.run("snapshot", Operation.Hold.READ, null, body);
    }
}
