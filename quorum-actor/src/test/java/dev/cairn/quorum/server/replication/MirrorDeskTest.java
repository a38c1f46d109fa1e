package dev.cairn.quorum.server.replication;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.block.Formats;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.VolumeGeometry;
import dev.cairn.quorum.server.core.FormatDesk;
import dev.cairn.quorum.server.core.ServerCore;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.server.decision.ServerSettings;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.map.ChunkAudit;
import dev.cairn.replication.map.ChunkMap;
import java.util.List;
import org.junit.jupiter.api.Test;

/// Two copies of metadata on the one metadata device of a pair.
class MirrorDeskTest {
    private static final int BLOCK = Role.METADATA.blockBytes();

    private final ServerState state = new ServerState();
    private final DecisionDraft draft = new DecisionDraft(state);
    private final MapDesk maps = new MapDesk(state, _ -> true);
    private final MirrorDesk mirror = new MirrorDesk(state, maps);

    private void make(long blocks, int copies, int format) {
        var geometry = VolumeGeometry.newBuilder().setFsid(1).setFormat(format).setMetadataBlocks(blocks).setMetadataFirst(4)
                .setDataBlocks(16_384).setDataFirst(64).setMetadataCopies(copies).build();
        new ServerCore(state, ServerSettings.DEFAULT).startTerm(geometry, 0, 0);
    }

    private void giveToJournal(Extent... blocks) {
        draft.emit(ServerEvent.newBuilder().setJournalResized(ServerEvent.JournalResized.newBuilder()
                .addAllAdded(Extent.messages(List.of(blocks))).addHeads(blocks[0].start())));
    }

    private void assertMirrored(long usableBlocks) {
        state.verify();
        assertThat(ChunkAudit.problems(state.chunks())).isEmpty();
        assertThat(state.report().getMetadata().getTotal()).isEqualTo(usableBlocks);
        assertThat(ServerState.restore(state.snapshot()).report()).isEqualTo(state.report());
        assertThat(state.chunks().chunks(Role.METADATA)).allSatisfy(chunk -> {
            assertThat(chunk.copies()).hasSize(2);
            assertThat(chunk.copies().getFirst().shiftBytes()).isZero();
            assertThat(chunk.copies().getLast().byteOffset(chunk.blocks().end())).isLessThanOrEqualTo(
                    state.geometry().getMetadataBlocks() * BLOCK);
        });
    }

    @Test
    void a_new_volume_has_its_copies_half_a_device_apart_and_keeps_two_when_it_grows() {
        make(2049, 2, Formats.NEWEST);
        assertMirrored(1024);
        assertThat(state.chunks().chunkAt(Role.METADATA, 4).copies().getLast().shiftBytes()).isEqualTo(1024L * BLOCK);

        draft.emit(ServerEvent.newBuilder().setVolumeGrown(ServerEvent.VolumeGrown.newBuilder().setMetadataBlocks(2149)
                .setDataBlocks(16_384)));
        mirror.grown(draft, 2049);
        assertMirrored(1074);
        assertThat(state.chunks().missing()).isEmpty();
    }

    @Test
    void a_used_volume_gets_its_second_copy_around_the_blocks_in_use() {
        make(2048, 0, Formats.NEWEST);
        var used = new Extent[] {new Extent(2000, 48), new Extent(700, 10), new Extent(1400, 100)};
        giveToJournal(used);
        assertThat(mirror.addSecondCopy(draft, false)).isEmpty();
        assertMirrored(1024);
        var missing = new ExtentSet();
        state.chunks().missing().values().forEach(set -> set.forEach(missing::add));
        assertThat(used).allMatch(missing::contains);

        long version = state.chunks().version();
        assertThat(mirror.addSecondCopy(draft, false)).isEmpty();
        assertThat(state.chunks().version()).isEqualTo(version);
    }

    @Test
    void a_device_that_is_half_full_is_refused() {
        make(2048, 0, Formats.NEWEST);
        giveToJournal(new Extent(4, 1000));
        assertThat(mirror.addSecondCopy(draft, false).orElseThrow()).contains("cairn resize");
        assertThat(state.chunks().version()).isZero();
    }

    @Test
    void an_upgrade_makes_the_second_copy() {
        make(2048, 0, Formats.V3);
        giveToJournal(new Extent(4, 100));
        new FormatDesk(state, mirror).raiseTo(draft, Formats.V4);
        assertMirrored(1024);
    }

    @Test
    void an_older_format_is_refused() {
        make(2048, 0, Formats.V3);
        assertThat(mirror.addSecondCopy(draft, false).orElseThrow()).contains("cairn upgrade");
    }

    @Test
    void a_report_of_a_block_that_has_been_freed_or_given_out_again_is_no_damage() {
        make(2048, 2, Formats.NEWEST);
        giveToJournal(new Extent(10, 10));
        var first = state.chunks().chunkAt(Role.METADATA, 4).copies().getFirst();
        var report = ChunkMap.message(first, List.of(new Extent(4, 100)));
        assertThat(new HealingDesk(state, maps, () -> 1).foundBad(draft, List.of(report))).isEmpty();
        assertThat(state.chunks().missing()).isEmpty();
    }
}
