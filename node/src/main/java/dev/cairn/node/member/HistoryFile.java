package dev.cairn.node.member;

import dev.cairn.block.DeviceLabel;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.status.Condition;
import dev.cairn.proto.JournalPoint;
import dev.cairn.proto.KnownHistory;
import dev.cairn.quorum.history.HistoryRule;
import dev.cairn.quorum.history.HistoryText;
import dev.cairn.quorum.journal.JournalException;
import dev.cairn.quorum.server.persistence.RecordedState;
import dev.cairn.text.Json;
import java.io.IOException;
import java.nio.file.Files;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// The [KnownHistory] of a state directory. It lets a node apply the [HistoryRule] before any server answers.
@NullMarked
public record HistoryFile(StateDirectory state) {
    private static final Logger LOG = LoggerFactory.getLogger(HistoryFile.class);
    private static final String NAME = "history.json";
    private static final String JOIN = "'cairn up --state STATE --join TOKEN --listen ADDR DIR'";

    /// Empty fields for a state directory of version 0.4.
    KnownHistory read() throws IOException {
        var file = state.dir().resolve(NAME);
        try {
            return Files.exists(file) ? Json.read(Files.readString(file), KnownHistory.newBuilder()).build()
                    : KnownHistory.getDefaultInstance();
        } catch (IOException e) {
            throw new IOException("%s cannot be read (%s); delete it, and the node takes its history from the journal"
                    .formatted(file, e.getMessage()), e);
        }
    }

    void change(UnaryOperator<KnownHistory.Builder> how) throws IOException {
        state.store(NAME, Json.pretty(how.apply(read().toBuilder())) + "\n");
    }

    /// The node belongs to this history from now on, whatever was known before.
    void enter(HistoryRule rule, Set<String> givenUp) throws IOException {
        var known = KnownHistory.newBuilder().addAllGivenUp(givenUp);
        // An inviter of version 0.4 does not tell its history.
        state.store(NAME, Json.pretty(rule.journal().hasEnd() ? known.setJournal(rule.journal()) : known) + "\n");
        Files.deleteIfExists(state.pendingRecovery());
    }

    /// The rule for a node that does not run yet. Empty if only a server can tell the node's history.
    Optional<HistoryRule> rule(DeviceLabel label) throws IOException {
        boolean hasSlot = MemberFile.slot(new MemberFile(state).read(), label.slots()).isPresent();
        var known = Optional.of(read()).filter(KnownHistory::hasJournal).map(file -> new HistoryRule(file.getJournal()).lagging());
        if (hasSlot && label.slots().all().size() == 1) {
            if (!Files.exists(state.journal())) {
                throw new IOException("%s of the only slot is missing; 'cairn recover --state STATE' takes it from the disks"
                        .formatted(state.journal()));
            }
            return ofSlot(label.fsid()).or(() -> known);
        }
        return known.isPresent() || !hasSlot ? known : ofSlot(label.fsid()).map(HistoryRule::lagging);
    }

    /// The file's figures are old, and an operator should see those of the slot.
    HistoryRule refreshed(HistoryRule known) {
        return ofSlot(known.journal().getFsid()).filter(slot -> known.isOwn(slot.journal().getEnd())
                && slot.journal().getEnd().getEventNr() > known.journal().getEnd().getEventNr()).map(HistoryRule::lagging).orElse(known);
    }

    private Optional<HistoryRule> ofSlot(long fsid) {
        try {
            return Optional.ofNullable(Files.exists(state.journal()) ? RecordedState.read(state.journal(), fsid) : null)
                    .map(HistoryRule::of);
        } catch (IOException | JournalException e) {
            // The slot reports its damaged files itself.
            LOG.info("the journal in {} does not tell the node's history: {}", state.journal(), e.getMessage());
            return Optional.empty();
        }
    }

    /// Why the node must not start, and what to do.
    public Optional<Condition> obstacle() throws IOException {
        return obstacle(read());
    }

    static Optional<Condition> obstacle(KnownHistory known) {
        if (known.getSlotGivenUp()) {
            return Optional.of(new Condition(Condition.Name.HISTORY_CONFLICT, "this machine has given up its slot for a repair",
                    "finish the repair, start its machine, print a token there with 'cairn invite DIR', and join with " + JOIN));
        }
        var text = new HistoryText(new HistoryRule(known.getJournal()));
        var later = known.getSupersededBy().getDisksList();
        return later.isEmpty() ? Optional.empty() : Optional.of(new Condition(Condition.Name.HISTORY_CONFLICT,
                "this machine has %s, which is superseded by %s".formatted(text.own(later), text.others(later)),
                ("join that history with %s, which asks before it drops anything; 'cairn up --rescue --state STATE DIR' shows this "
                        + "machine's files. To keep this history instead, add %s to 'cairn up --state STATE DIR'")
                        .formatted(JOIN, text.giveUp(later))));
    }

    /// The file as it is when the operator has given up these histories.
    KnownHistory without(Set<String> givenUp) throws IOException {
        var known = read().toBuilder();
        givenUp.stream().filter(name -> !known.getGivenUpList().contains(name)).forEach(known::addGivenUp);
        var rule = new HistoryRule(known.getJournal());
        return (known.getSupersededBy().getDisksList().stream().map(rule::name).allMatch(givenUp::contains) ? known.clearSupersededBy()
                : known).build();
    }

    public void requireStartable(Set<String> givenUp) throws IOException {
        var obstacle = obstacle(without(givenUp));
        if (obstacle.isPresent()) {
            throw new IOException(obstacle.get().what() + "; " + obstacle.get().action());
        }
    }

    /// Why the node does not start with these disks.
    IOException refusal(HistoryRule rule, List<JournalPoint> refused) {
        var text = new HistoryText(refreshed(rule));
        if (!refused.stream().allMatch(rule::isOwn)) {
            return new IOException(text.refusal(state.dir().toString(), refused));
        }
        return new IOException(text.conflict(state.dir().toString(), refused) + (text.areAhead(refused)
                ? ". The state directory is older than the disks, and no disk has been changed; "
                : ". The state directory has run with other copies of these disks, and no disk has been changed; use the state "
                        + "directory and the disks that were last used together. Otherwise ")
                + "'cairn recover --state STATE' goes on from the disks");
    }
}
