package dev.cairn.fuse.calls;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.FileLock;
import org.junit.jupiter.api.Test;

class LockOwnersTest {
    private static final long INO = 7;
    private static final long OWNER = 42;

    private final LockOwners owners = new LockOwners();

    private static FileLock lock(long first, long last) {
        return FileLock.newBuilder().setIno(INO).setOwner(OWNER).setFirst(first).setLast(last).build();
    }

    @Test
    void the_locks_of_an_open_file_end_with_its_release_only() {
        owners.locks(1, lock(0, 9));
        owners.locks(1, lock(20, 29));
        assertThat(owners.flushed(INO, OWNER + 1)).isEmpty();
        assertThat(owners.released(INO, 2)).isEmpty();
        assertThat(owners.released(INO, 1)).containsExactly(lock(0, 29));
    }

    @Test
    void a_late_release_leaves_the_next_lock_of_a_process() {
        owners.locks(1, lock(0, 9));
        assertThat(owners.flushed(INO, OWNER)).containsExactly(lock(0, Long.MAX_VALUE));
        owners.locks(2, lock(0, 9));
        assertThat(owners.released(INO, 1)).isEmpty();
    }

    @Test
    void a_late_release_leaves_the_lock_of_a_new_file_with_the_same_owner() {
        owners.locks(1, lock(0, 99));
        owners.locks(2, lock(10, 19));
        assertThat(owners.released(INO, 1)).containsExactly(lock(0, 9), lock(20, 99));
        assertThat(owners.released(INO, 2)).containsExactly(lock(10, 19));
    }
}
