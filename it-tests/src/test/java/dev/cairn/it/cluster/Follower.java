package dev.cairn.it.cluster;

import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.feed.Changes;
import dev.cairn.proto.ChangesPlace;
import dev.cairn.proto.ListChanges;
import dev.cairn.transaction.CommittedItems;
import java.time.Duration;
import java.util.TreeMap;

/// A program that keeps a copy of the volume's names by what `cairn changes` tells: one pass from this machine, the next from that one.
final class Follower extends Cluster.Process {
    private static final int ANSWER_BYTES = 1000;

    private final Cluster cluster;
    final TreeMap<String, Long> names = new TreeMap<>();
    private long since, from = 1;
    private ChangesPlace at;
    private Machine machine;
    private int question;
    /// Passes that have ended.
    int passes;

    Follower(Cluster cluster) {
        this.cluster = cluster;
        ask();
    }

    /// Machines may die before they answer, or be gone for long.
    private void ask() {
        int mine = ++question;
        // A pass is complete up to a horizon that this machine has seen; others may be behind it.
        if (!cluster.calm && cluster.random.nextInt(10) == 0) at = null;
        if (at == null) machine = cluster.machines.get(cluster.random.nextInt(cluster.machines.size()));
        machine.look(at == null, (items, horizon) -> {
            if (question == mine) hears(items, horizon);
        });
        cluster.at(cluster.now + Duration.ofMillis(cluster.random.nextInt(at == null ? 4000 : 400)).toNanos(), this, this::ask);
    }

    private void hears(CommittedItems items, long horizon) {
        var asked = ListChanges.newBuilder().setSince(since).setFrom(from);
        if (at != null) asked.setAt(at);
        var reply = Changes.list(items, asked.build(), horizon, Inode.ROOT_INO, ANSWER_BYTES);
        if (reply.getGap() != 0) throw new AssertionError("names are missing up to " + reply.getGap());
        for (var row : reply.getRowsList()) {
            if (row.getOldDir() != 0) names.remove(row.getOldDir() + "/" + last(row.getOldPath().toStringUtf8()), row.getIno());
            if (row.getDir() != 0) names.put(row.getDir() + "/" + last(row.getPath().toStringUtf8()), row.getIno());
        }
        at = reply.hasMore() ? reply.getMore() : null;
        if (at != null) return;
        since = reply.getNextSince();
        from = reply.getNextFrom();
        passes++;
    }

    private static String last(String path) {
        return path.substring(path.lastIndexOf('/') + 1);
    }
}
