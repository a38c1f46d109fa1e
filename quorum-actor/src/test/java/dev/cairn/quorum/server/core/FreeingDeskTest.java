package dev.cairn.quorum.server.core;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.allocator.HolderId;
import dev.cairn.proto.AwaitFull;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.VolumeGeometry;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.state.ServerState;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/// Whether it is worth waiting for data blocks, on a volume that has none.
class FreeingDeskTest {
    private static final long MOUNT = 1, WAITER = 7;

    private final ServerState state = new ServerState();
    private final FreeingDesk desk = new FreeingDesk(state, () -> false);
    private long now = 1_000_000_000_000L;

    @BeforeEach
    void fill() {
        state.apply(ServerEvent.newBuilder().setNr(1).setVolumeInitialized(ServerEvent.VolumeInitialized.newBuilder().setGeometry(
                VolumeGeometry.newBuilder().setMetadataBlocks(4096).setMetadataFirst(16).setDataBlocks(16384).setDataFirst(256))).build());
        state.apply(ServerEvent.newBuilder().setNr(2).setMountJoined(ServerEvent.MountJoined.newBuilder().setRid(MOUNT)).build());
        var all = state.pools().dataFree().toList();
        state.pools().grant(HolderId.mount(MOUNT), List.of(), all);
        all.forEach(blocks -> state.pools().useData(HolderId.mount(MOUNT), blocks));
        passes(Duration.ofMinutes(1));
    }

    private void asks(boolean canFree) {
        desk.heard(ServerRequest.newBuilder().setRid(MOUNT).setAwaitFull(AwaitFull.newBuilder().setAgent(5).setCanFree(canFree).setWaiter(WAITER)).build(), now);
    }

    /// @return how many agents are told
    private int passes(Duration time) {
        now += time.toNanos();
        var draft = new DecisionDraft(state);
        desk.tick(draft, now);
        return draft.take().sends().size();
    }

    @Test
    void as_long_as_an_agent_copies_what_it_will_free() {
        var copying = AwaitFull.newBuilder().setAgent(5).setCanFree(true).setCopies(true);
        for (int i = 0; i < 10; i++) {
            desk.heard(ServerRequest.newBuilder().setRid(MOUNT).setAwaitFull(copying).build(), now);
            passes(Duration.ofSeconds(9));
            assertThat(desk.comes(now)).isTrue();
        }
        passes(Duration.ofSeconds(2));
        assertThat(desk.comes(now)).isFalse();
    }

    @Test
    void as_long_as_an_agent_frees_blocks() {
        assertThat(desk.comes(now)).isFalse();
        asks(false);
        assertThat(desk.comes(now)).isFalse();
        asks(true);
        assertThat(desk.comes(now)).isTrue();
        assertThat(passes(Duration.ofSeconds(9))).isEqualTo(1);
        desk.freed(now);
        passes(Duration.ofSeconds(9));
        assertThat(desk.comes(now)).isTrue();
        passes(Duration.ofSeconds(2));
        assertThat(desk.comes(now)).isFalse();
    }

    @Test
    void not_for_one_that_has_ended() {
        asks(true);
        desk.stopWaiting(new DecisionDraft(state), MOUNT, WAITER);
        assertThat(desk.comes(now)).isFalse();
        asks(true);
        passes(Duration.ofSeconds(1));
        // Somebody else deletes files.
        for (int i = 0; i < 6; i++) {
            passes(Duration.ofSeconds(6));
            desk.freed(now);
        }
        assertThat(desk.comes(now)).isFalse();
    }
}
