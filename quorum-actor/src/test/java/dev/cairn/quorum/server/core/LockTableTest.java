package dev.cairn.quorum.server.core;

import static dev.cairn.proto.LockMode.LOCK_NONE;
import static dev.cairn.proto.LockMode.LOCK_READ;
import static dev.cairn.proto.LockMode.LOCK_WRITE;
import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.HeldLock;
import dev.cairn.proto.InodeGrant;
import dev.cairn.proto.LockMode;
import dev.cairn.proto.LockName;
import dev.cairn.quorum.server.core.LockTable.Effect.Grant;
import dev.cairn.quorum.server.core.LockTable.Effect.Revoke;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.SplittableRandom;
import java.util.TreeMap;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.RepetitionInfo;
import org.junit.jupiter.api.Test;

class LockTableTest {
    private static final LockName NAME = name(1);
    private long seq;
    private boolean alone;
    private final LockTable table = new LockTable(() -> ++seq, () -> alone, _ -> false);

    @Test
    void the_only_mount_may_write_what_it_asks_to_read() {
        alone = true;
        assertThat(table.acquire(1, 1, NAME, LOCK_READ)).containsExactly(new Grant(1, 1, NAME, LOCK_WRITE, 1));
        alone = false;
        assertThat(table.acquire(2, 1, NAME, LOCK_READ)).containsExactly(new Revoke(1, NAME, LOCK_READ, 1));
    }

    @Test
    void readers_share_and_a_writer_waits_until_they_have_answered() {
        assertThat(table.acquire(1, 1, NAME, LOCK_READ)).containsExactly(new Grant(1, 1, NAME, LOCK_READ, 1));
        assertThat(table.acquire(2, 1, NAME, LOCK_READ)).containsExactly(new Grant(2, 1, NAME, LOCK_READ, 2));
        assertThat(table.acquire(3, 1, NAME, LOCK_WRITE))
                .containsExactly(new Revoke(1, NAME, LOCK_NONE, 1), new Revoke(2, NAME, LOCK_NONE, 2));
        // Nobody overtakes the writer.
        assertThat(table.acquire(4, 1, NAME, LOCK_READ)).isEmpty();
        assertThat(table.release(1, NAME, LOCK_NONE, 1, true)).isEmpty();
        assertThat(table.unanswered()).containsExactly(new Revoke(2, NAME, LOCK_NONE, 2));
        assertThat(table.release(2, NAME, LOCK_NONE, 2, true))
                .containsExactly(new Grant(3, 1, NAME, LOCK_WRITE, 3), new Revoke(3, NAME, LOCK_READ, 3));
        assertThat(table.release(3, NAME, LOCK_READ, 3, true)).containsExactly(new Grant(4, 1, NAME, LOCK_READ, 4));
        assertThat(table.held(3, NAME)).isEqualTo(LOCK_READ);
    }

    @Test
    void a_mount_upgrades_what_it_holds_alone_without_a_revoke() {
        table.acquire(1, 1, NAME, LOCK_READ);
        assertThat(table.acquire(1, 2, NAME, LOCK_WRITE)).containsExactly(new Grant(1, 2, NAME, LOCK_WRITE, 2));
        assertThat(table.acquire(1, 3, NAME, LOCK_READ)).containsExactly(new Grant(1, 3, NAME, LOCK_WRITE, 2));
    }

    @Test
    void two_readers_that_both_want_to_write_get_it_in_turn() {
        table.acquire(1, 1, NAME, LOCK_READ);
        table.acquire(2, 1, NAME, LOCK_READ);
        assertThat(table.acquire(1, 2, NAME, LOCK_WRITE)).containsExactly(new Revoke(2, NAME, LOCK_NONE, 2));
        assertThat(table.acquire(2, 2, NAME, LOCK_WRITE)).isEmpty();
        assertThat(table.release(2, NAME, LOCK_NONE, 2, true))
                .containsExactly(new Grant(1, 2, NAME, LOCK_WRITE, 3), new Revoke(1, NAME, LOCK_NONE, 3));
        assertThat(table.release(1, NAME, LOCK_NONE, 3, true)).containsExactly(new Grant(2, 2, NAME, LOCK_WRITE, 4));
    }

