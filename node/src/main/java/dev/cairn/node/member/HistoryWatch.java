package dev.cairn.node.member;

import com.google.protobuf.ByteString;
import dev.cairn.block.VolumeLabels;
import dev.cairn.link.LinkSettings;
import dev.cairn.link.Secret;
import dev.cairn.node.config.SecretFiles;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.config.VolumeSecret;
import dev.cairn.node.status.Condition;
import dev.cairn.node.stopped.StoppedVolume;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.HistoryClaim;
import dev.cairn.proto.JournalPoint;
import dev.cairn.proto.KnownHistory;
import dev.cairn.proto.PortsProbed.Port;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.QuorumException;
import dev.cairn.quorum.access.CopiesPoller;
import dev.cairn.quorum.access.ServerQuestion;
import dev.cairn.quorum.history.HistoryRule;
import dev.cairn.quorum.history.HistoryText;
import dev.cairn.replication.map.Availability;
import dev.cairn.util.Worker;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Looks for other histories of the volume where this node misses a machine, and ends the node when its own history is superseded.
///
/// Three things prove that: a disk of this node, the answer at the address of a missing machine, and a caller that has a disk which the
/// server misses. Any other caller may be a drill on clones of the disks, and only raises the condition.
///
/// A reader may have learnt the key of the link. So once the volume has had a client key, a claim proves something only if it is signed
/// with this node's secret. An unsigned answer only raises the condition, and an unsigned caller is ignored.
@NullMarked
public final class HistoryWatch implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(HistoryWatch.class);
    private static final Duration LOOK_AGAIN = Duration.ofSeconds(2);
    /// A node has to restart to change its history, and then calls by itself.
    private static final Duration ASK_AGAIN = Duration.ofMinutes(1);
    private static final int RIVALS_MAX = 64;
    private static final int FORMER_SECRETS_MAX = 16;

    /// @param asked this node has made the link, and trusts the answer
    private record Rival(HistoryClaim claim, boolean asked, boolean trusted, long heardNanos) {}

    private final HistoryFile file;
    private final VolumeLabels labels;
    private final HistoryLink link;
    private final OwnDisks disks;
    private final ServerQuestion server;
    private final CopiesPoller poller = new CopiesPoller(true);
    private final Port self;
    private final List<String> givenUp;
    private final Worker worker = new Worker("histories", LOOK_AGAIN, this::look);
    private final Map<Port, Rival> rivals = new ConcurrentHashMap<>();
    private final Map<Port, Long> askedNanos = new HashMap<>();
    private final CompletableFuture<String> superseded = new CompletableFuture<>();
    private volatile Optional<HistoryRule> known;
    /// As of the start, which is after any recovery.
    private final List<Secret> formerSecrets;
    /// What the file says about client keys; empty until this process has stored the history.
    private Optional<Boolean> storedHadKeys = Optional.empty();

    /// Fails if the node must not start with the disks that it has opened.
    public HistoryWatch(StateDirectory state, VolumeLabels labels, OwnDisks disks, ServerQuestion server) throws IOException {
        this.labels = labels;
        this.disks = disks;
        this.server = server;
        file = new HistoryFile(state);
        formerSecrets = new SecretFiles(state.dir()).stored(labels.label().fsid(), FORMER_SECRETS_MAX);
        link = new HistoryLink(labels.label());
        var member = MemberFile.address(new MemberFile(state).read());
        self = PortProbe.port(member.address(), member.linkPort());
        givenUp = file.read().getGivenUpList();
        known = file.rule(labels.label());
        var refused = known.map(disks::judge).orElse(List.of());
        if (!refused.isEmpty()) {
            throw file.refusal(known.orElseThrow(), refused);
        }
        // This reads the server's whole state, for which the heap has room only until the slot runs. An only slot's rule is from there.
        if (labels.label().slots().all().size() > 1) {
            known = known.map(file::refreshed);
        }
    }

    public void start() {
        worker.start();
    }

    /// Completes with what the operator has to know when the node must end.
    public CompletionStage<String> superseded() {
        return superseded;
    }

    /// See [LinkSettings#invited].
    public Optional<LinkSettings> settings(long id) {
        return id != link.id() ? Optional.empty() : Optional.of(link.answering(claim -> {
            hear(claim.getSender(), claim, false);
            return claim();
        }));
    }

    /// The journal as this node has last heard of it.
    Optional<HistoryRule> known() {
        return known;
    }

    private HistoryClaim claim() {
        var claim = HistoryClaim.newBuilder().setSender(self);
        known.map(HistoryRule::journal).ifPresent(journal -> journal.getDevicesList().stream().filter(device -> !device.hasRecoveredAt())
                .forEach(device -> claim.addDisks(
                        journal.getEnd().toBuilder().setDisk(device.getUuid()).setPath(device.getHost() + ":" + device.getPath()))));
        return HistoryLink.signed(claim.build(), Stream.concat(Stream.of(secret()), formerSecrets.stream()).toList());
    }

    private Secret secret() {
        return VolumeSecret.of(labels.label()).key();
    }

    private void hear(Port sender, HistoryClaim claim, boolean asked) {
        boolean trusted = known.filter(rule -> rule.journal().getHadClientKeys()).isEmpty() || HistoryLink.isSigned(claim, secret());
        if (!trusted && !asked) {
            return;
        }
        if (known.filter(rule -> !claim.getDisksList().stream().allMatch(rule::isOwn)).isEmpty()) {
            rivals.remove(sender);
        } else if (rivals.size() < RIVALS_MAX) {
            rivals.merge(sender, new Rival(claim, asked && trusted, trusted, System.nanoTime()),
                    (before, now) -> before.asked && !now.asked && isSuperseding(before.claim) ? before : now);
        }
    }

    private void look() throws IOException {
        var heard = askServer();
        if (heard.filter(CopiesReport::hasJournal).isPresent()) {
            known = heard.map(HistoryRule::of);
        }
        var out = heard.stream().flatMap(report -> report.getDevicesList().stream()).map(CopiesReport.Device::getDevice)
                .filter(Availability::isOut).toList();
        var missing = (heard.isPresent() ? out.stream().map(device -> PortProbe.port(device.getLinkAddress(), device.getLinkPort()))
                : labels.label().slots().all().stream().map(slot -> PortProbe.port(slot.address(), slot.linkPort())))
                .filter(port -> !port.getAddress().isEmpty() && !port.equals(self)).distinct().toList();
        if (heard.isPresent()) {
            // A rival that was missed counts until its disks are back. A stranger counts while it keeps calling.
            rivals.entrySet().removeIf(rival -> !missing.contains(rival.getKey()) && (askedNanos.containsKey(rival.getKey())
                    || System.nanoTime() - rival.getValue().heardNanos > 2 * ASK_AGAIN.toNanos()));
            askedNanos.keySet().retainAll(missing);
        }
        missing.forEach(this::ask);
        var proof = proofs(out.stream().map(VolumeDevice::getUuid).toList()).filter(this::isSuperseding).findFirst();
        if (proof.isPresent()) {
            end(proof.get());
        } else if (heard.filter(CopiesReport::hasJournal)
                .filter(report -> !storedHadKeys.equals(Optional.of(report.getJournal().getHadClientKeys()))).isPresent()) {
            store(known.orElseThrow());
        }
    }

    private Optional<CopiesReport> askServer() {
        try {
            return Optional.of(poller.poll(question -> CompletableFuture.completedFuture(server.manage(question, LOOK_AGAIN)))
                    .toCompletableFuture().join());
        } catch (QuorumException e) {
            LOG.debug("no server tells the volume's history: {}", e.getMessage());
            return Optional.empty();
        }
    }

    private void ask(Port node) {
        long dueNanos = System.nanoTime() - ASK_AGAIN.toNanos();
        if (askedNanos.computeIfAbsent(node, _ -> dueNanos) - dueNanos <= 0 && !worker.isClosed()
                && StoppedVolume.listens(node.getAddress(), node.getPort())) {
            askedNanos.put(node, System.nanoTime());
            link.exchange(node, claim()).ifPresent(answer -> hear(node, answer, true));
        }
    }

    private Stream<HistoryClaim> proofs(List<ByteString> out) {
        return Stream.concat(disks.refused().stream().map(point -> HistoryClaim.newBuilder().addDisks(point).build()),
                rivals.values().stream().filter(rival -> rival.asked
                        || (rival.trusted && rival.claim.getDisksList().stream().map(JournalPoint::getDisk).anyMatch(out::contains)))
                        .map(rival -> rival.claim.toBuilder().clearSignatures().build()));
    }

    private boolean isSuperseding(HistoryClaim claim) {
        return known.filter(rule -> claim.getDisksList().stream()
                .anyMatch(point -> rule.isSupersededBy(point) && !givenUp.contains(rule.name(point)))).isPresent();
    }

    private void store(HistoryRule rule) throws IOException {
        var before = file.read();
        boolean hadKeys = rule.journal().getHadClientKeys();
        if (!before.hasJournal() || !rule.isOwn(before.getJournal().getEnd()) || before.getJournal().getHadClientKeys() != hadKeys) {
            file.change(next -> next.setJournal(rule.journal()));
        }
        storedHadKeys = Optional.of(hadKeys);
    }

    private void end(HistoryClaim proof) throws IOException {
        var found = KnownHistory.newBuilder().setJournal(known.orElseThrow().journal()).setSupersededBy(proof).addAllGivenUp(givenUp);
        try {
            file.change(_ -> found);
            worker.close();
        } finally {
            HistoryFile.obstacle(found.build()).ifPresent(why -> superseded.complete(why.what() + "; " + why.action()));
        }
    }

    public List<Condition> conditions() {
        var conditions = new ArrayList<Condition>();
        known.map(HistoryText::new).ifPresent(text -> {
            var refused = disks.refused();
            if (!refused.isEmpty()) {
                conditions.add(new Condition(Condition.Name.HISTORY_CONFLICT, text.conflict("the volume", refused),
                        "these disks are not written. Stop all nodes, and choose with 'cairn recover --state STATE'; or lose what "
                                + "they have, and let this machine join again with " + text.giveUp(refused)));
            }
            var others = rivals.values().stream().flatMap(rival -> rival.claim.getDisksList().stream()).toList();
            if (!others.isEmpty()) {
                conditions.add(new Condition(Condition.Name.HISTORY_CONFLICT, meeting(text, others)));
            }
        });
        return conditions;
    }

    /// The earlier history still lists the disks that the later one has taken.
    private String meeting(HistoryText text, List<JournalPoint> others) {
        var own = claim().getDisksList().stream().map(JournalPoint::getDisk).toList();
        var theirs = others.stream().map(point -> text.rule().isInLineage(point) && own.contains(point.getDisk())
                ? point.toBuilder().clearDisk().clearPath().build() : point).toList();
        return "this node has %s, but has met %s at %s".formatted(text.own(theirs), text.others(theirs),
                rivals.keySet().stream().map(Port::getAddress).distinct().sorted().collect(Collectors.joining(", ")));
    }

    @Override
    public void close() {
        worker.close();
    }
}
