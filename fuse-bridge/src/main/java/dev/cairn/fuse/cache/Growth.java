package dev.cairn.fuse.cache;

import dev.cairn.proto.FileGrew;
import dev.cairn.proto.FindUsers;
import dev.cairn.proto.ServerRequest;
import dev.cairn.transaction.mount.MountEvent;
import dev.cairn.transaction.mount.Submitter;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.agrona.collections.Long2ObjectHashMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Tells the machines that have a file open for reading that it has grown, before the call that grew it returns. A page fault beyond
/// the size that a kernel remembers raises SIGBUS without a request.
///
/// The answer names the open files of the whole inode group. Opening another one takes the group's lock, so until that is revoked
/// all other files grow without a message.
public final class Growth {
    private static final Logger LOG = LoggerFactory.getLogger(Growth.class);
    private static final Duration ANSWERED_WITHIN = Duration.ofSeconds(2);

    private static final class Group {
        /// Null until the other mounts have answered.
        private volatile Set<Long> openElsewhere;
    }

    /// A size that other machines have to hear of.
    public final class Notice {
        private final Group group;
        private final FileGrew grew;

        private Notice(Group group, FileGrew grew) {
            this.group = group;
            this.grew = grew;
        }

        /// Completes when all mounts have the size, or one of them takes too long.
        public CompletableFuture<Void> send() {
            var answered = new CompletableFuture<Boolean>();
            var told = answered.completeOnTimeout(false, ANSWERED_WITHIN.toMillis(), TimeUnit.MILLISECONDS).thenAccept(inTime -> {
                if (!inTime && overdue.getAndIncrement() == 0) {
                    LOG.info("a mount or the server is silent; until it answers, other machines are not told when files grow");
                }
            });
            var request = ServerRequest.newBuilder().setFindUsers(FindUsers.newBuilder().setGrew(grew)).build();
            submitter.submit(new MountEvent.Ask(request, reply -> {
                if (reply != null) {
                    group.openElsewhere = Set.copyOf(reply.getUsersFound().getInosList());
                }
                if (!answered.complete(true)) {
                    overdue.decrementAndGet();
                }
            }));
            return told;
        }
    }

    private final Submitter submitter;
    /// By first inode, for groups whose write lock this mount holds. Used on the mount's thread only.
    private final Long2ObjectHashMap<Group> groups = new Long2ObjectHashMap<>();
    /// A silent machine delays one write, not every write.
    private final AtomicInteger overdue = new AtomicInteger();

    public Growth(Submitter submitter) {
        this.submitter = submitter;
    }

    /// Call it while the operation holds the file's lock. Returns null when no other machine needs the size.
    public Notice notice(long ino, long size) {
        var group = groups.computeIfAbsent(KnownInodes.firstOfGroup(ino), (long _) -> new Group());
        var open = group.openElsewhere;
        if ((open != null && !open.contains(ino)) || overdue.get() > 0) {
            return null;
        }
        return new Notice(group, FileGrew.newBuilder().setIno(ino).setSize(size).build());
    }

    void revoked(long firstOfGroup) {
        groups.remove(firstOfGroup);
    }

    void locksLost() {
        groups.clear();
    }
}
