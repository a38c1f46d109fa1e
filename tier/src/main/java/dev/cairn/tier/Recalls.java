package dev.cairn.tier;

import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.BringContents;
import dev.cairn.proto.ListWaits;
import dev.cairn.proto.StatMoreReply;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/// Recalls offline contents that the [Copier] cannot read from its own bucket. Their tier may have no agent or no bucket any more, so
/// the copier waits only while blocks keep coming.
final class Recalls {
    private static final Duration PATIENCE = Duration.ofSeconds(20);
    private static final int RUNNING_MAX = 8;

    private final MountedVolume volume;
    private final Tier tier;
    /// A recall goes on after the copier has given up. Its end shows as a change of the file.
    private final Semaphore running = new Semaphore(RUNNING_MAX);

    Recalls(MountedVolume volume, Tier tier) {
        this.volume = volume;
        this.tier = tier;
    }

    /// Returns when the file is online or gone, or throws.
    void bring(StatMoreReply file) throws IOException {
        long version = volume.extents(file.getIno(), 0, file.getSize()).stream().mapToLong(MountedVolume.Extent::version).max().orElse(0);
        var holders = suppliers(file, version);
        if (holders.isEmpty()) {
            throw new IOException("a part of it is offline, and no tier has a sound copy of that part");
        }
        var what = "it is offline in tier " + String.join(" or ", holders);
        if (!holders.contains(tier.name()) && !hasAgent(volume, holders)) {
            throw new IOException(what + ", which has no agent");
        }
        if (!running.tryAcquire()) {
            throw new IOException(what + ", and earlier recalls have not ended");
        }
        var request = AdminRequest.newBuilder().setBringContents(BringContents.newBuilder().setLength(file.getSize()));
        var recall = new FutureTask<>(() -> volume.ask(file.getIno(), request));
        Thread.ofPlatform().name("tier-recall").daemon().start(() -> {
            recall.run();
            running.release();
        });
        long offline = file.getOfflineBlocks();
        while (true) {
            boolean ended = ends(recall);
            var now = volume.look(file.getIno());
            if (now == null || now.getOfflineBlocks() == 0) {
                return;
            }
            if (ended || now.getOfflineBlocks() >= offline) {
                throw new IOException(what + ", which has not brought it back");
            }
            offline = now.getOfflineBlocks();
        }
    }

    /// The names of the tiers whose copy has blocks of this data_version, and is not known to be damaged.
    static List<String> suppliers(StatMoreReply file, long version) {
        var notes = Tier.notes(file).keySet();
        var suppliers = new ArrayList<String>();
        for (var name : Tier.holders(file)) {
            try {
                // Neither note has the index in its name.
                var tier = new Tier(name, 1);
                if (tier.copy(file) != null && tier.copy(file).covers(version) && !notes.contains(tier.damaged())) {
                    suppliers.add(name);
                }
            } catch (IllegalArgumentException notATier) {
                // Another archive's note.
            }
        }
        return suppliers;
    }

    static boolean hasAgent(MountedVolume volume, List<String> tiers) throws IOException {
        var listed = volume.get(AdminRequest.newBuilder().setListWaits(ListWaits.newBuilder().setAfter(Long.MAX_VALUE))).getWaitsListed();
        return listed.getAgentsList().stream().anyMatch(agent -> tiers.contains(agent.getTier()));
    }

    private static boolean ends(Future<?> recall) throws IOException {
        try {
            recall.get(PATIENCE.toSeconds(), TimeUnit.SECONDS);
            return true;
        } catch (TimeoutException e) {
            return false;
        } catch (ExecutionException e) {
            throw new IOException(e.getCause().getMessage(), e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IOException("interrupted", e);
        }
    }
}
