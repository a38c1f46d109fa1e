package dev.cairn.node.heartbeat;

import dev.cairn.block.Formats;
import dev.cairn.link.ReaderFilter;
import dev.cairn.node.cluster.ClusterConditions;
import dev.cairn.node.cluster.SlotConditions;
import dev.cairn.node.config.Advice;
import dev.cairn.node.status.Condition;
import dev.cairn.node.status.Condition.Name;
import dev.cairn.node.status.GuardConditions;
import dev.cairn.node.status.GuardLines;
import dev.cairn.node.status.ReturningText;
import dev.cairn.node.status.Subject;
import dev.cairn.node.volume.LocalMount;
import dev.cairn.node.volume.LocalVolume;
import dev.cairn.proto.AgentReport;
import dev.cairn.proto.MountsSeen;
import dev.cairn.proto.NodeReport;
import dev.cairn.proto.NodeSummary;
import dev.cairn.proto.RestoreHold;
import dev.cairn.proto.ScrubReport;
import dev.cairn.proto.SlotReport;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.Space;
import dev.cairn.proto.SpaceReport;
import dev.cairn.quorum.QuorumStatus;
import dev.cairn.quorum.server.ServerStatus;
import dev.cairn.text.Bytes;
import dev.cairn.text.Redaction;
import dev.cairn.transaction.RestoreHolds;
import dev.cairn.transaction.SnapshotNodes;
import dev.cairn.transaction.mount.MountStatus;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.MeterRegistry;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// Looks at the slots, the server, the mount and the devices of an open volume for `status`. It changes nothing.
public record VolumeHealth(LocalVolume volume, MeterRegistry meters) {
    private static final int DAMAGED_FILES_MAX = 10;
    private static final int NUMBERS_LOW_PERCENT = 75;
    /// The server's set, the journal's last snapshot of it, and the events since.
    private static final int HEAP_BYTES_PER_EXTENT = 10;
    /// Longer than any wait on a sound volume.
    private static final Duration LONG_WAIT = Duration.ofSeconds(10);

    /// Adds what this node knows without asking anybody.
    public void addFacts(NodeReport.Builder report) {
        report.setFsid(volume.devices().label().fsidText()).setServer(volume.server().where());
        report.setLacksFenceCommand(volume.server().slots().isPresent() && volume.devices().lacksFenceCommand());
        // The mount may have heard of a term before this node has.
        long term = Math.max(volume.server().status().term(), volume.mounted().map(mount -> mount.status().term()).orElse(0L));
        if (term > 0) report.setTerm(term);
        volume.mounted().ifPresent(mount -> report.addMountsBuilder().setDir(mount.dir().toString())
                .setRid("%016x".formatted(ridAtServer(mount.status().rid()))).setServing(mount.status().serving())
                .setTransport(mount.transport().label()));
        space().ifPresent(report::setSpace);
    }

    private long ridAtServer(long rid) {
        return volume.devices().isReader() ? ReaderFilter.rid(volume.keyring().clientKeyId(), rid) : rid;
    }

    /// The mount's figures come first, because `df` shows them. The server counts the mount's blocks as held, the mount as free.
    private Optional<SpaceReport> space() {
        var server = Optional.of(volume.server().status()).filter(status -> status.phase() == ServerStatus.Phase.SERVING);
        return volume.mounted().map(LocalMount::status).filter(MountStatus::serving).map(MountStatus::space)
                .filter(SpaceReport::hasMetadata).or(() -> server.map(ServerStatus::space).filter(SpaceReport::hasMetadata));
    }

    /// The slots as this node sees them or, if it has none, as the slot does that it talks to. Empty when they are unknown.
    List<SlotReport> slots() {
        return volume.server().slots().map(QuorumStatus::reports).or(() -> linkedSlot().map(NodeSummary::getSlotsList)).orElse(List.of());
    }

    private Optional<NodeSummary> linkedSlot() {
        return volume.summaries.ofLinkedSlot();
    }

