package dev.cairn.transaction.mount;

import dev.cairn.proto.AcquireLock;
import dev.cairn.proto.ReleaseLock;
import dev.cairn.proto.ReleaseLocks;
import dev.cairn.proto.ServerRequest;
import dev.cairn.transaction.state.Lock;
import dev.cairn.transaction.state.LockClient;

/// Asks the server for locks, and tells it of those that have been given back.
final class LockRequests {
    private final ServerSession session;
    private final int locksAtOnce;
    /// The server has not been told of these yet.
    private final ReleaseLocks.Builder released = ReleaseLocks.newBuilder();

    LockRequests(ServerSession session, int locksAtOnce) {
        this.session = session;
        this.locksAtOnce = locksAtOnce;
    }

    void acquire(Lock lock) {
        // It may be one of these: the server would say that this mount has it still.
        sendReleased();
        session.send(ServerRequest.newBuilder()
                .setAcquireLock(AcquireLock.newBuilder().setName(LockClient.name(lock.id)).setMode(LockClient.mode(lock.asked))));
    }

    /// @param soon another mount waits for it; other locks go together
    void release(ReleaseLock lock, boolean soon) {
        released.addLocks(lock);
        if (soon || released.getLocksCount() >= locksAtOnce) sendReleased();
    }

    void sendReleased() {
        if (released.getLocksCount() == 0) return;
        session.send(ServerRequest.newBuilder().setReleaseLocks(released.build()));
        released.clear();
    }
}
