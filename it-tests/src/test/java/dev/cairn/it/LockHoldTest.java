package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.filesystem.client.AwaitedOperation;
import dev.cairn.filesystem.client.VolumeClient;
import dev.cairn.transaction.DataPin;
import dev.cairn.transaction.LockHold;
import dev.cairn.transaction.LockMode;
import dev.cairn.transaction.mount.Operation.Hold;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

/// Operations under locks that their caller holds, as a restore's removal and a long append do.
class LockHoldTest extends OnTwoMounts {
    private static long newDirectory(Path path) throws IOException {
        return (Long) Files.getAttribute(Files.createDirectory(path), "unix:ino");
    }

    /// An operation lets go of its locks while it waits for a lower one, as it does during the pause for a snapshot.
    @Test
    void an_operation_that_has_waited_does_not_queue_for_its_own_callers_lock() throws IOException {
        var holder = new VolumeClient(mounts.a.client);
        var otherMount = new VolumeClient(mounts.b.client);
        long one = newDirectory(a.resolve("one"));
        long other = newDirectory(a.resolve("other"));
        long lower = Math.min(one, other);
        long held = Math.max(one, other);
        otherMount.run("test", Hold.MODIFY, null, tx -> {
            tx.lockInode(lower, LockMode.WRITE);
            return true;
        });
        DataPin pin = holder.run("test", Hold.MODIFY, null, tx -> {
            tx.lockInode(held, LockMode.WRITE);
            return tx.pinToRead();
        });
        var hold = pin.holdLocks();
        pin.release();
        var rival = otherMount.start("test", Hold.MODIFY, null, tx -> {
            tx.lockInode(held, LockMode.WRITE);
            return true;
        });
        var operation = new AwaitedOperation() {
            @Override
            public LockHold lockHold() {
                return hold;
            }
        };
        operation.prepare("test", Hold.MODIFY, null, tx -> {
            tx.lockInode(lower, LockMode.WRITE);
            tx.lockInode(held, LockMode.WRITE);
            return true;
        });

        try {
            assertThat(CompletableFuture.runAsync(() -> assertThat(holder.perform(operation)).isNull()))
                    .succeedsWithin(Duration.ofSeconds(30));
            assertThat(rival).isNotDone();
        } finally {
            hold.release();
        }
        assertThat(rival).succeedsWithin(Duration.ofSeconds(30));
    }
}
