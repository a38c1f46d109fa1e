package dev.cairn.replication.planner;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.CopyPolicy;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import dev.cairn.replication.map.DeviceEvents;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/// One copy of a chunk is leaving. A row has the [events][DeviceEvents] of its device, and those of the other devices.
/// A device in brackets has no copy of the chunk.
class DropRuleTest {
    private static final Extent BLOCKS = new Extent(0, 64);

    enum Fate { STAYS, GOES, GIVEN_UP }

    private final ChunkMap map = new ChunkMap();

    /// The chunk is to survive one loss. With parity, the copy after the first `k + 1` is the successor of the leaving one.
    private Chunk place(int k, String leaving, String others) {
        var whole = ChunkMapDelta.newBuilder().setWhole(true).setPolicy(CopyPolicy.newBuilder().setDataK(k).setDataCopies(2));
        var copies = new ArrayList<Copy>();
        for (var events : (leaving + "," + others).split(",", -1)) {
            int nr = 2 + whole.getDevicesCount();
            whole.addDevices(DeviceEvents.after(nr, events.replaceAll("[()]", "")));
            if (!events.contains("(")) {
                copies.add(new Copy(Role.DATA, nr, 0, k, k == 1 ? 0 : copies.size() % (k + 1)));
            }
        }
        var chunk = new Chunk(Role.DATA, BLOCKS, copies, List.of(copies.getFirst()));
        map.apply(whole.addChunks(chunk.toMessage()).build());
        return chunk;
    }

    private DropRule rule() {
        return new DropRule(map, DeviceEvents.NOW_UNIX_SECONDS);
    }

    @ParameterizedTest(name = "{4}")
    @CsvSource(delimiter = '|', textBlock = """
            1 | in                 | good, good             | GOES     | a move has ended
            1 | remove             | good, good             | GOES     | a drained copy has verified successors
            1 | remove             | good, in               | STAYS    | a successor is not verified
            1 | remove             | good, pass             | STAYS    | its pass is running
            1 | remove             | good, good suspect     | STAYS    | it has become suspect since
            1 | remove             | good, good out         | STAYS    | a successor is out
            1 | remove             | good, good lost        | STAYS    | a successor is lost
            1 | remove             | good, (in)             | STAYS    | one replica would be left
            1 | remove             | good, (lost)           | STAYS    | a lost device does not lower what the chunk wants
            1 | remove             | good                   | GOES     | the operator shrinks the volume to one device
            1 | lost               | good, good             | GOES     | a rebuild has ended
            1 | lost               | good, suspect          | STAYS    | a lost device may return and heal its successor
            1 | lost               | good                   | STAYS    | a degraded chunk keeps its absent copy
            1 | remove lost        | good, (in)             | STAYS    | a device that dies while it drains is not evicted
            1 | out remove         | in, (in)               | GOES     | an evicted copy waits for neither room nor a pass
            1 | out remove         | lost, (in)             | STAYS    | an evicted copy has no successor that is present
            1 | out remove in lost | good, (in)             | STAYS    | an eviction ends with its outage
            1 | out remove cancel  | good, (in)             | STAYS    | the operator has cancelled the eviction
            1 | out join           | good                   | STAYS    | a join does not lower what the chunk wants
            1 | out join           | good, good             | GOES     | the new machine has its verified copy
            1 | force              | good, (in)             | GOES     | force lowers the protection
            1 | force              | in, (in)               | STAYS    | a forced device that works may still heal the other copy
            1 | force lost         | (in)                   | STAYS    | force on a working device gives up no last copy
            1 | out force          | (in)                   | GIVEN_UP | force on a dead device gives up the last copy
            1 | out force in       | (in)                   | STAYS    | an abandoned device has returned in time
            2 | remove             | good, good, good       | GOES     | a fragment has moved
            2 | remove             | good, good, (in)       | STAYS    | no parity would be left
            2 | remove             | good, lost, good       | GOES     | a move in a degraded chunk costs nothing
            2 | remove             | good, good, lost       | STAYS    | the successor of the fragment is lost
            2 | lost               | good, lost, good       | STAYS    | a degraded chunk keeps its absent fragments
            2 | out remove         | in, in                 | GOES     | an evicted fragment leaves k others
            2 | out remove         | good, lost             | STAYS    | fewer than k fragments are present
            """)
    void the_fate_of_a_leaving_copy(int k, String leaving, String others, Fate expected, String why) {
        var chunk = place(k, leaving, others);
        assertThat(rule().approved(chunk, _ -> true, true)).as(why).isEqualTo(expected == Fate.GOES ? chunk.leaving() : List.of());
        assertThat(rule().abandoned(chunk)).as(why).isEqualTo(expected == Fate.GIVEN_UP ? chunk.leaving() : List.of());
    }

    @Test
    void even_an_evicted_copy_waits_until_its_successors_are_complete_and_settled() {
        var chunk = place(1, "out remove", "good, good");
        var successor = chunk.copies().getLast();
        assertThat(rule().approved(chunk, copy -> !copy.equals(successor), true)).isEmpty();
        map.apply(ChunkMapDelta.newBuilder().setVersion(1).addMissed(ChunkMap.message(successor, List.of(new Extent(7, 1)))).build());
        assertThat(rule().approved(chunk, _ -> true, true)).isEmpty();
    }

    @Test
    void a_volume_that_cannot_verify_waits_for_no_pass() {
        var chunk = place(1, "remove", "in, in");
        assertThat(rule().approved(chunk, _ -> true, false)).isEqualTo(chunk.leaving());
    }
}
