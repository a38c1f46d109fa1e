package dev.cairn.fuse.calls;

import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.OperationKind;
import dev.cairn.filesystem.names.GuardedRemoval;
import dev.cairn.filesystem.values.Time;
import dev.cairn.fuse.wire.FuseProtocol;
import dev.cairn.proto.FindUsers;
import dev.cairn.proto.RestoreGuard;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.UsersFound;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.mount.MountEvent;
import java.time.Duration;
import java.util.Arrays;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Makes one UNLINK, RMDIR or RENAME conditional. The call still comes through the kernel, which checks the caller's rights.
///
/// It fails with ECANCELED if the file has changed ([GuardedRemoval]), ETXTBSY if the file is open on any machine, ENOLINK if
/// a machine does not answer, and ENODATA if the snapshot has been deleted. Readers count only if the guard says so.
@NullMarked
public final class RemovalGuard {
    /// A node that restarts may need the held locks before it can answer.
    private static final Duration HOLD_MAX = Duration.ofSeconds(2);
    private static final Duration ANSWER_WITHIN = Duration.ofMinutes(1);
    private static final int TRIES_MAX = 5;

    private final Request request;
    private final RestoreGuard guard;
    private final byte[] sourceName;
    private @Nullable Inode held;
    private long askingRid;

    private RemovalGuard(Request request, RestoreGuard guard, byte[] sourceName) {
        this.request = request;
        this.guard = guard;
        this.sourceName = sourceName;
    }

    static @Nullable RemovalGuard of(Request request) {
        var buffer = request.buffer;
        boolean renames = buffer.opcode() == FuseProtocol.RENAME;
        if (!renames && buffer.opcode() != FuseProtocol.UNLINK && buffer.opcode() != FuseProtocol.RMDIR) {
            return null;
        }
        for (var guard : request.calls.handles.guards()) {
            if (guard.getPid() == buffer.pid() && guard.getUid() == buffer.uid() && guard.getDir() == buffer.node()) {
                byte[] source = buffer.name(renames ? FuseProtocol.RENAME_BYTES : 0);
                byte[] removed = renames ? buffer.name(FuseProtocol.RENAME_BYTES + source.length + 1) : source;
                if (Arrays.equals(removed, guard.getName().toByteArray())
                        && (!renames || buffer.argU64(FuseProtocol.RENAME_NEW_DIR) == guard.getDir())) {
                    return new RemovalGuard(request, guard, source);
                }
            }
        }
        return null;
    }

    /// An open needs the file's lock. That stays here from before the question until after the removal, so the answers stay true.
    void withoutWritersElsewhere(OperationKind kind, Runnable removal) {
        request.mayWait();
        held = inSnapshot();
        for (int tries = 0; tries < TRIES_MAX; tries++) {
            askingRid = request.calls.settings.rid().getAsLong();
            var pin = request.run(kind, tx -> {
                GuardedRemoval.require(tx, guard, held);
                GuardedRemoval.lockSource(tx, guard, sourceName);
                return tx.pinToRead();
            });
            var locks = pin.holdLocks();
            pin.release();
            var answer = askOthers(request.calls, guard.getIno(), guard.getCountsReaders());
            try {
                var writers = await(answer, HOLD_MAX);
                if (writers.isPresent()) {
                    if (writers.get().getInosCount() > 0) {
                        throw Errno.ETXTBSY.failure();
                    }
                    request.lockHold = locks;
                    removal.run();
                    return;
                }
            } finally {
                locks.release();
            }
            if (await(answer, ANSWER_WITHIN).isEmpty()) {
                break;
            }
        }
        throw Errno.ENOLINK.failure();
    }

    private @Nullable Inode inSnapshot() {
        try {
            return guard.getSnapshotNr() == 0 ? null
                    : GuardedRemoval.held(request.calls.client.snapshots.open(guard.getSnapshotNr()), guard);
        } catch (Errno.Failure e) {
            throw e.errno() == Errno.ESTALE ? Errno.ENODATA.failure() : e;
        }
    }

    /// Runs in the attempt that removes the name.
    void admit(Tx tx, Time now) {
        var inode = GuardedRemoval.require(tx, guard, held);
        // An evicted mount has lost the locks that it held.
        if (askingRid != request.calls.settings.rid().getAsLong()) {
            throw Errno.ENOLINK.failure();
        }
        if (request.calls.handles.isOpen(inode.ino, guard.getCountsReaders())) {
            throw Errno.ETXTBSY.failure();
        }
        GuardedRemoval.mark(tx, inode, guard, now);
    }

    /// The answer has the inode if a program on any machine has it open just now.
    public static UsersFound writers(Calls calls, long ino, boolean countsReaders) {
        var found = await(askOthers(calls, ino, countsReaders), ANSWER_WITHIN).orElseThrow(Errno.ENOLINK::failure);
        return calls.handles.isOpen(ino, countsReaders) ? found.toBuilder().addInos(ino).build() : found;
    }

    private static CompletableFuture<Optional<UsersFound>> askOthers(Calls calls, long ino, boolean countsReaders) {
        if (!calls.settings.cache().shared()) {
            return CompletableFuture.completedFuture(Optional.of(UsersFound.newBuilder().setKnowsWriters(true)
                    .setKnowsReaders(true).build()));
        }
        var answer = new CompletableFuture<Optional<UsersFound>>();
        var question = FindUsers.newBuilder().setWrittenIno(ino).setCountsReaders(countsReaders);
        calls.client.submit(new MountEvent.Ask(ServerRequest.newBuilder().setFindUsers(question).build(),
                reply -> answer.complete(reply != null && reply.hasUsersFound() ? Optional.of(reply.getUsersFound()) : Optional.empty())));
        return answer;
    }

    private static Optional<UsersFound> await(CompletableFuture<Optional<UsersFound>> answer, Duration within) {
        return answer.copy().completeOnTimeout(Optional.empty(), within.toMillis(), TimeUnit.MILLISECONDS).join();
    }
}