    @Test
    void mounts_that_look_before_they_write_get_both_with_one_hand_over_until_somebody_only_looks() {
        table.acquire(1, 1, NAME, LOCK_WRITE);
        looksAndWrites(2, 1);
        looksAndWrites(1, 2);
        assertThat(table.acquire(2, 9, NAME, LOCK_READ)).containsExactly(new Revoke(1, NAME, LOCK_NONE, seq));
        assertThat(table.release(1, NAME, LOCK_NONE, seq, true)).containsExactly(new Grant(2, 9, NAME, LOCK_WRITE, seq));

        assertThat(table.acquire(1, 9, NAME, LOCK_READ)).containsExactly(new Revoke(2, NAME, LOCK_NONE, seq));
        assertThat(table.release(2, NAME, LOCK_NONE, seq, false)).containsExactly(new Grant(1, 9, NAME, LOCK_READ, seq));
    }

    @Test
    void a_writer_keeps_its_cache_however_often_another_mount_looks() {
        table.acquire(1, 1, NAME, LOCK_WRITE);
        for (int nr = 2; nr < 8; nr++) {
            assertThat(table.acquire(2, nr, NAME, LOCK_READ)).containsExactly(new Revoke(1, NAME, LOCK_READ, seq));
            table.release(1, NAME, LOCK_READ, seq, true);
            table.acquire(1, nr, NAME, LOCK_WRITE);
            table.release(2, NAME, LOCK_NONE, seq, false);
        }
    }

    private void looksAndWrites(long rid, long other) {
        assertThat(table.acquire(rid, 7, NAME, LOCK_READ)).containsExactly(new Revoke(other, NAME, LOCK_READ, seq));
        long keeps = seq;
        table.release(other, NAME, LOCK_READ, seq, true);
        assertThat(table.acquire(rid, 8, NAME, LOCK_WRITE)).containsExactly(new Revoke(other, NAME, LOCK_NONE, keeps));
        assertThat(table.release(other, NAME, LOCK_NONE, keeps, false)).containsExactly(new Grant(rid, 8, NAME, LOCK_WRITE, seq));
    }

    @Test
    void what_is_said_of_an_earlier_grant_counts_for_nothing() {
        table.acquire(1, 1, NAME, LOCK_WRITE);
        table.release(1, NAME, LOCK_NONE, 1, true);
        assertThat(table.acquire(1, 2, NAME, LOCK_WRITE)).containsExactly(new Grant(1, 2, NAME, LOCK_WRITE, 2));
        table.release(1, NAME, LOCK_NONE, 1, true);
        assertThat(table.acquire(2, 1, NAME, LOCK_READ)).containsExactly(new Revoke(1, NAME, LOCK_READ, 2));
        assertThat(table.release(1, NAME, LOCK_READ, 1, true)).isEmpty();
        assertThat(table.release(1, NAME, LOCK_READ, 2, true)).containsExactly(new Grant(2, 1, NAME, LOCK_READ, 3));
    }

    @Test
    void locks_that_came_with_inode_numbers_are_held_until_somebody_wants_one() {
        table.fresh(1, InodeGrant.newBuilder().setFirstGroup(10).setGroups(5).setLockSeq(7).build());
        assertThat(table.acquire(2, 1, name(9), LOCK_READ)).containsExactly(new Grant(2, 1, name(9), LOCK_READ, 1));
        assertThat(table.acquire(2, 2, name(12), LOCK_READ)).containsExactly(new Revoke(1, name(12), LOCK_READ, 7));
        assertThat(table.release(1, name(12), LOCK_NONE, 7, true)).containsExactly(new Grant(2, 2, name(12), LOCK_READ, 2));
        table.release(2, name(12), LOCK_NONE, 2, true);
        assertThat(table.acquire(2, 3, name(12), LOCK_WRITE)).containsExactly(new Grant(2, 3, name(12), LOCK_WRITE, 3));
        table.drop(1);
        assertThat(table.acquire(2, 4, name(14), LOCK_READ)).containsExactly(new Grant(2, 4, name(14), LOCK_READ, 4));
    }

