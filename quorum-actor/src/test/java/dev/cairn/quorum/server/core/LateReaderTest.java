package dev.cairn.quorum.server.core;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.FileLock;
import dev.cairn.proto.FindUsers;
import dev.cairn.proto.InUse;
import dev.cairn.proto.LockFile;
import dev.cairn.proto.LockMode;
import dev.cairn.proto.ReleaseLock;
import dev.cairn.proto.ReleaseLocks;
import dev.cairn.proto.ServerRequest;
import java.time.Duration;
import java.util.ArrayList;
import java.util.function.IntConsumer;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// A reader that answers each question, but late.
class LateReaderTest extends ServerWithReader {
    private void release(long rid, long grantedBy) {
        var granted = replies.get(grantedBy).getLockGranted();
        send(rid, ServerRequest.newBuilder().setReleaseLocks(ReleaseLocks.newBuilder()
                .addLocks(ReleaseLock.newBuilder().setName(granted.getName()).setSeq(granted.getSeq()))));
    }

    /// The writer takes a lock from the reader, which answers after the delay.
    private void handOver(long grantedBy, Duration delay) {
        long wanted = acquire(WRITER, replies.get(grantedBy).getLockGranted().getName(), LockMode.LOCK_WRITE);
        pass(delay, () -> false);
        release(READER, grantedBy);
        pass(EVICTED_WITHIN, () -> replies.containsKey(wanted));
        release(WRITER, wanted);
    }

    /// Returns the time until the reader's eviction, or five minutes.
    private Duration repeatUntilEvicted(IntConsumer round) {
        for (int nr = 0; clients().getFirst().getEvictions() == 0 && nowNanos < Duration.ofMinutes(5).toNanos(); nr++) {
            round.accept(nr);
        }
        return Duration.ofNanos(nowNanos);
    }

    private long[] acquireMany() {
        return LongStream.range(0, 600).map(nr -> acquire(READER, group(nr), LockMode.LOCK_READ)).toArray();
    }

    @Test
    void a_reader_that_gives_each_of_its_locks_back_after_a_second_is_evicted() {
        long[] held = acquireMany();
        assertThat(repeatUntilEvicted(nr -> handOver(held[nr], SECOND))).isBetween(ReaderDesk.WAIT_MAX, Duration.ofSeconds(80));
    }

    @Test
    void a_reader_that_names_its_open_files_after_a_second_is_evicted() {
        assertThat(repeatUntilEvicted(_ -> {
            send(WRITER, ServerRequest.newBuilder().setFindUsers(FindUsers.newBuilder().addInos(7)));
            var answer = InUse.newBuilder().setQuestion(pushed.getLast().getAskInUse().getQuestion());
            pass(SECOND, () -> false);
            send(READER, ServerRequest.newBuilder().setInUse(answer));
        })).isBetween(ReaderDesk.WAIT_MAX, Duration.ofSeconds(80));
    }

    @Test
    void a_reader_that_never_confirms_its_file_lock_is_evicted() {
        send(READER, ServerRequest.newBuilder().setLockFile(LockFile.newBuilder().setKind(LockFile.Kind.TRY)
                .setLock(FileLock.newBuilder().setIno(5).setCheckable(true))));
        assertThat(repeatUntilEvicted(_ -> {
            long asked = lockFile(WRITER, 5, LockFile.Kind.TEST);
            assertThat(pass(EVICTED_WITHIN, () -> replies.containsKey(asked))).isPositive();
        })).isBetween(ReaderDesk.WAIT_MAX, Duration.ofSeconds(50));
    }

    @Test
    void a_reader_with_a_round_trip_of_half_a_second_stays() {
        long[] held = acquireMany();
        repeatUntilEvicted(nr -> handOver(held[nr], SECOND.dividedBy(2)));
        assertThat(replies.get(acquire(READER, group(0), LockMode.LOCK_READ)).hasLockGranted()).isTrue();
    }

    @Test
    void a_slow_journal_is_not_the_fault_of_a_reader() {
        long[] held = acquireMany();
        journalWait = SECOND.dividedBy(2);
        repeatUntilEvicted(nr -> handOver(held[nr], SECOND));
        assertThat(clients().getFirst().getEvictions()).isZero();
    }

    /// Reads over a slow link keep the lock for so long, and the reader wants it back at once.
    @ParameterizedTest
    @ValueSource(ints = {1000, 2500})
    void a_busy_reader_that_answers_late_stays_and_gets_its_locks_less_often(int delayMillis) {
        var delays = new ArrayList<Duration>();
        var total = repeatUntilEvicted(_ -> {
            long asked = acquire(READER, group(0), LockMode.LOCK_READ);
            assertThat(clients().getFirst().getPaced()).as("status explains a wait").isEqualTo(!replies.containsKey(asked));
            pass(ReaderDesk.WAIT_MAX, () -> replies.containsKey(asked));
            delays.add(Duration.ofMillis(delayMillis));
            handOver(asked, delays.getLast());
        });
        assertThat(clients().getFirst().getEvictions()).isZero();
        assertThat(delays.stream().reduce(Duration.ZERO, Duration::plus)).isBetween(total.dividedBy(10), total.dividedBy(3));
    }

    @Test
    void a_busy_reader_that_needs_a_second_lock_to_give_up_the_first_stays() {
        repeatUntilEvicted(nr -> {
            long first = acquire(READER, group(0), LockMode.LOCK_READ);
            pass(Duration.ofMinutes(2), () -> replies.containsKey(first));
            long wanted = acquire(WRITER, group(0), LockMode.LOCK_WRITE);
            pass(SECOND, () -> false);
            long second = acquire(READER, group(1L + nr), LockMode.LOCK_READ);
            assertThat(pass(EVICTED_WITHIN, () -> replies.containsKey(second))).isLessThan(Duration.ofSeconds(4));
            release(READER, first);
            release(WRITER, wanted);
            pass(SECOND, () -> false);
        });
        assertThat(clients().getFirst().getEvictions()).isZero();
    }
}
