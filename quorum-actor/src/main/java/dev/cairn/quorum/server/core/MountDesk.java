package dev.cairn.quorum.server.core;

import dev.cairn.proto.FindMount;
import dev.cairn.proto.LeaseRenewed;
import dev.cairn.proto.LockMode;
import dev.cairn.proto.MountFound;
import dev.cairn.proto.MountRegistered;
import dev.cairn.proto.MountsSeen;
import dev.cairn.proto.ProcessEnded;
import dev.cairn.proto.ReapOrphans;
import dev.cairn.proto.Refused;
import dev.cairn.proto.RegisterMount;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerEvent.MountGone.Cause;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.server.decision.Incarnations;
import dev.cairn.quorum.server.decision.NodeTable;
import dev.cairn.quorum.server.decision.ServerSettings;
import dev.cairn.quorum.server.replication.ChunkDesks;
import dev.cairn.quorum.state.ServerState;
import java.util.List;

/// Registers mounts, and frees all that a mount has held when it is gone. [LeaseDesk] decides when a mount is given up.
record MountDesk(ServerState state, ServerSettings settings, ServerClock clock, FormatDesk formats, LeaseDesk leases,
        HandoverDesk handovers, NodeTable alive, ManifestNews manifest, LockDesk locks, HorizonDesk horizon, FileLockDesk fileLocks,
        OpenFilesDesk openFiles, ArchiveDesk archive, FreeingDesk freeing, ChunkDesks chunks, MountAdmission admission,
        MergeDesk merges) {
    // ---- coming

    void register(DecisionDraft draft, ServerRequest request, RegisterMount register, long nowNanos) {
        long rid = request.getRid(), nr = request.getRequestNr();
        if (rid == 0 || nr == 0 || register.getNodeId().isEmpty()) {
            draft.invalid(request, "a mount registers with a rid, a request number and the name of its node");
            return;
        }
        // The mount has lived through the end of its lease, or has missed the answer to its registration for that long.
        if (register.getAgain() || leases.wasFenced(rid)) {
            draft.refuse(request, Refused.Kind.UNKNOWN_MOUNT, "mount %016x was given up".formatted(rid));
            return;
        }
        var refused = state.mounts().get(register.getRefusedRid());
        if (refused != null && refused.nodeId.equals(register.getNodeId()) && refused.nodeIncarnation == register.getNodeIncarnation())
            gone(draft, refused.rid, Cause.LEASE_ENDED);
        for (var mount : List.copyOf(state.mounts().values())) {
            boolean sameId = mount.nodeId.equals(register.getNodeId());
            boolean copy = sameId && Incarnations.areCopies(register.getNodeIncarnation(), mount.nodeIncarnation);
            if (sameId && Incarnations.replaces(register.getNodeIncarnation(), mount.nodeIncarnation))
                leases.giveUp(draft, mount.rid, Cause.NODE_RESTARTED);
            else if ((copy || state.geometry().getExclusive()) && leases.isSilent(mount.rid, nowNanos))
                leases.giveUp(draft, mount.rid, Cause.LEASE_ENDED);
            else if (copy && leases.lives(mount.rid)) {
                // The request is repeated until that mount has spoken or is silent: a state directory may also have been moved.
                if (leases.runsBeside(mount.rid, register.getNodeIncarnation()))
                    draft.refuse(request, Refused.Kind.IN_USE, ("another running node has the id %s, so one state directory is a copy. "
                            + (state.chunks().devices().stream().anyMatch(device -> device.getNodeId().equals(mount.nodeId))
                                    ? "Keep this node off, or let it join with an empty state directory and blank disks"
                                    : "Delete the file node_id in this node's state directory")).formatted(mount.nodeId));
                return;
            }
        }
        if (state.geometry().getExclusive() && (state.mounts().keySet().stream().anyMatch(leases::lives)
                || (register.getServed() && state.pausedBeside(register.getNodeId()).isPresent()))) {
            draft.refuse(request, Refused.Kind.IN_USE, "the volume was made for one mount at a time and is mounted elsewhere. "
                    + "Unmount it there first; only a volume that mkfs has made without --exclusive can be shared");
            return;
        }
        var verdict = admission.judge(rid, register, nowNanos);
        if (verdict == MountAdmission.Verdict.REFUSED) draft.refuse(request, Refused.Kind.IN_USE, admission.whyRefused());
        if (verdict == MountAdmission.Verdict.REFUSED || verdict == MountAdmission.Verdict.WAITS) return;
        draft.emit(ServerEvent.newBuilder().setMountJoined(ServerEvent.MountJoined.newBuilder().setRid(rid)
                .setWithoutShare(verdict == MountAdmission.Verdict.WITHOUT_SHARE)
                .setNodeId(register.getNodeId()).setNodeIncarnation(register.getNodeIncarnation()).setServed(register.getServed())));
        leases.heard(rid, nowNanos);
        chunks.maps.joined(rid);
        var registered = MountRegistered.newBuilder().setLeaseMillis(settings.lease().toMillis())
                .setInodeCount(state.totals().inodes()).setLimitsNr(state.limits().setBy()).setClock(clock.now(nowNanos));
        if (state.isReader(rid)) registered.getSpaceBuilder().setReport(state.report());
        else registered.setFirstSeq(draft.seq()).setSecondSeq(draft.seq()).setSpace(freeing.grant(draft, rid, true, true, 0, nowNanos))
                .setInodes(draft.inodes());
        joined(rid, registered.build());
        draft.keep(rid, nr, ServerReply.newBuilder().setRegistered(registered));
        draft.reply(rid, nr, ServerReply.newBuilder().setRegistered(registered.setManifest(state.manifest())));
        manifest.knows(rid);
    }

    private void joined(long rid, MountRegistered registered) {
        if (state.isReader(rid)) return;
        horizon.given(rid, List.of(registered.getFirstSeq(), registered.getSecondSeq()));
        locks.table().fresh(rid, registered.getInodes());
    }

    /// The first answer, with a fresh manifest: that is as good for a mount that is only beginning.
    MountRegistered.Builder repeat(DecisionDraft draft, long rid, MountRegistered kept) {
        manifest.knows(rid);
        joined(rid, kept);
        locks.carryOut(draft, locks.table().known(rid));
        return kept.toBuilder().setManifest(state.manifest());
    }

    /// To a new server, with the locks it holds. It keeps its seqs, its share and its inode numbers.
    void registerAgain(DecisionDraft draft, ServerRequest request, RegisterMount register) {
        long rid = request.getRid();
        var mount = state.mounts().get(rid);
        if (!mount.nodeId.equals(register.getNodeId()) || mount.nodeIncarnation != register.getNodeIncarnation()) {
            draft.invalid(request, "mount %016x belongs to another node".formatted(rid));
            return;
        }
        if (register.getTerm() != state.term()) return;     // it will hear of this one
        if (locks.table().isUnknown(rid)) {
            // What a commit has given back may be another mount's already, though this one has not heard that it is journalled.
            var held = register.getHeldList().stream()
                    .map(lock -> mount.kept(lock.getReleasedBy()) == null ? lock : lock.toBuilder().setMode(lock.getKeep()).build())
                    .filter(lock -> lock.getMode() != LockMode.LOCK_NONE).toList();
            locks.table().told(rid, held, register.getFreshList());
            fileLocks.known(register.getFileLocksList());
            if (register.getMore()) {
                draft.reply(request, ServerReply.newBuilder().setRegistered(MountRegistered.getDefaultInstance()));
                return;
            }
            horizon.given(rid, register.getSeqsList());
            locks.carryOut(draft, locks.table().known(rid));
        }
        manifest.knows(rid);
        draft.reply(request, ServerReply.newBuilder().setRegistered(MountRegistered.newBuilder()
                .setLeaseMillis(settings.lease().toMillis()).setManifest(state.manifest())
                .setInodeCount(state.totals().inodes()).setLimitsNr(state.limits().setBy())));
    }

    // ---- staying

    void renewLease(DecisionDraft draft, ServerRequest request, long nowNanos) {
        draft.reply(request, renewal(nowNanos));
    }

    ServerReply.Builder renewal(long nowNanos) {
        return ServerReply.newBuilder().setLeaseRenewed(LeaseRenewed.newBuilder().setLimitsNr(state.limits().setBy())
                .setLeaseMillis(settings.lease().toMillis()).setLocks(settings.locks() / Math.max(1, state.mounts().size()))
                .setClock(clock.now(nowNanos)).setSlowDownPercent(merges.slowDownPercent()));
    }

    MountFound.Builder find(DecisionDraft draft, FindMount find, long nowNanos) {
        alive.serves(draft, find);
        boolean known = leases.lives(find.getRid());
        var former = find.getUnsettled();
        boolean unsettled = known && find.hasUnsettled() && !alive.isOff(former.getNodeId(), former.getNodeIncarnation());
        return MountFound.newBuilder().setKnown(known)
                .setAskAgain(unsettled && !handovers.isFenced(draft, find.getRid(), former, nowNanos));
    }

    MountsSeen seen(long nowNanos) {
        var held = locks.table().held();
        var waited = locks.table().waited();
        var seen = MountsSeen.newBuilder().setAwaitedRestart(fileLocks.waitsForParking() ? state.parking().getNodeId() : "");
        for (var mount : state.mounts().values()) {
            var waits = archive.waits(rid -> rid == mount.rid, nowNanos);
            seen.addMountsBuilder().setRid(mount.rid).setNode(mount.nodeId).setServed(mount.served)
                    .setLocks(held.getOrDefault(mount.rid, 0)).setWaits(waited.getOrDefault(mount.rid, 0))
                    .setSilentMillis(leases.silentNanos(mount.rid, nowNanos) / 1_000_000).setGivenUp(!leases.lives(mount.rid))
                    .setInTheWay(handovers.trouble(mount.rid).orElse(leases.inTheWay(mount.rid)))
                    .setContentsWaits(waits.count()).setContentsWaitsMillis(waits.longest().toMillis());
        }
        seen.getMountsBuilderList().forEach(formats::describe);
        return seen.setFormat(state.format()).addAllAgents(archive.agents()).addAllExpulsions(alive.expulsions()).addAllSlots(alive.slots())
                .setSnapshots(state.snapshots().summary(state.report())).build();
    }

    // ---- going

    /// The processes of these nodes have ended; their own kernels say so. Their FUSE mounts have ended with them, so nobody can read
    /// there what is out of date, and their locks are free as soon as their I/O is refused.
    void processEnded(DecisionDraft draft, List<ProcessEnded.Node> nodes) {
        chunks.devices.processEnded(draft, nodes);
        for (var mount : List.copyOf(state.mounts().values())) for (var node : nodes)
            if (mount.nodeIncarnation == node.getIncarnation() && mount.nodeId.equals(node.getId()))
                leases.giveUp(draft, mount.rid, Cause.PROCESS_ENDED);
    }

    /// Their kernels answer from their caches until their leases end, so they are fenced only then.
    void giveUpNodes(DecisionDraft draft, ServerRequest request, long nowNanos) {
        var nodes = request.getGiveUpNodes().getNodeIdsList();
        state.mounts().values().stream().filter(mount -> nodes.contains(mount.nodeId)).forEach(mount -> leases.shutOut(mount.rid));
        draft.reply(request, ServerReply.newBuilder().setMountsSeen(seen(nowNanos)));
    }

    /// Ends the mounts that only the gates of owned devices were in the way of.
    void endFenced(DecisionDraft draft) {
        for (long rid : chunks.devices.fencing()) gone(draft, rid, leases.givenUpFor(rid));
    }

    /// Nothing but an owned device can take a call of the mount any more. It is gone when their gates refuse it, too.
    void gone(DecisionDraft draft, long rid, Cause cause) {
        leases.end(rid, cause);
        if (!chunks.devices.refuses(draft, rid)) return;
        chunks.devices.drop(rid);
        if (cause != Cause.FAREWELL && !state.isReader(rid)) draft.changesMayBeLost();
        draft.emit(ServerEvent.newBuilder().setMountGone(ServerEvent.MountGone.newBuilder().setRid(rid).setCause(cause)));
        leases.drop(rid);
        horizon.drop(rid);
        openFiles.drop(draft, rid);
        fileLocks.drop(draft, rid);
        archive.drop(rid);
        freeing.drop(rid);
        locks.carryOut(draft, locks.table().drop(rid));
        // What it had open without a name is nobody's now.
        leases.heardLast().ifPresent(reaper -> {
            manifest.tell(draft, reaper);
            draft.send(reaper, ServerMessage.newBuilder().setReapOrphans(ReapOrphans.getDefaultInstance()));
        });
    }
}
