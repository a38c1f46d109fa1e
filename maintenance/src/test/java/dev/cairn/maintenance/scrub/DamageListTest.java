package dev.cairn.maintenance.scrub;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.filesystem.Mapping;
import dev.cairn.filesystem.data.KnownDamage;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.proto.BlockCheck;
import dev.cairn.proto.Damage;
import dev.cairn.proto.ScrubReport;
import java.util.List;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

class DamageListTest {
    private final DamageList list = new DamageList(ScrubReport.getDefaultInstance());

    private static Damage bad(int snapshot, long ino, long block) {
        return Damage.newBuilder().setSnapshot(snapshot).setIno(ino).setOffset(block * Sizes.BLOCK_BYTES).setBlock(block).build();
    }

    private static ScrubReport report(DamageList of) {
        return of.addTo(ScrubReport.newBuilder()).setBlockCheck(BlockCheck.getDefaultInstance()).build();
    }

    private static boolean isSuspect(KnownDamage known, long block) {
        return !known.suspectsAmong(1, List.of(new Mapping(0, 1, block, 0))).isEmpty();
    }

    @Test
    void only_the_last_owner_waits_for_a_search() {
        list.add(bad(1, 7, 50));
        list.add(bad(2, 7, 50));
        list.disown(bad(1, 7, 50));
        assertThat(list.takeWanted().blocks().isEmpty()).isTrue();

        list.disown(bad(2, 7, 50));
        var search = list.takeWanted();
        assertThat(Scrubber.unrepaired(report(list))).isOne();
        list.searched(search);
        assertThat(Scrubber.unrepaired(report(list))).isZero();
    }

    @Test
    void restores_know_of_more_damage_than_is_listed_also_after_a_restart_and_during_the_next_scrub() {
        var blocks = LongStream.range(0, 3000).map(nr -> (1L << 36) + nr * nr * 2).boxed().toList();
        blocks.forEach(block -> list.add(bad((int) (block / 2 % 2), (1L << 40) + block, block)));
        var restarted = new DamageList(report(list));
        restarted.beginScrub();
        assertThat(report(restarted).getDamageInherited()).isEqualTo(1000);
        var record = RecordedFindings.of(report(restarted));
        assertThat(record.getSerializedSize()).isLessThan(Sizes.XATTR_BYTES_MAX);
        var known = new KnownDamage(List.of(record));
        assertThat(blocks).allMatch(block -> isSuspect(known, block));
        assertThat(isSuspect(known, 5)).isFalse();

        restarted.completeScrub();
        assertThat(report(restarted).getInheritedBlocksList()).isEmpty();
    }

    @Test
    void a_new_scrub_keeps_the_blocks_for_which_a_tier_stands_in() {
        list.add(bad(1, 7, 50).toBuilder().setRepairedFrom("cold").build());
        list.add(bad(0, 8, 60).toBuilder().setRepairedFrom("cold").build());
        list.beginScrub();
        var known = new KnownDamage(List.of(RecordedFindings.of(report(list))));
        assertThat(isSuspect(known, 50)).isTrue();
        assertThat(isSuspect(known, 60)).isFalse();
    }

    @Test
    void damaged_metadata_stays_counted_until_a_new_scrub_has_read_everything() {
        list.add(Damage.newBuilder().setKind(Damage.Kind.METADATA).setSnapshot(1).build());
        list.beginScrub();
        assertThat(report(list).getDamageInherited()).isOne();
        list.completeScrub();
        assertThat(report(list).getDamageInherited()).isZero();
    }

    @Test
    void unlisted_damage_of_an_older_version_may_be_anywhere() {
        var upgraded = new DamageList(ScrubReport.newBuilder().setDamageUnlisted(1).build());
        assertThat(isSuspect(new KnownDamage(List.of(RecordedFindings.of(report(upgraded)))), 12345)).isTrue();
    }
}
