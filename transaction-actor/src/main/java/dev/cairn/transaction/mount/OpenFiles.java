package dev.cairn.transaction.mount;

import dev.cairn.proto.AskInUse;
import dev.cairn.proto.ContentsCame;
import dev.cairn.proto.FileLockAnswer;
import dev.cairn.proto.FindUsers;
import dev.cairn.proto.InUse;
import dev.cairn.proto.LockFile;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.StopWaiting;
import dev.cairn.transaction.FileLocks;
import dev.cairn.transaction.state.Transactions;
import java.util.Arrays;
import java.util.List;
import java.util.function.Consumer;

/// What programs on different machines must know of each other, told through the server: who has a file open, who has locked its
/// bytes, and whose wait for offline contents is over.
final class OpenFiles {
    private final MountSettings settings;
    private final Effects effects;
    private final ServerSession session;
    private final Transactions transactions;

    /// Of this mount's programs.
    final FileLocks locks = new FileLocks();
    private boolean sayingContentsCame;

    OpenFiles(MountSettings settings, Effects effects, ServerSession session, Transactions transactions) {
        this.settings = settings;
        this.effects = effects;
        this.session = session;
        this.transactions = transactions;
    }

    void findUsers(long[] inos, Consumer<long[]> then) {
        // Without an answer all of them are in use.
        session.await(ServerRequest.newBuilder().setFindUsers(FindUsers.newBuilder().addAllInos(list(inos))),
                reply -> then.accept(reply == null ? inos : array(reply.getUsersFound().getInosList())));
    }

    void answer(AskInUse ask) {
        var listener = settings.listener();
        if (ask.hasGrew()) listener.grew(ask.getGrew().getIno(), ask.getGrew().getSize(), open -> effects.later(() -> answer(ask, open)));
        else answer(ask, listener.inUse(array(ask.getInosList())));
    }

    private void answer(AskInUse ask, long[] used) {
        session.send(ServerRequest.newBuilder().setInUse(InUse.newBuilder().setQuestion(ask.getQuestion()).addAllInos(list(used))));
    }

    /// Tells of blocks that are no longer offline. One message goes at a time: deleting an archive's files makes very many.
    void tellContentsCame() {
        if (sayingContentsCame || transactions.contentsCame.isEmpty()) return;
        sayingContentsCame = true;
        session.send(ServerRequest.newBuilder().setContentsCame(ContentsCame.newBuilder().addAllRanges(transactions.contentsCame)));
        transactions.contentsCame.clear();
    }

    void contentsCameTaken() {
        sayingContentsCame = false;
        tellContentsCame();
    }

    void lockFile(LockFile request, Consumer<FileLockAnswer> then) {
        var lock = request.getLock().toBuilder().setRid(settings.rid()).build();
        session.await(ServerRequest.newBuilder().setLockFile(request), reply -> {
            if (reply == null) {
                then.accept(null);
                return;
            }
            boolean done = reply.getFileLock().getOutcome() == FileLockAnswer.Outcome.DONE;
            if (request.getKind() == LockFile.Kind.UNLOCK) locks.unlock(lock);
            else if (request.getKind() != LockFile.Kind.TEST && done) locks.lock(lock);
            then.accept(reply.getFileLock());
        });
    }

    /// The request is not repeated: a repeat could overtake the unlock with which the program's file is closed.
    void cancelLock(long waiter) {
        session.find(request -> request.hasLockFile() && request.getLockFile().getWaiter() == waiter
                && request.getLockFile().getKind() != LockFile.Kind.UNLOCK).ifPresent(request -> {
            stopWaiting(waiter);
            session.take(request.getRequestNr()).asker.accept(
                    ServerReply.newBuilder().setFileLock(FileLockAnswer.newBuilder().setOutcome(FileLockAnswer.Outcome.STOPPED)).build());
        });
    }

    void stopWaiting(long waiter) {
        session.send(ServerRequest.newBuilder().setStopWaiting(StopWaiting.newBuilder().setWaiter(waiter)));
    }

    private static List<Long> list(long[] inos) {
        return Arrays.stream(inos).boxed().toList();
    }

    private static long[] array(List<Long> inos) {
        return inos.stream().mapToLong(Long::longValue).toArray();
    }
}
