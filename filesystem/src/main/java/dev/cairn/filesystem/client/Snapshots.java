package dev.cairn.filesystem.client;

import dev.cairn.block.Formats;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.GetSnapshots;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SnapshotList;
import dev.cairn.proto.SnapshotsChanged;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.mount.Operation;
import dev.cairn.transaction.run.RunSet;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.function.Function;

/// A mount's access to the volume's snapshots. Every method waits for the server, and may throw [Errno.Failure].
public final class Snapshots {
    /// In the volume's root.
    public static final String DIRECTORY = ".snapshots";
    private static final int MANIFESTS_CACHED = 64;
    /// How a server of Cairn 0.2 refuses a cut.
    private static final String UNKNOWN_TO_OLD_SERVER = "the server does not know this request";

    private final VolumeClient client;
    /// By snapshot number, the least recently used first. Guarded by itself.
    private final LinkedHashMap<Integer, RunSet> manifests = new LinkedHashMap<>(MANIFESTS_CACHED, 1, true);

    Snapshots(VolumeClient client) {
        this.client = client;
    }

    public SnapshotList list(GetSnapshots.Builder asked) {
        // The server of an older volume may not know the question.
        return operate(tx -> tx.format() < Formats.V3 ? SnapshotList.getDefaultInstance()
                : tx.ask(ServerRequest.newBuilder().setGetSnapshots(asked)).getSnapshots());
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
        return operate(tx -> {
            if (tx.format() < Formats.V3)
                return SnapshotsChanged.newBuilder().setRefused("snapshots need format 3: run 'cairn upgrade DIR' first").build();
            if (afterAllCommits) tx.horizon();
            return tx.ask(ServerRequest.newBuilder().setChangeSnapshots(change)).getSnapshotsChanged();
        });
    }

    /// ESTALE when the snapshot has been deleted.
    public SnapshotList require(int nr, boolean withManifest) {
        var found = list(GetSnapshots.newBuilder().setNr(nr).setManifest(withManifest));
        if (found.getSnapshotsCount() == 0) throw Errno.ESTALE.failure();
        return found;
    }

    /// The volume as the snapshot has it, for the calling thread.
    public ReadTx open(int nr) {
        return openWithInfo(nr).view;
    }

    public record Opened(ReadTx view, SnapshotInfo info) {}

    public Opened openWithInfo(int nr) {
        RunSet cached;
        synchronized (manifests) {
            cached = manifests.get(nr);
        }
        var found = require(nr, cached == null);
        var runs = cached != null ? cached : RunSet.of(found.getManifest());
        synchronized (manifests) {
            manifests.put(nr, runs);
            if (manifests.size() > MANIFESTS_CACHED) {
                manifests.pollFirstEntry();
            }
        }
        var info = found.getSnapshots(0);
        return new Opened(operate(tx -> tx.snapshot(runs, info.getSeq())), info);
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

    private <T> T operate(Function<Tx, T> body) {
        return client.run("snapshot", Operation.Hold.READ, null, body);
    }
}