    @Test
    void nothing_is_granted_before_every_known_mount_has_said_what_it_holds() {
        table.expect(List.of(1L, 2L));
        assertThat(table.acquire(1, 1, NAME, LOCK_WRITE)).isEmpty();
        var held = HeldLock.newBuilder().setName(NAME).setMode(LOCK_READ).setSeq(9).build();
        table.told(2, List.of(held), List.of());
        assertThat(table.known(2)).containsExactly(new Revoke(2, NAME, LOCK_NONE, 9));
        assertThat(table.release(2, NAME, LOCK_NONE, 9, true)).containsExactly(new Grant(1, 1, NAME, LOCK_WRITE, 1));
    }

    /// Whatever is asked, answered late or dropped: never two holders that exclude each other, and everyone is served.
    @RepeatedTest(200)
    void any_history_keeps_exclusion_and_serves_everyone(RepetitionInfo run) {
        var random = new SplittableRandom(run.getCurrentRepetition());
        var held = new TreeMap<Long, TreeMap<Long, LockMode>>();     // by group, by mount
        var waiting = new HashSet<String>();
        var revokes = new ArrayList<Revoke>();
        long nr = 0;
        for (int step = 0; step < 600 || !revokes.isEmpty(); step++) {
            List<LockTable.Effect> effects;
            long rid = 1 + random.nextInt(4);
            int dice = random.nextInt(10);
            if (step < 600 && dice < 5) {
                var name = name(random.nextInt(3));
                var mode = List.of(LOCK_READ, LOCK_WRITE).get(random.nextInt(2));
                waiting.add(rid + " " + ++nr);
                effects = table.acquire(rid, nr, name, mode);
            } else if (dice < 9 && !revokes.isEmpty()) {
                var revoke = revokes.remove(random.nextInt(revokes.size()));
                lower(held, revoke.rid(), revoke.name(), revoke.keep());
                effects = table.release(revoke.rid(), revoke.name(), revoke.keep(), revoke.seq(), true);
            } else if (dice == 9 && random.nextInt(20) == 0) {
                held.values().forEach(holders -> holders.remove(rid));
                revokes.removeIf(revoke -> revoke.rid() == rid);
                waiting.removeIf(waiter -> waiter.startsWith(rid + " "));
                effects = table.drop(rid);
            } else {
                continue;
            }
            for (var effect : effects)
                switch (effect) {
                    case Grant grant -> {
                        assertThat(waiting.remove(grant.rid() + " " + grant.requestNr())).isTrue();
                        var holders = held.computeIfAbsent(grant.name().getGroup(), _ -> new TreeMap<>());
                        holders.put(grant.rid(), grant.mode());
                        holders.forEach((other, mode) -> {
                            if (other != grant.rid()) assertThat(LockTable.compatible(mode, grant.mode())).isTrue();
                        });
                    }
                    case Revoke revoke -> revokes.add(revoke);
                }
        }
        assertThat(waiting).isEmpty();
    }

    private static void lower(TreeMap<Long, TreeMap<Long, LockMode>> held, long rid, LockName name, LockMode keep) {
        var holders = held.getOrDefault(name.getGroup(), new TreeMap<>());
        if (keep == LOCK_NONE) holders.remove(rid);
        else holders.computeIfPresent(rid, (_, mode) -> mode == LOCK_WRITE ? keep : mode);
    }

    private static LockName name(long group) {
        return LockName.newBuilder().setKind(LockName.Kind.INODE_GROUP).setGroup(group).build();
    }
}
