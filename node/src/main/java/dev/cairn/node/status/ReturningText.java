package dev.cairn.node.status;

import dev.cairn.proto.SpaceReport;
import dev.cairn.text.Bytes;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.NullMarked;

/// Says what holds space for data that will return by itself, how much, and until when. `status` and `data-low` share the clauses.
@NullMarked
public final class ReturningText {
    private ReturningText() {}

    public static List<String> clauses(SpaceReport space) {
        var returning = space.getReturning();
        var clauses = new ArrayList<String>();
        if (returning.getDrainingBytes() > 0) {
            clauses.add("compaction holds %s until its snapshots have expired, by %s".formatted(Bytes.human(returning.getDrainingBytes()),
                    Instant.ofEpochSecond(returning.getDrainingUntilSeconds())));
        }
        if (returning.getConversionBytes() > 0) {
            clauses.add("the conversion holds %s until its round is copied and verified"
                    .formatted(Bytes.human(returning.getConversionBytes())));
        }
        if (space.getData().getHeld() > 0) {
            clauses.add("mounts hold %s for their next writes, and keep only a small part when another mount runs short"
                    .formatted(Bytes.human(space.getData().getHeld() * space.getData().getBlockBytes())));
        }
        return clauses;
    }
}
