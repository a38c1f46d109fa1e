package dev.cairn.replication.map;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.ChunkMapDelta;
import java.util.List;
import java.util.SplittableRandom;
import org.junit.jupiter.api.Test;

class MapPagesTest {
    private final SplittableRandom random = new SplittableRandom(1);
    private final ChunkMap map = new ChunkMap();

    private ChunkMapDelta change() {
        var space = random.nextBoolean() ? Role.DATA : Role.METADATA;
        var blocks = new Extent(random.nextInt(100), 1 + random.nextInt(12));
        var delta = ChunkMapDelta.newBuilder().setVersion(map.version() + 1);
        var ofCopies = map.chunks(space, blocks).stream().map(part -> ChunkMap.message(part.copies().getFirst(), List.of(part.blocks())));
        switch (random.nextInt(3)) {
            case 0 -> delta.addAllMissed(ofCopies.toList());
            case 1 -> delta.addAllCleared(ofCopies.limit(1).toList());
            default -> delta.addChunks(new Chunk(space, blocks, random.ints(random.nextInt(3), 0, 4).distinct()
                    .mapToObj(nr -> new Copy(space, nr, 0)).toList(), List.of()).toMessage());
        }
        map.apply(delta.build());
        return delta.build();
    }

    @Test
    void pages_add_up_to_a_map_that_changes_while_deltas_are_lost_and_answers_repeated() {
        var pages = new MapPages();
        int wholeMaps = 0;
        for (int step = 0; step < 1000; step++) {
            for (int changes = random.nextInt(8); changes > 0; changes--) {
                var delta = change();
                if (random.nextInt(100) > 0) {
                    pages.follow(delta);
                }
            }
            var page = MapPages.page(map, pages.position(), 10);
            assertThat(page.getPart().getChunksCount()).isLessThanOrEqualTo(10);
            for (int answers = 1 + random.nextInt(2); answers > 0; answers--) {
                var whole = pages.receive(page);
                whole.ifPresent(received -> assertThat(received).isEqualTo(map.toMessage()));
                wholeMaps += whole.isPresent() && page.getPosition() > 0 ? 1 : 0;
            }
        }
        assertThat(wholeMaps).isGreaterThan(50);
    }
}
