package dev.cairn.quorum.server.decision;

import dev.cairn.allocator.HolderId;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.GiveBackSpace;
import dev.cairn.proto.InodeGrant;
import dev.cairn.proto.KeptReply;
import dev.cairn.proto.Refused;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.SpaceGrant;
import dev.cairn.proto.VolumeGrew;
import dev.cairn.quorum.state.ServerState;
import java.util.ArrayList;
import java.util.List;

/// The decision that [ServerCore] is making: each event is applied as it is decided, so what is decided after it stands on it.
/// One draft serves a whole term.
public final class DecisionDraft {
    /// A grant is one event and one message: a pool of crumbs gives less in one refill rather than a huge message.
    private static final int GRANT_EXTENTS_MAX = 512;
    /// A tick shares a journal entry of at most 4 MiB with up to 1 MiB of requests.
    private static final int BACKGROUND_BYTES_MAX = 512 << 10;
    /// For each grant: a directory takes one, and a commit of thousands is nothing unusual.
    private static final long INODE_GROUPS = 4096;
    /// Seqs are reserved many at a time, so that a lock can have one without a write to the journal.
    private static final long SEQS_RESERVED_AT_ONCE = 4096;

    public final DataChoice dataChoice;
    public final MapPublisher mapPublisher;
    private final ServerState state;
    private final List<Fencing.Mount> fences = new ArrayList<>();
    private final List<ServerEvent> events = new ArrayList<>();
    private final List<ServerMessage> sends = new ArrayList<>();
    private long eventBytes;
    private long nextSeq;
    private long lossSeq;
    private long nextEpochId;

    public DecisionDraft(ServerState state) {
        this.state = state;
        dataChoice = new DataChoice(state);
        mapPublisher = new MapPublisher(state, this);
    }

    /// Ends this decision and begins the next.
    public Decision take() {
        mapPublisher.endDecision();
        var decision = new Decision(fences, events, sends);
        fences.clear();
        events.clear();
        eventBytes = 0;
        sends.clear();
        return decision;
    }

    /// The next event begins an epoch.
    public void beginEpoch(long id) {
        nextEpochId = id;
    }

    public void emit(ServerEvent.Builder event) {
        var numbered = event.setNr(state.eventNr() + 1).setEpochId(nextEpochId).build();
        nextEpochId = 0;
        state.apply(numbered);
        events.add(numbered);
        eventBytes += numbered.getSerializedSize();
    }

    /// Whether work in the background may add another event, of at most 1 MiB. Otherwise the work waits for the next tick.
    public boolean hasRoom() {
        return eventBytes < BACKGROUND_BYTES_MAX;
    }

    public void fence(Fencing.Mount mount) {
        fences.add(mount);
    }

    public void send(long rid, ServerMessage.Builder message) {
        long mapVersion = mapPublisher.prepare(rid, message);
        sends.add(stamped(message).setMapVersion(mapVersion).setRid(rid).build());
    }

    public ServerMessage.Builder stamped(ServerMessage.Builder message) {
        return message.setTerm(state.term()).setFormat(state.format()).setMapVersion(state.chunks().version())
                .setCompactionRound(dataChoice.withheld.round().getId()).setLossSeq(lossSeq);
    }

    public void reply(long rid, long requestNr, ServerReply.Builder reply) {
        send(rid, ServerMessage.newBuilder().setReply(reply.setRequestNr(requestNr)));
    }

    /// Notes the answer for repeats of the request; what is sent may hold more.
    public void keep(long rid, long requestNr, ServerReply.Builder reply) {
        emit(ServerEvent.newBuilder().setAnswered(ServerEvent.Answered.newBuilder().setRid(rid)
                .setKept(KeptReply.newBuilder().setRequestNr(requestNr).setReply(reply.setRequestNr(requestNr)))));
    }

    public void reply(ServerRequest request, ServerReply.Builder reply) {
        reply(request.getRid(), request.getRequestNr(), reply);
    }

    public void keepAndReply(ServerRequest request, ServerReply.Builder reply) {
        keep(request.getRid(), request.getRequestNr(), reply);
        reply(request, reply);
    }

    public void refuse(ServerRequest request, Refused.Kind kind, String why) {
        reply(request, ServerReply.newBuilder().setRefused(Refused.newBuilder().setKind(kind).setWhy(why)));
    }

    public void invalid(ServerRequest request, String why) {
        refuse(request, Refused.Kind.INVALID, why);
    }

    // ---- seqs and inode numbers

    /// The next seq, from the one counter that transactions, locks and runs share: whatever is given later is greater.
    public long seq() {
        if (nextSeq == state.seqEnd())
            emit(ServerEvent.newBuilder().setSeqsReserved(
                    ServerEvent.SeqsReserved.newBuilder().setEnd(state.seqEnd() + SEQS_RESERVED_AT_ONCE)));
        return nextSeq++;
    }

