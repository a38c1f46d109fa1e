package dev.cairn.fuse.calls;

import dev.cairn.filesystem.client.Deadline;
import dev.cairn.filesystem.client.VolumeClient;
import dev.cairn.proto.FileLock;
import dev.cairn.proto.FileLockAnswer;
import dev.cairn.proto.LockFile;
import dev.cairn.proto.Park;
import dev.cairn.proto.ParkAnswer;
import dev.cairn.proto.SavedMount;
import dev.cairn.proto.ServerRequest;
import dev.cairn.transaction.mount.MountEvent;
import dev.cairn.util.Threads;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;

/// What a mount and its successor say to the server about a restart.
public record MountParking(VolumeClient client) {
    private static final Duration ANSWER_WITHIN = Duration.ofSeconds(30);
    /// The journal has the list.
    private static final int INODES_MAX = 1000;
    private static final int RECLAIMS_AT_ONCE = 256;

    /// The answer is empty from an older server, and from a mount that was given up.
    private CompletableFuture<ParkAnswer> ask(Park.Builder park) {
        var answer = new CompletableFuture<ParkAnswer>();
        client.submit(new MountEvent.Ask(ServerRequest.newBuilder().setPark(park).build(),
                reply -> answer.complete(reply == null ? ParkAnswer.getDefaultInstance() : reply.getParked())));
        return answer;
    }

    private Optional<String> take(Park.Builder park) throws IOException {
        var answer = ask(park);
        Deadline.await(answer, ANSWER_WITHIN, () -> "the volume's server does not answer");
        if (!answer.join().getDone() && answer.join().getOtherNode().isEmpty()) {
            throw new IOException("the volume's server does not keep this mount's locks; 'cairn status --state STATE' shows its version");
        }
        return Optional.of(answer.join().getOtherNode()).filter(node -> !node.isEmpty());
    }

    /// Returns the node that has the turn instead.
    public Optional<String> takeTurn() throws IOException {
        return take(Park.newBuilder().setStep(Park.Step.TAKE_TURN));
    }

    /// Returns the locks that the successor has to reclaim.
    List<FileLock> park(List<SavedMount.LockUse> uses) throws IOException {
        client.commit(ANSWER_WITHIN, () -> "the mount's changes cannot be committed");
        var inos = uses.stream().map(use -> use.getSpan().getIno()).distinct().toList();
        var park = Park.newBuilder().setStep(Park.Step.PAUSE);
        var other = take(inos.size() > INODES_MAX ? park.setLocksAny(true) : park.addAllLockedInos(inos));
        if (other.isPresent()) {
            throw new IOException("node " + other.get() + " has begun to restart meanwhile; try again");
        }
        var locks = new CompletableFuture<List<FileLock>>();
        client.submit(new MountEvent.ListFileLocks(locks::complete));
        return locks.join();
    }

    /// Gives the turn back. The result says whether this node still had it.
    public CompletableFuture<Boolean> end() {
        return ask(Park.newBuilder().setStep(Park.Step.END)).thenApply(ParkAnswer::getDone);
    }

    /// Ends the parking. False: it had ended by itself, so others may have had the locks, and this mount does not hold them.
    ///
    /// It waits for a server as long as the programs would. A request that was given up could still be granted, behind its unlock.
    ///
    /// @param cancelled ends the wait with a CancellationException
    boolean reclaim(List<FileLock> locks, CompletableFuture<?> cancelled) {
        var reclaimed = CompletableFuture.supplyAsync(() -> takeOrRelease(locks), Threads.each("cairn-reclaim"));
        CompletableFuture.anyOf(reclaimed, cancelled).exceptionally(_ -> null).join();
        if (!reclaimed.isDone()) {
            throw new CancellationException("the node was stopped before its programs had their locks back");
        }
        return reclaimed.join();
    }

    private boolean takeOrRelease(List<FileLock> locks) {
        boolean taken = send(locks, LockFile.Kind.TRY);
        if (end().join() && taken) {
            return true;
        }
        send(locks, LockFile.Kind.UNLOCK);
        return false;
    }

    private boolean send(List<FileLock> locks, LockFile.Kind kind) {
        boolean done = true;
        for (int from = 0; from < locks.size(); from += RECLAIMS_AT_ONCE) {
            var answers = new ArrayList<CompletableFuture<Boolean>>();
            for (var lock : locks.subList(from, Math.min(locks.size(), from + RECLAIMS_AT_ONCE))) {
                var answered = new CompletableFuture<Boolean>();
                client.submit(new MountEvent.FileLocking(LockFile.newBuilder().setKind(kind).setLock(lock).setReclaim(true).build(),
                        answer -> answered.complete(answer != null && answer.getOutcome() == FileLockAnswer.Outcome.DONE)));
                answers.add(answered);
            }
            for (var answer : answers) {
                done &= answer.join();
            }
        }
        return done;
    }
}
