package dev.cairn.quorum.server.core;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.FileLock;
import dev.cairn.proto.FileLockAnswer.Outcome;
import dev.cairn.proto.FindUsers;
import dev.cairn.proto.LockFile;
import dev.cairn.proto.LockMode;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerRequest;
import java.time.Duration;
import java.util.List;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

/// Honest readers that are slow, asleep or in a writer's way.
class LateReaderTest extends ServerWithReader {
    private List<Long> revokedFiles() {
        return pushed.stream().filter(ServerMessage::hasRevokeFileLocks).map(message -> message.getRevokeFileLocks().getIno()).toList();
    }

    @Test
    void a_reader_that_always_answers_late_gets_each_lock_at_once() {
        for (int round = 0; round < 20; round++) {
            long held = acquire(READER, LOCK, LockMode.LOCK_READ);
            assertThat(replies.get(held).hasLockGranted()).isTrue();
            long wanted = acquire(WRITER, LOCK, LockMode.LOCK_WRITE);
            pass(Duration.ofSeconds(20), () -> false);
            release(READER, held);
            release(WRITER, wanted);
        }
    }

    @Test
    void a_reader_that_sleeps_through_a_deletion_keeps_its_file_lock() {
        lockFile(READER, 5, LockFile.Kind.TRY);
        running.remove(READER);
        send(WRITER, ServerRequest.newBuilder().setFindUsers(FindUsers.newBuilder().addInos(7)));
        pass(Duration.ofMinutes(10), () -> false);
        running.add(READER);
        pass(Duration.ofSeconds(15), () -> false);
        assertThat(outcome(lockFile(WRITER, 5, LockFile.Kind.TRY))).isEqualTo(Outcome.HELD);
        assertThat(clients().getFirst().getEvictions()).isZero();
    }

    @Test
    void only_the_contested_file_lock_ends_on_all_mounts_of_a_key() {
        register(READER + 1);
        lockFile(READER, 5, LockFile.Kind.TRY);
        lockFile(READER + 1, 5, LockFile.Kind.TRY);
        lockFile(READER, 6, LockFile.Kind.TRY);
        long wanted = lockFile(WRITER, 5, LockFile.Kind.WAIT);
        assertThat(pass(EVICTED_WITHIN, () -> !revokedFiles().isEmpty())).isBetween(ReaderDesk.WAIT_MAX, Duration.ofSeconds(33));
        lockFile(READER, 5, LockFile.Kind.UNLOCK);
        lockFile(READER + 1, 5, LockFile.Kind.UNLOCK);
        assertThat(outcome(wanted)).isEqualTo(Outcome.DONE);
        pass(EVICTED_WITHIN, () -> false);
        assertThat(revokedFiles()).containsExactly(5L, 5L);
        assertThat(core.evictions()).map(lost -> lost.node() + " " + lost.ino()).containsExactly("render7/n1 5", "render7/n2 5");
        assertThat(outcome(lockFile(WRITER, 6, LockFile.Kind.TRY))).isEqualTo(Outcome.HELD);
    }

    @Test
    void a_program_that_polls_gets_the_lock_before_the_next_reader() {
        lockFile(READER, 5, LockFile.Kind.TRY);
        pass(EVICTED_WITHIN, () -> outcome(lockFile(WRITER, 5, LockFile.Kind.TRY)) != Outcome.HELD || !revokedFiles().isEmpty());
        lockFile(READER, 5, LockFile.Kind.UNLOCK);
        long next = lockFile(READER, 5, LockFile.Kind.TRY);
        assertThat(outcome(lockFile(WRITER, 5, LockFile.Kind.TRY))).isEqualTo(Outcome.DONE);
        pass(Duration.ofSeconds(2), () -> false);
        assertThat(outcome(next)).isEqualTo(Outcome.HELD);
    }

    @Test
    void programs_that_try_once_or_give_up_take_no_lock_away() {
        lockFile(READER, 5, LockFile.Kind.TRY);
        pass(Duration.ofSeconds(29), () -> outcome(lockFile(WRITER, 5, LockFile.Kind.TRY)) != Outcome.HELD);
        for (int pid = 1; pid < 60; pid++) {
            send(WRITER, ServerRequest.newBuilder().setLockFile(LockFile.newBuilder().setKind(LockFile.Kind.TRY)
                    .setLock(FileLock.newBuilder().setIno(5).setWrite(true).setOwner(pid).setPid(pid))));
            pass(SECOND, () -> false);
        }
        assertThat(revokedFiles()).isEmpty();
    }

    @Test
    void a_full_queue_refuses_further_waits_but_no_free_file_and_no_repeat() {
        lockFile(WRITER, 5, LockFile.Kind.TRY);
        long[] waits = LongStream.range(0, 300).map(_ -> lockFile(READER, 5, LockFile.Kind.WAIT)).toArray();
        assertThat(outcome(waits[299])).isEqualTo(Outcome.TOO_MANY);
        assertThat(outcome(lockFile(READER, 6, LockFile.Kind.TRY))).isEqualTo(Outcome.DONE);
        assertThat(outcome(lockFile(READER, 7, LockFile.Kind.WAIT))).isEqualTo(Outcome.DONE);
        requestNr = waits[0] - 1;
        assertThat(replies).doesNotContainKey(lockFile(READER, 5, LockFile.Kind.WAIT));
    }

    @Test
    void a_sleeping_reader_is_evicted_for_a_named_file_and_returns_at_once() {
        lockFile(READER, 5, LockFile.Kind.TRY);
        running.remove(READER);
        pass(Duration.ofSeconds(10), () -> false);
        long wanted = lockFile(WRITER, 5, LockFile.Kind.WAIT);
        assertThat(pass(EVICTED_WITHIN, () -> replies.containsKey(wanted))).isLessThan(SECOND);
        assertThat(core.evictions().getFirst().ino()).isEqualTo(5);
        assertThat(register(READER + 1).hasRegistered()).isTrue();
    }
}