    /// Adds what the server says of the mounts and agents of the whole volume.
    void describe(NodeReport.Builder report, MountsSeen seen, Advice advice) {
        report.addAllAgents(seen.getAgentsList()).addAllVolumeMounts(seen.getMountsList()).setFormat(Formats.ofField(seen.getFormat()));
        // A reader can claim any wait, so only its own node warns of one.
        long ownRid = volume.mounted().map(mount -> ridAtServer(mount.status().rid())).orElse(0L);
        long longestWait = seen.getMountsList().stream()
                .filter(mount -> mount.getRid() == ownRid || !ReaderFilter.isReader(mount.getNode()))
                .mapToLong(MountsSeen.Mount::getContentsWaitsMillis).max().orElse(0);
        for (var condition : ofArchive(seen.getAgentsList(), Duration.ofMillis(longestWait))) addOnce(report, condition, advice);
        seen.getExpulsionsList().forEach(what -> new Condition(Name.SLOTS_CUT, what,
                "repair the network or the firewall between the two; the expelled node then continues by itself").addTo(report));
        if (!seen.getAwaitedRestart().isEmpty()) {
            new Condition(Name.GRACE_PERIOD, "requests for file locks wait for node %s, which restarts".formatted(seen.getAwaitedRestart()))
                    .addTo(report);
        }
        for (var mount : seen.getMountsList()) {
            if (!mount.getInTheWay().isEmpty()) addOnce(report, new Condition(Name.SERVER_TROUBLE, mount.getInTheWay()), advice);
        }
    }

    /// The server's own node has the condition already.
    private static void addOnce(NodeReport.Builder report, Condition condition, Advice advice) {
        var what = advice.complete(condition.what());
        if (report.getConditionsList().stream().noneMatch(known -> advice.complete(known.getWhat()).equals(what))) {
            condition.addTo(report);
        }
    }

    /// @param whyNoMount see [ClusterWatch#whyNoMount]
    public List<Condition> conditions(Optional<String> whyNoMount) {
        var found = new ArrayList<Condition>();
        addOfSlots(found);
        volume.server().slowJournalDisks().forEach(what -> found.add(new Condition(Name.JOURNAL_SLOW, what)));
        addOfServer(volume.server().status(), found);
        waitForServer(whyNoMount).ifPresent(found::add);
        volume.mounted().ifPresent(mount -> addOfMount(mount, found));
        if (meters.find("cairn.metadata.lost.items").gauges().stream().anyMatch(lost -> lost.value() > 0)) {
            boolean merges = volume.devices().label().format() >= Formats.V4;
            found.add(new Condition(Name.METADATA_DAMAGED, "a metadata block is damaged, and its files get EIO; the log names the block"
                    + (merges ? "" : ". Merging cannot pass it before 'cairn upgrade --state STATE'")));
            // Scripts and alert rules for version 0.2 know the damage only by this name.
            double damaged = meters.find("cairn.metadata.damaged").counters().stream().mapToDouble(Counter::count).sum();
            if (damaged > 0) {
                found.add(new Condition(Name.DEVICE_ERROR, "%.0f metadata blocks could not be trusted since the node started"
                        .formatted(damaged)));
            }
        }
        // A node that the slots refuse has no link to the devices, and no disk is to blame for that.
        if (volume.refusedSecret().isEmpty()) {
            found.addAll(volume.devices().conditions());
        }
        return found;
    }

    private void addOfSlots(List<Condition> found) {
        var slots = volume.server().slots();
        volume.server().waitsFor().map(why -> volume.refusedSecret().map(remedy -> new Condition(Name.SECRET_REFUSED, why, remedy))
                        .orElseGet(() -> new Condition(Name.SLOTS_MISSING, why)))
                .or(() -> slots.flatMap(quorum -> SlotConditions.down(quorum, volume.devices().remedies(quorum.silent()))))
                .ifPresent(found::add);
        slots.map(SlotConditions::ofRunning).ifPresent(found::addAll);
        if (slots.isEmpty() && volume.server().waitsFor().isEmpty()) {
            linkedSlot().map(ClusterConditions::aboutSlots).ifPresent(found::addAll);
        }
        volume.lostSlot().ifPresent(lost -> found.add(new Condition(Name.SLOT_REMOVED,
                "slot %d has been removed from the volume, or replaced".formatted(lost.nr()))));
    }

