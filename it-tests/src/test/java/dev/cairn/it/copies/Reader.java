package dev.cairn.it.copies;

import dev.cairn.block.CheckedRead;
import dev.cairn.block.DeviceException;
import dev.cairn.maintenance.scrub.SimulatedScrubber;
import dev.cairn.proto.ScrubSuspect;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.SweepStep;
import dev.cairn.proto.Swept;
import dev.cairn.replication.map.Copy;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;

/// The checked reads of one mount: those of its programs, and the passes that the server asks for. It notes which damage they have met.
final class Reader implements SimulatedScrubber.Reading {
    private final History history;
    private final Mount mount;
    private final Map<Thread, List<Link.Transfer>> reads = new HashMap<>();
    /// Damage counts as met when the mount has had one exchange with the server in which to report it.
    private final List<Runnable> untold = new ArrayList<>();
    private List<Runnable> told = List.of();
    private long toldInRequestNr;
    private final SimulatedScrubber scrubber;

    Reader(History history, Mount mount) {
        this.history = history;
        this.mount = mount;
        scrubber = new SimulatedScrubber(mount.node.id, () -> mount.chunks, history.time, pass -> history.time.spawn(mount, pass), this,
                List.of());
    }

    CheckedRead.Findings read(Block block, boolean everyCopy, Predicate<int[]> check) throws DeviceException {
        var transfers = new ArrayList<Link.Transfer>();
        reads.put(Thread.currentThread(), transfers);
        try {
            boolean committed = isCommitted(block);
            var judged = new ArrayList<int[]>();
            var findings = mount.reader.device(block.space()).readChecked(block.read(history.cells, everyCopy, found -> {
                judged.add(found);
                return check.test(found);
            }));
            if (committed && findings.accepted()) {
                // A read that was routed again cannot confirm the damage on a disk that has been out meanwhile.
                transfers.stream().filter(this::hasStayedIn).forEach(transfer -> noteDamage(transfer, block, judged));
            }
            return findings;
        } finally {
            reads.remove(Thread.currentThread());
        }
    }

    private boolean hasStayedIn(Link.Transfer transfer) {
        var device = history.oracle.device(transfer.disk());
        return device != null && device.getSinceVersion() <= transfer.call.mapVersion();
    }

    private boolean isCommitted(Block block) {
        return history.oracle.blocks().contains(block);
    }

    private void noteDamage(Link.Transfer transfer, Block block, List<int[]> judged) {
        boolean late = !transfer.reply.isDone();
        // The check sees no single fragment, and no replica that another one has overtaken.
        boolean isRejected = !late && transfer.stamps.length >= Block.DATA_CELLS && !block.matches(transfer.stamps)
                && judged.stream().anyMatch(found -> Arrays.equals(found, Arrays.copyOf(transfer.stamps, found.length)));
        var _ = transfer.reply.whenComplete((_, failure) -> {
            if (failure == null ? isRejected : ((DeviceException) failure).isOfMedium()) {
                history.count(late ? "late errors" : "bad copies read");
                untold.add(() -> transfer.disk().meet(transfer.firstCell, block, transfer.landedInEvent));
            }
        });
    }

    void sending(Link.Transfer transfer) {
        var earlier = reads.get(Thread.currentThread());
        // An event may begin an asynchronous write on the thread of any fiber.
        if (earlier != null && !transfer.call.operation().changes()) {
            earlier.add(transfer);
        }
    }

    void asking(ServerRequest request) {
        if (request.hasFollowMap() && request.getRequestNr() > toldInRequestNr) {
            toldInRequestNr = request.getRequestNr();
            told = List.copyOf(untold);
            untold.clear();
        }
    }

    void answered(ServerReply reply) {
        if (reply.hasMapFollowed() && reply.getRequestNr() == toldInRequestNr) {
            told.forEach(Runnable::run);
        }
    }

    void tick() {
        if (scrubber.tick()) {
            history.count("verifications");
        }
    }

    /// There are no items to walk, so every block of the device is a suspect, and is named by its first stamp.
    @Override
    public Swept sweep(SweepStep order) {
        var swept = Swept.newBuilder().setEndsWindow(true).setFinished(true);
        for (var block : history.oracle.blocks()) {
            var chunk = history.oracle.map.chunkAt(block.space(), block.nr());
            if (chunk.isOn(order.getDisk().getDevice()) && !(order.getDisk().getLeavingOnly() && chunk.leaving().isEmpty())) {
                swept.addSuspectsBuilder().setIno(block.stamps()[0]);
            }
        }
        return swept.build();
    }

    @Override
    public boolean inspect(ScrubSuspect suspect) {
        return history.oracle.blocks().stream().filter(block -> block.stamps()[0] == suspect.getIno()).anyMatch(this::isUndecided);
    }

    private boolean isUndecided(Block block) {
        var chunk = history.oracle.map.chunkAt(block.space(), block.nr());
        try {
            read(block, true, found -> block.matches(found) || !isCommitted(block));
            return false;
        } catch (DeviceException e) {
            // An operator deletes a file whose other copy will never return.
            return !e.isOfMedium() && chunk.copies().stream().noneMatch(this::isDestroyed);
        }
    }

    private boolean isDestroyed(Copy copy) {
        return history.oracle.map.device(copy.device()) != null && history.oracle.disk(copy).destroyed;
    }
}
