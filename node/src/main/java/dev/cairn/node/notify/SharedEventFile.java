package dev.cairn.node.notify;

import dev.cairn.fuse.calls.Weakenings.Weakening;
import dev.cairn.linux.ProcFiles;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.proto.ClusterEvent;
import dev.cairn.proto.CommandRecord;
import dev.cairn.proto.SharedEvent;
import dev.cairn.proto.SharedEventList;
import dev.cairn.quorum.access.SharedEvents;
import dev.cairn.quorum.server.decision.Eviction;
import dev.cairn.text.Json;
import dev.cairn.text.Reason;
import dev.cairn.text.Redaction;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Instant;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Keeps the [SharedEvents] in the state directory, and words them.
@NullMarked
public record SharedEventFile(StateDirectory state) {
    private static final Logger LOG = LoggerFactory.getLogger(SharedEventFile.class);
    private static final String FILE = "shared-events.json";

    public List<SharedEvent> read() {
        var file = state.dir().resolve(FILE);
        var events = new SharedEvents();
        try {
            events.addAll(Json.read(Files.exists(file) ? Files.readString(file) : "{}", SharedEventList.newBuilder()).getEventsList());
        } catch (IOException e) {
            LOG.warn("cannot read {} ({}); only the other machines know the earlier commands", file, Reason.of(e));
        }
        return events.all();
    }

    void write(List<SharedEvent> events) throws IOException {
        state.store(FILE, Json.sparse(SharedEventList.newBuilder().addAllEvents(events)) + "\n");
    }

    /// For a command that has changed a stopped volume. The node passes the event on after its next start.
    public void append(CommandRecord command) throws IOException {
        write(Stream.concat(read().stream(), Stream.of(event(command, ProcFiles.hostName(), Instant.now()))).toList());
    }

    static SharedEvent event(CommandRecord command, String node, Instant now) {
        var topic = "%s on %s ran %s".formatted(command.getUser(), node, command.getName());
        var what = Redaction.withDetails((topic + " " + String.join(" ", command.getArgumentsList())).strip(),
                String.join(" ", command.getPathsList()));
        return shared(command.getId(), topic, EventRules.event("command", "", what).setNode(node).setUser(command.getUser()), now);
    }

    static SharedEvent event(Weakening one, String path, String node, Instant now) {
        var user = one.uid() == 0 ? "root" : "uid " + Integer.toUnsignedString(one.uid());
        var what = "%s on %s %s%s".formatted(user, node, one.what(), one.times() == 1 ? "" : ", %d times".formatted(one.times()));
        return shared(ThreadLocalRandom.current().nextLong(), "%s on %s weakened %s".formatted(user, node, one.topic()),
                EventRules.event("protection", "", Redaction.withDetails(what, path)).setNode(node).setUser(user), now);
    }

    /// For a change whose author is unknown.
    static SharedEvent event(long id, String topic, String what, Instant now) {
        return shared(id, topic, EventRules.event("protection", "", what), now);
    }

    /// Clients that fall asleep have a topic of their own, because they do so every night.
    static SharedEvent event(Eviction eviction, String path, Instant now) {
        boolean isWhole = eviction.fileLockSeq() == 0;
        var what = "the mount %016x of %s %s, because it %s".formatted(eviction.rid(), eviction.node(),
                isWhole ? "was evicted" : "lost a file lock", eviction.why());
        var topic = eviction.ino() == 0 ? "eviction" : "eviction for a file";
        return shared(eviction.rid() ^ eviction.fileLockSeq(), isWhole ? topic : "lost file lock",
                EventRules.event("eviction", "warning", Redaction.withDetails(what, path)).setNode(eviction.node()), now);
    }

    private static SharedEvent shared(long id, String topic, ClusterEvent.Builder event, Instant now) {
        return SharedEvent.newBuilder().setId(id).setTopic(topic).setAtMillis(now.toEpochMilli())
                .setEvent(event.setWhat(EventLog.shortened(event.getWhat())).setAtSec(now.getEpochSecond())).build();
    }
}