    /// The one that the next [#seq] gives.
    public long nextSeq() {
        return nextSeq;
    }

    /// A former term may have given out any seq below the state's end, so a new term skips the rest of the reserve.
    public void skipReservedSeqs() {
        nextSeq = state.seqEnd();
    }

    /// A mount may have lost changes, and with them the record of which inode numbers its programs have seen. Call this before another
    /// mount gets its locks.
    public void changesMayBeLost() {
        lossSeq = nextSeq;
    }

    public InodeGrant inodes() {
        long first = state.nextInodeGroup();
        emit(ServerEvent.newBuilder().setInodesGranted(ServerEvent.InodesGranted.newBuilder().setGroups(INODE_GROUPS)));
        return InodeGrant.newBuilder().setFirstGroup(first).setGroups(INODE_GROUPS).setLockSeq(seq()).build();
    }

    // ---- space

    /// Fills the mount's share to its targets, where asked and below them; and says how things stand.
    public SpaceGrant.Builder refill(long rid, boolean metadata, boolean data, long dataWanted) {
        var pools = state.pools();
        var holder = HolderId.mount(rid);
        var grantedMetadata = new ArrayList<Extent>();
        List<Extent> grantedData = List.of();
        if (data && pools.hasShare(holder)) grantedData = dataChoice.choose(rid, dataWanted, GRANT_EXTENTS_MAX);
        if (metadata && pools.hasShare(holder)) {
            long missing = pools.metadataRefill(holder);
            // A swap may be due before the grant, and another one when the grant has emptied the pool.
            for (int pool = 0; pool < 2 && missing > 0; pool++) {
                swapIfDue();
                var chosen = dataChoice.preferWritable(rid, Role.METADATA, pools.chooseMetadata(missing, GRANT_EXTENTS_MAX), GRANT_EXTENTS_MAX);
                if (chosen.isEmpty()) continue;
                grant(rid, chosen, List.of());
                grantedMetadata.addAll(chosen);
                missing -= Extent.blocks(chosen);
            }
        }
        if (!grantedData.isEmpty()) grant(rid, List.of(), grantedData);
        swapIfDue();
        int mounts = state.mountCount();
        boolean metadataLow = pools.metadataLow(mounts), dataLow = pools.dataLow(holder);
        askBack(rid, metadata && pools.metadataShort(holder), data && dataLow);
        var policy = pools.policy();
        var why = new ArrayList<String>();
        if (metadataLow) why.add("%d free metadata blocks are within the reserve of %d for %d mount%s"
                .formatted(pools.metadataFreeBlocks(), policy.reserve(mounts), mounts, mounts == 1 ? "" : "s"));
        if (dataLow) why.add("%d data blocks in the mount's share and %d free are below the low mark of %d"
                .formatted(pools.dataShare(holder).blocks(), pools.dataFree().blocks(), policy.dataLowMark()));
        return SpaceGrant.newBuilder().addAllMetadata(Extent.messages(grantedMetadata)).addAllData(Extent.messages(grantedData))
                .setMetadataLow(metadataLow).setDataLow(dataLow).setWhy(String.join("; ", why))
                .setReport(state.report());
    }

    private void grant(long rid, List<Extent> metadata, List<Extent> data) {
        emit(ServerEvent.newBuilder().setSpaceGranted(ServerEvent.SpaceGranted.newBuilder().setRid(rid)
                .addAllMetadata(Extent.messages(metadata)).addAllData(Extent.messages(data))));
    }

    /// One mount is short: the others are told to give back what they have above their low marks.
    public void askBack(long shortRid, boolean metadata, boolean data) {
        if (!metadata && !data) return;
        var pools = state.pools();
        for (long rid : state.mounts().keySet()) {
            if (rid == shortRid) continue;
            boolean hasMetadata = metadata && pools.metadataShare(HolderId.mount(rid)).blocks() > pools.policy().metadataLowMark();
            boolean hasData = data && pools.dataShare(HolderId.mount(rid)).blocks() > pools.policy().dataLowMark();
            if (hasMetadata || hasData)
                send(rid, ServerMessage.newBuilder().setGiveBackSpace(GiveBackSpace.newBuilder().setMetadata(hasMetadata).setData(hasData)));
        }
    }

    /// Tells every writer to ask how much there is. A reader asks after each renewal of its lease.
    public void pushGrowth() {
        for (long rid : state.writers().keySet())
            send(rid, ServerMessage.newBuilder().setVolumeGrew(VolumeGrew.getDefaultInstance()));
    }

    public void swapIfDue() {
        if (state.pools().wantsSwap(state.mountCount()))
            emit(ServerEvent.newBuilder().setMetadataPoolsSwapped(ServerEvent.MetadataPoolsSwapped.getDefaultInstance()));
    }
}
