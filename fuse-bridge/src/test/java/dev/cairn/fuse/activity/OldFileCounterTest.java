package dev.cairn.fuse.activity;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.filesystem.Inode;
import dev.cairn.proto.Caller;
import dev.cairn.proto.OldFileRule;
import java.time.Duration;
import org.junit.jupiter.api.Test;

/// The bounds of the counter. `MassChangeTest` has what it counts.
class OldFileCounterTest {
    private static final OldFileRule RULE = OldFileRule.newBuilder().setSeq(10).setBeforeSeconds(100).setSnapshotNr(3).build();

    private long nowNanos;
    private final OldFileCounter counter = new OldFileCounter(_ -> Caller.getDefaultInstance(), () -> nowNanos, () -> {});

    private void watch(long ino) {
        var file = new Inode(ino);
        file.mode = Inode.S_IFREG;
        file.size = 1;
        counter.watch(RULE, file, 1, 7);
    }

    @Test
    void many_files_and_users_fill_no_table_beyond_its_bound() {
        for (int ino = 1; ino <= 200_000; ino++) {
            watch(ino);
            watch(-ino);
            watch(ino);
            counter.changed(ino, 0, 1, ino % 10_000);
        }
        assertThat(counter.watchedFiles()).isLessThanOrEqualTo(OldFileCounter.WATCHED_FILES_MAX);
        var batches = counter.take().values();
        assertThat(batches).hasSize(10_000).allMatch(batch -> batch.files == 20);
        assertThat(batches.stream().mapToInt(batch -> batch.inos.size()).sum()).isEqualTo(OldFileCounter.LISTED_FILES_MAX);
    }

    @Test
    void a_file_that_was_opened_long_ago_does_not_lead_to_the_snapshot_of_that_time() {
        watch(1);
        nowNanos += Duration.ofHours(2).toNanos();
        counter.changed(1, 0, 1, 7);
        assertThat(counter.take()).isEmpty();
    }
}
