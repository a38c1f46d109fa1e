package dev.cairn.quorum.server.replication;

import static dev.cairn.quorum.server.replication.PlacedVolume.GIB;
import static dev.cairn.quorum.server.replication.PlacedVolume.RID;
import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.allocator.HolderId;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.CopyJob;
import dev.cairn.proto.CopyJobEnded;
import dev.cairn.proto.FollowMap;
import dev.cairn.proto.ManageCopies;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// A disk is replaced while the copies on the others may be bad.
class ReplacementTest {
    private static final int OLD = 2;
    private static final Extent BAD = new Extent(1000, 1);

    private final PlacedVolume volume = new PlacedVolume(GIB);
    /// For each read of the bad sector, what repair had left.
    private final List<Long> leftAtFailures = new ArrayList<>();

    private void replace() {
        volume.add("b", GIB);
        volume.settle();
        volume.fill(0.2);
        volume.verifies = false;
        volume.add("b", GIB);
        volume.order(ManageCopies.newBuilder().addRemove(OLD));
    }

    @Test
    void the_old_disk_stays_until_all_copies_beside_it_are_verified_after_the_copying() {
        replace();
        volume.plan();
        var early = volume.map.device(3);
        volume.settle();
        volume.verified(early);
        volume.verified(volume.map.device(0));
        volume.settle();
        assertThat(volume.map.device(OLD)).isNotNull();
        assertThat(volume.report().getDevicesList()).map(CopiesReport.Device::getAwaitsVerification).containsExactly(false, false, true);
        assertThat(volume.map.device(3).getVerifier()).as("the owner has no mount").isEqualTo("mount");
        volume.verified(volume.map.device(3));
        volume.settle();
        assertThat(volume.map.device(OLD)).isNull();
    }

    @Test
    void a_removal_ends_while_all_mounts_are_too_old_to_verify() {
        volume.verifies = false;
        volume.verification.heard(volume.draft, RID, FollowMap.getDefaultInstance());
        replace();
        volume.settle();
        assertThat(volume.map.device(OLD)).isNull();
    }

    @Test
    void the_new_disk_is_healed_of_the_bad_blocks_of_the_old_one_and_blamed_only_for_its_own() {
        replace();
        volume.settle();
        var chunk = volume.map.chunkAt(Role.DATA, BAD.start());
        var fresh = chunk.staying().stream().filter(copy -> copy.device() == 3).findAny().orElseThrow();
        var report = List.of(ChunkMap.message(fresh, List.of(new Extent(BAD.start(), 3))),
                ChunkMap.message(chunk.leaving().getFirst(), List.of(BAD)));

        assertThat(new HealingDesk(volume.state, volume.maps, () -> 1).foundBad(volume.draft, report)).isEqualTo(report);
        assertThat(volume.map.missesAny(fresh, BAD)).isTrue();
        assertThat(volume.map.device(OLD).getBadBlocks()).isEqualTo(1);
        assertThat(volume.map.device(3).getBadBlocks()).isEqualTo(2);
    }

    private void work(Duration time) {
        for (long end = volume.nowNanos + time.toNanos(); volume.nowNanos < end; ) {
            volume.tick();
            volume.copies.claim(RID, List.of(), volume.nowNanos)
                .ifPresent(job -> volume.copies.ended(volume.draft, RID, run(job), volume.nowNanos));
        }
    }

    private CopyJobEnded run(CopyJob job) {
        var ended = CopyJobEnded.newBuilder().setId(job.getId());
        var target = Copy.of(job.getTarget().getCopy());
        for (var extent : Extent.of(job.getTarget().getBlocksList())) {
            for (var piece : extent.pieces(job.getPieceBlocks() == 0 ? 256 : job.getPieceBlocks())) {
                if (target.space() == Role.DATA && piece.start() <= BAD.start() && BAD.start() < piece.end()) {
                    leftAtFailures.add(volume.report().getRepairBytesLeft());
                    volume.map.chunkAt(Role.DATA, BAD.start()).copies().stream().filter(one -> volume.map.isIn(one) && !one.equals(target))
                            .forEach(source -> ended.addUnreadable(ChunkMap.message(source, List.of(piece))));
                    return ended.setTrouble("input/output error").build();
                }
                ended.addCopied(piece.toMessage());
            }
        }
        return ended.build();
    }

    @Tag("slow")
    @Test
    void a_rebuild_returns_to_a_bad_sector_last_blames_its_disk_and_is_complete_when_the_file_is_deleted() {
        replace();
        volume.setOut(OLD, true);
        work(Duration.ofSeconds(50));
        assertThat(leftAtFailures).hasSize(2).endsWith(PlacedVolume.MIB);
        var report = volume.report();
        assertThat(report.getRepairBytesLeft()).isZero();
        assertThat(report.getDevicesList()).allMatch(one -> one.getTrouble().isEmpty()).map(CopiesReport.Device::getUnreadableBytes)
                .containsExactly(4096L, 0L, 0L);
        assertThat(volume.map.device(0).getVerifyVersion()).as("the pass that names the file").isPositive();
        work(Duration.ofMinutes(10));
        assertThat(leftAtFailures).hasSize(4);
        volume.state.pools().freeDataInto(HolderId.mount(RID), BAD);
        volume.tick();
        assertThat(volume.report().getFewestMachines()).isEqualTo(2);
    }

    @Test
    void only_force_removes_a_disk_with_a_block_that_no_copy_can_give() {
        replace();
        volume.verifies = true;
        work(Duration.ofSeconds(50));
        assertThat(volume.map.device(OLD)).isNotNull();
        volume.order(ManageCopies.newBuilder().addRemove(OLD).setForce(true));
        work(Duration.ofSeconds(10));
        assertThat(volume.map.device(OLD)).isNull();
    }
}
