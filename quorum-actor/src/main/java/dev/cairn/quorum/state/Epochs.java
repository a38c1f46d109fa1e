package dev.cairn.quorum.state;

import dev.cairn.proto.JournalEpoch;
import dev.cairn.proto.ServerEvent;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// The latest epochs of a journal, oldest first. Their random ids tell an earlier state of the journal from a copy that has gone its
/// own way, which no counter can.
@NullMarked
public record Epochs(List<JournalEpoch> list) {
    public static final int KEPT = 512;

    Epochs after(ServerEvent event) {
        boolean byOlderServer = event.hasTermStarted() && !list.isEmpty() && list.getLast().getId() != 0;
        if (event.getEpochId() == 0 && !byOlderServer) {
            return this;
        }
        var next = JournalEpoch.newBuilder().setId(event.getEpochId()).setFirstEventNr(event.getNr()).build();
        return new Epochs(Stream.concat(list.stream().skip(list.size() < KEPT ? 0 : 1), Stream.of(next)).toList());
    }

    /// Empty for an event before the first epoch.
    public Optional<JournalEpoch> at(long eventNr) {
        return list.reversed().stream().filter(epoch -> epoch.getFirstEventNr() <= eventNr).findFirst();
    }

    public boolean hasForgotten(long eventNr) {
        return list.size() >= KEPT && eventNr < list.getFirst().getFirstEventNr();
    }

    /// Whether both know the event, and have it in different epochs.
    public boolean differAt(long eventNr, Epochs other) {
        return at(eventNr).flatMap(own -> other.at(eventNr).filter(theirs -> theirs.getId() != own.getId())).isPresent();
    }
}
