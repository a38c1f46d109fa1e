package dev.cairn.allocator;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.allocator.AllocatorEvent.Signal;
import dev.cairn.allocator.SpaceTerms.Shortage;
import dev.cairn.block.Extent;
import dev.cairn.proto.GiveBackSpace;
import dev.cairn.proto.Refill;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.SpaceGrant;
import dev.cairn.proto.SpaceReport;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

/// The allocator with the share that it supplies. `ClusterTest` delays the messages between them.
class AllocatorCoreTest {
    private static final long SECOND = 1_000_000_000;
    private static final ReservePolicy POLICY = new ReservePolicy(1024, 1 << 20);
    private static final SpaceReport ROOMY = new SpacePools(1024, 2, 1 << 20, 1).report(1, 0);
    private static final SpaceReport FULL = withFreeData(0);

    private final AllocatorCore core = new AllocatorCore();
    private final MountShare share = new MountShare();
    private final List<ServerRequest> asked = new ArrayList<>();
    private final List<List<Extent>> discards = new ArrayList<>();
    private long nowNanos;

    private static SpaceReport withFreeData(long blocks) {
        return ROOMY.toBuilder().setData(ROOMY.getData().toBuilder().setFree(blocks)).build();
    }

    private static SpaceGrant.Builder grant(SpaceReport report, Extent... data) {
        return SpaceGrant.newBuilder().setReport(report).addAllData(Extent.messages(List.of(data)));
    }

    private void tell(AllocatorEvent event) {
        for (var effect : core.on(event, nowNanos)) {
            switch (effect) {
                case AllocatorEffect.Supply supply -> share.take(supply);
                case AllocatorEffect.Recall recall -> share.take(recall);
                case AllocatorEffect.AskServer(var body) -> asked.add(body);
                case AllocatorEffect.Discard(var blocks) -> discards.add(blocks);
                case AllocatorEffect.ForgoDiscard _ -> tell(new AllocatorEvent.Discarded(discards.removeLast()));
                default -> throw new AssertionError(effect);
            }
        }
    }

    private void refill(SpaceGrant.Builder grant) {
        tell(new AllocatorEvent.Refilled(grant.build()));
    }

    private void register(long dataBlocks) {
        refill(grant(ROOMY, new Extent(1000, dataBlocks)).addAllMetadata(Extent.messages(List.of(new Extent(100, 32)))));
    }

    private void commit(SpaceGrant.Builder grant, Extent... freed) {
        tell(new AllocatorEvent.Committed(grant.build(), List.of(freed), false, false, share.level()));
    }

    private void endDiscards() {
        while (!discards.isEmpty()) {
            tell(new AllocatorEvent.Discarded(discards.removeFirst()));
        }
    }

    private void change() {
        if (share.runsLow()) {
            tell(new AllocatorEvent.RunningLow(share.level()));
        }
    }

    private void tick(boolean idle) {
        tell(new AllocatorEvent.Tick(share.level(), idle));
    }

    private Shortage shortage() {
        return share.shortage(share.terms().overwriteReserve(), 0, 0, false);
    }

    private void freeFragments() {
        commit(grant(ROOMY), LongStream.rangeClosed(1, 3000).mapToObj(n -> new Extent(2 * n, 1)).toArray(Extent[]::new));
        endDiscards();
    }

    @Test
    void asks_once_for_the_kind_that_is_below_its_low_mark() {
        register(POLICY.dataTarget());
        change();
        assertThat(asked).isEmpty();
        share.takeMetadata(17);
        change();
        change();
        tell(Signal.COMMIT_LACKS_METADATA);
        assertThat(asked).extracting(ServerRequest::getRefill).containsExactly(Refill.newBuilder().setMetadata(true).build());
    }

    @Test
    void a_share_that_is_mostly_being_discarded_is_not_refilled_after_each_commit() {
        register(POLICY.dataLowMark() - 1);
        commit(grant(ROOMY), new Extent(500_000, POLICY.dataTarget() - POLICY.dataLowMark()));
        change();
        assertThat(asked).isEmpty();

        share.takeMetadata(17);
        change();
        assertThat(asked).hasSize(1);
    }

    @Test
    void a_refill_that_brings_nothing_is_asked_for_again_only_after_a_commit() {
        register(1);
        change();
        refill(grant(ROOMY));
        change();
        assertThat(asked).hasSize(1);
        commit(grant(ROOMY));
        change();
        assertThat(asked).hasSize(2);
    }

    @Test
    void asks_each_second_until_the_flags_have_gone() {
        register(POLICY.dataTarget());
        refill(grant(FULL).setMetadataLow(true).setDataLow(true));
        assertThat(share.terms().metadataLow() && share.terms().dataLow()).isTrue();
        nowNanos = 2 * SECOND;
        tick(false);
        refill(grant(FULL).setMetadataLow(true));
        tick(false);
        assertThat(asked).extracting(ServerRequest::getRefill).containsExactly(Refill.newBuilder().setMetadata(true).setData(true).build());
        nowNanos = 4 * SECOND;
        tick(false);
        refill(grant(ROOMY));
        nowNanos = 6 * SECOND;
        tick(false);
        assertThat(asked).hasSize(2);
        assertThat(share.terms().metadataLow() || share.terms().dataLow()).isFalse();
    }

    @Test
    void enospc_comes_only_when_the_server_has_nothing_and_nobody_frees_anything() {
        refill(grant(ROOMY));
        assertThat(shortage()).isEqualTo(Shortage.AWAIT_COMMIT);
        refill(grant(withFreeData(5)).setDataLow(true));
        assertThat(shortage()).isEqualTo(Shortage.AWAIT_COMMIT);
        refill(grant(FULL).setDataLow(true).setDataComes(true));
        assertThat(shortage()).isEqualTo(Shortage.AWAIT_FREEING);
        commit(grant(FULL).setDataLow(true), new Extent(1000, POLICY.overwriteReserve()));
        assertThat(shortage()).as("freed blocks that only refill the reserve").isEqualTo(Shortage.ENOSPC);
        commit(grant(FULL).setDataLow(true), new Extent(100_000, 1));
        assertThat(shortage()).isEqualTo(Shortage.AWAIT_DISCARD);
    }

