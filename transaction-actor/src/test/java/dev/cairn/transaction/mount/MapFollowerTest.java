package dev.cairn.transaction.mount;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.CopyJob;
import dev.cairn.proto.CopyJobEnded;
import dev.cairn.proto.FollowMap;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.replication.io.ChunkIo;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/// A mount that may run three copy jobs.
class MapFollowerTest {
    private final ChunkIo io = ChunkIo.of(new ChunkMap(), Map.of());
    private final Effects effects = new Effects(_ -> {}, 0);
    private final ServerSession session = new ServerSession(1, 1, effects);
    private final MapFollower follower =
            new MapFollower(io, new CoordinatorMeters(new SimpleMeterRegistry()), effects, session, _ -> {}, _ -> 3);

    @BeforeEach
    void missBlocks() {
        var blocks = new Extent(64, 1000);
        var copy = new Copy(Role.DATA, 0, 0);
        io.chunks().follow(ChunkMapDelta.newBuilder().setWhole(true).setVersion(io.chunks().version() + 1)
                .addDevices(VolumeDevice.newBuilder().setNodeId("a"))
                .addChunks(new Chunk(Role.DATA, blocks, List.of(copy), List.of()).toMessage())
                .addMissed(ChunkMap.message(copy, List.of(blocks))).build());
    }

    /// Answers the open question, with this job if it is a claim, and returns the question.
    private FollowMap answer(long jobId) {
        var asked = session.take(session.find(_ -> true).orElseThrow().getRequestNr());
        var reply = ServerReply.newBuilder();
        if (asked.request.getFollowMap().getClaimsJob()) {
            reply.getMapFollowedBuilder().setJob(CopyJob.newBuilder().setId(jobId));
        }
        asked.asker.accept(reply.build());
        return asked.request.getFollowMap();
    }

    private void end(long jobId) {
        follower.jobEnded(CopyJobEnded.newBuilder().setId(jobId).build());
    }

    @Test
    void it_claims_up_to_its_limit_and_reports_each_end() {
        for (long id = 1; id <= 3; id++) {
            follower.tick();
            answer(id);
        }
        follower.tick();
        assertThat(session.find(request -> request.getFollowMap().getClaimsJob())).isEmpty();
        assertThat(effects.take()).filteredOn(MountEffect.Copy.class::isInstance).hasSize(3);

        List.of(2L, 3L, 1L).forEach(this::end);

        assertThat(List.of(answer(4), answer(5), answer(6))).map(asked -> asked.getEnded().getId()).containsExactly(2L, 3L, 1L);
    }

    @Test
    void a_job_that_an_older_server_repeats_runs_once_even_if_it_has_just_ended() {
        follower.tick();
        answer(1);
        follower.tick();
        end(1);

        assertThat(answer(1).getHeldJobsList()).containsExactly(1L);
        assertThat(effects.take()).filteredOn(MountEffect.Copy.class::isInstance).hasSize(1);
    }
}