    private void addOfServer(ServerStatus server, List<Condition> found) {
        server.problem().ifPresent(problem -> found.add(new Condition(Name.SERVER_TROUBLE, problem)
                .about(server.phase() == ServerStatus.Phase.SERVING ? Subject.WHOLE : Subject.Kind.SLOT.named(server.slot()))));
        if (!server.restarts().isEmpty()) found.add(new Condition(Name.SERVER_RESTARTING, server.restarts()));
        // Any slot may get the server.
        if (server.phase() == ServerStatus.Phase.SERVING || volume.server().slots().isPresent()) {
            space().flatMap(space -> ofHeap(space, Runtime.getRuntime().maxMemory())).ifPresent(found::add);
        }
        if (server.metadataLow()) {
            found.add(new Condition(Name.METADATA_LOW, "the metadata device has only its reserve left"
                    + heldBySnapshots(server.space().getMetadata())));
        }
        if (!server.scheduleTrouble().isEmpty()) found.add(new Condition(Name.SNAPSHOT_MISSED, server.scheduleTrouble()));
        server.heldByRestores().forEach(snapshot -> ofRestores(snapshot).ifPresent(found::add));
        found.addAll(GuardConditions.of(server.guard()));
        found.addAll(ofNumbers(server.space()));
        if (server.dataLow()) {
            // The share of this node's own mount will not return, and the line `data` of `status` does not count it as held.
            var returning = ReturningText.clauses(space().orElse(server.space()));
            found.add(new Condition(Name.DATA_LOW, "the data device is full" + heldBySnapshots(server.space().getData())
                    + (server.guard().getReturningCount() == 0 ? ""
                            : "; guarded snapshots cannot be deleted, and expiring ones return " + GuardLines.returning(server.guard()))
                    + returning.stream().map("; "::concat).collect(Collectors.joining())
                    + (server.dataComes() ? waitForTier(server.space()) : "")));
        }
        if (!server.exceeded().isEmpty()) {
            found.add(new Condition(Name.LIMIT_EXCEEDED, server.exceeded().getFirst().what()
                    + (server.exceeded().size() == 1 ? "" : ", and %d more".formatted(server.exceeded().size() - 1)))
                    .about(server.exceeded().stream().map(excess -> Subject.Kind.QUOTA.named(excess.total().text())).toList()));
        }
        found.addAll(ofArchive(server.archive().agents(), server.archive().longestWaitWithSecret()));
    }

    private static Optional<Condition> ofRestores(SnapshotInfo snapshot) {
        var interrupted = RestoreHolds.of(snapshot).stream().filter(RestoreHold::getInterrupted).toList();
        if (interrupted.isEmpty()) return Optional.empty();
        var what = "an interrupted restore holds snapshot " + snapshot.getName()
                + (interrupted.stream().anyMatch(RestoreHold::getRemovesFirst) ? ", and files may be missing until it is repeated" : "");
        var details = RestoreHolds.name(interrupted.getFirst())
                + (interrupted.size() == 1 ? "" : ", and %d more".formatted(interrupted.size() - 1));
        return Optional.of(new Condition(Name.RESTORE_INTERRUPTED, Redaction.withDetails(what, details),
                Name.RESTORE_INTERRUPTED.action.replace("NAME", snapshot.getName()))
                .about(Subject.Kind.SNAPSHOT.named(snapshot.getName())));
    }

    static String waitForTier(SpaceReport space) {
        return space.getSnapshotCount() == 0 ? "; a tier agent is freeing blocks, and writers wait for them"
                : "; writers wait for a tier agent, but that can free only blocks that no snapshot has";
    }

    static Optional<Condition> ofHeap(SpaceReport space, long heapBytes) {
        long extents = space.getFreeExtents() + space.getSnapshotExtents();
        long neededBytes = extents * HEAP_BYTES_PER_EXTENT;
        return neededBytes <= heapBytes / 2 ? Optional.empty() : Optional.of(new Condition(Name.HEAP_LOW,
                "%d extents of free space and snapshots may take %s of this node's heap of %s; CAIRN_HEAP=%dg leaves room"
                        .formatted(extents, Bytes.human(neededBytes), Bytes.human(heapBytes), Math.ceilDiv(3 * neededBytes, 1L << 30))));
    }

    /// The last quarter lasts over a year, unless the volume gets more than 136 directories or 17 snapshots a second.
    static List<Condition> ofNumbers(SpaceReport space) {
        return Stream.of(Map.entry("inode", 100 * space.getInodeNumbers() / SnapshotNodes.INO_MAX),
                        Map.entry("snapshot", 100L * space.getSnapshotNumbers() / SnapshotNodes.NR_MAX))
                .filter(used -> used.getValue() >= NUMBERS_LOW_PERCENT).map(used -> new Condition(Name.NUMBERS_LOW,
                        "the volume has used %d%% of the %s numbers that snapshots allow".formatted(used.getValue(), used.getKey()))
                        .about(Subject.Kind.SPACE.named(used.getKey() + "-numbers")))
                .toList();
    }

    private static String heldBySnapshots(Space space) {
        return space.getSnapshots() == 0 ? ""
                : "; only snapshots hold %s of it, and 'cairn snapshot list DIR' shows what deleting each frees"
                .formatted(Bytes.human(space.getSnapshots() * space.getBlockBytes()));
    }