    @Test
    void freed_blocks_count_as_free_at_once_and_are_supplied_after_their_discard() {
        commit(grant(FULL), new Extent(1000, 40_000));
        long free = 40_000 - POLICY.overwriteReserve();
        assertThat(share.report().getData().getFree()).isEqualTo(free);
        assertThat(share.dataBlocks()).isZero();
        assertThat(discards).extracting(Extent::blocks).containsExactly(16_384L, 16_384L, 7232L);
        var first = discards.getFirst();
        endDiscards();
        assertThat(share.dataBlocks()).isEqualTo(40_000);
        assertThat(share.report().getData().getFree()).isEqualTo(free);
        assertThatThrownBy(() -> tell(new AllocatorEvent.Discarded(first))).isInstanceOf(IllegalStateException.class);
    }

    @Test
    void a_busy_mount_keeps_twice_its_target_and_an_idle_one_its_target() {
        long target = POLICY.dataTarget();
        commit(grant(ROOMY), new Extent(100, 2 * target));
        endDiscards();
        tick(false);
        assertThat(share.hasSurplus()).isFalse();
        tick(true);
        assertThat(Extent.blocks(share.takeDataSurplus())).isEqualTo(target);
        tick(true);
        assertThat(share.hasSurplus()).isFalse();

        commit(grant(ROOMY), new Extent(500_000, target + 1));
        endDiscards();
        assertThat(Extent.blocks(share.takeDataSurplus())).isEqualTo(target + 1);
    }

    @Test
    void an_idle_mount_beside_others_keeps_its_low_mark_so_that_their_df_shows_what_they_can_write() {
        long target = POLICY.dataTarget();
        refill(grant(ROOMY.toBuilder().setData(ROOMY.getData().toBuilder().setHeld(2 * target)).build(), new Extent(1000, target)));
        tick(false);
        assertThat(share.hasSurplus()).isFalse();
        tick(true);
        assertThat(Extent.blocks(share.takeDataSurplus())).isEqualTo(target - POLICY.dataLowMark());
        assertThat(share.dataBlocks()).isEqualTo(POLICY.dataLowMark());
    }

    @Test
    void blocks_on_their_way_back_to_the_server_stay_free_in_df() {
        register(POLICY.dataTarget());
        var before = share.report().build();
        tell(new AllocatorEvent.OthersShort(GiveBackSpace.newBuilder().setMetadata(true).setData(true).build()));
        long dataBlocks = Extent.blocks(share.takeDataSurplus());
        long metadataBlocks = Extent.blocks(share.takeMetadataSurplus(0));
        assertThat(Math.min(dataBlocks, metadataBlocks)).isPositive();
        assertThat(share.report().build()).isEqualTo(before);

        commit(grant(withFreeData(ROOMY.getData().getFree() + dataBlocks).toBuilder()
                .setMetadata(ROOMY.getMetadata().toBuilder().setFree(ROOMY.getMetadata().getFree() + metadataBlocks)).build()));
        assertThat(share.report().build()).isEqualTo(before);
    }

    @Test
    void what_is_above_the_low_marks_goes_back_when_others_are_short() {
        register(POLICY.dataTarget());
        share.reserveData(1, 0, 0, 30_000);
        tell(new AllocatorEvent.OthersShort(GiveBackSpace.newBuilder().setMetadata(true).setData(true).build()));
        share.takeDataSurplus();
        share.takeMetadataSurplus(0);
        assertThat(share.level()).isEqualTo(new AllocatorEvent.Level(POLICY.metadataLowMark(), POLICY.dataLowMark()));
    }

    @Test
    void others_that_are_short_get_one_refill_of_the_blocks_that_wait_for_their_discard() {
        register(POLICY.dataLowMark());
        commit(grant(FULL), new Extent(100_000, 8 * POLICY.dataTarget()));
        tell(new AllocatorEvent.OthersShort(GiveBackSpace.newBuilder().setData(true).build()));
        assertThat(Extent.blocks(share.takeDataSurplus())).isEqualTo(POLICY.dataTarget());
    }

    @Test
    void a_small_grant_in_one_piece_does_not_end_the_exchange_of_fragments() {
        freeFragments();
        refill(grant(ROOMY, new Extent(10_000, 128)));
        assertThat(share.avoidFragments(256, 0)).isEqualTo(Shortage.AWAIT_COMMIT);
    }

    @Test
    void fragments_are_exchanged_again_after_a_large_deletion() {
        freeFragments();
        refill(grant(withFreeData(1000), new Extent(10_000, 3), new Extent(20_000, 2)));
        assertThat(share.avoidFragments(256, 0)).isNull();
        tell(new AllocatorEvent.Reported(ROOMY));
        assertThat(share.avoidFragments(256, 0)).isEqualTo(Shortage.AWAIT_COMMIT);
    }

    @Test
    void blocks_in_quarantine_are_neither_discarded_nor_supplied_before_its_end() {
        register(10);
        tell(new AllocatorEvent.Committed(grant(ROOMY).build(), List.of(new Extent(50, 2)), false, true, share.level()));
        tick(true);
        assertThat(discards).isEmpty();
        assertThat(share.level().dataBlocks()).isEqualTo(10);
        commit(grant(ROOMY));
        endDiscards();
        assertThat(share.level().dataBlocks()).isEqualTo(12);
    }
}