    /// No slot is to blame if the others refuse this node.
    private Optional<Condition> waitForServer(Optional<String> whyNoMount) {
        var mounted = volume.mounted();
        if (mounted.map(LocalMount::status).filter(status -> status.serving() || status.failure() != null).isPresent()) {
            return Optional.empty();
        }
        var what = mounted.map(mount -> mount.dir().toString()).orElse("the mount") + " waits for the server";
        var action = volume.refusedSecret().orElse(Name.SERVER_UNREACHABLE.action);
        return whyNoMount.map(why -> new Condition(Name.SERVER_UNREACHABLE, what + ", because " + why,
                        "wait; the node mounts by itself as soon as the server allows it. Give each machine a key of its own"))
                .or(() -> mounted.map(_ -> new Condition(Name.SERVER_UNREACHABLE, what, action)));
    }

    private static void addOfMount(LocalMount mount, List<Condition> found) {
        var status = mount.status();
        if (status.failure() != null) found.add(new Condition(Name.MOUNT_FAILED, mount.dir() + ": " + status.failure()));
        mount.detached().ifPresent(what -> found.add(new Condition(Name.MOUNT_ENDED, what,
                "wait until that ends, or end it with 'cairn down --lazy --state STATE'; then run 'cairn up --state STATE DIR'")));
        mount.losses().recent().ifPresent(what -> found.add(new Condition(Name.CHANGES_LOST, mount.dir() + ": " + what)));
        if (status.commitFailure() != null) found.add(new Condition(Name.COMMIT_FAILED, mount.dir() + ": " + status.commitFailure()));
        status.waits().stream().filter(wait -> wait.lasts().compareTo(LONG_WAIT) > 0).max(Comparator.comparing(MountStatus.Wait::lasts))
                .ifPresent(wait -> found.add(new Condition(Name.WAITING, mount.dir() + ": " + wait.text())));
        if (status.slowDownPercent() > 0) {
            found.add(new Condition(Name.MERGE_BEHIND, status.slowDownPercent() + " % of allocating operations are delayed"));
        }
        var gateways = mount.session.unprotectedGateways();
        if (!gateways.isEmpty()) {
            found.add(new Condition(Name.GATEWAY_UNSAFE,
                    "%s lacks the option gateway, so a crash can undo what the clients of %s have saved"
                            .formatted(mount.dir(), String.join(" and ", gateways))));
        }
        mount.failedWriteBack().ifPresent(latest ->
                found.add(new Condition(Name.WRITE_BACK_FAILED, Redaction.withDetails(latest.text(), latest.path()))));
        var scrub = mount.scrubber.status();
        mount.scrubber.trouble().ifPresent(what -> found.add(new Condition(Name.DATA_DAMAGED, what).about(damagedFiles(scrub))));
        if (scrub.getDamageInherited() > 0) {
            found.add(new Condition(Name.DAMAGE_UNLISTED,
                    "damaged places that only a lost state directory or an earlier scrub knew: " + scrub.getDamageInherited()));
        }
        var unchecked = mount.scrubber.uncheckedBlocks();
        if (unchecked.getStalled()) {
            found.add(new Condition(Name.UNCHECKED_BLOCKS,
                    "the check of restored or moved blocks has stalled; files that wait for it: " + unchecked.getFiles()));
        }
    }

    /// A scrub that finds hundreds of files must not send a message for each.
    private static List<Subject> damagedFiles(ScrubReport scrub) {
        var files = scrub.getDamageList().stream().filter(one -> one.getRepairedFrom().isEmpty())
                .map(one -> one.getIno() == 0 ? Subject.WHOLE : Subject.Kind.INODE.named(one.getIno())).distinct().toList();
        return files.size() <= DAMAGED_FILES_MAX ? files
                : Stream.concat(files.stream().limit(DAMAGED_FILES_MAX), Stream.of(Subject.UNKNOWN)).toList();
    }

    private static List<Condition> ofArchive(List<AgentReport> agents, Duration longestWait) {
        if (agents.isEmpty() && longestWait.compareTo(LONG_WAIT) > 0) {
            return List.of(new Condition(Name.NO_AGENT, "calls wait for contents from an archive, and no tier agent is running"));
        }
        var damaged = agents.stream().filter(agent -> agent.getDamagedFiles() > 0).map(AgentReport::getTier).distinct()
                .map(tier -> new Condition(Name.COPY_DAMAGED, "files need copies that are missing or damaged in tier " + tier)
                        .about(Subject.Kind.TIER.named(tier)));
        var troubles = agents.stream().filter(agent -> !agent.getTrouble().isEmpty()).map(agent -> new Condition(Name.TIER_TROUBLE,
                Redaction.withDetails("tier %s has a problem on %s".formatted(agent.getTier(), agent.getNode()), agent.getTrouble()))
                .about(Subject.Kind.TIER.named(agent.getTier())));
        return Stream.concat(damaged, troubles).toList();
    }
}
